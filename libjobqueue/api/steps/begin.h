/* SPDX-License-Identifier: MIT
 *
 * Decides what happens when a handler reaches a step.
 */
#ifndef JOBQ_API_STEPS_BEGIN_H
#define JOBQ_API_STEPS_BEGIN_H

#include "orchestration/steps/begin.h"

/* Call this when the handler reaches a step. It validates the arguments and looks up what earlier
 * runs have stored.
 *
 * *step_out is the answer for the application. *begun_out is the library's own record of the step,
 * with which the caller goes on to run it and store its outcome. The job owns that record.
 *
 * Returns 0 or an error code. After 0, the cases are:
 *
 *     *begun_out   step_out->state    meaning
 *     NULL         SUSPENDED          this run of the handler is over
 *     NULL         SKIPPED            the job is being undone, and the step has no stored outcome
 *     set          UNDO               the caller must start the step's undo (jobq__undo_start)
 *     set          RUNNING            the step is new or unfinished
 *     set          other, e.g. DONE   the state that an earlier run has stored */
int jobq__step_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                     jobq__begun_step **begun_out, jobq_step *step_out);

#endif
