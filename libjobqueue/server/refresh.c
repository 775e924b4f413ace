/* SPDX-License-Identifier: MIT
 *
 * A refresh:
 *
 * 1. checks that the store is up,
 * 2. counts the queues that requests have changed, and
 * 3. if the time budget allows, makes a pass.
 *
 * The budget limits the load on the store. If a pass takes 200 ms, there is one every 10 seconds.
 * After five minutes without a pass, one is "forced", even if it is over budget or no client asks.
 *
 * An inline pass stops at a deadline and continues in a later request.
 */
#include "server/refresh.h"

#include "util/clock.h"

/* Passes may take 1/50 of the time. Up to a second of unused budget is saved, so that a single
 * slow query does not freeze the dashboard of a small store. */
enum { BUDGET_DIVISOR = 50, SAVED_BUDGET_MS = 1000 };

void jobq__refresher_init(jobq__refresher *refresher, jobq__snapshot_cache *cache, bool is_inline)
{
    *refresher = (jobq__refresher){.cache = cache, .is_inline = is_inline};
    /* A time long past means a full budget (see schedule_next_pass). 0 would not do, because the
     * monotonic clock may have started only moments ago. */
    refresher->pass_allowed_at_ms = INT64_MIN;
}

bool jobq__refresher_is_pass_due(const jobq__refresher *refresher, int64_t now_ms, bool is_wanted)
{
    return now_ms >= refresher->pass_forced_at_ms ||
           (is_wanted && now_ms >= refresher->pass_allowed_at_ms);
}

/* Counts the queues that requests have changed. Returns false if the refresh must end, because the
 * store is down or the server is stopping. */
static bool update_changed_queues(jobq__refresher *refresher)
{
    jobq__snapshot_cache *cache = refresher->cache;
    bool has_changes, can_continue = true;

    pthread_mutex_lock(&cache->lock);
    has_changes = cache->snapshot.has_changed_queues;
    cache->snapshot.has_changed_queues = false;
    for (size_t i = 0; has_changes && can_continue && i < cache->snapshot.count; i++) {
        jobq__queue_sample *queue = cache->snapshot.queues[i];

        if (!queue->is_changed)
            continue;
        queue->is_changed = false;
        pthread_mutex_unlock(&cache->lock);
        if (jobq__cache_update_stats(cache, queue) != 0)
            can_continue = jobq__cache_note_error(cache);
        pthread_mutex_lock(&cache->lock);
    }
    can_continue = can_continue && !refresher->is_stopping;
    pthread_mutex_unlock(&cache->lock);
    return can_continue;
}

/* Returns false if the store is down. After any other error, the queue keeps its previous values
 * and the pass goes on. */
static bool update_queue(jobq__snapshot_cache *cache, jobq__queue_sample *queue)
{
    if (jobq__cache_update_metrics(cache, queue) < 0 || jobq__cache_update_stats(cache, queue) < 0)
        return jobq__cache_note_error(cache);
    return true;
}

/* Reads the values that only /metrics shows. Returns false if the store is down. */
static bool update_prometheus_values(jobq__snapshot_cache *cache)
{
    bool is_store_up = true;

    if (jobq__cache_update_schedules(cache) < 0)
        is_store_up = jobq__cache_note_error(cache);
    if (is_store_up && jobq__cache_update_stalled_flows(cache) < 0)
        is_store_up = jobq__cache_note_error(cache);
    return is_store_up;
}

/* Starts or continues a pass, and returns true if the pass is complete. If it stops at the
 * deadline, it sets pass.resume_index for the next call. If it stops because of an error or a
 * shutdown, that index is 0, so the next call starts a new pass. */
static bool advance_pass(jobq__refresher *refresher, int64_t deadline_ms)
{
    jobq__snapshot_cache *cache = refresher->cache;
    const size_t first = refresher->pass.resume_index;

    refresher->pass.resume_index = 0;
    if (first == 0 &&
        (jobq__cache_update_queue_names(cache) < 0 || jobq__cache_update_workers(cache) < 0)) {
        jobq__cache_note_error(cache);
        return false;
    }
    for (size_t i = first; i < cache->snapshot.count; i++) {
        jobq__queue_sample *queue = cache->snapshot.queues[i];

        if (i > first && jobq__clock_mono_ms() >= deadline_ms) {
            refresher->pass.resume_index = i;
            return false;
        }
        /* A pass can be long, and a user should see the effect of an action before it ends. */
        if (!update_changed_queues(refresher))
            return false;
        if (!update_queue(cache, queue))
            return false;
    }
    if (refresher->is_inline) /* an embedded dashboard has no /metrics */
        return true;
    return update_prometheus_values(cache);
}

