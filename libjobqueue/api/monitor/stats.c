/* SPDX-License-Identifier: MIT
 *
 * Reads a queue's sizes, per-minute metrics and health.
 */
#include <string.h>

#include <jobqueue/control.h>
#include <jobqueue/sys/health.h>

#include "api/inspect/blocked.h"
#include "api/inspect/fields.h"
#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/alloc.h"
#include "util/error.h"

/* ---- sizes ----------------------------------------------------------------------------------- */

static void copy_counts(const jobq_counts *counts, int64_t *values_out)
{
    const int64_t backlog = counts->ready + counts->delayed + counts->blocked + counts->reserved;

    values_out[JOBQ_STAT_READY] = counts->ready;
    values_out[JOBQ_STAT_DELAYED] = counts->delayed;
    values_out[JOBQ_STAT_BLOCKED] = counts->blocked;
    values_out[JOBQ_STAT_RESERVED] = counts->reserved;
    values_out[JOBQ_STAT_DEAD] = counts->dead - counts->cancelled; /* stores count both as dead */
    values_out[JOBQ_STAT_CANCELLED] = counts->cancelled;
    values_out[JOBQ_STAT_RETRYING] = counts->retrying;
    values_out[JOBQ_STAT_TOTAL] = backlog + counts->dead;
    values_out[JOBQ_STAT_CAPACITY] = counts->capacity;
    values_out[JOBQ_STAT_BACKLOG] = backlog;
    values_out[JOBQ_STAT_OLDEST_READY_AGE_MS] = counts->ready && counts->oldest_ready_at_ms
                                                    ? counts->now_ms - counts->oldest_ready_at_ms
                                                    : -1;
}

int jobq_queue_stats(jobq_queue *queue, const char *name, size_t n, int64_t *values_out)
{
    jobq_counts counts = {0};
    int rc, paused;

    jobq__error_clear();
    rc = jobq__check_queue(name, n);
    rc = rc < 0 ? rc : jobq__deferred_apply(queue->store, jobq__slice(name, n));
    rc = rc < 0 ? rc : jobq__store_counts(queue->store, jobq__slice(name, n), &counts);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);

    copy_counts(&counts, values_out);
    paused = jobq_queue_is_paused(queue, name, n, NULL);
    values_out[JOBQ_STAT_PAUSED] = paused > 0;
    return paused < 0 ? paused : 0;
}

/* ---- metrics --------------------------------------------------------------------------------- */

enum { MINUTE_MS = 60000, MINUTES_MAX = 1440 };

/* A minute is stored as several entries, which their one-byte labels number. */
static void read_counters(const jobq_activity *entry, jobq_metrics *minute)
{
    minute->at_ms = entry->at_ms;
    if (entry->label.n != 1)
        return;
    for (size_t i = 0; i < JOBQ_ACTIVITY_SUMS; i++) {
        const size_t part = *(const uint8_t *)entry->label.p;
        int64_t *counter = jobq__metrics_counter(minute, part * JOBQ_ACTIVITY_SUMS + i);

        if (counter)
            *counter = entry->sums[i];
    }
}

static bool is_last_of_minute(const jobq_activity *entry)
{
    return !entry->next || entry->next->at_ms != entry->at_ms;
}

/* Builds an array with one element per minute, oldest first. The entries are newest first, so it is
 * filled from the end. */
static int copy_metrics(const jobq_activity *entries, jobq_metrics **list_out, size_t *count_out)
{
    jobq_metrics *list;
    size_t count = 0, filled = 0;

    for (const jobq_activity *entry = entries; entry; entry = entry->next)
        if (is_last_of_minute(entry))
            count++;
    list = jobq__zalloc((count + 1) * sizeof(*list));
    if (!list)
        return jobq__error_nomem();

    *list_out = list;
    *count_out = count;
    for (const jobq_activity *entry = entries; entry; entry = entry->next) {
        read_counters(entry, &list[count - 1 - filled]);
        if (is_last_of_minute(entry))
            filled++;
    }
    return 0;
}

int jobq_queue_metrics(jobq_queue *queue, const char *name, size_t n, int64_t minutes,
                       jobq_metrics **list_out, size_t *count_out)
{
    /* The store requires a limit (`weight`) on the entries to read. 24 hours never reach this. */
    const int64_t all_entries = (int64_t)MINUTES_MAX * JOBQ__METRIC_COUNTERS;
    jobq_batch batch = {0};
    jobq_activity_range range = {.kind = JOBQ_ACTIVITY_METRICS,
                                 .queue = jobq__slice(name, n),
                                 .weight = all_entries,
                                 .out = &batch};
    int64_t now_ms;
    int rc;

    jobq__error_clear();
    rc = jobq__check_queue(name, n);
    if (rc == 0 && (minutes < 1 || minutes > MINUTES_MAX))
        rc = jobq__error_invalid("minutes", "minutes must be an integer from 1 to 1440, got %lld",
                                 (long long)minutes);
    rc = rc < 0 ? rc : jobq__count_if_failed(queue, jobq__store_now(queue->store, &now_ms));
    if (rc < 0)
        return rc;
    range.from_ms = (now_ms / MINUTE_MS - minutes + 1) * MINUTE_MS;
    rc = jobq__count_if_failed(queue, jobq__store_read_activity(queue->store, &range));
    rc = rc < 0 ? rc : copy_metrics(range.entries, list_out, count_out);
    jobq__batch_free(&batch);
    return rc;
}

void jobq_metrics_free(jobq_metrics *list)
{
    jobq__free(list);
}

/* ---- health ---------------------------------------------------------------------------------- */

