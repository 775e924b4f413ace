/* SPDX-License-Identifier: MIT
 *
 * Restart requests for the workers of one queue or name. Each selection is a key in the store-wide
 * index (txn/index.h). Its value is the control version at its latest request; the control version
 * is the store's count of pause, resume, restart and cancel requests.
 */
#ifndef JOBQ_API_ADMIN_RESTARTS_H
#define JOBQ_API_ADMIN_RESTARTS_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* Records a request and notifies the workers. An empty `queue` or `name` matches any. */
int jobq__restart_request(jobq__store *store, jobq_slice queue, jobq_slice name);
/* Returns 0 if such a request selects one of the `workers`. Otherwise fails with JOBQ_ENOTFOUND. */
int jobq__restart_check_match(const jobq_workers *workers, jobq_slice queue, jobq_slice name);
/* Returns the control version of the latest request that selects a worker with these queues and
 * this name (which may be empty), 0 if there is none, or an error code. */
int64_t jobq__restart_latest(jobq__store *store, const jobq_slice *queues, size_t count,
                             jobq_slice name);

#endif
