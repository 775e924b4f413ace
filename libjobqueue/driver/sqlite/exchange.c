/* SPDX-License-Identifier: MIT
 *
 * Settles one batch (settle.c) and reserves the next in a single transaction. A reservation merges
 * the heads of the ready and rescued indexes. It always takes a prefix of each, so range statements
 * can move the entries.
 */
#include <string.h>

#include "driver/sqlite/sqlite.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

#define SELECT_HEAD(table)                                                                 \
    "SELECT l.rank, l.available_at, l.seq, j.id, j.name, j.version, j.unique_key, "        \
    "j.deliveries, j.failures, j.crashes, j.releases, j.stalls, j.exceptions, "            \
    "j.snoozes, j.snoozed_since, j.fence, j.enqueued_at, j.deadline_base, j.header, j.body, " \
    "j.cancel "                                                                            \
    "FROM " table " l "                                                                    \
    "CROSS JOIN jobqueue_job j ON j.seq=l.seq "                                            \
    "WHERE l.queue=?1 "                                                                    \
    "ORDER BY l.rank, l.available_at, l.seq LIMIT ?2"
#define INSERT_RESERVED(table)                                  \
    "INSERT INTO jobqueue_reserved(seq, worker, queue, nonce) " \
    "SELECT seq, ?5, queue, ?6 FROM " table " "                 \
    "WHERE queue=?1 AND (rank, available_at, seq) <= (?2, ?3, ?4)"
#define DELETE_RANGE(table)  \
    "DELETE FROM " table " " \
    "WHERE queue=?1 AND (rank, available_at, seq) <= (?2, ?3, ?4)"

#define SET_RUNNING "UPDATE jobqueue_worker SET running=?2 WHERE key=?1"
#define NEXT_DUE                                                       \
    "SELECT (SELECT due FROM jobqueue_delayed ORDER BY due LIMIT 1), " \
    "(SELECT keep_until FROM jobqueue_job WHERE keep_until IS NOT NULL ORDER BY keep_until LIMIT 1)"
#define NEXT_EXPIRY                                                   \
    "SELECT min(CASE WHEN boot=?1 THEN lease_expires_at ELSE 0 END) " \
    "FROM jobqueue_worker "                                           \
    "WHERE key<>?2 AND "                                              \
    "(rescued=0 OR EXISTS(SELECT 1 FROM jobqueue_reserved h WHERE h.worker=key))"

/* ---- reserve --------------------------------------------------------------------------------- */

/* A scan of the ready or rescued index. */
typedef struct {
    sqlite3_stmt *stmt;
    bool row;
    int64_t last[3]; /* rank, available_at and seq of the last job taken */
    size_t count;
} index_scan;

typedef struct {
    size_t count, bytes;
    size_t rescued_count;
    int64_t nonce;
    sqlite_worker *worker; /* its record is created or renewed only if a job is reserved */
} reservation;

static int next_row(sqlite_store *store, index_scan *l)
{
    int rc = jobq__sqlite_row(store, l->stmt);

    l->row = rc > 0;
    return rc < 0 ? rc : 0;
}

static int open_scan(sqlite_store *store, index_scan *l, sqlite_statement which, const char *sql,
                     int64_t queue, size_t limit)
{
    memset(l, 0, sizeof(*l));
    l->stmt = jobq__sqlite_prepare(store, which, sql);
    if (!l->stmt)
        return jobq__error_code();
    if (limit == 0)
        return 0;
    sqlite3_bind_int64(l->stmt, 1, queue);
    sqlite3_bind_int64(l->stmt, 2, (int64_t)limit);
    return next_row(store, l);
}

static bool sorts_before(const index_scan *a, const index_scan *b)
{
    for (int i = 0; i < 3; i++) {
        int64_t left = sqlite3_column_int64(a->stmt, i), right = sqlite3_column_int64(b->stmt, i);

        if (left != right)
            return left < right;
    }
    return true;
}

