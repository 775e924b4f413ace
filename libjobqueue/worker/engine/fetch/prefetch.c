/* SPDX-License-Identifier: MIT
 *
 * Computes the prefetch allowance and timeout. demand.c turns the allowance into the size of a
 * fetch. assign.c enforces the timeout, by returning the jobs to the store for other workers.
 *
 * By default, a worker prefetches about 30 ms of work. With four busy children, that is about 120
 * jobs if each takes 1 ms, 12 if each takes 10 ms, and none if each takes a second.
 */
#include "worker/engine/fetch/prefetch.h"
#include "driver/driver.h"

enum {
    WINDOW_MS = 30,
    /* Prefetching delays a newly pushed high-priority job by at most two timeouts: one until the
     * worker fetches again, and one behind the jobs that were fetched before it. Together they must
     * stay below the documented bound of 250 ms. */
    TIMEOUT_MS = 120,
    /* The timeout if the option `prefetch` sets a fixed number of jobs. */
    FIXED_COUNT_TIMEOUT_MS = 1000
};

/* Returns the duration of two store round trips. The window and the timeout grow by this much,
 * because the prefetched jobs must last until more arrive from a distant store. The faster of the
 * last two measurements is used, so that a single slow call has no effect. */
static int64_t pipeline_ms(const jobq__prefetch *prefetch)
{
    return 2 * jobq__min(prefetch->round_trips_ms[0], prefetch->round_trips_ms[1]);
}

int64_t jobq__prefetch_window_ms(const jobq__prefetch *prefetch)
{
    return WINDOW_MS + pipeline_ms(prefetch);
}

int64_t jobq__prefetch_timeout_ms(const jobq__prefetch *prefetch)
{
    return (prefetch->fixed_count > 0 ? FIXED_COUNT_TIMEOUT_MS : TIMEOUT_MS) +
           pipeline_ms(prefetch);
}

/* Starts a new window if the current one is over. Its count is kept as finished_before, unless
 * another whole window has passed since. */
static void advance_window(jobq__prefetch *prefetch, int64_t now_ms)
{
    const int64_t window_ms = jobq__prefetch_window_ms(prefetch);
    const int64_t elapsed_ms = now_ms - prefetch->window_start_ms;

    if (elapsed_ms < window_ms)
        return;
    prefetch->finished_before = elapsed_ms < 2 * window_ms ? prefetch->finished : 0;
    prefetch->finished = 0;
    prefetch->window_start_ms = now_ms;
}

/* A job that took a whole window is too slow to justify prefetching. */
void jobq__prefetch_record_job(jobq__prefetch *prefetch, int64_t now_ms, int64_t duration_ms)
{
    advance_window(prefetch, now_ms);
    if (duration_ms < jobq__prefetch_window_ms(prefetch))
        prefetch->finished++;
}

void jobq__prefetch_record_round_trip(jobq__prefetch *prefetch, int64_t duration_ms)
{
    prefetch->round_trips_ms[1] = prefetch->round_trips_ms[0];
    prefetch->round_trips_ms[0] = duration_ms;
}

void jobq__prefetch_reset(jobq__prefetch *prefetch)
{
    prefetch->finished = prefetch->finished_before = 0;
}

/* The current window may have only just begun, so the previous one counts if it had more jobs. */
int64_t jobq__prefetch_count(jobq__prefetch *prefetch, int64_t now_ms, int64_t processes)
{
    int64_t count = prefetch->fixed_count;

    advance_window(prefetch, now_ms);
    if (count < 0) /* the option `prefetch` is automatic */
        count = prefetch->finished > prefetch->finished_before ? prefetch->finished
                                                               : prefetch->finished_before;
    return jobq__min(count, processes * JOBQ__PREFETCH_MAX_PER_CHILD);
}