/* These facts are kept out of jobq_queue_stats, which applications call often just to learn a
 * queue's size. */

/* Dead jobs are listed newest first. The first page is small, because usually none is recent. */
static int count_recently_dead(jobq__store *store, jobq_slice name, int64_t max, int64_t *count)
{
    enum { FIRST_PAGE = 10, PAGE = 500, RECENT_MS = JOBQ_RECENT_MINUTES * 60000 };
    jobq_batch batch = {0};
    jobq_list_params list = {.queue = name,
                             .state = JOBQ_DEAD,
                             .reason = JOBQ_REASON_ANY_FAILURE,
                             .limit = FIRST_PAGE,
                             .keys_only = true,
                             .out = &batch};
    int64_t now_ms = 0;
    int rc = jobq__store_now(store, &now_ms);

    while (rc == 0) {
        rc = jobq__store_list(store, &list);
        if (rc < 0 || !list.next.p || (int64_t)batch.count >= max ||
            (batch.last && batch.last->died_at_ms <= now_ms - RECENT_MS))
            break;
        list.after = list.next;
        list.limit = PAGE;
    }
    for (const jobq_record *job = batch.first; job && *count < max; job = job->next)
        *count += job->died_at_ms > now_ms - RECENT_MS;
    jobq__batch_free(&batch);
    return rc;
}

/* Adds the failures that left no dead job, until `max` jobs are counted in all. */
static void add_handed_over(const jobq_metrics *minutes, size_t count, int64_t max,
                            jobq_health *health)
{
    int64_t jobs = 0;

    for (size_t i = 0; i < count; i++)
        jobs += minutes[i].counts[JOBQ_METRIC_HANDED_OVER];
    health->recently_handed_over = jobq__min(jobs, max - health->recently_dead);
    health->recently_dead += health->recently_handed_over;
}

/* Refused attempts use up rate limits and workers. Between two pauses, jobs then seem to wait for
 * those, although raising them would not help. The last minute is incomplete, so two count. */
static bool is_mostly_throttled(const jobq_metrics *minutes, size_t count)
{
    int64_t throttled = 0, done = 0;
    int counted = 0;

    for (size_t i = count; i > 0 && counted < 2; i--) {
        const int64_t *counts = minutes[i - 1].counts;

        throttled += counts[JOBQ_METRIC_THROTTLED];
        done += counts[JOBQ_METRIC_DONE];
        if (counts[JOBQ_METRIC_THROTTLED] > 0 || counts[JOBQ_METRIC_DONE] > 0)
            counted++;
    }
    return throttled > done;
}

/* The current minute is incomplete, so one more is read. A check every 15 minutes could otherwise
 * miss a failure. */
static int apply_recent_metrics(jobq_queue *queue, const char *name, int64_t max_dead,
                                jobq_health *health)
{
    jobq_metrics *minutes = NULL;
    size_t count = 0;
    const int rc =
        jobq_queue_metrics(queue, name, strlen(name), JOBQ_RECENT_MINUTES + 1, &minutes, &count);

    if (rc < 0)
        return rc;
    add_handed_over(minutes, count, max_dead, health);
    if (is_mostly_throttled(minutes, count) && strcmp(health->oldest_due.cause, "no_handler") != 0)
        health->oldest_due.cause = "throttled";
    jobq_metrics_free(minutes);
    return 0;
}

int jobq_queue_health(jobq_queue *queue, const char *name, int64_t max_dead, jobq_health *out)
{
    const int64_t *stats = out->stats;
    int rc;

    *out = (jobq_health){.oldest_due = {.age_ms = -1, .cause = "turn"}};
    rc = jobq_queue_stats(queue, name, strlen(name), out->stats);
    if (rc < 0)
        return rc;
    rc = jobq__find_oldest_due(queue->store, jobq__slice_text(name), stats, &out->oldest_due);
    if (rc == 0 && stats[JOBQ_STAT_DEAD] > 0)
        rc = count_recently_dead(queue->store, jobq__slice_text(name), max_dead,
                                 &out->recently_dead);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);
    return apply_recent_metrics(queue, name, max_dead, out);
}

bool jobq_schedule_is_late(const jobq_schedule_info *schedule)
{
    return schedule->overdue && !(schedule->held && strcmp(schedule->held, "not_declared") == 0);
}

const char *jobq_health_status(const jobq_health *health, jobq_worker_count workers)
{
    if (health->stats[JOBQ_STAT_PAUSED])
        return "paused";
    if (workers.total == 0)
        return health->stats[JOBQ_STAT_BACKLOG] > 0 ? "no_worker" : "idle";
    return workers.in_maintenance == workers.total ? "maintenance" : "active";
}

const char *jobq_health_waiting_for(const jobq_health *health, jobq_worker_count workers)
{
    if (health->oldest_due.age_ms < 0)
        return NULL;
    if (workers.total == 0)
        return "no_worker";
    return workers.in_maintenance == workers.total ? "maintenance" : health->oldest_due.cause;
}

void jobq_health_fields(const char *name, const jobq_health *health, jobq_worker_count workers,
                        const jobq_field_visitor *v)
{
    jobq_stats_fields(name, strlen(name), health->stats, v);
    jobq__emit_int(v, "workers", workers.total);
    jobq__emit_string(v, "status", jobq_health_status(health, workers));
    jobq__emit_seconds(v, "oldest_due_age", health->oldest_due.age_ms);
    jobq__emit_string(v, "waiting_for", jobq_health_waiting_for(health, workers));
    jobq__emit_int(v, "recently_dead", health->recently_dead);
    jobq__emit_int(v, "recently_handed_over", health->recently_handed_over);
}
