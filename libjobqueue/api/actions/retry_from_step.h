/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue retry --step=NAME" and --fresh, which discard stored steps of a dead job.
 */
#ifndef JOBQ_API_ACTIONS_RETRY_FROM_STEP_H
#define JOBQ_API_ACTIONS_RETRY_FROM_STEP_H

#include "driver/driver.h"

/* Discards stored steps of a dead job, so that its retry runs them again: those from `step` on
 * (--step=NAME) or, if that is NULL, all steps and the signals sent to the job (--fresh). A job
 * whose fence is no longer `fence` keeps its steps.
 *
 * Returns 0 or an error code. The code is JOBQ_EINVAL if the job has no such step, or if its undos
 * forbid the change, as when one is unfinished. */
int jobq__steps_discard(jobq__store *store, const char *id, int64_t fence, const char *step,
                        bool dry_run);

#endif
