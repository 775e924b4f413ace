/* SPDX-License-Identifier: MIT
 *
 * The fast path: on MariaDB, one compound statement performs a small exchange and commits.
 */
#include "driver/mysql/jobs/exchange.h"

enum { MAX_QUEUES = 8, MAX_RESULT_BYTES = 1024 };
/* Unless one DELETE settles all jobs, the server runs three statements for each. Beyond this many
 * jobs, the slow path's round trips cost less. */
enum { MAX_SEPARATE_SETTLEMENTS = 16 };

static bool needs_journal_entry(const jobq_settlement *settlement)
{
    return jobq__sql_token_uses_journal(settlement->token);
}

/* The statement can only record the start of a job, or delete a completed one. */
static bool is_supported(const jobq_settlement *settlement)
{
    const bool deletes_job = settlement->op == JOBQ_OP_DONE && settlement->keep_ms <= 0;
    const bool has_large_result =
        needs_journal_entry(settlement) && settlement->stored_result.n > MAX_RESULT_BYTES;

    return (settlement->op == JOBQ_OP_STARTED || deletes_job) && !settlement->failure_hook &&
           !has_large_result;
}

static bool can_settle_with_one_delete(const jobq_exchange *exchange)
{
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (exchange->settle[i].op != JOBQ_OP_DONE || needs_journal_entry(&exchange->settle[i]))
            return false;
    return true;
}

/* If the previous exchange reserved FAST_PATH_MAX_JOBS or more (store->reserved_count), the queue
 * probably has a backlog, and a worker that wants more than that is better served by the slow
 * path. */
bool jobq__mysql_can_use_fast_path(const mysql_store *store, const jobq_exchange *exchange)
{
    const bool expects_large_batch =
        store->reserved_count >= FAST_PATH_MAX_JOBS && exchange->want > FAST_PATH_MAX_JOBS;

    if (!store->supports_compound || exchange->queue_count > MAX_QUEUES || expects_large_batch)
        return false;
    if (exchange->settle_count > FAST_PATH_MAX_JOBS)
        return false;
    if (exchange->settle_count > MAX_SEPARATE_SETTLEMENTS && !can_settle_with_one_delete(exchange))
        return false;
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (!is_supported(&exchange->settle[i]))
            return false;
    return true;
}

/* The settlements as one array per field, which is how the statement takes them. */
typedef struct {
    int64_t seqs[FAST_PATH_MAX_JOBS];
    int64_t nonces[FAST_PATH_MAX_JOBS];
    int64_t ops[FAST_PATH_MAX_JOBS]; /* JOBQ_OP_STARTED or JOBQ_OP_DONE */
    jobq_slice results[FAST_PATH_MAX_JOBS];
} settlement_lists;

static void fill_settlement_lists(const jobq_exchange *exchange, settlement_lists *lists)
{
    for (size_t i = 0; i < exchange->settle_count; i++) {
        const jobq_settlement *settlement = &exchange->settle[i];

        lists->seqs[i] = jobq__sql_token_seq(settlement->token);
        lists->nonces[i] = jobq__sql_token_nonce(settlement->token);
        lists->ops[i] = settlement->op;
        if (needs_journal_entry(settlement))
            lists->results[i] = settlement->stored_result;
    }
}

/* Returns 1 with the statement's first result set, 0 if there is none, or an error. */
static int send_statement(mysql_store *store, const reservation *reserved, size_t max_jobs,
                          const settlement_lists *lists, jobq_slice coordinator_list,
                          jobq__sql_rows **rows_out)
{
    /* The statement returns each job with the index of its queue, which it takes from this list. */
    static const int64_t queue_indexes[MAX_QUEUES] = {0, 1, 2, 3, 4, 5, 6, 7};
    const jobq_exchange *exchange = reserved->exchange;
    const size_t queue_count = max_jobs ? exchange->queue_count : 0;
    const size_t settle_count = exchange->settle_count;
    const int64_t max_bytes = exchange->want_bytes ? (int64_t)exchange->want_bytes : INT64_MAX;
    const bool uses_one_delete = settle_count > 0 && can_settle_with_one_delete(exchange);
    const mysql_call call = {
        .sql = SQL_FAST_EXCHANGE,
        .args = ARGS(
            int_arg(store->server_start_ms), bytes_arg(exchange->worker),
            /* What to reserve: */
            bytes_list_arg(exchange->queues, queue_count), int_list_arg(queue_indexes, queue_count),
            int_arg((int64_t)max_jobs), int_arg(max_bytes), int_arg(reserved->nonce_base),
            /* The list of running jobs to store, and the status to return: */
            bytes_arg(jobq__running_bytes(exchange)), bytes_arg(coordinator_list),
            /* What to settle: */
            int_list_arg(lists->seqs, settle_count), int_list_arg(lists->nonces, settle_count),
            int_arg((int64_t)settle_count), int_arg(uses_one_delete),
            int_list_arg(lists->ops, settle_count), bytes_list_arg(lists->results, settle_count)),
        .repeat = queue_count};

    store->in_transaction = true;
    store->in_doubt = settle_count > 0;
    return jobq__mysql_first_result(store, &call, rows_out);
}

