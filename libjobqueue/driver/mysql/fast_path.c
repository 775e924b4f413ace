/* SPDX-License-Identifier: MIT
 *
 * The fast path for a small exchange on MariaDB. An exchange is the call in which a worker settles
 * its finished jobs (records their outcomes) and reserves new ones. Here it takes one round trip: a
 * compound statement (fast_exchange in sql/queries/exchange.sql) does everything and commits.
 *
 * The statement declines other cases without changing anything, and exchange.c then uses separate
 * statements. An error leaves the transaction open for the caller to roll back. A job "uses the
 * journal" if a limit or flow must be told of its outcome (journal.c).
 */
#include "driver/mysql/exchange.h"

enum { MAX_QUEUES = 8, MAX_RESULT_BYTES = 1024 };
/* Unless one DELETE settles all jobs, the server runs three statements for each. Beyond this many
 * jobs, the slow path's round trips cost less. */
enum { MAX_SEPARATE_SETTLEMENTS = 16 };

/* The statement can record a start and delete a completed job. It cannot retain the job (keep_ms)
 * or push the job for a `failed` callback (failure_hook). */
static bool is_supported(const jobq_settlement *settlement)
{
    const bool deletes_job = settlement->op == JOBQ_OP_DONE && settlement->keep_ms <= 0;
    const bool has_large_result = jobq__sql_token_uses_journal(settlement->token) &&
                                  settlement->stored_result.n > MAX_RESULT_BYTES;

    return (settlement->op == JOBQ_OP_STARTED || deletes_job) && !settlement->failure_hook &&
           !has_large_result;
}

/* True if all jobs have completed and none uses the journal. */
static bool can_settle_with_one_delete(const jobq_exchange *exchange)
{
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (exchange->settle[i].op != JOBQ_OP_DONE ||
            jobq__sql_token_uses_journal(exchange->settle[i].token))
            return false;
    return true;
}

/* Whether the exchange is small and simple enough. If the previous one reserved FAST_PATH_MAX_JOBS
 * or more (store->reserved_count), the queue probably has a backlog, and a worker that wants more
 * than that is better served by the slow path. */
bool jobq__mysql_can_use_fast_path(const mysql_store *store, const jobq_exchange *exchange)
{
    const bool expects_large_batch =
        store->reserved_count >= FAST_PATH_MAX_JOBS && exchange->want > FAST_PATH_MAX_JOBS;

    if (!store->supports_compound || exchange->queue_count > MAX_QUEUES || expects_large_batch)
        return false;
    if (exchange->settle_count > (can_settle_with_one_delete(exchange) ? (size_t)FAST_PATH_MAX_JOBS
                                                                       : MAX_SEPARATE_SETTLEMENTS))
        return false;
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (!is_supported(&exchange->settle[i]))
            return false;
    return true;
}

/* Executes the statement. Returns 1 with its first result set, 0 if there is none, or an error.
 * `queue_list` names the queues whose status the caller wants, as JSON. */
static int send_statement(mysql_store *store, const reservation *reserved, size_t max_jobs,
                          jobq_slice queue_list, jobq__sql_rows **rows_out)
{
    static const int64_t queue_indexes[MAX_QUEUES] = {0, 1, 2, 3, 4, 5, 6, 7};
    const jobq_exchange *exchange = reserved->exchange;
    const size_t queue_count = max_jobs ? exchange->queue_count : 0;
    int64_t seqs[FAST_PATH_MAX_JOBS] = {0}, nonces[FAST_PATH_MAX_JOBS] = {0};
    int64_t ops[FAST_PATH_MAX_JOBS] = {0};
    jobq_slice results[FAST_PATH_MAX_JOBS] = {{0}};
    const mysql_call call = {
        .sql = SQL_FAST_EXCHANGE,
        .args = ARGS(int_arg(store->server_start_ms), bytes_arg(exchange->worker),
                     bytes_list_arg(exchange->queues, queue_count),
                     int_list_arg(queue_indexes, queue_count), int_arg((int64_t)max_jobs),
                     int_arg(exchange->want_bytes ? (int64_t)exchange->want_bytes : INT64_MAX),
                     int_arg(reserved->nonce_base), bytes_arg(jobq__running_bytes(exchange)),
                     bytes_arg(queue_list), int_list_arg(seqs, exchange->settle_count),
                     int_list_arg(nonces, exchange->settle_count),
                     int_arg((int64_t)exchange->settle_count),
                     int_arg(exchange->settle_count > 0 && can_settle_with_one_delete(exchange)),
                     int_list_arg(ops, exchange->settle_count),
                     bytes_list_arg(results, exchange->settle_count)),
        .repeat = queue_count};

    for (size_t i = 0; i < exchange->settle_count; i++) {
        /* The job's primary key (seq) and a random number (nonce) identify a reservation. */
        seqs[i] = jobq__sql_token_seq(exchange->settle[i].token);
        nonces[i] = jobq__sql_token_nonce(exchange->settle[i].token);
        ops[i] = exchange->settle[i].op;
        if (jobq__sql_token_uses_journal(exchange->settle[i].token))
            results[i] = exchange->settle[i].stored_result;
    }
    store->in_transaction = true;                 /* assumed until the reply arrives */
    store->in_doubt = exchange->settle_count > 0; /* a lost reply may hide a commit */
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

/* Sends the statement and reads all its results. Returns SQL_FAST_PATH_* or an error. */
static int run_statement(mysql_store *store, reservation *reserved, size_t max_jobs)
{
    enum { RESULT, STATUS };
    jobq__sql_rows *rows = NULL;
    jobq_slice queue_list;
    int rc = jobq__mysql_status_queue_list(store, reserved->exchange, &queue_list), result;

    if (rc < 0)
        return rc;
    rc = send_statement(store, reserved, max_jobs, queue_list, &rows);
    /* Result sets of jobs come first. The last one has fewer columns and holds the status. */
    while (rc > 0 && jobq__mysql_column_count(rows) > JOB_COLUMN_COUNT) {
        rc = read_jobs(rows, reserved);
        rc = rc ? rc : jobq__mysql_next_result(store, rows);
    }
    if (rc <= 0 || !rows->next(rows))
        return rc < 0 ? rc : jobq__mysql_missing_result_error();
    result = (int)rows->integer(rows, RESULT);
    jobq__mysql_read_status_rows(rows, STATUS, reserved->exchange, /* ready_checked */ max_jobs > 0,
                                 reserved->status);
    rc = jobq__mysql_next_result(store, rows);
    if (rc >= 0)
        return result;
    /* The last result is that of COMMIT. If it is lost, the commit may or may not have happened. */
    return store->should_retry ? rc : jobq__mysql_lost_reply_error(store);
}

/* Returns SQL_FAST_PATH_OK after a commit, another SQL_FAST_PATH_* value if nothing has changed, or
 * an error. A server that turns out not to support compound statements counts as declining. */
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
