/* SPDX-License-Identifier: MIT
 *
 * Reads parts of the snapshot from the store. Only one thread may call these functions, and it must
 * not hold the lock.
 */
#ifndef JOBQ_SERVER_SNAPSHOT_CACHE_H
#define JOBQ_SERVER_SNAPSHOT_CACHE_H

#include <pthread.h>

#include "server/snapshot.h"

typedef struct {
    jobq_queue *store;    /* the connection to read from */
    pthread_mutex_t lock; /* guards the snapshot */
    jobq__snapshot snapshot;
} jobq__snapshot_cache;

bool jobq__cache_check_store(jobq__snapshot_cache *cache);
bool jobq__cache_note_error(jobq__snapshot_cache *cache);

/* Each of these reads one part of the snapshot again, and returns 0 or an error code. */
int jobq__cache_update_queue_names(jobq__snapshot_cache *cache);
int jobq__cache_update_workers(jobq__snapshot_cache *cache);
int jobq__cache_update_schedules(jobq__snapshot_cache *cache);
int jobq__cache_update_stalled_flows(jobq__snapshot_cache *cache);
int jobq__cache_update_stats(jobq__snapshot_cache *cache, jobq__queue_sample *queue);
int jobq__cache_update_metrics(jobq__snapshot_cache *cache, jobq__queue_sample *queue);

#endif
