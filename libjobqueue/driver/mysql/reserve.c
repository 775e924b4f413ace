/* SPDX-License-Identifier: MIT
 *
 * Reserves jobs on the slow path. It scans a queue's ready and rescued jobs with SKIP LOCKED,
 * merges the two scans, and marks the chosen jobs with one UPDATE. Large bodies are fetched
 * afterwards, for the chosen jobs only.
 */
#include "driver/mysql/reserve.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

enum { SCAN_START_MIN_JOBS = 64 }; /* smaller reservations do not set a scan start */

#define SCAN(state, more)                                           \
    "SELECT " JOB_COLUMNS ", "                                      \
    "IF(OCTET_LENGTH(body)<=8192, body, NULL), OCTET_LENGTH(body) " \
    "FROM jobqueue_job FORCE INDEX (jobqueue_job_state) "           \
    "WHERE state_or_worker=" state " AND queue=?1 " more            \
    "ORDER BY ranking, available_at, seq LIMIT ?2 FOR UPDATE SKIP LOCKED"
/* Continues after the scan start, unless a job of higher priority is ready. Each higher ranking is
 * looked up separately, because a range scan would run through deleted entries to the next live
 * one. */
#define AFTER_SCAN_START                                                    \
    "AND ranking=?3 AND (available_at>?4 OR (available_at=?4 AND seq>?5)) " \
    "AND (SELECT 1 FROM jobqueue_job b " BY_STATE                           \
    "WHERE b.state_or_worker=0 AND b.queue=?1 AND b.ranking IN ({?}) LIMIT 1) IS NULL "
#define READY SCAN("0", "")
#define READY_AFTER_START SCAN("0", AFTER_SCAN_START)
#define RESCUED SCAN("1", "")
/* The shared lock keeps maintenance from deleting the worker's record before the commit, which
 * could happen if this process stalls. */
#define MARK                                                                    \
    "UPDATE jobqueue_job FORCE INDEX (PRIMARY) "                                \
    "SET state_or_worker=?1, nonce=?2+seq, " INCREMENT("fence") ", " INCREMENT( \
        "deliveries") " WHERE "
#define ALIVE " AND EXISTS(SELECT 1 FROM jobqueue_worker w WHERE w.worker=?1 LOCK IN SHARE MODE)"
#define MARK_LIST MARK "seq IN ({?})" ALIVE
/* For consecutive seqs. Without the LIMIT, the server would also read and lock the next row. */
#define MARK_RANGE MARK "seq BETWEEN ?3 AND ?4" ALIVE " ORDER BY seq LIMIT ?5"
#define BODIES "SELECT seq, body FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN ({?})"

/* ---- reserve --------------------------------------------------------------------------------- */

/* A cursor over the ready or the rescued jobs of a queue. */
typedef struct {
    mysql_statement *rows;
    bool row;
    size_t consumed;
} job_scan;

static int open_scan(mysql_store *store, job_scan *scan, const char *sql, jobq_slice queue,
                     size_t limit)
{
    mysql_arg args[] = {bytes_arg(queue), number_arg((int64_t)limit)};
    int rc = limit ? jobq__mysql_select(store, sql, args, &scan->rows) : 0;

    scan->row = rc == 0 && limit && jobq__mysql_next_row(scan->rows);
    return rc;
}

static int open_scan_after(mysql_store *store, job_scan *scan, const mysql_scan_start *start,
                           jobq_slice queue, size_t limit)
{
    const mysql_arg args[] = {bytes_arg(queue), number_arg((int64_t)limit),
                              number_arg(start->ranking), number_arg(start->at),
                              number_arg(start->seq)};
    mysql_arg before[JOBQ__TOP_PRIORITY];
    int rc;

    for (int i = 0; i < start->ranking; i++)
        before[i] = number_arg(i);
    rc = jobq__mysql_select_list(store, READY_AFTER_START, args,
                                 (mysql_list){before, (size_t)start->ranking}, &scan->rows);
    scan->row = rc == 0 && jobq__mysql_next_row(scan->rows);
    return rc;
}

/* Scans from the scan start if it is valid, and falls back to the beginning of the queue. */
static int open_ready(mysql_store *store, job_scan *scan, mysql_scan_start *start, jobq_slice queue,
                      size_t limit, reservation *r)
{
    int rc;

    if (limit && jobq__mysql_is_scan_start_valid(start)) {
        rc = open_scan_after(store, scan, start, queue, limit);
        r->left |= scan->row;
        if (rc < 0 || scan->row)
            return rc;
        jobq__mysql_free_rows(scan->rows);
        scan->rows = NULL;
    }
    start->began_us = jobq__clock_mono_us();
    return open_scan(store, scan, READY, queue, limit);
}

