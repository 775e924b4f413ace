/* SPDX-License-Identifier: MIT
 *
 * Keeps the history's totals in one log entry per queue and day.
 *
 * Workers update that entry without reading it. They write a change, and the store merges it:
 *
 *     change                                sums                        the history then begins at
 *     a chunk is stored at 01:00            3 jobs, 600 bytes added     01:00
 *     a chunk is stored at 09:00            2 jobs, 400 bytes added     01:00
 *     a chunk is stored at 10:00            4 jobs, 800 bytes added     01:00
 *     the first two are "evicted"           5 jobs, 1000 bytes removed  09:00
 *     an operator deletes a job             1 job removed               09:00
 *
 * jobq__history_measure now reports 3 jobs and 800 bytes. The last column is encoded in `peak`.
 *
 * The entries of the pseudo-queue `whole_store` have the sums of all queues. Those with the label
 * "budget" instead have the budget as their data: 'm' if the server's memory limits it or else 'o'
 * (the option), followed by its bytes in decimal.
 *
 * If a process dies between changing a chunk and its totals, the totals are inexact until that day
 * expires.
 */
#include "core/metrics/history_totals.h"

#include <stdlib.h>

#include "util/error.h"
#include "util/str.h"

enum {
    DAY_MS = 86400000,
    TOTALS_MAX = 200000 /* the most totals entries that one call reads */
};

/* No queue's name has a comma. */
static const jobq_slice whole_store = {",all", 4};

/* ---- writing --------------------------------------------------------------------------------- */

static jobq_activity totals_entry(jobq_slice queue, int64_t at_ms)
{
    return (jobq_activity){.kind = JOBQ__ACTIVITY_TOTALS,
                           .queue = queue,
                           .label = {"", 0},
                           .at_ms = at_ms / DAY_MS * DAY_MS,
                           .weight = 1,
                           .data = {"", 0}};
}

/* The `peak` of a totals entry says where the day's history begins: at its earliest job or, once
 * chunks have been evicted, at the latest evicted job. The store keeps the greatest peak that any
 * worker writes, so the next four functions use an encoding in which the right value wins:
 *
 *  - A stored job gives the time left in its day. A job at 01:00 (23 h) beats one at 09:00 (15 h).
 *  - An evicted job gives its Unix time, which is far above DAY_MS and beats every stored job. */
static void mark_stored_from(jobq_activity *totals, int64_t at_ms)
{
    const int64_t offset_ms = at_ms - totals->at_ms;

    /* A chunk that spans midnight begins before its day, and counts as beginning at 00:00. */
    totals->peak = offset_ms > 0 && offset_ms < DAY_MS ? DAY_MS - offset_ms : DAY_MS;
}

static void mark_evicted_until(jobq_activity *totals, int64_t at_ms)
{
    totals->peak = at_ms;
}

static bool has_evictions(const jobq_activity *totals)
{
    return totals->peak > DAY_MS;
}

static int64_t history_begins_at_ms(const jobq_activity *totals)
{
    return has_evictions(totals) ? totals->peak : totals->at_ms + DAY_MS - totals->peak;
}

static void add_for_queue_and_store(jobq__buf *out, jobq_activity totals)
{
    jobq__buf_add(out, &totals, sizeof(totals));
    totals.queue = whole_store;
    jobq__buf_add(out, &totals, sizeof(totals));
}

void jobq__history_count_added(jobq__buf *out, const jobq_activity *chunk, int64_t first_at_ms)
{
    jobq_activity totals = totals_entry(chunk->queue, chunk->at_ms);

    totals.sums[JOBQ__SUM_JOBS] = chunk->sums[JOBQ__SUM_JOBS];
    totals.sums[JOBQ__SUM_BYTES] = chunk->weight * JOBQ__BYTES_PER_WEIGHT;
    mark_stored_from(&totals, first_at_ms);
    add_for_queue_and_store(out, totals);
}