static bool read_job(sqlite3_stmt *stmt, jobq_slice queue, uint64_t nonce, bool from_rescued,
                     jobq_batch *out, size_t *bytes)
{
    jobq_record *r = jobq_batch_add(out);

    if (!r)
        return false;
    r->queue = queue;
    r->priority = (uint8_t)(JOBQ__TOP_PRIORITY - sqlite3_column_int(stmt, 0));
    r->available_at_ms = sqlite3_column_int64(stmt, 1);
    r->version = sqlite3_column_int(stmt, 5);
    r->state = SQL_RESERVED;
    r->was_rescued = from_rescued;
    r->cancel = (uint8_t)sqlite3_column_int(stmt, 20);
    jobq__sqlite_read_counters(stmt, 7, true, r);
    r->token.word[0] = (uint64_t)sqlite3_column_int64(stmt, 2);
    r->token.word[1] = (uint64_t)r->fence;
    r->token.word[2] = nonce;
    *bytes += (size_t)sqlite3_column_bytes(stmt, 19);
    return jobq__sqlite_copy(stmt, 3, out, &r->id) && jobq__sqlite_copy(stmt, 4, out, &r->name) &&
           jobq__sqlite_copy(stmt, 6, out, &r->unique) &&
           jobq__sqlite_copy(stmt, 18, out, &r->header) &&
           jobq__sqlite_copy(stmt, 19, out, &r->body);
}

static int take_job(sqlite_store *store, index_scan *l, bool from_rescued, jobq_slice queue,
                    jobq_batch *out, reservation *r)
{
    if (!read_job(l->stmt, queue, (uint64_t)r->nonce, from_rescued, out, &r->bytes))
        return jobq__error_nomem();
    for (int i = 0; i < 3; i++)
        l->last[i] = sqlite3_column_int64(l->stmt, i);
    l->count++;
    r->count++;
    return next_row(store, l);
}

/* Merges the two scans by priority, due time and push order. */
static int take_in_order(sqlite_store *store, const jobq_exchange *x, jobq_slice queue,
                         index_scan *ready, index_scan *rescued, reservation *r)
{
    int rc = 0;

    while (rc == 0 && (ready->row || rescued->row) && r->count < x->want &&
           (r->count == 0 || x->want_bytes == 0 || r->bytes < x->want_bytes)) {
        bool use_rescued = rescued->row && (!ready->row || sorts_before(rescued, ready));

        rc = take_job(store, use_rescued ? rescued : ready, use_rescued, queue, x->out, r);
    }
    return rc;
}

static int reserve_range(sqlite_store *store, const index_scan *l, int64_t queue,
                         const reservation *r, sqlite3_stmt *insert_stmt, sqlite3_stmt *delete_stmt)
{
    sqlite3_stmt *const statements[] = {insert_stmt, delete_stmt};
    int rc = insert_stmt && delete_stmt ? 0 : jobq__error_code();

    for (int i = 0; i < 2 && rc == 0; i++) {
        sqlite3_bind_int64(statements[i], 1, queue);
        for (int k = 0; k < 3; k++)
            sqlite3_bind_int64(statements[i], k + 2, l->last[k]);
        if (i == 0) {
            sqlite3_bind_int64(insert_stmt, 5, r->worker->key);
            sqlite3_bind_int64(insert_stmt, 6, r->nonce);
        }
        rc = jobq__sqlite_run(store, statements[i]);
    }
    return rc;
}

static int reserve_ranges(sqlite_store *store, const jobq_exchange *x, const index_scan *ready,
                          const index_scan *rescued, int64_t queue, reservation *r)
{
    int rc = ready->count + rescued->count
                 ? jobq__sqlite_ensure_worker(store, x->worker, x->lease_ms, r->worker)
                 : 0;

    if (rc == 0 && ready->count)
        rc = reserve_range(
            store, ready, queue, r,
            jobq__sqlite_prepare(store, ST_INSERT_RESERVED_READY,
                                 INSERT_RESERVED("jobqueue_ready")),
            jobq__sqlite_prepare(store, ST_DELETE_RANGE_READY, DELETE_RANGE("jobqueue_ready")));
    if (rc == 0 && rescued->count)
        rc = reserve_range(
            store, rescued, queue, r,
            jobq__sqlite_prepare(store, ST_INSERT_RESERVED_RESCUED,
                                 INSERT_RESERVED("jobqueue_rescued")),
            jobq__sqlite_prepare(store, ST_DELETE_RANGE_RESCUED, DELETE_RANGE("jobqueue_rescued")));
    r->rescued_count += rescued->count;
    return rc;
}

