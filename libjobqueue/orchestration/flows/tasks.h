/* SPDX-License-Identifier: MIT
 *
 * Runs the tasks of a pass (pass.h).
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_TASKS_H
#define JOBQ_ORCHESTRATION_FLOWS_TASKS_H

#include "orchestration/flows/pass.h"

/* Adds the task of a timer that is due. */
void jobq__task_resume(jobq__flow_pass *pass, jobq_slice subject);
/* Runs or defers all tasks, including those that are added meanwhile. */
void jobq__tasks_run(jobq__flow_pass *pass);
/* Returns the id of the flow that a timer would delete, or an absent slice. */
jobq_slice jobq__flow_deleted_by(const jobq__timer *timer);

#endif
