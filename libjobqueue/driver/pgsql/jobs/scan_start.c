/* SPDX-License-Identifier: MIT
 *
 * Remembers where the scans of the `ready` and `delayed` indexes can start.
 *
 * A deleted row stays in the index until vacuum removes it, which an old open transaction can
 * prevent. A full scan, one that starts at the beginning, has to step over all these rows. A fetch
 * therefore starts at a mark, the position of the last job that this connection took:
 *
 *     available_at        10:00     10:01     10:02     10:03     10:04
 *     seq (primary key)   1         2         3         4         5
 *                         deleted   deleted   deleted   waiting   waiting
 *                                             ^ mark
 *
 * Each rank of a queue has such a range in the index, and its own mark.
 *
 * A job that appears before the mark must still be found. That can happen in two ways:
 *
 * 1. Job 2 is requeued at its old position, or becomes ready long after it was due. The server then
 *    increments a counter, the queue's epoch, and ignores marks that are sent with an older epoch.
 * 2. The push of job 2 commits only after job 3 was taken, which does not change the epoch. To
 *    cover short delays, the marks stay LAG_MS behind the clock. For longer ones, the full scan is
 *    repeated every RESCAN_INTERVAL_US, and whenever a scan from the marks finds too few jobs.
 *    may_rescan limits these repetitions to 5% of the time.
 */
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/clock.h"

enum { LAG_MS = 1000, RESCAN_INTERVAL_US = 2000000, RESCAN_COST_FACTOR = 20 };
enum { BEGINNING = -1 };   /* a mark that lies before all jobs */
enum { STALE_EPOCH = -1 }; /* never current, so the server ignores the marks */

/* ---- the connection's cache of marks --------------------------------------------------------- */

void jobq__pgsql_reset_marks(pgsql_store *store)
{
    store->queue_marks_created = 0;
    store->due_mark = BEGINNING;
    store->full_due_scan_at_us = store->full_due_scan_cost_us = 0;
}

pgsql_marks *jobq__pgsql_get_marks(pgsql_store *store, jobq_slice queue)
{
    size_t count = store->queue_marks_created < PG_CACHED_QUEUES ? store->queue_marks_created
                                                                 : PG_CACHED_QUEUES;
    pgsql_marks *marks;

    for (size_t i = 0; i < count; i++)
        if (store->queue_marks[i].name_length == queue.n &&
            memcmp(store->queue_marks[i].name, queue.p, queue.n) == 0)
            return &store->queue_marks[i];
    if (queue.n > sizeof(marks->name))
        return NULL;

    /* Once the cache is full, this replaces its oldest entry. */
    marks = &store->queue_marks[store->queue_marks_created++ % PG_CACHED_QUEUES];
    memset(marks, 0, sizeof(*marks));
    memcpy(marks->name, queue.p, queue.n);
    marks->name_length = queue.n;
    for (int i = 0; i < JOBQ__RANKS; i++)
        marks->available_at[i] = marks->seq[i] = BEGINNING;
    return marks;
}

/* ---- before a fetch -------------------------------------------------------------------------- */

static int64_t time_since_full_scan_us(const pgsql_marks *marks, int64_t now_us)
{
    return now_us - marks->full_scan_at_us;
}

/* Returns whether another full scan is affordable. After one that took 5 ms, for example, the next
 * may follow 100 ms later. */
static bool may_rescan(const pgsql_marks *marks, int64_t now_us)
{
    return time_since_full_scan_us(marks, now_us) >= marks->full_scan_cost_us * RESCAN_COST_FACTOR;
}

static bool must_rescan(const pgsql_marks *marks, int64_t now_us)
{
    if (!marks->had_full_scan)
        return true;
    return time_since_full_scan_us(marks, now_us) >= RESCAN_INTERVAL_US &&
           may_rescan(marks, now_us);
}

/* Most jobs arrive alone, so a queue is expected to be empty unless two fetches in a row have found
 * jobs. CHECK_EMPTY takes one index lookup instead of one per rank, but starts at the beginning, so
 * it counts as a full scan. */
