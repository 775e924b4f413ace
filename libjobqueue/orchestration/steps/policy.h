/* SPDX-License-Identifier: MIT
 *
 * Applies the timeout and retry settings of a step or undo.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_POLICY_H
#define JOBQ_ORCHESTRATION_STEPS_POLICY_H

#include "orchestration/steps/run.h"

/* Returns the job's retry and timeout settings, overridden by a step's `options` (may be NULL). */
jobq__policy jobq__steps_policy(const jobq_job *job, const jobq_conf *options, bool is_undo);
/* Notes that a step's function starts or has ended. This restarts the timeout, with the step's
 * value while the function runs, and with the job's own afterwards. */
void jobq__steps_set_running(jobq_job *job, jobq__begun_step *step, bool is_running);

#endif
