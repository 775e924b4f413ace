/* SPDX-License-Identifier: MIT
 *
 * The fast path for small exchanges on MariaDB. In one round trip, a compound statement (BEGIN ...
 * END) reads the store's status, settles jobs, reserves ready jobs and commits. It
 * declines other cases without changing anything. An error leaves its transaction open for the
 * caller to roll back.
 */
#include "driver/mysql/exchange.h"

enum { MAX_QUEUES = 8, MAX_RESULT_BYTES = 1024 };
/* Settlements that use the journal take three statements each. For more of them, the slow path's
 * round trips cost less. */
enum { MAX_JOURNAL_SETTLEMENTS = 16 };

/* The statement can record a start and delete a completed job. It cannot retain the job (keep_ms)
 * or push the job for a `failed` callback (failure_hook). */
static bool is_supported(const jobq_settlement *s)
{
    return (s->op == JOBQ_OP_STARTED || (s->op == JOBQ_OP_DONE && s->keep_ms <= 0)) &&
           !s->failure_hook &&
           (!jobq__sql_token_uses_journal(s->token) || s->stored_result.n <= MAX_RESULT_BYTES);
}

static bool are_all_plain(const jobq_exchange *x)
{
    for (size_t i = 0; i < x->settle_count; i++)
        if (x->settle[i].op != JOBQ_OP_DONE || jobq__sql_token_uses_journal(x->settle[i].token))
            return false;
    return true;
}

/* The statement reserves at most FAST_PATH_MAX_JOBS, so it is not used to reserve again if the
 * previous exchange reserved that many or more (reserved_count). */
bool jobq__mysql_can_use_fast_path(const mysql_store *store, const jobq_exchange *x)
{
    if (!store->supports_compound || x->queue_count > MAX_QUEUES ||
        (store->reserved_count >= FAST_PATH_MAX_JOBS && x->want > FAST_PATH_MAX_JOBS) ||
        x->settle_count > (are_all_plain(x) ? (size_t)FAST_PATH_MAX_JOBS : MAX_JOURNAL_SETTLEMENTS))
        return false;
    for (size_t i = 0; i < x->settle_count; i++)
        if (!is_supported(&x->settle[i]))
            return false;
    return true;
}

static int send_statement(mysql_store *store, const reservation *r, size_t max_jobs,
                          jobq_slice queue_list, jobq__sql_rows **rows_out)
{
    static const int64_t queue_indexes[MAX_QUEUES] = {0, 1, 2, 3, 4, 5, 6, 7};
    const jobq_exchange *x = r->x;
    const size_t queue_count = max_jobs ? x->queue_count : 0;
    int64_t seqs[FAST_PATH_MAX_JOBS] = {0}, nonces[FAST_PATH_MAX_JOBS] = {0};
    int64_t ops[FAST_PATH_MAX_JOBS] = {0};
    jobq_slice results[FAST_PATH_MAX_JOBS] = {{0}};
    const mysql_call call = {
        .sql = SQL_FAST_EXCHANGE,
        .args = ARGS(
            int_arg(store->server_start_ms), bytes_arg(x->worker),
            bytes_list_arg(x->queues, queue_count), int_list_arg(queue_indexes, queue_count),
            int_arg((int64_t)max_jobs), int_arg(x->want_bytes ? (int64_t)x->want_bytes : INT64_MAX),
            int_arg(r->nonce_base), bytes_arg(jobq__running_bytes(x)), bytes_arg(queue_list),
            int_list_arg(seqs, x->settle_count), int_list_arg(nonces, x->settle_count),
            int_arg((int64_t)x->settle_count), int_arg(x->settle_count > 0 && are_all_plain(x)),
            int_list_arg(ops, x->settle_count), bytes_list_arg(results, x->settle_count)),
        .repeat = queue_count};

    for (size_t i = 0; i < x->settle_count; i++) {
        /* The job's primary key (seq) and a random number (nonce) identify a reservation. */
        seqs[i] = jobq__sql_token_seq(x->settle[i].token);
        nonces[i] = jobq__sql_token_nonce(x->settle[i].token);
        ops[i] = x->settle[i].op;
        if (jobq__sql_token_uses_journal(x->settle[i].token))
            results[i] = x->settle[i].stored_result;
    }
    store->in_transaction = true; /* assumed until the reply arrives */
    store->in_doubt = x->settle_count > 0;
    return jobq__mysql_first_result(store, &call, rows_out);
}

static int read_jobs(jobq__sql_rows *rows, reservation *r)
{
    /* Two extra columns: whether the job fits within x->want_bytes, and the index of its queue. */
    enum { FITS = JOB_COLUMN_COUNT, QUEUE_INDEX };
    jobq_slice queue = {NULL, 0};
    int rc = 0;

    while (rc == 0 && rows->next(rows)) {
        const jobq_slice name = r->x->queues[rows->integer(rows, QUEUE_INDEX)];

        if (!rows->integer(rows, FITS)) {
            r->more_ready = true;
            continue;
        }
        if (!queue.p)
            queue = jobq_batch_copy(r->x->out, name.p, name.n);
        rc = queue.p ? jobq__mysql_add_reserved_job(r, rows, queue, /* was_rescued */ false)
                     : jobq__error_nomem();
    }
    return rc;
}

/* Returns SQL_FAST_PATH_* or an error. */
static int run_statement(mysql_store *store, reservation *r, size_t max_jobs)
{
    enum { RESULT, STATUS };
    jobq__sql_rows *rows = NULL;
    jobq_slice queue_list;
    int rc = jobq__mysql_status_queue_list(store, r->x, &queue_list), result;

    if (rc < 0)
        return rc;
    rc = send_statement(store, r, max_jobs, queue_list, &rows);
    /* Result sets of jobs come first. The last one has fewer columns and holds the status. */
    while (rc > 0 && jobq__mysql_column_count(rows) > JOB_COLUMN_COUNT) {
        rc = read_jobs(rows, r);
        rc = rc ? rc : jobq__mysql_next_result(store, rows);
    }
    if (rc <= 0 || !rows->next(rows))
        return rc < 0 ? rc : jobq__mysql_missing_result_error();
    result = (int)rows->integer(rows, RESULT);
    jobq__mysql_read_status_rows(rows, STATUS, r->x, max_jobs > 0, r->status);
    rc = jobq__mysql_next_result(store, rows);
    if (rc >= 0)
        return result;
    /* The last result is that of COMMIT. If it is lost, the commit may or may not have happened. */
    return store->should_retry ? rc : jobq__mysql_lost_reply_error(store);
}

int jobq__mysql_fast_exchange(mysql_store *store, jobq_exchange *x, mysql_status *status)
{
    const size_t wanted = x->queue_count > 0 ? x->want : 0;
    const size_t max_jobs = wanted < FAST_PATH_MAX_JOBS ? wanted : FAST_PATH_MAX_JOBS;
    reservation r = jobq__mysql_new_reservation(x, status);
    const int rc = run_statement(store, &r, max_jobs);

    if (rc < 0)
        return jobq__mysql_handle_compound_error(store, rc) < 0 ? rc : SQL_FAST_PATH_DECLINED;
    store->in_transaction = store->in_doubt = false;
    if (rc != SQL_FAST_PATH_OK)
        return rc;
    for (size_t i = 0; i < x->settle_count; i++)
        x->settle[i].result = 0;
    store->reserved_count = r.count;
    x->settled = true;
    x->running_stored = x->running_count > 0;
    x->exhausted =
        r.count < max_jobs && !r.more_ready && (x->want_bytes == 0 || r.bytes < x->want_bytes);
    return SQL_FAST_PATH_OK;
}
