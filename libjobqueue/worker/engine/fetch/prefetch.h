/* SPDX-License-Identifier: MIT
 *
 * How many jobs a worker may reserve before a child is free to run them, and for how long.
 *
 * The worker prefetches as many jobs as it finished in the last window (30 ms). The allowance
 * therefore starts at zero, grows while jobs are short, and vanishes when they turn slow or the
 * worker goes idle. That is only an estimate. Fairness comes from the timeout: once a prefetched
 * job has waited 120 ms, the engine returns all unstarted jobs to the store.
 *
 * Both durations are extended by two round trips, because a distant store needs a deeper pipeline.
 * This module reads no clock; all times are monotonic milliseconds.
 */
#ifndef JOBQ_WORKER_ENGINE_FETCH_PREFETCH_H
#define JOBQ_WORKER_ENGINE_FETCH_PREFETCH_H

#include <stdint.h>

enum {
    /* A fetch stops after this many payload bytes, and the worker stops prefetching while its
     * unstarted jobs add up to this many. */
    JOBQ__PREFETCH_BYTES = 2 << 20,
    JOBQ__PREFETCH_MAX_PER_CHILD = 448
};

typedef struct {
    int64_t fixed_count; /* the `prefetch` option; -1 = automatic */
    int64_t window_start_ms;
    int64_t finished, finished_before; /* in the current and in the previous window */
    int64_t round_trips_ms[2];         /* the latest two */
} jobq__prefetch;

void jobq__prefetch_record_job(jobq__prefetch *prefetch, int64_t now_ms, int64_t duration_ms);
void jobq__prefetch_record_round_trip(jobq__prefetch *prefetch, int64_t duration_ms);
/* Discards the measured rate, so that the automatic allowance starts from zero again. */
void jobq__prefetch_reset(jobq__prefetch *prefetch);

/* The number of jobs that the whole worker may hold beyond those it is running. */
int64_t jobq__prefetch_count(jobq__prefetch *prefetch, int64_t now_ms, int64_t processes);
/* A job that runs for a whole window is slow: no other job waits behind it in the same child. */
int64_t jobq__prefetch_window_ms(const jobq__prefetch *prefetch);
/* How long a prefetched job may wait for its start. */
int64_t jobq__prefetch_timeout_ms(const jobq__prefetch *prefetch);

#endif
