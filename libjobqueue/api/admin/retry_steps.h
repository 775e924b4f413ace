/* SPDX-License-Identifier: MIT
 *
 * Decides whether a dead job with steps can be retried (rule S16).
 */
#ifndef JOBQ_API_ADMIN_RETRY_STEPS_H
#define JOBQ_API_ADMIN_RETRY_STEPS_H

#include "driver/store.h"

/* Returns JOBQ_EINVAL, with an error that names the remedy, if a retry of the job would only replay
 * the failure that ended it. Otherwise returns 0 or a store error. */
int jobq__steps_check_retry(jobq__store *store, const jobq_record *job);
/* Returns 1 if the job, once retried, continues the call whose child jobs form `flow`. Returns 0 if
 * it has gone past that call or will only read its outcomes, or a store error. */
int jobq__steps_continue_call(jobq__store *store, const jobq_record *job, jobq_slice flow,
                              int64_t generation);

#endif
