/* SPDX-License-Identifier: MIT
 *
 * The snapshot as a data structure. Nothing here uses the store or takes a lock.
 *
 * The store keeps metrics by queue and minute. A minute is read repeatedly while it still grows, so
 * sums must get only its increase. If the queue "mail" had 30 done jobs for 12:00 at the previous
 * read, and now has 50, merge_minute makes these changes:
 *
 *     queue->reread_minutes  the latest minutes as last read       12:00 becomes 50
 *     snapshot->minutes      a day's minutes, summed over queues   12:00 grows by 20
 *     queue->counters        Prometheus counters since the start   grows by 20
 *     queue->last_hour       done and failed jobs for each minute  12:00 becomes 50
 */
#include "server/cache/snapshot.h"

#include <jobqueue/error.h>
#include <stdlib.h>
#include <string.h>

/* ---- queues ---------------------------------------------------------------------------------- */

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static int compare_name_to_queue(const void *name, const void *queue)
{
    return strcmp(name, (*(jobq__queue_sample *const *)queue)->name);
}

jobq__queue_sample *jobq__snapshot_find(const jobq__snapshot *snapshot, const char *name)
{
    jobq__queue_sample **found;

    if (snapshot->count == 0)
        return NULL;
    found = bsearch(name, snapshot->queues, snapshot->count, sizeof(jobq__queue_sample *),
                    compare_name_to_queue);
    return found ? *found : NULL;
}

static jobq__queue_sample *create_queue(const jobq__snapshot *snapshot, const char *name)
{
    const size_t size = strlen(name) + 1;
    jobq__queue_sample *queue = calloc(1, sizeof(*queue) + size);

    if (!queue)
        return NULL;
    memcpy(queue->name, name, size);
    /* A queue that was missing when the names were last listed had no activity until then, so its
     * earlier metrics need not be read. At the first listing this is 0, and the whole day is
     * read. */
    queue->metrics_read_at_ms = snapshot->listed_at_ms;
    return queue;
}

int jobq__snapshot_set_names(jobq__snapshot *snapshot, char **names, size_t count, int64_t now_ms)
{
    /* There is one spare element, because calloc(0) may return NULL. */
    jobq__queue_sample **queues = calloc(count + 1, sizeof(jobq__queue_sample *));
    size_t old_index = 0, kept = 0;

    if (!queues)
        return JOBQ_ENOMEM;

    /* The store's order may depend on its collation. */
    qsort(names, count, sizeof(*names), compare_names);
    for (size_t i = 0; i < count; i++) {
        while (old_index < snapshot->count &&
               strcmp(snapshot->queues[old_index]->name, names[i]) < 0)
            free(snapshot->queues[old_index++]);
        if (old_index < snapshot->count && strcmp(snapshot->queues[old_index]->name, names[i]) == 0)
            queues[kept] = snapshot->queues[old_index++];
        else
            queues[kept] = create_queue(snapshot, names[i]);
        if (queues[kept]) /* if memory ran out, the merge goes on without this queue */
            kept++;
    }

    while (old_index < snapshot->count)
        free(snapshot->queues[old_index++]);
    free(snapshot->queues);
    snapshot->queues = queues;
    snapshot->count = kept;
    snapshot->listed_at_ms = now_ms;
    return kept == count ? 0 : JOBQ_ENOMEM;
}

/* Visits each worker's list once, because a search per queue would be slow with many queues. */
void jobq__snapshot_set_workers(jobq__snapshot *snapshot, const jobq_workers *workers)
{
    snapshot->workers = (jobq_worker_count){0};
    for (size_t i = 0; i < snapshot->count; i++)
        snapshot->queues[i]->workers = (jobq_worker_count){0};

    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        const jobq_worker_info *worker = jobq_workers_get(workers, i);

        jobq_worker_count_add(&snapshot->workers, worker);
        for (size_t k = 0; worker->queues[k]; k++) {
            jobq__queue_sample *queue = jobq__snapshot_find(snapshot, worker->queues[k]);

            if (queue)
                jobq_worker_count_add(&queue->workers, worker);
        }
    }
}

jobq__totals jobq__snapshot_totals(const jobq__snapshot *snapshot, const char *name)
{
    jobq__totals totals = {0};
    int64_t oldest_ms = -1;

    for (size_t i = 0; i < snapshot->count; i++) {
        const jobq__queue_sample *queue = snapshot->queues[i];

        if (!queue->has_stats || (name && strcmp(queue->name, name) != 0))
            continue;
        totals.queues++;
        totals.recently_dead += queue->health.recently_dead;
        totals.recently_handed_over += queue->health.recently_handed_over;
        for (int stat = 0; stat < JOBQ_STATS; stat++)
            if (stat != JOBQ_STAT_OLDEST_READY_AGE_MS && stat != JOBQ_STAT_CAPACITY)
                totals.stats[stat] += queue->health.stats[stat];
        if (queue->health.oldest_due.age_ms > oldest_ms) {
            oldest_ms = queue->health.oldest_due.age_ms;
            totals.oldest = queue;
        }
    }
    return totals;
}