/* Moves the scan start to the last reserved job, if the reservation was large enough. */
static void advance_scan_start(mysql_scan_start *start, const job_scan *ready,
                               const jobq_record *last)
{
    start->set =
        ready->consumed >= SCAN_START_MIN_JOBS && last && last->priority <= JOBQ__TOP_PRIORITY;
    if (!start->set)
        return;
    start->ranking = JOBQ__TOP_PRIORITY - last->priority;
    start->at = last->available_at_ms;
    start->seq = (int64_t)last->token.word[0];
}

static bool sorts_before(const job_scan *a, const job_scan *b)
{
    static const unsigned int columns[] = {RANKING, AVAILABLE_AT, SEQ};

    for (int i = 0; i < 3; i++) {
        int64_t left = jobq__mysql_number(a->rows, columns[i]);
        int64_t right = jobq__mysql_number(b->rows, columns[i]);

        if (left != right)
            return left < right;
    }
    return true;
}

static bool read_job(const mysql_statement *rows, reservation *r, jobq_record *job)
{
    jobq_batch *out = r->x->out;

    job->priority = (uint8_t)(JOBQ__TOP_PRIORITY - jobq__mysql_number(rows, RANKING));
    job->available_at_ms = jobq__mysql_number(rows, AVAILABLE_AT);
    job->version = (int32_t)jobq__mysql_number(rows, VERSION);
    job->state = 2;
    job->cancel = (uint8_t)jobq__mysql_number(rows, CANCEL);
    jobq__mysql_read_counters(rows, COUNTERS, job);
    job->counters.deliveries = saturating_increment(job->counters.deliveries);
    job->fence = saturating_increment(job->fence);
    job->token.word[0] = (uint64_t)jobq__mysql_number(rows, SEQ);
    job->token.word[1] = (uint64_t)job->fence;
    job->token.word[2] = (uint64_t)r->nonce + job->token.word[0];
    return jobq__mysql_copy(rows, ID, out, &job->id) &&
           jobq__mysql_copy(rows, NAME, out, &job->name) &&
           jobq__mysql_copy(rows, UNIQUE, out, &job->unique) &&
           jobq__mysql_copy(rows, HEADER, out, &job->header) &&
           jobq__mysql_copy(rows, BODY, out, &job->body);
}

int jobq__mysql_add_reserved_job(const mysql_statement *rows, bool was_rescued, jobq_slice queue,
                                 reservation *r)
{
    jobq_record *job = jobq_batch_add(r->x->out);

    if (!job || !read_job(rows, r, job))
        return jobq__error_nomem();
    job->queue = queue;
    job->was_rescued = was_rescued;
    if (!job->body.p && !jobq__mysql_is_null(rows, SIZE))
        r->large[r->large_count++] = job;
    if (r->seqs)
        r->seqs[r->count] = number_arg((int64_t)job->token.word[0]);
    r->count++;
    r->bytes += (size_t)jobq__mysql_number(rows, SIZE);
    r->rescued_count += was_rescued;
    return 0;
}

static int take_next(job_scan *scan, bool was_rescued, jobq_slice queue, reservation *r)
{
    int rc = jobq__mysql_add_reserved_job(scan->rows, was_rescued, queue, r);

    if (rc < 0)
        return rc;
    scan->consumed++;
    scan->row = jobq__mysql_next_row(scan->rows);
    return 0;
}

static bool wants_more(const reservation *r)
{
    const jobq_exchange *x = r->x;

    return r->count < x->want && (r->count == 0 || x->want_bytes == 0 || r->bytes < x->want_bytes);
}

/* Merges the two scans in delivery order. */
static int take_in_order(jobq_slice queue, job_scan *ready, job_scan *rescued_scan,
                         mysql_scan_start *start, reservation *r)
{
    const jobq_record *last = NULL;
    int rc = 0;

    while (rc == 0 && (ready->row || rescued_scan->row) && wants_more(r)) {
        bool back = rescued_scan->row && (!ready->row || sorts_before(rescued_scan, ready));

        rc = take_next(back ? rescued_scan : ready, back, queue, r);
        last = rc == 0 && !back ? r->x->out->last : last;
    }
    r->left |= ready->row || rescued_scan->row;
    advance_scan_start(start, ready, last);
    return rc;
}

