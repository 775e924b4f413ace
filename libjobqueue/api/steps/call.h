/* SPDX-License-Identifier: MIT
 *
 * A "call" is a step in which a handler pushes other jobs, its children, and waits for them. (A
 * step is a named part of a handler whose outcome is stored for later runs of the job.) The parent
 * waits by being "suspended": it returns to its queue, and its handler later runs again from the
 * top.
 */
#ifndef JOBQ_API_STEPS_CALL_H
#define JOBQ_API_STEPS_CALL_H

#include "orchestration/steps/store.h"

/* Implements jobq_job_call after jobq__step_begin, which has set `begun` and *step_out. It pushes
 * the children, keeps waiting or collects their outcomes, and updates *step_out. `children_out` has
 * one element per child. Returns 0 or an error code. */
int jobq__call_continue(jobq_job *job, jobq__begun_step *begun, const jobq_call *request,
                        jobq_step *step_out, jobq_step *children_out);
/* Cancels the children of a call whose parent is being undone (compensated, as in a saga), and
 * makes the dead ones undo their own steps. While a child is active, the parent is suspended for at
 * most `wait_ms`. *failed_id_out is a child that could not be undone, or NULL. Returns 0 or an
 * error code. */
int jobq__call_stop(jobq_job *job, const jobq__stored_step *stored, int64_t wait_ms,
                    const char **failed_id_out);

#endif
