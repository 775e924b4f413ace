/* SPDX-License-Identifier: MIT
 *
 * Decides what happens when a handler reaches a step.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step when its job gives up, like a
 * compensation in a saga.
 */
#ifndef JOBQ_API_STEPS_BEGIN_H
#define JOBQ_API_STEPS_BEGIN_H

#include "orchestration/steps/store.h"

/* Call this when the handler reaches a step. It validates the arguments and looks up what earlier
 * runs have stored. Returns 0 or an error code. After 0, there are three cases:
 *
 * - *begun_out is NULL: the step must not proceed. step_out->state is SUSPENDED if this run of the
 *   handler is over, or SKIPPED if the job is being undone and the step has no stored outcome.
 * - step_out->state is UNDO: the caller must start the step's undo with jobq__undo_start.
 * - Otherwise *step_out has the stored state of the step, or RUNNING if it is new. */
int jobq__step_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                     jobq__begun_step **begun_out, jobq_step *step_out);

#endif
