/* SPDX-License-Identifier: MIT
 *
 * Runs the tasks of a round, which updater.h defines.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_TASKS_H
#define JOBQ_ORCHESTRATION_FLOWS_TASKS_H

#include "orchestration/flows/updater.h"

/* Adds the task in the subject of a due timer to the updater's list. A malformed one is ignored. */
void jobq__task_resume(jobq__flow_updater *updater, jobq_slice subject);
/* Runs or defers all tasks, including those that are added meanwhile. */
void jobq__tasks_run(jobq__flow_updater *updater);
/* Returns the id of the flow that the timer would delete, or a NULL slice. */
jobq_slice jobq__flow_deleted_by(const jobq__timer *timer);

#endif
