/* SPDX-License-Identifier: MIT
 *
 * The step in which a handler pushes child jobs and waits for their results.
 */
#ifndef JOBQ_API_STEPS_CALL_H
#define JOBQ_API_STEPS_CALL_H

#include "orchestration/steps/begin.h"

/* Advances the call each time that the handler reaches it:
 *
 * - The first time, it pushes the children in `request` and suspends the job.
 * - While children are unfinished, it suspends the job again.
 * - Once they have ended, it puts the outcome of each into the array `children_out`.
 *
 * The caller first gets `begun` and *step_out from jobq__step_begin. This updates *step_out, the
 * state of the call as a whole. */
int jobq__call_continue(jobq_job *job, jobq__begun_step *begun, const jobq_call *request,
                        jobq_step *step_out, jobq_step *children_out);

/* Stops the children of the call `stored` before their parent `job` is rolled back (undo.h). A
 * child could otherwise have its effect after the rollback. Unfinished children are cancelled, and
 * dead ones are made to roll back their own steps.
 *
 * If a child is still active, this suspends the parent for at most `wait_ms`, and its next run must
 * call this again. Otherwise *failed_id_out is the id of a child whose rollback has failed, or
 * NULL. */
int jobq__call_stop(jobq_job *job, const jobq__stored_step *stored, int64_t wait_ms,
                    const char **failed_id_out);

#endif
