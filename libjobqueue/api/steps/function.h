/* SPDX-License-Identifier: MIT
 *
 * Starts the function or undo of a step that has begun.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step when its job gives up, like a
 * compensation in a saga.
 */
#ifndef JOBQ_API_STEPS_FUNCTION_H
#define JOBQ_API_STEPS_FUNCTION_H

#include "orchestration/steps/store.h"

/* Starts a try of a step whose state is RUNNING. The caller then runs the function, unless
 * *step_out is FAILED because a crash or timeout of the previous run has used the last try. Returns
 * 0 or an error code. */
int jobq__function_start(jobq_job *job, jobq__begun_step *begun, const jobq_conf *options,
                         bool has_undo, jobq_step *step_out);
/* Starts a try of the undo of a step for which jobq__step_begin has reported UNDO. *step_out is
 * UNDO, or SUSPENDED if no try is left or the worker is stopping. Returns 0 or an error code. */
int jobq__undo_start(jobq_job *job, jobq__begun_step *begun, const jobq_conf *options,
                     jobq_step *step_out);
/* Fills the public *step_out from the step's current state. */
void jobq__step_show(const jobq__begun_step *begun, jobq_step *step_out);
/* Returns a copy of the failure in the job's arena, whose location names the step. */
jobq__job_error jobq__step_error_copy(jobq_job *job, const jobq__begun_step *begun,
                                      const jobq_step_failure *failure);

#endif
