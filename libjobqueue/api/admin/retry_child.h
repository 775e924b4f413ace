/* SPDX-License-Identifier: MIT
 *
 * Lets "jobqueue retry" refuse a child job whose parent no longer needs its result.
 */
#ifndef JOBQ_API_ADMIN_RETRY_CHILD_H
#define JOBQ_API_ADMIN_RETRY_CHILD_H

#include "driver/driver.h"

/* A job can start a batch of child jobs and wait for them. Retrying a dead child is useful only if
 * the next run of its parent, `job`, waits for that batch again. This predicts whether it will.
 *
 * `flow` is the id of the batch, and `generation` counts how often the parent has reopened it.
 * Returns 1 if the parent will wait, 0 if it is past that wait or already has the outcomes of all
 * children, or an error code. */
int jobq__steps_will_wait_for_children(jobq__store *store, const jobq_record *job, jobq_slice flow,
                                       int64_t generation);

#endif
