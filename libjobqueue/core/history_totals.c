/* SPDX-License-Identifier: MIT
 *
 * Keeps track of how large the history of completed jobs is, and how far back it reaches.
 *
 * The history is stored in "chunks", each with the jobs that one process has completed within a
 * second (history.h). Adding them all up would be slow, so each queue has one totals entry per day.
 *
 * Workers update that entry without reading it. They write a change (a jobq_activity), and the
 * store merges it: it adds the `sums`, keeps the greater `peak` and replaces the `data`.
 *
 *     change                                sums                        the history then begins at
 *     a chunk is stored at 01:00            3 jobs, 600 bytes added     01:00
 *     a chunk is stored at 09:00            2 jobs, 400 bytes added     01:00
 *     a chunk is stored at 10:00            4 jobs, 800 bytes added     01:00
 *     the first two are "evicted"           5 jobs, 1000 bytes removed  09:00
 *     an operator deletes a job             1 job removed               09:00
 *
 * jobq__history_measure now reports 3 jobs and 800 bytes. The last column is encoded in `peak`.
 * The oldest chunks are evicted whenever the history outgrows the option `history_size`.
 *
 * If a process dies between changing a chunk and its totals, the totals are inexact until that day
 * expires.
 */
#include "core/history_totals.h"

#include <stdlib.h>
#include <string.h>

#include "util/error.h"
#include "util/str.h"

enum {
    DAY_MS = 86400000,
    MEGABYTE = 1 << 20,
    TOTALS_MAX = 200000 /* the most totals entries that one call reads */
};

/* Returns an empty totals entry for the day of `at_ms`. Its data is `max_mb_text`, the worker's
 * `history_size` in decimal, so that readers can show the limit without knowing the options. */
static jobq_activity totals_entry(jobq_slice queue, int64_t at_ms, const char *max_mb_text)
{
    return (jobq_activity){.kind = JOBQ__ACTIVITY_TOTALS,
                           .queue = queue,
                           .label = {"", 0},
                           .at_ms = at_ms / DAY_MS * DAY_MS,
                           .weight = 1,
                           .data = jobq__slice_text(max_mb_text)};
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

jobq_activity jobq__history_totals_added(const jobq_activity *chunk, int64_t first_at_ms,
                                         const char *max_mb_text)
{
    jobq_activity totals = totals_entry(chunk->queue, chunk->at_ms, max_mb_text);

    memcpy(totals.sums, chunk->sums, sizeof(totals.sums));
    mark_stored_from(&totals, first_at_ms);
    return totals;
}

jobq_activity jobq__history_totals_evicted(jobq_slice queue, int64_t until_ms, int64_t jobs,
                                           int64_t bytes, const char *max_mb_text)
{
    jobq_activity totals = totals_entry(queue, until_ms, max_mb_text);

    /* The masks bound corrupt values. */
    totals.sums[JOBQ__SUM_REMOVED_JOBS] = jobs > 0 ? jobs & INT32_MAX : 0;
    totals.sums[JOBQ__SUM_REMOVED_BYTES] = bytes & INT32_MAX;
    mark_evicted_until(&totals, until_ms);
    return totals;
}

jobq_activity jobq__history_totals_deleted(const jobq_activity *chunk, int64_t jobs)
{
    jobq_activity totals = totals_entry(chunk->queue, chunk->at_ms, "");

    /* A separate label avoids overwriting the `history_size` in the workers' totals. */
    totals.label = jobq__slice_text("deleted");
    totals.sums[JOBQ__SUM_REMOVED_JOBS] = jobs;
    return totals;
}

/* Adds `added - removed` to *sum. The bounds only keep corrupt entries from causing an overflow. */
static void add_difference(int64_t *sum, int64_t added, int64_t removed)
{
    if (llabs(*sum) < INT64_MAX / 4)
        *sum += (added - removed) % (INT64_MAX / 4);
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
    int64_t jobs = 0, oldest_at_ms = 0, max_mb = 0;

    for (const jobq_activity *day = days; day < days + count; day++) {
        add_difference(&jobs, day->sums[JOBQ__SUM_JOBS], day->sums[JOBQ__SUM_REMOVED_JOBS]);
        add_difference(&sum->bytes, day->sums[JOBQ__SUM_BYTES], day->sums[JOBQ__SUM_REMOVED_BYTES]);
        /* A labelled entry only counts deleted jobs (see jobq__history_totals_deleted). */
        if (day->label.n > 0)
            continue;
        /* Each day overwrites max_mb, so the latest `history_size` wins. */
        if (!jobq__str_int(day->data.p, day->data.n, &max_mb))
            continue; /* a corrupt entry */
        /* An eviction on this day means that the jobs of all earlier days are gone. */
        if (oldest_at_ms == 0 || has_evictions(day))
            oldest_at_ms = history_begins_at_ms(day);
        note_latest_eviction(sum, day);
    }

    sum->queues++;
    sum->max_bytes += (max_mb & UINT16_MAX) * MEGABYTE; /* the mask bounds a corrupt value */
    if (jobs <= 0)
        return;
    add_difference(&sum->jobs, jobs, 0);
    if (sum->oldest_at_ms == 0 || oldest_at_ms < sum->oldest_at_ms)
        sum->oldest_at_ms = oldest_at_ms;
}

/* Adds up the totals of `queue`, or of all queues if queue.p is NULL. */
int jobq__history_measure(jobq__store *store, jobq_slice queue, int64_t now_ms, jobq_history *out)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_TOTALS,
                                 .queue = queue,
                                 .from_ms = jobq__history_start_ms(now_ms),
                                 .weight = TOTALS_MAX,
                                 .out = &batch};
    jobq_activity *days = NULL;
    size_t count = 0;
    int rc = jobq__store_read_activity(store, &range);

    *out = (jobq_history){0};
    if (rc == 0)
        days = jobq__activity_to_array(&range, &count);
    if (!days) {
        jobq__batch_free(&batch);
        return rc ? rc : jobq__error_nomem();
    }

    jobq__activity_sort(days, count); /* by queue, and then by time */
    for (size_t first = 0; first < count;) {
        size_t end = first + 1;

        while (end < count && jobq__slice_equal(days[end].queue, days[first].queue))
            end++;
        add_queue_totals(out, days + first, end - first);
        first = end;
    }
    jobq__batch_free(&batch);
    return rc;
}
