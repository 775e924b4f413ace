/* SPDX-License-Identifier: MIT
 *
 * Low-water marks for index scans. A deleted entry stays in the index until vacuum removes it,
 * which any old snapshot prevents. To avoid scanning these dead entries, a reservation starts after
 * the last job that it took, per queue and priority.
 *
 * A transaction that inserts an entry below the marks (a requeue or a late promotion) increments
 * the queue's scan epoch, which invalidates them. A push that is slow to commit does not. To find
 * such jobs, the marks stay LAG_MS behind the clock, and a full scan runs every RESCAN_US and
 * whenever a partial scan finds too few jobs. Full scans use at most 1/RESCAN_COST_FACTOR of the
 * time.
 */
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/clock.h"

enum { LAG_MS = 1000, RESCAN_US = 2000000, RESCAN_COST_FACTOR = 20 };

void jobq__pgsql_reset_marks(pgsql_store *store)
{
    store->queue_marks_count = 0;
    store->due_mark = -1;
    store->due_start_us = store->due_cost_us = 0;
}

pgsql_marks *jobq__pgsql_get_marks(pgsql_store *store, jobq_slice queue)
{
    size_t n =
        store->queue_marks_count < PG_QUEUES_CACHED ? store->queue_marks_count : PG_QUEUES_CACHED;
    pgsql_marks *marks;

    for (size_t i = 0; i < n; i++)
        if (store->queue_marks[i].n == queue.n &&
            memcmp(store->queue_marks[i].name, queue.p, queue.n) == 0)
            return &store->queue_marks[i];
    if (queue.n > sizeof(marks->name))
        return NULL;
    marks = &store->queue_marks[store->queue_marks_count++ % PG_QUEUES_CACHED];
    memset(marks, 0, sizeof(*marks));
    memcpy(marks->name, queue.p, queue.n);
    marks->n = queue.n;
    for (int i = 0; i < PG_RANKS; i++)
        marks->at[i] = marks->seq[i] = -1;
    return marks;
}

static bool may_rescan(const pgsql_marks *marks, int64_t now_us)
{
    return now_us - marks->start_us >= marks->cost_us * RESCAN_COST_FACTOR;
}

static bool must_rescan(const pgsql_marks *marks, int64_t now_us)
{
    return !marks->known || (now_us - marks->start_us >= RESCAN_US && may_rescan(marks, now_us));
}

static void put_marks(pgsql_params *p, pgsql_marks *queue_marks, size_t n, bool seqs)
{
    jobq__pgsql_array(p, PG_INT8, n * PG_RANKS);
    for (size_t i = 0; i < n; i++)
        for (int rank = 0; rank < PG_RANKS; rank++)
            jobq__pgsql_put_int8(p, seqs ? queue_marks[i].seq[rank] : queue_marks[i].at[rank]);
    jobq__pgsql_end(p);
}

void jobq__pgsql_put_marks(pgsql_store *store, pgsql_params *p, const jobq_slice *queues, size_t n)
{
    const int64_t now_us = jobq__clock_mono_us();
    pgsql_marks
        queue_marks[PG_QUEUES_CACHED]; /* copies, because a lookup can evict an earlier entry */

    if (n > PG_QUEUES_CACHED) /* without marks, every queue is scanned from the start */
        n = 0;
    jobq__pgsql_array(p, PG_INT8, n);
    for (size_t i = 0; i < n; i++) {
        const pgsql_marks *marks = jobq__pgsql_get_marks(store, queues[i]);

        queue_marks[i] = marks ? *marks : (pgsql_marks){.known = false};
        jobq__pgsql_put_int8(p, must_rescan(&queue_marks[i], now_us) ? -1 : queue_marks[i].epoch);
    }
    jobq__pgsql_end(p);
    jobq__pgsql_array(p, PG_INT2, n);
    for (size_t i = 0; i < n; i++)
        jobq__pgsql_put_int2(p, may_rescan(&queue_marks[i], now_us));
    jobq__pgsql_end(p);
    put_marks(p, queue_marks, n, false);
    put_marks(p, queue_marks, n, true);
}

void jobq__pgsql_record_scan(pgsql_marks *marks, int64_t epoch, int64_t us)
{
    if (us >= 0) {
        marks->start_us = jobq__clock_mono_us();
        marks->cost_us = us;
        marks->known = true;
    }
    marks->epoch = epoch;
}

void jobq__pgsql_advance_mark(pgsql_marks *marks, int rank, int64_t at, int64_t seq, int64_t now_ms)
{
    bool recent = at > now_ms - LAG_MS;

    marks->at[rank] = recent ? now_ms - LAG_MS : at;
    marks->seq[rank] = recent ? -1 : seq;
}

void jobq__pgsql_reset_marks_after(pgsql_marks *marks, int rank)
{
    for (int i = rank + 1; i < PG_RANKS; i++)
        marks->at[i] = marks->seq[i] = -1;
}

/* ---- delayed jobs ---------------------------------------------------------------------------- */

int64_t jobq__pgsql_due_mark(pgsql_store *store)
{
    int64_t now_us = jobq__clock_mono_us(), gap_us = store->due_cost_us * RESCAN_COST_FACTOR;

    if (now_us - store->due_start_us >= (gap_us > RESCAN_US ? gap_us : RESCAN_US))
        store->due_mark = -1;
    return store->due_mark;
}

/* `all` means that every due job was processed, so the mark can advance. */
void jobq__pgsql_advance_due_mark(pgsql_store *store, int64_t mark, int64_t us, bool all,
                                  int64_t now_ms)
{
    if (mark < 0) {
        store->due_start_us = jobq__clock_mono_us();
        store->due_cost_us = us;
    }
    if (all)
        store->due_mark = now_ms - LAG_MS;
}