static int scan_mode(const pgsql_marks *marks, int64_t now_us)
{
    if (!may_rescan(marks, now_us))
        return PG_SCAN_FROM_MARKS;
    return marks->has_backlog ? PG_SCAN_MAY_RESCAN : PG_SCAN_CHECK_EMPTY;
}

static void add_positions(pgsql_params *args, const pgsql_marks *queue_marks, size_t count)
{
    jobq__pgsql_add_array(args, PG_INT8, count * JOBQ__RANKS);
    for (size_t i = 0; i < count; i++)
        for (int rank = 0; rank < JOBQ__RANKS; rank++)
            jobq__pgsql_append_int(args, queue_marks[i].available_at[rank]);

    jobq__pgsql_add_array(args, PG_INT8, count * JOBQ__RANKS);
    for (size_t i = 0; i < count; i++)
        for (int rank = 0; rank < JOBQ__RANKS; rank++)
            jobq__pgsql_append_int(args, queue_marks[i].seq[rank]);
}

void jobq__pgsql_add_marks(pgsql_store *store, pgsql_params *args, const jobq_slice *queues,
                           size_t count)
{
    const int64_t now_us = jobq__clock_mono_us();
    /* These are copies, because a lookup can evict an earlier entry. */
    pgsql_marks queue_marks[PG_CACHED_QUEUES];

    if (count > PG_CACHED_QUEUES) /* without marks, every queue is scanned from the start */
        count = 0;

    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++) {
        const pgsql_marks *marks = jobq__pgsql_get_marks(store, queues[i]);

        queue_marks[i] = marks ? *marks : (pgsql_marks){.had_full_scan = false};
        jobq__pgsql_append_int(args, must_rescan(&queue_marks[i], now_us) ? STALE_EPOCH
                                                                          : queue_marks[i].epoch);
    }
    jobq__pgsql_add_array(args, PG_INT2, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, scan_mode(&queue_marks[i], now_us));
    add_positions(args, queue_marks, count);
}

/* ---- after a fetch --------------------------------------------------------------------------- */

void jobq__pgsql_save_scan_result(pgsql_marks *marks, int64_t epoch, int64_t cost_us)
{
    if (cost_us >= 0) {
        marks->full_scan_at_us = jobq__clock_mono_us();
        marks->full_scan_cost_us = cost_us;
        marks->had_full_scan = true;
    }
    marks->epoch = epoch;
}

void jobq__pgsql_advance_mark(pgsql_marks *marks, int rank, int64_t available_at, int64_t seq,
                              int64_t now_ms)
{
    bool recent = available_at > now_ms - LAG_MS;

    marks->available_at[rank] = recent ? now_ms - LAG_MS : available_at;
    marks->seq[rank] = recent ? BEGINNING : seq;
}

void jobq__pgsql_reset_marks_after(pgsql_marks *marks, int rank)
{
    for (int i = rank + 1; i < JOBQ__RANKS; i++)
        marks->available_at[i] = marks->seq[i] = BEGINNING;
}

/* ---- delayed jobs ---------------------------------------------------------------------------- */

/* A "due scan" looks for delayed jobs whose time has come. It has one mark for all queues: the time
 * up to which all due jobs have been handled. */
int64_t jobq__pgsql_begin_due_scan(pgsql_store *store)
{
    const int64_t since_full_scan_us = jobq__clock_mono_us() - store->full_due_scan_at_us;
    const int64_t min_interval_us = store->full_due_scan_cost_us * RESCAN_COST_FACTOR;

    if (since_full_scan_us >= jobq__max(min_interval_us, RESCAN_INTERVAL_US))
        store->due_mark = BEGINNING;
    return store->due_mark;
}

void jobq__pgsql_end_due_scan(pgsql_store *store, int64_t mark, int64_t cost_us, bool all_handled,
                              int64_t now_ms)
{
    if (mark < 0) { /* it started at BEGINNING, so it was a full scan */
        store->full_due_scan_at_us = jobq__clock_mono_us();
        store->full_due_scan_cost_us = cost_us;
    }
    if (all_handled)
        store->due_mark = now_ms - LAG_MS;
}
