/* SPDX-License-Identifier: MIT
 *
 * The part of "jobqueue retry" that concerns jobs with steps. A step is a named part of a handler.
 * Its outcome is stored, and later runs replay that outcome instead of repeating the work. What a
 * retry achieves therefore depends on the stored steps.
 */
#ifndef JOBQ_API_ADMIN_RETRY_STEPS_H
#define JOBQ_API_ADMIN_RETRY_STEPS_H

#include "orchestration/steps/undos.h"

/* Refuses a retry that would only replay the failure that ended the job. That happens if a handler
 * catches a step's failure, runs another step to clean up, and then throws the error again.
 *
 * `undos` is the result of jobq__undos_read, which includes all of the job's stored steps. Returns
 * 0, or JOBQ_EINVAL with an error that names the remedy. */
int jobq__steps_check_retry(const jobq_record *job, const jobq__undos *undos);

/* Discards stored steps of a dead job, so that its retry runs them again: those from `step` on
 * (--step=NAME) or, if that is NULL, all steps and the signals sent to the job (--fresh).
 *
 * Returns 0 or an error code. The code is JOBQ_EINVAL if the job has no such step, or if its undos
 * (functions that compensate steps, as in a saga) forbid the change, as when one is unfinished. */
int jobq__steps_discard(jobq__store *store, const char *id, const char *step, bool dry_run);

/* A step can start a batch of child jobs and wait for them. Retrying a dead child is useful only if
 * the next run of its parent, `job`, waits for that batch again. This predicts whether it will.
 *
 * `flow` is the id of the batch, and `generation` counts how often the parent has reopened it.
 * Returns 1 if the parent will wait, 0 if it is past that step or already has the outcomes of all
 * children, or an error code. */
int jobq__steps_will_wait_for_children(jobq__store *store, const jobq_record *job, jobq_slice flow,
                                       int64_t generation);

#endif
