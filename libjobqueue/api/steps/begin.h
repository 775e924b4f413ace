/* SPDX-License-Identifier: MIT
 *
 * Begins the steps of a run, which either continues its job or undoes it.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step when its job gives up, like a
 * compensation in a saga.
 */
#ifndef JOBQ_API_STEPS_BEGIN_H
#define JOBQ_API_STEPS_BEGIN_H

#include "orchestration/steps/store.h"

/* Begins the next occurrence of a step. Clears the last error and checks the job, name and kind.
 *
 * If *step_out is SUSPENDED or SKIPPED because the step must not continue, *begun_out is NULL. If
 * it is UNDO, *begun_out still has the step's own record, and the caller must start the undo.
 * Otherwise it shows the record. Returns 0 or an error code. */
int jobq__step_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                     jobq__begun_step **begun_out, jobq_step *step_out);

#endif
