/* SPDX-License-Identifier: MIT
 *
 * Decides whether a dead job with steps can be retried (rule S16).
 */
#ifndef JOBQ_API_ADMIN_RETRY_STEPS_H
#define JOBQ_API_ADMIN_RETRY_STEPS_H

#include "driver/store.h"

/* Returns JOBQ_EINVAL, with an error that names the remedy, if a retry of the job would only replay
 * the failure that ended it. Otherwise returns 0, also for an unknown id, or a store error. */
int jobq__steps_check_retry(jobq__store *store, jobq_slice id);

#endif
