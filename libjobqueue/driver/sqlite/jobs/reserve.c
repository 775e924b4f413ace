/* SPDX-License-Identifier: MIT
 *
 * Reserves jobs for a worker. That moves their index entries from jobqueue_ready or
 * jobqueue_rescued to jobqueue_reserved. A rescued job may have crashed its worker, so a fetch
 * takes at most `want_rescued` of them. With want = 4, want_rescued = 1, and jobs that sort from A
 * to F:
 *
 *                        entries   taken
 *     jobqueue_ready     A D E F   A D E
 *     jobqueue_rescued   B C       B
 *
 * The two tables are merged, so the worker gets A B D E. The entries taken are always the first of
 * their table, so one INSERT and one DELETE per table move them all.
 */
#include "driver/sqlite/sql/queries/jobs/reserve.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "util/rng.h"

/* The columns of select_ready and select_rescued. The first three are the sort key. */
enum {
    COLUMN_RANK,
    COLUMN_AVAILABLE_AT,
    COLUMN_SEQ,
    COLUMN_ID,
    COLUMN_NAME,
    COLUMN_VERSION,
    COLUMN_UNIQUE_KEY,
    COLUMN_CANCEL,
    COLUMN_COUNTERS,
    COLUMN_ADMISSION = COLUMN_COUNTERS + JOBQ__SQL_COUNTER_COLUMNS,
    COLUMN_JOURNALED,
    COLUMN_TRACKED,
    COLUMN_DEDUP_MS,
    COLUMN_HAS_ATTACHMENTS,
    COLUMN_GROUP,
    COLUMN_HEADER,
    COLUMN_BODY
};

/* A position in one of the two tables. */
typedef struct {
    bool is_rescued;
    sqlite_rows rows;
    bool has_row;
    size_t taken;
    jobq__sql_sort_key last; /* of the last job taken */
} index_scan;

/* The progress of one call, across all of its queues. */
typedef struct {
    sqlite_store *store;
    const jobq_exchange *exchange;
    sqlite_worker *worker; /* its record is created or renewed only if a job is reserved */
    int64_t nonce;
    size_t count, bytes, rescued_count; /* reserved so far */
} fetch_state;

static bool wants_more(const fetch_state *state)
{
    const jobq_exchange *exchange = state->exchange;

    return state->count < exchange->want &&
           (state->count == 0 || exchange->want_bytes == 0 || state->bytes < exchange->want_bytes);
}

static int advance_scan(index_scan *scan)
{
    const int rc = jobq__sqlite_next(&scan->rows);

    scan->has_row = rc > 0;
    return rc < 0 ? rc : 0;
}

static int open_scan(sqlite_store *store, index_scan *scan, int64_t queue_id, size_t limit)
{
    if (limit == 0)
        return 0;
    scan->rows = jobq__sqlite_query(store, scan->is_rescued ? SQL_SELECT_RESCUED : SQL_SELECT_READY,
                                    ARGS(INTEGER(queue_id), INTEGER((int64_t)limit)));
    return advance_scan(scan);
}

static bool sorts_before(const index_scan *a, const index_scan *b)
{
    for (int column = COLUMN_RANK; column <= COLUMN_SEQ; column++) {
        const int64_t left = sqlite3_column_int64(a->rows.stmt, column);
        const int64_t right = sqlite3_column_int64(b->rows.stmt, column);

        if (left != right)
            return left < right;
    }
    return true;
}

/* Limits a corrupt counter, so that arithmetic on it cannot overflow. */
static int64_t read_clamped_counter(const jobq__sql_rows *rows, int column)
{
    const int64_t value = sqlite3_column_int64(((const sqlite_rows *)rows)->stmt, column);

    return jobq__max(0, jobq__min(value, SQL_MAX_COUNTER));
}

static void read_counters(sqlite3_stmt *stmt, jobq_record *job)
{
    const sqlite_rows row = {.base.integer = read_clamped_counter, .stmt = stmt};

    jobq__sql_read_counters(&row.base, COLUMN_COUNTERS, job);
}

/* Copies the current row, except for its sort key, to `job`. The strings are allocated in `out`.
 * Returns false if out of memory. */
static bool read_job(sqlite3_stmt *stmt, jobq_batch *out, jobq_record *job)
{
    if (!jobq__sqlite_copy(stmt, COLUMN_ID, out, &job->id) ||
        !jobq__sqlite_copy(stmt, COLUMN_NAME, out, &job->name) ||
        !jobq__sqlite_copy(stmt, COLUMN_UNIQUE_KEY, out, &job->unique) ||
        !jobq__sqlite_copy(stmt, COLUMN_GROUP, out, &job->group) ||
        !jobq__sqlite_copy(stmt, COLUMN_HEADER, out, &job->header) ||
        !jobq__sqlite_copy(stmt, COLUMN_BODY, out, &job->body))
        return false;

    job->version = sqlite3_column_int(stmt, COLUMN_VERSION);
    job->cancel = (uint8_t)sqlite3_column_int(stmt, COLUMN_CANCEL);
    job->admission = (uint8_t)sqlite3_column_int(stmt, COLUMN_ADMISSION);
    job->journaled = sqlite3_column_int(stmt, COLUMN_JOURNALED);
    job->tracked = sqlite3_column_int(stmt, COLUMN_TRACKED);
    job->dedup_ms = sqlite3_column_int64(stmt, COLUMN_DEDUP_MS);
    read_counters(stmt, job);
    /* Only an earlier delivery can have stored steps, and `fence` counts those. */
    job->has_attachments = job->fence > 0 && sqlite3_column_int(stmt, COLUMN_HAS_ATTACHMENTS);
    return true;
}

