/* SPDX-License-Identifier: MIT
 *
 * Runs the follow-up work ("tasks") on chains, batches and graphs, such as pushing the jobs that
 * waited for a finished one. updater.h defines the tasks, and advance.c calls these functions. A
 * task that does not fit into the current commit is saved in a timer.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_TASKS_H
#define JOBQ_ORCHESTRATION_FLOWS_TASKS_H

#include "orchestration/flows/updater.h"

/* Decodes the task in the payload (`subject`) of a due timer, and adds it to the updater's list. */
void jobq__task_resume(jobq__flow_updater *updater, jobq_slice subject);
/* Runs or defers all tasks, including those that are added meanwhile. */
void jobq__tasks_run(jobq__flow_updater *updater);
/* One kind of task deletes a flow that has expired. If the timer holds such a task, returns the
 * flow's id, and otherwise a NULL slice. */
jobq_slice jobq__flow_deleted_by(const jobq__timer *timer);

#endif
