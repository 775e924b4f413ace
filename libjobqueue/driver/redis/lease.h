/* SPDX-License-Identifier: MIT
 *
 * Helpers for the operations on a worker's leases.
 */
#ifndef JOBQ_DRIVER_REDIS_LEASE_H
#define JOBQ_DRIVER_REDIS_LEASE_H

#include "driver/redis/store.h"

/* Tracks the queues in which Redis says that the worker may have a lease. */
int jobq__redis_load_worker_queues(rds_store *store, jobq_slice worker);
/* Appends the tokens of `queue` to store->scratch, each as "stream:entry id:delivery count ". */
void jobq__redis_append_tokens(rds_store *store, const jobq_lease_token *tokens, size_t count,
                               jobq_slice queue);

#endif
