/* SPDX-License-Identifier: MIT
 *
 * Writes the entries of the activity log in batches of limited size, and expires them.
 */
#include "core/metrics/activity_log.h"

#include <stdlib.h>

#include "util/error.h"

enum { ENTRIES_PER_WRITE = 256, BYTES_PER_WRITE = 512 << 10, DAY_MS = 86400000 };

static int compare_entries(const void *left, const void *right)
{
    const jobq_activity *a = left, *b = right;
    int order = a->kind - b->kind;

    if (order == 0)
        order = jobq__slice_compare(a->queue, b->queue);
    if (order == 0)
        order = (a->at_ms > b->at_ms) - (a->at_ms < b->at_ms);
    if (order == 0)
        order = jobq__slice_compare(a->label, b->label);
    return order;
}

void jobq__activity_sort(jobq_activity *entries, size_t count)
{
    if (count > 0)
        qsort(entries, count, sizeof(*entries), compare_entries);
}

/* Merges the entries of a sorted array that have the same key, as the store would. Returns the new
 * count. */
static size_t merge_entries(jobq_activity *entries, size_t count)
{
    size_t kept = count > 0 ? 1 : 0;

    for (size_t i = 1; i < count; i++) {
        jobq_activity *last = &entries[kept - 1];

        if (compare_entries(last, &entries[i]) != 0) {
            entries[kept++] = entries[i];
            continue;
        }
        for (int k = 0; k < JOBQ_ACTIVITY_SUMS; k++)
            last->sums[k] += entries[i].sums[k];
        if (last->peak < entries[i].peak)
            last->peak = entries[i].peak;
    }
    return kept;
}

int jobq__activity_write(jobq__store *store, jobq__buf *entries)
{
    jobq_activity *next = (void *)entries->p;
    size_t left = entries->n / sizeof(*next);
    int rc = entries->failed ? jobq__error_nomem() : 0;

    jobq__activity_sort(next, left);
    left = merge_entries(next, left);
    while (left > 0 && rc == 0) {
        size_t count = 0, bytes = 0;

        while (count < left && count < ENTRIES_PER_WRITE && bytes < BYTES_PER_WRITE)
            bytes += next[count++].data.n;
        rc = jobq__store_add_activity(store, next, count);
        next += count;
        left -= count;
    }
    jobq__buf_free(entries);
    return rc;
}

jobq_activity *jobq__activity_to_array(const jobq_activity_range *range, size_t *count_out)
{
    jobq_activity *array;
    size_t count = 0;

    for (const jobq_activity *entry = range->entries; entry; entry = entry->next)
        count++;
    array = jobq_batch_alloc(range->out, count * sizeof(*array));
    *count_out = 0;
    for (const jobq_activity *entry = range->entries; entry && array; entry = entry->next)
        array[(*count_out)++] = *entry;
    return array;
}

int64_t jobq__history_start_ms(int64_t now_ms)
{
    const int64_t end_of_today_ms = (now_ms / DAY_MS + 1) * DAY_MS;

    return end_of_today_ms - JOBQ__SUMMARY_RETENTION_MS;
}

/* Completed jobs and their daily totals expire together, a whole day at a time. */
int jobq__activity_expire(jobq__store *store, uint8_t kind, int64_t now_ms)
{
    jobq_activity_range kept = {.kind = kind, .from_ms = now_ms - JOBQ__ACTIVITY_RETENTION_MS};

    if (kind == JOBQ__ACTIVITY_RECENT || kind == JOBQ__ACTIVITY_TOTALS)
        kept.from_ms = jobq__history_start_ms(now_ms);
    else if (kind == JOBQ__ACTIVITY_FAILURE)
        kept.from_ms = now_ms - 2 * (int64_t)JOBQ__NAME_PERIOD_MS;
    return jobq__store_trim_activity(store, &kept);
}
