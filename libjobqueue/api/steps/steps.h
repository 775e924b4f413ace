/* SPDX-License-Identifier: MIT
 *
 * Runs an undo as a function step.
 */
#ifndef JOBQ_API_STEPS_STEPS_H
#define JOBQ_API_STEPS_STEPS_H

#include "orchestration/steps/store.h"

/* Starts a try of the undo of a step for which jobq__step_begin has reported UNDO. *step_out is
 * UNDO, or SUSPENDED if no try is left or the worker is stopping. Returns 0 or an error code. */
int jobq__undo_start(jobq_job *job, jobq__begun_step *begun, const jobq_conf *options,
                     jobq_step *step_out);

#endif
