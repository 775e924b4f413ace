/* SPDX-License-Identifier: MIT
 *
 * Reads and describes the health of a queue. This is kept out of jobq_queue_stats, which
 * applications call often just to learn a queue's size.
 */
#include <jobqueue/sys/health.h>
#include <string.h>

#include "api/admin/blocked.h"
#include "api/admin/fields.h"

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

/* A job without a handler is postponed again and again, so it looks delayed although it is due.
 * Each delay is at most a minute, which puts it near the start of the list. */
static int sample_snoozed_jobs(jobq__store *store, jobq_slice name, jobq_oldest_due *oldest)
{
    enum { SAMPLE_SIZE = 200 };
    jobq_batch batch = {0};
    jobq_list_params list = {.queue = name,
                             .state = JOBQ_DELAYED,
                             .limit = SAMPLE_SIZE,
                             .keys_only = true,
                             .out = &batch};
    int64_t since_ms = INT64_MAX, now_ms;
    int rc = jobq__store_list(store, &list);

    for (const jobq_record *job = batch.first; job; job = job->next)
        if (job->counters.snoozed_since_ms > 0 && job->counters.snoozed_since_ms < since_ms)
            since_ms = job->counters.snoozed_since_ms;
    jobq__batch_free(&batch);
    if (rc < 0 || since_ms == INT64_MAX)
        return rc;

    rc = jobq__store_now(store, &now_ms);
    if (rc == 0 && now_ms - since_ms > oldest->age_ms)
        *oldest = (jobq_oldest_due){now_ms - since_ms, "no_handler"};
    return rc;
}

int jobq_queue_health(jobq_queue *queue, const char *name, int64_t max_dead, jobq_health *out)
{
    const int64_t *stats = out->stats;
    int rc;

    *out = (jobq_health){.oldest_due = {.age_ms = -1, .cause = "turn"}};
    rc = jobq_queue_stats(queue, name, strlen(name), out->stats);
    if (rc < 0)
        return rc;
    if (!stats[JOBQ_STAT_PAUSED]) {
        out->oldest_due.age_ms = stats[JOBQ_STAT_OLDEST_READY_AGE_MS];
        if (stats[JOBQ_STAT_BLOCKED] > 0)
            rc = jobq__sample_blocked_jobs(queue->store, jobq__slice_text(name), &out->oldest_due);
        if (rc == 0 && stats[JOBQ_STAT_DELAYED] > 0)
            rc = sample_snoozed_jobs(queue->store, jobq__slice_text(name), &out->oldest_due);
    }
    if (rc == 0 && stats[JOBQ_STAT_DEAD] > 0)
        rc = count_recently_dead(queue->store, jobq__slice_text(name), max_dead,
                                 &out->recently_dead);
    return jobq__count_if_failed(queue, rc);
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
}
