/* SPDX-License-Identifier: MIT
 *
 * The memory driver's queue capacities (the maximum number of jobs) and per-minute metrics.
 */
#include "driver/memory/memory.h"
#include "util/alloc.h"
#include "util/error.h"

int jobq__memory_capacity(void *handle, jobq_capacity_params *l)
{
    mem_queue *queue = jobq__memory_queue(handle, l->queue);

    if (!queue)
        return jobq__error_nomem();
    if (!l->read && !(l->only_if_none && queue->capacity_set)) {
        queue->capacity = l->value;
        queue->capacity_set = true;
    }
    l->capacity = queue->capacity;
    return 0;
}

/* ---- metrics --------------------------------------------------------------------------------- */

static mem_minute *find_or_add_minute(mem_store *store, const jobq_metrics_record *delta)
{
    mem_minute **link = &store->minutes, *entry;

    for (; *link; link = &(*link)->next) /* oldest first */
        if ((*link)->sums.minute > delta->minute)
            break;
        else if ((*link)->sums.minute == delta->minute &&
                 jobq__slice_equal((*link)->queue, delta->queue))
            return *link;
    entry = jobq__zalloc(sizeof(*entry));
    if (!entry || !jobq__memory_copy(&entry->queue, delta->queue)) {
        jobq__free(entry);
        return NULL;
    }
    entry->sums.minute = delta->minute;
    entry->next = *link;
    *link = entry;
    return entry;
}

int jobq__memory_add_metrics(void *handle, const jobq_metrics_record *records, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        mem_minute *minute = find_or_add_minute(handle, &records[i]);

        if (!minute)
            return jobq__error_nomem();
        for (size_t k = 0; k < JOBQ_METRIC_COUNTERS; k++)
            minute->sums.counts[k] += records[i].counts[k];
        for (size_t k = 0; k < JOBQ_METRIC_BUCKETS; k++)
            minute->sums.buckets[k] += records[i].buckets[k];
    }
    return 0;
}

int jobq__memory_read_metrics(void *handle, jobq_read_metrics_params *m)
{
    const mem_store *store = handle;
    jobq_metrics_record **link = &m->records;

    m->records = NULL;
    m->now_ms = jobq__memory_now_ms(store);
    for (const mem_minute *minute = store->minutes; minute; minute = minute->next) {
        jobq_metrics_record *copy;

        if (minute->sums.minute < m->from_minute || !jobq__slice_equal(minute->queue, m->queue))
            continue;
        copy = jobq_batch_alloc(m->out, sizeof(*copy));
        if (!copy)
            return jobq__error_nomem();
        *copy = minute->sums;
        if (!jobq__batch_copy_slice(m->out, &copy->queue, minute->queue))
            return jobq__error_nomem();
        *link = copy;
        link = &copy->next;
    }
    return 0;
}

void jobq__memory_purge_metrics(mem_store *store, int64_t before_minute)
{
    while (store->minutes && store->minutes->sums.minute < before_minute) {
        mem_minute *minute = store->minutes;

        store->minutes = minute->next;
        jobq__memory_drop(&minute->queue);
        jobq__free(minute);
    }
}