static int reserve_from(sqlite_store *store, const jobq_exchange *x, jobq_slice name,
                        reservation *r)
{
    size_t remaining = x->want - r->count;
    size_t rescued_limit =
        x->want_rescued > r->rescued_count ? x->want_rescued - r->rescued_count : 0;
    index_scan ready = {0}, rescued = {0};
    jobq_slice queue;
    int64_t key;
    int rc = jobq__sqlite_queue_key(store, name, false, &key);

    if (rc < 0 || key == 0)
        return rc;
    queue = jobq_batch_copy(x->out, name.p, name.n);
    if (!queue.p)
        return jobq__error_nomem();
    rc = open_scan(store, &rescued, ST_RESERVE_RESCUED, SELECT_HEAD("jobqueue_rescued"), key,
                   rescued_limit < remaining ? rescued_limit : remaining);
    if (rc == 0)
        rc = open_scan(store, &ready, ST_RESERVE_READY, SELECT_HEAD("jobqueue_ready"), key,
                       remaining);
    if (rc == 0)
        rc = take_in_order(store, x, queue, &ready, &rescued, r);
    sqlite3_reset(ready.stmt);
    sqlite3_reset(rescued.stmt);
    return rc ? rc : reserve_ranges(store, x, &ready, &rescued, key, r);
}

static int reserve(sqlite_store *store, jobq_exchange *x, sqlite_worker *worker)
{
    reservation r = {.nonce = (int64_t)(jobq__rng_u64() >> 2), .worker = worker};
    int rc = 0;

    for (size_t i = 0; i < x->queue_count && rc == 0 && r.count < x->want; i++)
        if (r.count == 0 || x->want_bytes == 0 || r.bytes < x->want_bytes)
            rc = reserve_from(store, x, x->queues[i], &r);
    return rc;
}

/* ---- the exchange ---------------------------------------------------------------------------- */

static void keep_earliest(int64_t *due, int64_t candidate)
{
    if (*due == 0 || candidate < *due)
        *due = candidate;
}

static int next_expiry(sqlite_store *store, int64_t except_worker, int64_t now_ms, int64_t *due)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_NEXT_EXPIRY, NEXT_EXPIRY);
    int rc;

    if (!stmt)
        return jobq__error_code();
    jobq__sqlite_bind(stmt, 1, jobq__slice_text(store->boot));
    sqlite3_bind_int64(stmt, 2, except_worker);
    rc = jobq__sqlite_row(store, stmt);
    if (rc > 0 && sqlite3_column_type(stmt, 0) != SQLITE_NULL)
        keep_earliest(due, sqlite3_column_int64(stmt, 0) + now_ms - jobq__clock_boot_ms());
    sqlite3_reset(stmt);
    return rc < 0 ? rc : 0;
}

int jobq__sqlite_next_due(sqlite_store *store, bool with_workers, int64_t except_worker,
                          int64_t now_ms, int64_t *due_out)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_NEXT_DUE, NEXT_DUE);
    int64_t due = 0;
    int rc;

    if (!stmt)
        return jobq__error_code();
    rc = jobq__sqlite_row(store, stmt);
    for (int i = 0; i < 2 && rc > 0; i++)
        if (sqlite3_column_type(stmt, i) != SQLITE_NULL)
            keep_earliest(&due, sqlite3_column_int64(stmt, i));
    sqlite3_reset(stmt);
    if (rc >= 0)
        rc = with_workers ? next_expiry(store, except_worker, now_ms, &due) : 0;
    if (rc == 0)
        *due_out = due;
    return rc;
}