/* Adds the jobs of one result set, which all belong to one queue, to the exchange's output. */
static int read_jobs(jobq__sql_rows *rows, reservation *reserved)
{
    /* Two extra columns: whether the job fits within exchange->want_bytes, and the index of its
     * queue. */
    enum { FITS = JOB_COLUMN_COUNT, QUEUE_INDEX };
    jobq_slice queue = {NULL, 0};
    int rc = 0;

    while (rc == 0 && rows->next(rows)) {
        const jobq_slice name = reserved->exchange->queues[rows->integer(rows, QUEUE_INDEX)];

        if (!rows->integer(rows, FITS)) {
            reserved->more_ready = true;
            continue;
        }
        if (!queue.p)
            queue = jobq_batch_copy(reserved->exchange->out, name.p, name.n);
        if (!queue.p)
            return jobq__error_nomem();
        rc = jobq__mysql_add_reserved_job(reserved, rows, queue, /* was_rescued */ false);
    }
    return rc;
}

/* Reads the last result set, which has the statement's result and the store's status, and then the
 * reply to COMMIT. Returns SQL_FAST_PATH_* or an error. */
static int read_final_result(mysql_store *store, jobq__sql_rows *rows, const reservation *reserved,
                             size_t max_jobs)
{
    enum { RESULT_COLUMN, FIRST_STATUS_COLUMN };
    int result, rc;

    if (!rows->next(rows))
        return jobq__mysql_missing_result_error();
    result = (int)rows->integer(rows, RESULT_COLUMN);
    jobq__mysql_read_status_rows(rows, FIRST_STATUS_COLUMN, reserved->exchange,
                                 /* ready_checked */ max_jobs > 0, reserved->status);

    rc = jobq__mysql_next_result(store, rows);
    if (rc >= 0)
        return result;
    /* After a transient error such as a deadlock, the exchange can be repeated. After any other,
     * the commit may or may not have happened. */
    return store->should_retry ? rc : jobq__mysql_lost_reply_error(store);
}

/* Sends the statement and reads all its results. Returns SQL_FAST_PATH_* or an error. */
static int run_statement(mysql_store *store, reservation *reserved, size_t max_jobs)
{
    settlement_lists lists = {0};
    jobq__sql_rows *rows = NULL;
    jobq_slice coordinator_list;
    int has_rows; /* 1, 0 or an error */
    int rc = jobq__mysql_format_coordinator_list(store, reserved->exchange, &coordinator_list);

    if (rc < 0)
        return rc;
    fill_settlement_lists(reserved->exchange, &lists);
    has_rows = send_statement(store, reserved, max_jobs, &lists, coordinator_list, &rows);

    /* Result sets of jobs come first. They have more columns than the final one. */
    while (has_rows > 0 && jobq__mysql_column_count(rows) > JOB_COLUMN_COUNT) {
        rc = read_jobs(rows, reserved);
        if (rc < 0)
            return rc;
        has_rows = jobq__mysql_next_result(store, rows);
    }
    if (has_rows <= 0)
        return has_rows < 0 ? has_rows : jobq__mysql_missing_result_error();
    return read_final_result(store, rows, reserved, max_jobs);
}

/* A server that turns out not to support compound statements counts as declining. */
int jobq__mysql_fast_exchange(mysql_store *store, jobq_exchange *exchange, mysql_status *status)
{
    const size_t wanted = exchange->queue_count > 0 ? exchange->want : 0;
    const size_t max_jobs = wanted < FAST_PATH_MAX_JOBS ? wanted : FAST_PATH_MAX_JOBS;
    reservation reserved = jobq__mysql_new_reservation(exchange, status);
    const int rc = run_statement(store, &reserved, max_jobs);

    if (rc < 0)
        return jobq__mysql_handle_compound_error(store, rc) < 0 ? rc : SQL_FAST_PATH_DECLINED;
    store->in_transaction = store->in_doubt = false;
    if (rc != SQL_FAST_PATH_OK)
        return rc;
    for (size_t i = 0; i < exchange->settle_count; i++)
        exchange->settle[i].result = 0;
    store->reserved_count = reserved.count;
    exchange->settled = true;
    exchange->running_stored = exchange->running_count > 0;
    /* The queues are known to be empty if neither the count nor the size limit was reached. */
    exchange->exhausted = reserved.count < max_jobs && !reserved.more_ready &&
                          (exchange->want_bytes == 0 || reserved.bytes < exchange->want_bytes);
    return SQL_FAST_PATH_OK;
}
