/* SPDX-License-Identifier: MIT
 *
 * A function queries the store first, and takes the lock only to save the result, so a slow query
 * does not block HTTP requests. No other thread adds or removes queues, so their list can be read
 * without the lock.
 */
#include "server/snapshot_cache.h"

#include <jobqueue/error.h>
#include <jobqueue/flow.h>
#include <jobqueue/schedule.h>
#include <jobqueue/sys/binding.h>
#include <stdio.h>
#include <string.h>

#include "util/clock.h"

/* A check that takes this long to fail has run into a timeout. */
enum { SLOW_FAILURE_MS = 1000 };

/* Returns whether the store is up, and records that in the snapshot. Any cheap read would do. This
 * one fetches the counter of worker restarts, which is -1 on failure. */
bool jobq__cache_check_store(jobq__snapshot_cache *cache)
{
    jobq__snapshot *snapshot = &cache->snapshot;
    const int64_t start_ms = jobq__clock_mono_ms();
    const bool is_up = jobq_queue_restart_mark(cache->store).generation >= 0;
    const int64_t elapsed_ms = jobq__clock_mono_ms() - start_ms;

    pthread_mutex_lock(&cache->lock);
    snapshot->has_timed_out = !is_up && elapsed_ms >= SLOW_FAILURE_MS;
    snapshot->is_store_up = is_up;
    snapshot->errors += !is_up;
    snprintf(snapshot->store_error, sizeof(snapshot->store_error), "%s",
             is_up ? "" : jobq_error_message(jobq_error_last()));
    pthread_mutex_unlock(&cache->lock);
    return is_up;
}

/* Counts a failed read. Returns true if the store is still up, so that the refresh can go on. */
bool jobq__cache_note_error(jobq__snapshot_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    cache->snapshot.errors++;
    pthread_mutex_unlock(&cache->lock);
    return jobq__cache_check_store(cache);
}

int jobq__cache_update_queue_names(jobq__snapshot_cache *cache)
{
    const int64_t now_ms = jobq__clock_wall_ms();
    char **names;
    size_t count;
    int rc = jobq_queue_names(cache->store, &names, &count);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&cache->lock);
    rc = jobq__snapshot_set_names(&cache->snapshot, names, count, now_ms);
    pthread_mutex_unlock(&cache->lock);
    jobq_names_free(names, count);
    return rc;
}

int jobq__cache_update_workers(jobq__snapshot_cache *cache)
{
    jobq_workers *workers;
    const int rc = jobq_queue_workers(cache->store, &workers);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&cache->lock);
    jobq__snapshot_set_workers(&cache->snapshot, workers);
    pthread_mutex_unlock(&cache->lock);
    jobq_workers_free(workers);
    return 0;
}

int jobq__cache_update_schedules(jobq__snapshot_cache *cache)
{
    jobq__snapshot *snapshot = &cache->snapshot;
    const jobq_schedule_info *schedule;
    jobq_schedules *schedules;
    const int rc = jobq_queue_schedules(cache->store, /* name */ NULL, 0, &schedules);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&cache->lock);
    for (size_t i = 0; i < snapshot->count; i++)
        snapshot->queues[i]->overdue_schedules = snapshot->queues[i]->skipped_runs = 0;
    for (size_t i = 0; (schedule = jobq_schedules_at(schedules, i)) != NULL; i++) {
        jobq__queue_sample *queue = jobq__snapshot_find(snapshot, schedule->queue);

        if (queue) {
            queue->overdue_schedules += jobq_schedule_is_late(schedule);
            queue->skipped_runs += schedule->skipped_runs;
        }
    }
    pthread_mutex_unlock(&cache->lock);
    jobq_schedules_free(schedules);
    return 0;
}

static void ignore_finding(void *user_data, const jobq_finding *finding)
{
    (void)user_data;
    (void)finding;
}

int jobq__cache_update_stalled_flows(jobq__snapshot_cache *cache)
{
    const int problems = jobq_queue_check_flows(cache->store, ignore_finding, NULL);

    if (problems < 0)
        return problems;
    pthread_mutex_lock(&cache->lock);
    cache->snapshot.stalled_flows = problems;
    pthread_mutex_unlock(&cache->lock);
    return 0;
}

static int update_paused_queues(jobq__snapshot_cache *cache)
{
    jobq_limits *pauses;
    const int rc = jobq_queue_paused_queues(cache->store, &pauses);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&cache->lock);
    jobq_limits_free(cache->snapshot.paused_queues);
    cache->snapshot.paused_queues = pauses;
    pthread_mutex_unlock(&cache->lock);
    return 0;
}