static int store_running(sqlite_store *store, const sqlite_worker *worker, jobq_exchange *x)
{
    sqlite3_stmt *stmt;

    x->running_stored = x->running_count > 0 && worker->key && !worker->rescued;
    if (!x->running_stored)
        return 0;
    stmt = jobq__sqlite_prepare(store, ST_WORKER_SET_RUNNING, SET_RUNNING);
    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, worker->key);
    jobq__sqlite_bind_blob(stmt, 2, jobq__running_bytes(x));
    return jobq__sqlite_run(store, stmt);
}

static int run_exchange(sqlite_store *store, jobq_exchange *x, bool *notify)
{
    sqlite_worker worker;
    int rc = jobq__sqlite_worker(store, x->worker, &worker);

    for (size_t i = 0; i < x->settle_count && rc == 0; i++)
        rc = jobq__sqlite_settle(store, worker.key, &x->settle[i], x->now_ms, notify);
    if (rc == 0)
        rc = store_running(store, &worker, x);
    if (rc == 0 && x->want > 0 && x->queue_count > 0)
        rc = reserve(store, x, &worker);
    if (rc == 0)
        rc = jobq__sqlite_next_due(store, true, worker.key, x->now_ms, &x->next_due_ms);
    return rc ? rc : jobq__sqlite_read_control(store, &x->control_version);
}

/* Returns 1 if the exchange needs the write lock. If nothing is ready and nothing must be written,
 * fills in the output and returns 0. */
static int needs_write_lock(sqlite_store *store, jobq_exchange *x)
{
    int64_t due;
    int rc = jobq__exchange_must_persist(x)
                 ? 1
                 : jobq__sqlite_poll(store, x->queues, x->queue_count, &due, &x->control_version);
    sqlite_worker worker;

    if (rc != 0)
        return rc;
    rc = jobq__sqlite_worker(store, x->worker, &worker);
    return rc ? rc : jobq__sqlite_next_due(store, true, worker.key, x->now_ms, &x->next_due_ms);
}

/* On failure, removes the jobs that this call added to the batch. */
static int exchange(sqlite_store *store, jobq_exchange *x, bool *notify)
{
    jobq_record *last = x->out ? x->out->last : NULL;
    size_t count = x->out ? x->out->count : 0;
    int rc = needs_write_lock(store, x);

    if (rc <= 0)
        return rc;
    rc = jobq__exchange_must_persist(x) ? jobq__sqlite_begin(store)
                                        : jobq__sqlite_begin_low_latency(store, false);
    if (rc == 0)
        rc = jobq__sqlite_finish(store, run_exchange(store, x, notify));
    if (rc < 0 && x->out) {
        x->out->last = last;
        x->out->count = count;
        if (last)
            last->next = NULL;
        else
            x->out->first = NULL;
    }
    return rc;
}

/* A job with more than one index entry violates the primary key of jobqueue_reserved. */
static bool is_duplicate_entry(const jobq_exchange *x, int rc)
{
    struct jobq_error error;

    if (rc != JOBQ_EINVAL || x->want == 0)
        return false;
    jobq__error_save(&error);
    return (error.native & 0xff) == SQLITE_CONSTRAINT;
}

int jobq__sqlite_exchange(void *handle, jobq_exchange *x)
{
    sqlite_store *store = handle;
    bool notify = false;
    int rc = jobq__sqlite_enter(store, false);

    x->settled = false;
    if (rc < 0)
        return rc;
    x->now_ms = jobq__clock_wall_ms();
    rc = exchange(store, x, &notify);
    if (is_duplicate_entry(x, rc)) {
        rc = jobq__sqlite_repair_entries(store, x->queues, x->queue_count);
        rc = rc < 0 ? rc : exchange(store, x, &notify);
    }
    x->settled = rc == 0;
    if (rc == 0 && notify)
        jobq__sqlite_notify(store);
    return jobq__sqlite_leave(store, rc);
}