void jobq__history_count_evicted(jobq__buf *out, const jobq_activity *chunk)
{
    const int64_t jobs = chunk->sums[JOBQ__SUM_JOBS] - chunk->sums[JOBQ__SUM_REMOVED_JOBS];
    jobq_activity totals = totals_entry(chunk->queue, chunk->at_ms);

    /* The masks bound corrupt values. */
    totals.sums[JOBQ__SUM_REMOVED_JOBS] = jobs > 0 ? jobs & INT32_MAX : 0;
    totals.sums[JOBQ__SUM_REMOVED_BYTES] = (chunk->weight * JOBQ__BYTES_PER_WEIGHT) & INT32_MAX;
    mark_evicted_until(&totals, chunk->at_ms);
    add_for_queue_and_store(out, totals);
}

void jobq__history_count_deleted(jobq__buf *out, const jobq_activity *chunk, int64_t jobs)
{
    jobq_activity totals = totals_entry(chunk->queue, chunk->at_ms);

    totals.sums[JOBQ__SUM_REMOVED_JOBS] = jobs;
    add_for_queue_and_store(out, totals);
}

int jobq__history_write_budget(jobq__store *store, int64_t now_ms, int64_t max_bytes,
                               bool is_limited_by_memory)
{
    jobq_activity entry = totals_entry(whole_store, now_ms);
    char text[24];

    jobq__format(text, sizeof(text), "%c%lld", is_limited_by_memory ? 'm' : 'o',
                 (long long)max_bytes);
    entry.label = jobq__slice_text("budget");
    entry.data = jobq__slice_text(text);
    return jobq__store_add_activity(store, &entry, 1);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Adds `added - removed` to *sum. The bounds only keep corrupt entries from causing an overflow. */
static void add_difference(int64_t *sum, int64_t added, int64_t removed)
{
    if (llabs(*sum) < INT64_MAX / 4)
        *sum += (added - removed) % (INT64_MAX / 4);
}

static void add_bytes(int64_t *sum, const jobq_activity *day)
{
    add_difference(sum, day->sums[JOBQ__SUM_BYTES], day->sums[JOBQ__SUM_REMOVED_BYTES]);
}

/* Keeps the latest eviction of any queue in `sum`. Jobs before that time may be missing. */
static void note_latest_eviction(jobq_history *sum, const jobq_activity *day)
{
    if (has_evictions(day) && history_begins_at_ms(day) > sum->evicted_until_ms) {
        sum->evicted_until_ms = history_begins_at_ms(day);
        jobq__str_one_line(sum->evicted_queue, sizeof(sum->evicted_queue), day->queue.p,
                           day->queue.n);
    }
}

/* Adds the totals of one queue, which are sorted by time. */
static void add_queue_totals(jobq_history *sum, const jobq_activity *days, size_t count)
{
    int64_t jobs = 0, oldest_at_ms = 0;

    for (const jobq_activity *day = days; day < days + count; day++) {
        add_difference(&jobs, day->sums[JOBQ__SUM_JOBS], day->sums[JOBQ__SUM_REMOVED_JOBS]);
        add_bytes(&sum->bytes, day);
        /* An eviction on this day means that the jobs of all earlier days are gone. */
        if (oldest_at_ms == 0 || has_evictions(day))
            oldest_at_ms = history_begins_at_ms(day);
        note_latest_eviction(sum, day);
    }

    sum->queues++;
    if (jobs <= 0)
        return;
    add_difference(&sum->jobs, jobs, 0);
    if (sum->oldest_at_ms == 0 || oldest_at_ms < sum->oldest_at_ms)
        sum->oldest_at_ms = oldest_at_ms;
}

static jobq_activity_range totals_range(jobq_slice queue, int64_t now_ms, jobq_batch *memory)
{
    return (jobq_activity_range){.kind = JOBQ__ACTIVITY_TOTALS,
                                 .queue = queue,
                                 .from_ms = jobq__history_start_ms(now_ms),
                                 .weight = TOTALS_MAX,
                                 .out = memory};
}

int jobq__history_read_store_totals(jobq__store *store, int64_t now_ms, jobq_history *out)
{
    jobq_batch memory = {0};
    jobq_activity_range range = totals_range(whole_store, now_ms, &memory);
    const int rc = jobq__store_read_activity(store, &range);

    *out = (jobq_history){.max_bytes = -1};
    for (const jobq_activity *day = range.entries; day && rc == 0; day = day->next) {
        const char *budget = day->data.p;

        add_bytes(&out->bytes, day);
        /* The newest budget comes first. */
        if (out->max_bytes < 0 && day->data.n > 0 &&
            jobq__str_int(budget + 1, day->data.n - 1, &out->max_bytes))
            out->is_limited_by_memory = budget[0] == 'm';
    }
    jobq__batch_free(&memory);
    return rc;
}

/* Appends the range's entries, except those of `whole_store`, to the array `days`. */
static int read_days(jobq__store *store, jobq_activity_range range, jobq__buf *days)
{
    const int rc = jobq__store_read_activity(store, &range);

    if (rc < 0)
        return rc;
    for (const jobq_activity *day = range.entries; day; day = day->next)
        if (!jobq__slice_equal(day->queue, whole_store))
            jobq__buf_add(days, day, sizeof(*day));
    return days->failed ? jobq__error_nomem() : 0;
}

static void sum_up_history(jobq_activity *days, size_t count, jobq_history *sum)
{
    jobq__activity_sort(days, count); /* by queue, and then by time */
    for (size_t first = 0; first < count;) {
        size_t end = first + 1;

        while (end < count && jobq__slice_equal(days[end].queue, days[first].queue))
            end++;
        add_queue_totals(sum, days + first, end - first);
        first = end;
    }
}

int jobq__history_measure(jobq__store *store, jobq_slice queue, int64_t now_ms, jobq_history *out)
{
    jobq_batch memory = {0};
    jobq__buf days = {0};
    int rc = jobq__history_read_store_totals(store, now_ms, out);

    out->bytes = 0; /* only the selected queues count */
    rc = rc ? rc : read_days(store, totals_range(queue, now_ms, &memory), &days);
    if (rc == 0)
        sum_up_history((void *)days.p, days.n / sizeof(jobq_activity), out);
    jobq__buf_free(&days);
    jobq__batch_free(&memory);
    return rc;
}

static int sum_up_sizes(jobq_activity *days, size_t count, jobq__queue_sizes *sizes)
{
    sizes->queues = jobq_batch_alloc(&sizes->memory, count * sizeof(*sizes->queues));
    if (!sizes->queues)
        return jobq__error_nomem();
    jobq__activity_sort(days, count);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !jobq__slice_equal(days[i].queue, days[i - 1].queue))
            sizes->queues[sizes->count++] = (jobq__queue_size){.name = days[i].queue};
        add_bytes(&sizes->queues[sizes->count - 1].bytes, &days[i]);
    }
    return 0;
}

int jobq__history_read_queue_sizes(jobq__store *store, int64_t now_ms, jobq__queue_sizes *sizes)
{
    const jobq_slice all_queues = {0};
    jobq_activity_range range = totals_range(all_queues, now_ms, &sizes->memory);
    jobq__buf days = {0};
    int rc = 0;

    /* One day at a time, because Redis serves no other client during a read. */
    for (; range.from_ms <= now_ms && rc == 0; range.from_ms += DAY_MS) {
        range.before_ms = range.from_ms + DAY_MS;
        rc = read_days(store, range, &days);
    }
    rc = rc ? rc : sum_up_sizes((void *)days.p, days.n / sizeof(jobq_activity), sizes);
    jobq__buf_free(&days);
    return rc;
}
