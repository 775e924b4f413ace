/* SPDX-License-Identifier: MIT
 *
 * Checks and prepares the retry of a dead job with steps. A step is a named part of a handler whose
 * outcome is stored and replayed in later runs. It may have an "undo", a function that compensates
 * it. A "call" is a step that waits for child jobs.
 */
#ifndef JOBQ_API_ADMIN_RETRY_STEPS_H
#define JOBQ_API_ADMIN_RETRY_STEPS_H

#include "orchestration/steps/undos.h"

/* Returns JOBQ_EINVAL, with an error that names the remedy, if a retry of the job would only replay
 * the failure that ended it. Otherwise returns 0. `undos` comes from jobq__undos_read, and includes
 * the job's steps. */
int jobq__steps_check_retry(const jobq_record *job, const jobq__undos *undos);
/* Discards the steps of a dead job from `step` on, or all steps and signals if it is NULL. Returns
 * 0, JOBQ_EINVAL if the job's undos forbid that or it has no such step, or another error code. */
int jobq__steps_discard(jobq__store *store, const char *id, const char *step, bool dry_run);
/* Predicts whether a parent job, once retried, waits again for the child jobs of a call. `flow` is
 * the id of their batch, and `generation` counts how often that was reopened. Returns 1 if so, 0 if
 * the job has gone past that call or has all of its outcomes, or a store error. */
int jobq__steps_will_continue_call(jobq__store *store, const jobq_record *job, jobq_slice flow,
                                   int64_t generation);

#endif