bool jobq__snapshot_is_large(const jobq__snapshot *snapshot)
{
    if (!snapshot->is_store_up)
        return false;
    return snapshot->count > JOBQ__MANY_QUEUES ||
           jobq__snapshot_totals(snapshot, /* name */ NULL).stats[JOBQ_STAT_TOTAL] >
               JOBQ__MANY_JOBS;
}

bool jobq__sample_may_have_jobs(const jobq__queue_sample *queue, jobq_state state)
{
    static const jobq_stat counts[JOBQ_STATES] = {[JOBQ_READY] = JOBQ_STAT_READY,
                                                  [JOBQ_DELAYED] = JOBQ_STAT_DELAYED,
                                                  [JOBQ_BLOCKED] = JOBQ_STAT_BLOCKED,
                                                  [JOBQ_RESERVED] = JOBQ_STAT_RESERVED,
                                                  [JOBQ_DEAD] = JOBQ_STAT_DEAD};

    if (!queue->has_stats || (state == JOBQ_RESERVED && queue->workers.total > 0))
        return true;
    return state == JOBQ_DONE ? queue->may_have_done_jobs : queue->health.stats[counts[state]] > 0;
}

void jobq__snapshot_free(jobq__snapshot *snapshot)
{
    for (size_t i = 0; i < snapshot->count; i++)
        free(snapshot->queues[i]);
    jobq_limits_free(snapshot->paused_queues);
    free(snapshot->queues);
}

/* ---- metrics --------------------------------------------------------------------------------- */

void jobq__metrics_sum(jobq_metrics *sum, const jobq_metrics *part)
{
    for (size_t i = 0; i < JOBQ_METRICS; i++)
        sum->counts[i] += part->counts[i];
    for (size_t i = 0; i < JOBQ_RUN_BUCKETS; i++) {
        sum->runs[i] += part->runs[i];
        sum->waits[i] += part->waits[i];
    }
    sum->run_sum_us += part->run_sum_us;
    sum->wait_sum_us += part->wait_sum_us;
}

int64_t jobq__metrics_failed_attempts(const jobq_metrics *metrics)
{
    return metrics->counts[JOBQ_METRIC_FAILED] + metrics->counts[JOBQ_METRIC_CRASHED];
}

/* A ring buffer has the metrics of the last `length` minutes. This returns its element for the
 * minute `at_ms`, cleared if it held an earlier minute, or NULL if it holds a later one. */
static jobq_metrics *claim_ring_element(jobq_metrics *ring, int64_t length, int64_t at_ms)
{
    jobq_metrics *element = &ring[at_ms / JOBQ__MINUTE_MS % length];

    if (element->at_ms < at_ms)
        *element = (jobq_metrics){.at_ms = at_ms};
    return element->at_ms == at_ms ? element : NULL;
}

/* Replaces each value with its increase over `previous`, but at least 0. A value can decrease if
 * the store loses data, and a Prometheus counter must not. */
static void subtract_values(int64_t *values, const int64_t *previous, size_t n)
{
    for (size_t i = 0; i < n; i++)
        values[i] = values[i] > previous[i] ? values[i] - previous[i] : 0;
}

/* Merges one minute of a queue's metrics, as shown at the top of this file. */
static void merge_minute(jobq__snapshot *snapshot, jobq__queue_sample *queue,
                         const jobq_metrics *current)
{
    const int64_t minute = current->at_ms / JOBQ__MINUTE_MS;
    jobq_metrics *previous =
        claim_ring_element(queue->reread_minutes, JOBQ__REREAD_MINUTES, current->at_ms);
    jobq_metrics increase = *current, *sum;

    if (!previous)
        return; /* the minute is too old to tell what has already been added */
    subtract_values(increase.counts, previous->counts, JOBQ_METRICS);
    subtract_values(increase.runs, previous->runs, JOBQ_RUN_BUCKETS);
    subtract_values(increase.waits, previous->waits, JOBQ_RUN_BUCKETS);
    subtract_values(&increase.run_sum_us, &previous->run_sum_us, 1);
    subtract_values(&increase.wait_sum_us, &previous->wait_sum_us, 1);
    *previous = *current;

    sum = claim_ring_element(snapshot->minutes, JOBQ__DAY_MINUTES, current->at_ms);
    if (sum)
        jobq__metrics_sum(sum, &increase);
    /* The first read returns the past day, which the counters leave out. Prometheus would otherwise
     * take it for new activity after every restart of the server. */
    if (queue->metrics_read_at_ms != 0)
        jobq__metrics_sum(&queue->counters, &increase);
    queue->last_hour[minute % JOBQ__HOUR_MINUTES] = (jobq__minute_outcomes){
        minute, current->counts[JOBQ_METRIC_DONE], jobq__metrics_failed_attempts(current)};
}

void jobq__snapshot_merge_metrics(jobq__snapshot *snapshot, jobq__queue_sample *queue,
                                  const jobq_metrics *list, size_t count, int64_t read_at_ms)
{
    for (size_t i = 0; i < count; i++)
        if (list[i].at_ms > 0) /* an invalid time must not become an index of a ring buffer */
            merge_minute(snapshot, queue, &list[i]);
    queue->metrics_read_at_ms = read_at_ms;
}
