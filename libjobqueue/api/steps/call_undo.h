/* SPDX-License-Identifier: MIT
 *
 * Undoes a call.
 */
#ifndef JOBQ_API_STEPS_CALL_UNDO_H
#define JOBQ_API_STEPS_CALL_UNDO_H

#include "api/steps/call_state.h"

/* Stops the children of the call `stored` before their parent `job` is rolled back (undo.h). A
 * child could otherwise have its effect after the rollback. Unfinished children are cancelled, and
 * dead ones are made to roll back their own steps.
 *
 * If a child is still active, this suspends the parent for at most `wait_ms`, and its next run must
 * call this again. Otherwise *failed_id_out is the id of a child whose rollback has failed, or
 * NULL. */
int jobq__call_stop(jobq_job *job, const jobq__stored_step *stored, int64_t wait_ms,
                    const char **failed_id_out);

/* Starts the call's own undo. The state JOBQ_STEP_UNDO in *step_out tells the caller to run the
 * undo's function. If no child has succeeded, there is nothing to compensate, and the undo is
 * recorded as done instead. */
int jobq__call_start_undo(jobq__call *call, const jobq_conf *options, jobq_step *step_out);

#endif
