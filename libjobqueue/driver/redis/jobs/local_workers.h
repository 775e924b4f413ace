/* SPDX-License-Identifier: MIT
 *
 * Remembers, in store->local, the workers that use a handle and the queues from which they have
 * reserved jobs. A heartbeat must visit each of those queues.
 */
#ifndef JOBQ_DRIVER_REDIS_LOCAL_WORKERS_H
#define JOBQ_DRIVER_REDIS_LOCAL_WORKERS_H

#include "driver/redis/store.h"

/* Returns NULL if the worker is unknown and `create` is false, or if memory runs out. */
rds_worker *jobq__redis_local_worker(rds_store *store, jobq_slice id, bool create);
/* Removes a queue from store->local.queues. The last one takes its place. */
void jobq__redis_untrack_queue(rds_store *store, size_t index);
/* Adds queues to store->local.queues. */
int jobq__redis_track_queues(rds_store *store, const jobq_slice *queues, size_t n);
void jobq__redis_free_local_workers(rds_local_workers *local);

#endif