/* Sets when the budget allows the next pass. The caller holds the lock.
 *
 * Each millisecond of work moves pass_allowed_at_ms forward by BUDGET_DIVISOR ms, so a pass of
 * 200 ms moves it by 10 seconds. Unused budget shows as a time in the past: if the pass has been
 * allowed for 30 seconds, the new time is 20 seconds ago, and the next pass need not wait. At most
 * `max_saved_ms` of work can be saved in this way. */
static void schedule_next_pass(jobq__refresher *refresher, int64_t start_ms, int64_t end_ms,
                               int64_t max_saved_ms)
{
    const int64_t earliest_ms = start_ms - max_saved_ms * BUDGET_DIVISOR;

    if (refresher->pass_allowed_at_ms < earliest_ms)
        refresher->pass_allowed_at_ms = earliest_ms;
    /* A forced pass runs before the budget allows it. The delays of such passes must not add up. */
    if (refresher->pass_allowed_at_ms > start_ms)
        refresher->pass_allowed_at_ms = start_ms;
    refresher->pass_allowed_at_ms += (end_ms - start_ms) * BUDGET_DIVISOR;
}

/* Returns how much unused budget may be kept. A page of an embedded dashboard makes several
 * requests at once. With saved budget, each of them would count a large store again. */
static int64_t max_saved_budget_ms(jobq__refresher *refresher, bool is_pass_complete)
{
    if (refresher->is_inline && is_pass_complete &&
        jobq__snapshot_is_large(&refresher->cache->snapshot))
        return 0;
    return SAVED_BUDGET_MS;
}

/* Advances the pass, and charges the time that it takes to the budget. */
static void run_pass(jobq__refresher *refresher)
{
    jobq__snapshot *snapshot = &refresher->cache->snapshot;
    const bool is_first_pass = snapshot->sampled_at_ms == 0;
    const int64_t start_ms = jobq__clock_mono_ms();
    const int64_t deadline_ms = refresher->is_inline ? start_ms + JOBQ__REFRESH_WAIT_MS : INT64_MAX;
    int64_t end_ms, max_saved_ms;
    bool is_complete;

    if (refresher->pass.resume_index == 0) {
        refresher->pass.started_at_ms = jobq__clock_wall_ms();
        refresher->pass.spent_ms = 0;
    }
    is_complete = advance_pass(refresher, deadline_ms);
    end_ms = jobq__clock_mono_ms();
    refresher->pass.spent_ms += end_ms - start_ms;

    pthread_mutex_lock(&refresher->cache->lock);
    max_saved_ms = max_saved_budget_ms(refresher, is_complete);
    /* Until the first pass is complete, its time so far is the best estimate of its duration. */
    if (is_complete || (is_first_pass && refresher->pass.resume_index > 0))
        snapshot->pass_ms = refresher->pass.spent_ms;
    /* The first pass is not charged, because it reads a day of history. Neither is a timeout during
     * an outage, which would delay the recovery. */
    if (!is_first_pass && snapshot->is_store_up)
        schedule_next_pass(refresher, start_ms, end_ms, max_saved_ms);
    if (is_complete) {
        refresher->pass_forced_at_ms = end_ms + JOBQ__MAX_PASS_INTERVAL_MS;
        snapshot->sampled_at_ms = refresher->pass.started_at_ms;
    }
    pthread_mutex_unlock(&refresher->cache->lock);
}

void jobq__refresher_run(jobq__refresher *refresher, bool is_pass_due)
{
    if (!jobq__cache_check_store(refresher->cache))
        return;
    if (!update_changed_queues(refresher))
        return;
    if (is_pass_due)
        run_pass(refresher);
}