static int take_job(fetch_state *state, index_scan *scan, jobq_slice queue_name)
{
    sqlite3_stmt *stmt = scan->rows.stmt;
    jobq_batch *out = state->exchange->out;
    jobq_record *job = jobq_batch_add(out);

    if (!job || !read_job(stmt, out, job))
        return jobq__error_nomem();

    scan->last = (jobq__sql_sort_key){.rank = sqlite3_column_int64(stmt, COLUMN_RANK),
                                      .time = sqlite3_column_int64(stmt, COLUMN_AVAILABLE_AT),
                                      .seq = sqlite3_column_int64(stmt, COLUMN_SEQ)};
    job->queue = queue_name;
    job->priority = jobq__sql_priority(scan->last.rank);
    job->available_at_ms = scan->last.time;
    job->was_rescued = scan->is_rescued;

    job->state = JOBQ_RESERVED;
    /* Only the MySQL driver needs uses_journal in its tokens. */
    job->token = jobq__sql_token(scan->last.seq, state->nonce, /* uses_journal */ false);
    /* Count this delivery in the worker's copy. The row is updated when the reservation ends. */
    job->counters.deliveries++;
    job->fence++;

    scan->taken++;
    state->count++;
    state->rescued_count += scan->is_rescued;
    state->bytes += job->body.n;
    return advance_scan(scan);
}

/* Moves the entries that were taken from the scan's table to jobqueue_reserved. */
static int move_entries(fetch_state *state, const index_scan *scan, int64_t queue_id)
{
    sqlite_store *store = state->store;
    sqlite_args args;
    int rc;

    if (scan->taken == 0)
        return 0;

    rc = jobq__sqlite_ensure_worker(store, state->exchange->worker, state->exchange->lease_ms,
                                    state->worker);
    if (rc < 0)
        return rc;

    args = ARGS(INTEGER(queue_id), INTEGER(scan->last.rank), INTEGER(scan->last.time),
                INTEGER(scan->last.seq), INTEGER(state->worker->key), INTEGER(state->nonce));
    rc = jobq__sqlite_execute(store, scan->is_rescued ? SQL_RESERVE_RESCUED : SQL_RESERVE_READY,
                              args);
    if (rc < 0)
        return rc;
    return jobq__sqlite_execute(
        store, scan->is_rescued ? SQL_DELETE_RESCUED_PREFIX : SQL_DELETE_READY_PREFIX, args);
}

static int reserve_from_queue(fetch_state *state, jobq_slice name)
{
    const size_t limit = state->exchange->want - state->count;
    const size_t rescued_limit = state->exchange->want_rescued - state->rescued_count;
    index_scan ready = {.is_rescued = false}, rescued = {.is_rescued = true};
    jobq_slice name_copy; /* lives as long as the jobs that refer to it */
    int64_t queue_id;
    int rc = jobq__sqlite_queue_id(state->store, name, /* create */ false, &queue_id);

    if (rc < 0 || queue_id == 0) /* 0: the queue does not exist */
        return rc;
    name_copy = jobq_batch_copy(state->exchange->out, name.p, name.n);
    if (!name_copy.p)
        return jobq__error_nomem();

    rc = open_scan(state->store, &rescued, queue_id, rescued_limit < limit ? rescued_limit : limit);
    rc = rc ? rc : open_scan(state->store, &ready, queue_id, limit);
    while (rc == 0 && (ready.has_row || rescued.has_row) && wants_more(state)) {
        const bool use_rescued =
            rescued.has_row && (!ready.has_row || sorts_before(&rescued, &ready));

        rc = take_job(state, use_rescued ? &rescued : &ready, name_copy);
    }
    rc = jobq__sqlite_end_query(&ready.rows, rc);
    rc = jobq__sqlite_end_query(&rescued.rows, rc);

    rc = rc ? rc : move_entries(state, &ready, queue_id);
    return rc ? rc : move_entries(state, &rescued, queue_id);
}

int jobq__sqlite_reserve(sqlite_store *store, jobq_exchange *exchange, sqlite_worker *worker)
{
    fetch_state state = {.store = store,
                         .exchange = exchange,
                         .worker = worker,
                         .nonce = (int64_t)(jobq__rng_u64() >> 2 /* never negative */)};
    int rc = 0;

    for (size_t i = 0; i < exchange->queue_count && rc == 0 && wants_more(&state); i++)
        rc = reserve_from_queue(&state, exchange->queues[i]);
    return rc ? rc : jobq__sqlite_read_queue_statuses(store, exchange, state.count);
}

int jobq__sqlite_delete_stale_entries(sqlite_store *store, const jobq_slice *queues, size_t count)
{
    int rc = jobq__sqlite_begin(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count && rc == 0; i++) {
        int64_t queue_id = 0;

        rc = jobq__sqlite_queue_id(store, queues[i], /* create */ false, &queue_id);
        rc = rc ? rc
                : jobq__sqlite_execute(store, SQL_DELETE_STALE_RESCUED, ARGS(INTEGER(queue_id)));
        rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_STALE_READY, ARGS(INTEGER(queue_id)));
    }
    return jobq__sqlite_end_transaction(store, rc);
}
