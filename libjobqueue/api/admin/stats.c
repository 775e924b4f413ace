/* SPDX-License-Identifier: MIT
 *
 * Reads queue sizes, per-minute metrics and the list of queues.
 */
#include <jobqueue/control.h>

#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/alloc.h"
#include "util/error.h"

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

const char *jobq_metric_name(jobq_metric field)
{
    static const char *const names[JOBQ_METRICS] = {
        [JOBQ_METRIC_PUSHED] = "pushed",      [JOBQ_METRIC_DONE] = "done",
        [JOBQ_METRIC_FAILED] = "failed",      [JOBQ_METRIC_RETRIED] = "retried",
        [JOBQ_METRIC_CRASHED] = "crashed",    [JOBQ_METRIC_RELEASED] = "released",
        [JOBQ_METRIC_TIMED_OUT] = "timed_out"};

    return (unsigned)field < JOBQ_METRICS ? names[field] : "unknown";
}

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

/* ---- names ----------------------------------------------------------------------------------- */

/* Copies the listed queue names into a new array. It leaves out invalid ones, which no other
 * function accepts; "jobqueue doctor" reports those. */
static int copy_names(const jobq_batch *batch, char ***names_out, size_t *count_out)
{
    char **names = jobq__zalloc((batch->count + 1) * sizeof(*names));
    size_t n = 0;

    if (!names)
        return jobq__error_nomem();
    for (const jobq_record *listed = batch->first; listed; listed = listed->next) {
        if (jobq__check_queue(listed->queue.p, listed->queue.n) < 0) {
            jobq__error_clear();
            continue;
        }
        names[n] = jobq__memdup(listed->queue.p, listed->queue.n);
        if (!names[n]) {
            jobq_names_free(names, n);
            return jobq__error_nomem();
        }
        n++;
    }

    *names_out = names;
    *count_out = n;
    return 0;
}

int jobq_queue_names(jobq_queue *queue, char ***names_out, size_t *count_out)
{
    jobq_batch batch = {0};
    int rc;

    jobq__error_clear();
    rc = jobq__deferred_apply(queue->store, jobq__slice(NULL, 0)); /* for all queues */
    rc = jobq__count_if_failed(queue, rc < 0 ? rc : jobq__store_queues(queue->store, &batch));
    if (rc == 0)
        rc = copy_names(&batch, names_out, count_out);
    jobq__batch_free(&batch);
    return rc;
}

int jobq_queue_names_using(jobq_queue *queue, jobq_queue_use use, char ***names_out,
                           size_t *count_out)
{
    const jobq__key_kind kind = use == JOBQ_USES_FLOWS ? JOBQ__KEY_FLOW : JOBQ__KEY_SCHEDULE;
    jobq_batch batch = {0};
    int rc;

    jobq__error_clear();
    if ((unsigned)use > JOBQ_USES_FLOWS)
        return jobq__error_invalid("use", "use must be a JOBQ_USES_* value, got %d", (int)use);
    rc = jobq__count_if_failed(queue, jobq__index_queues(queue->store, kind, &batch));
    if (rc == 0)
        rc = copy_names(&batch, names_out, count_out);
    jobq__batch_free(&batch);
    return rc;
}

void jobq_names_free(char **names, size_t count)
{
    for (size_t i = 0; names && i < count; i++)
        jobq__free(names[i]);
    jobq__free(names);
}
