/* SPDX-License-Identifier: MIT
 *
 * Decides whether a failed step runs again.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_FAILURES_H
#define JOBQ_ORCHESTRATION_STEPS_FAILURES_H

#include "orchestration/steps/run.h"

/* Called when the handler begins a new step. Makes the failures that it has caught final, and
 * suspends the job if one of them must be undone first. */
int jobq__steps_finalize_failures(jobq_job *job);
/* Called when the handler has returned. If it caught the failure of a step whose undo is pending,
 * this suspends the job, so that the next run undoes the step. */
int jobq__steps_undo_caught_failures(jobq_job *job);
/* Returns 1 if the step has failed and its undo has yet to run, 0 if not, or an error code. */
int jobq__steps_needs_undo(jobq_job *job, const jobq__begun_step *step);
/* Sets a failed step back to RUNNING if the dead job was retried after that failure. */
void jobq__steps_reopen_if_retried(const jobq_job *job, jobq__begun_step *step);

#endif