/* If there are many queues, the dashboard's list of done jobs skips the queues that have none. The
 * store does not count done jobs, so this tries to fetch one. With few queues, it assumes true. */
static int probe_done_jobs(jobq__snapshot_cache *cache, const char *name, bool *may_exist_out)
{
    jobq_list *done = NULL;
    int rc;

    *may_exist_out = true;
    if (cache->snapshot.count <= JOBQ__MANY_QUEUES)
        return 0;
    rc = jobq_queue_jobs(cache->store, name, strlen(name), JOBQ_DONE, /* limit */ 1,
                         /* after */ NULL, &done);
    if (rc < 0)
        return rc;
    *may_exist_out = jobq_list_count(done) > 0;
    jobq_list_free(done);
    return 0;
}

/* Growth is taken from the backlog that workers record, because the metrics count a push only when
 * its job starts. A queue without due jobs needs no estimate, and is spared that read. */
static int read_pace(jobq__snapshot_cache *cache, const jobq__queue_sample *queue,
                     const int64_t *stats, jobq__pace *out)
{
    const int64_t now_ms = jobq__clock_wall_ms();
    const int64_t first_minute = queue->metrics_read_at_ms / JOBQ__MINUTE_MS - 1;
    const int64_t span_ms = queue->metrics_read_at_ms - first_minute * JOBQ__MINUTE_MS;
    int64_t done = 0, backlog = -1;
    int rc = 0;

    for (size_t i = 0; i < JOBQ__HOUR_MINUTES; i++)
        if (queue->last_hour[i].minute >= first_minute)
            done += queue->last_hour[i].done;
    if (stats[JOBQ_STAT_READY] + stats[JOBQ_STAT_BLOCKED] > 0)
        rc = jobq_queue_backlogs(cache->store, queue->name, now_ms / JOBQ__MINUTE_MS - 1, 1,
                                 &backlog);
    if (rc < 0)
        return rc;
    *out = (jobq__pace){.done_per_minute = (double)done * JOBQ__MINUTE_MS / (double)span_ms,
                        .backlog_change = stats[JOBQ_STAT_BACKLOG] - backlog,
                        .has_backlog_change = backlog >= 0};
    return 0;
}

int jobq__cache_update_stats(jobq__snapshot_cache *cache, jobq__queue_sample *queue)
{
    bool may_have_done_jobs = true;
    jobq_health health;
    jobq__pace pace = {0};
    int rc = jobq_queue_health(cache->store, queue->name, JOBQ_RECENTLY_DEAD_MAX, &health);

    if (rc == 0 && health.stats[JOBQ_STAT_PAUSED])
        rc = update_paused_queues(cache);
    if (rc == 0)
        rc = probe_done_jobs(cache, queue->name, &may_have_done_jobs);
    if (rc == 0)
        rc = read_pace(cache, queue, health.stats, &pace);
    if (rc < 0)
        return rc;

    pthread_mutex_lock(&cache->lock);
    queue->health = health;
    queue->pace = pace;
    queue->has_stats = true;
    queue->may_have_done_jobs = may_have_done_jobs;
    pthread_mutex_unlock(&cache->lock);
    return 0;
}

/* Reads the queue's per-minute metrics since the previous read, or for the whole day the first
 * time. The last few minutes are read again, because workers report them with a delay. */
int jobq__cache_update_metrics(jobq__snapshot_cache *cache, jobq__queue_sample *queue)
{
    const int64_t now_ms = jobq__clock_wall_ms();
    const int64_t elapsed_ms =
        now_ms > queue->metrics_read_at_ms ? now_ms - queue->metrics_read_at_ms : 0;
    const int64_t minutes = elapsed_ms / JOBQ__MINUTE_MS + JOBQ__REREAD_MINUTES;
    jobq_metrics *list;
    size_t count;
    const int rc = jobq_queue_metrics(cache->store, queue->name, strlen(queue->name),
                                      minutes < JOBQ__DAY_MINUTES ? minutes : JOBQ__DAY_MINUTES,
                                      &list, &count);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&cache->lock);
    jobq__snapshot_merge_metrics(&cache->snapshot, queue, list, count, now_ms);
    pthread_mutex_unlock(&cache->lock);
    jobq_metrics_free(list);
    return 0;
}
