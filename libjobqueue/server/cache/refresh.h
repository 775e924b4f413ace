/* SPDX-License-Identifier: MIT
 *
 * Reads the store into the snapshot. Only one thread may do so.
 */
#ifndef JOBQ_SERVER_CACHE_REFRESH_H
#define JOBQ_SERVER_CACHE_REFRESH_H

#include <pthread.h>

#include "server/cache/snapshot.h"

typedef struct {
    jobq_queue *store;    /* the connection to read from */
    pthread_mutex_t lock; /* guards the snapshot */
    jobq__snapshot snapshot;
} jobq__snapshot_cache;

enum {
    /* The longest time between two passes, even if no client needs one or the budget is spent. */
    JOBQ__MAX_PASS_INTERVAL_MS = 5 * JOBQ__MINUTE_MS,
    /* The longest time that a request waits for new data. The event loop is blocked meanwhile. */
    JOBQ__REFRESH_WAIT_MS = 1000
};

typedef struct {
    jobq__snapshot_cache *cache;
    bool is_inline;   /* it runs during requests instead of on a thread */
    bool is_stopping; /* another thread sets this, under the cache's lock, to end a refresh early */

    /* The current pass, which an inline refresher may spread over several requests. */
    struct {
        size_t resume_index;   /* the queue at which an interrupted pass continues; otherwise 0 */
        int64_t started_at_ms; /* on the wall clock */
        int64_t spent_ms;      /* excludes the time between the requests */
    } pass;

    /* These times are on the monotonic clock. */
    int64_t pass_allowed_at_ms; /* when the budget allows the next pass */
    int64_t pass_forced_at_ms;  /* when the next pass is due even if idle or over budget */
} jobq__refresher;

void jobq__refresher_init(jobq__refresher *refresher, jobq__snapshot_cache *cache, bool is_inline);

/* Whether the next refresh includes a pass. `is_wanted` says that a client uses the counts. */
bool jobq__refresher_is_pass_due(const jobq__refresher *refresher, int64_t now_ms, bool is_wanted);

/* Checks the store, counts the jobs of the queues that requests have changed, and makes a pass if
 * it is due. The caller must not hold the cache's lock. */
void jobq__refresher_run(jobq__refresher *refresher, bool is_pass_due);

#endif