static int reserve_from(mysql_store *store, jobq_slice name, reservation *r)
{
    const jobq_exchange *x = r->x;
    size_t remaining = x->want - r->count;
    size_t back = x->want_rescued > r->rescued_count ? x->want_rescued - r->rescued_count : 0;
    mysql_scan_start *start = jobq__mysql_get_scan_start(store, name);
    job_scan ready = {0}, rescued_scan = {0};
    jobq_slice queue = jobq_batch_copy(x->out, name.p, name.n);
    int rc = queue.p ? 0 : jobq__error_nomem();

    if (rc == 0 && r->state->any_rescued)
        rc = open_scan(store, &rescued_scan, RESCUED, name, back < remaining ? back : remaining);
    if (rc == 0)
        rc = open_ready(store, &ready, start, name, remaining, r);
    if (rc == 0)
        rc = take_in_order(queue, &ready, &rescued_scan, start, r);
    jobq__mysql_free_rows(ready.rows);
    jobq__mysql_free_rows(rescued_scan.rows);
    return rc;
}

static int fetch_bodies(mysql_store *store, const reservation *r)
{
    mysql_arg seqs[16];
    mysql_statement *rows = NULL;
    int rc = 0;

    for (size_t done = 0, n; done < r->large_count && rc == 0; done += n) {
        n = r->large_count - done < 16 ? r->large_count - done : 16;
        for (size_t i = 0; i < n; i++)
            seqs[i] = number_arg((int64_t)r->large[done + i]->token.word[0]);
        rc = jobq__mysql_select_list(store, BODIES, NULL, (mysql_list){seqs, n}, &rows);
        while (rc == 0 && jobq__mysql_next_row(rows))
            for (size_t i = 0; i < n; i++)
                if (seqs[i].number == jobq__mysql_number(rows, 0) &&
                    !jobq__mysql_copy(rows, 1, r->x->out, &r->large[done + i]->body))
                    rc = jobq__error_nomem();
        jobq__mysql_free_rows(rows);
        rows = NULL;
    }
    return rc;
}

/* Marks the locked jobs as reserved, using a range if their seqs are consecutive. */
static int64_t mark_reserved(mysql_store *store, const reservation *r)
{
    mysql_arg args[5] = {number_arg(r->state->worker), number_arg(r->nonce), r->seqs[0], r->seqs[0],
                         number_arg((int64_t)r->count)};
    int64_t *const first = &args[2].number, *const last = &args[3].number;

    for (size_t i = 1; i < r->count; i++) {
        *first = r->seqs[i].number < *first ? r->seqs[i].number : *first;
        *last = r->seqs[i].number > *last ? r->seqs[i].number : *last;
    }
    return *last - *first + 1 == args[4].number
               ? jobq__mysql_run(store, MARK_RANGE, args)
               : jobq__mysql_run_list(store, MARK_LIST, args, (mysql_list){r->seqs, r->count},
                                      (mysql_list){NULL, 0});
}

static int assign_to_worker(mysql_store *store, const reservation *r)
{
    int rc = jobq__mysql_ensure_worker(store, r->x->worker, r->x->lease_ms, r->state);
    int64_t marked;

    if (rc < 0)
        return rc;
    marked = mark_reserved(store, r);
    if (marked >= 0 && (size_t)marked != r->count) {
        store->transient = marked == 0; /* the worker's record was deleted, so retry */
        return jobq__error_set_driver(JOBQ_EPROTO, JOBQ__RETRYABLE, "mysql", 0,
                                      "mysql: %zu jobs were locked, %lld held", r->count,
                                      (long long)marked);
    }
    return marked < 0 ? (int)marked : 0;
}

static int reserve_all(mysql_store *store, reservation *r)
{
    int rc = 0;

    for (size_t i = 0; i < r->x->queue_count && rc == 0 && wants_more(r); i++)
        rc = reserve_from(store, r->x->queues[i], r);
    r->left |= !wants_more(r) || (r->state->any_rescued && r->rescued_count >= r->x->want_rescued);
    if (rc == 0 && r->large_count)
        rc = fetch_bodies(store, r);
    return rc == 0 && r->count ? assign_to_worker(store, r) : rc;
}

int64_t jobq__mysql_nonce(void)
{
    return (int64_t)(jobq__rng_u64() >> 2) + 1;
}

int jobq__mysql_reserve(mysql_store *store, jobq_exchange *x, mysql_state *state)
{
    reservation r = {.x = x, .state = state, .nonce = jobq__mysql_nonce()};
    int rc;

    r.seqs = jobq__alloc(x->want * sizeof(*r.seqs));
    r.large = jobq__alloc(x->want * sizeof(jobq_record *));
    rc = r.seqs && r.large ? reserve_all(store, &r) : jobq__error_nomem();
    x->exhausted = !r.left;
    store->claimed = r.count;
    jobq__free(r.seqs);
    jobq__free(r.large);
    return rc;
}
