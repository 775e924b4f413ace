/* SPDX-License-Identifier: MIT
 *
 * Reads and changes a job's attachments. Every transaction that changes them locks the job's row
 * first, and that lock orders it with all other changes of the job. The common writes are one
 * statement on MariaDB. On MySQL, that holds only if a worker writes one attachment.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/attachments.sql.inc"
#include "driver/mysql/sql/queries/common.sql.inc"

enum { MAX_WRITES_AT_ONCE = 4 };

typedef struct {
    int64_t seq, state;
    bool has_attachments;
    jobq_slice awaited;
    mysql_journal_job journal;
} attached_job;

static int check_sizes(const mysql_store *store, const jobq_attachments *a)
{
    const int64_t max_bytes = jobq__mysql_max_job_bytes(store->max_packet);

    for (size_t i = 0; i < a->write_count; i++)
        if ((int64_t)a->writes[i].value.n > max_bytes)
            return jobq__error_set_driver(JOBQ_EINVAL, 0, "mysql", 0,
                                          "mysql: the value has %zu bytes, but the server accepts "
                                          "at most %lld (see max_allowed_packet)",
                                          a->writes[i].value.n, (long long)max_bytes);
    return 0;
}

static bool can_write_at_once(const mysql_store *store, const jobq_attachments *a)
{
    int64_t bytes = 0;

    if (a->read || a->write_count > MAX_WRITES_AT_ONCE ||
        (a->write_count == 0 && !(a->worker.p && a->awaited.p)))
        return false;
    for (size_t i = 0; i < a->write_count; i++) {
        if (!a->writes[i].value.p)
            return false;
        bytes += (int64_t)a->writes[i].value.n;
    }
    return bytes <= jobq__mysql_max_statement_bytes(store);
}

/* Returns 1 if the statement did the whole call, 0 if nothing has changed, or an error. */
static int try_compound_write(mysql_store *store, jobq_attachments *a)
{
    enum { ACCEPTED, NOW, AWAITED_VALUE };
    jobq_slice names[MAX_WRITES_AT_ONCE] = {{0}}, values[MAX_WRITES_AT_ONCE] = {{0}};
    const mysql_call call = {
        .sql = SQL_ATTACHMENTS_WRITE_AT_ONCE,
        .args =
            ARGS(int_arg(jobq__sql_token_seq(a->token)), int_arg(jobq__sql_token_nonce(a->token)),
                 bytes_arg(a->worker), bytes_arg(a->id), bytes_arg(a->queue),
                 bytes_list_arg(names, a->write_count), bytes_list_arg(values, a->write_count),
                 int_arg((int64_t)a->write_count), int_arg(a->only_new), bytes_arg(a->awaited)),
        .repeat = a->write_count};
    jobq__sql_rows *row = NULL;
    bool accepted;
    int rc;

    if (!can_write_at_once(store, a))
        return 0;
    for (size_t i = 0; i < a->write_count; i++) {
        names[i] = a->writes[i].key;
        values[i] = a->writes[i].value;
    }
    store->in_transaction = store->in_doubt = true; /* assumed until the reply arrives */
    rc = jobq__mysql_first_result(store, &call, &row);
    if (rc <= 0 || !row->next(row))
        return jobq__mysql_handle_compound_error(store,
                                                 rc < 0 ? rc : jobq__mysql_missing_result_error());
    accepted = row->integer(row, ACCEPTED);
    a->now_ms = row->integer(row, NOW);
    if (row->copy(row, AWAITED_VALUE, a->out, &a->awaited_value))
        rc = jobq__mysql_next_result(store, row);
    else
        rc = jobq__mysql_handle_compound_error(store, jobq__error_nomem());
    /* The last result is that of COMMIT. If it is lost, the commit may or may not have happened. */
    if (rc < 0)
        return store->should_retry ? rc : jobq__mysql_lost_reply_error(store);
    store->in_transaction = store->in_doubt = false;
    return accepted;
}

/* Returns 1 if one statement did the whole call, 0 if nothing has changed, or an error. */
static int try_single_write(mysql_store *store, jobq_attachments *a)
{
    int rc;

    if (!a->worker.p || a->write_count != 1 || !a->writes[0].value.p || a->only_new ||
        a->awaited.p || a->read)
        return 0;
    store->in_doubt = true;
    rc = jobq__mysql_run(store, SQL_ATTACHMENT_SET_FENCED,
                         ARGS(int_arg(jobq__sql_token_seq(a->token)),
                              int_arg(jobq__sql_token_nonce(a->token)), bytes_arg(a->worker),
                              bytes_arg(a->id), bytes_arg(a->queue), bytes_arg(a->writes[0].key),
                              bytes_arg(a->writes[0].value)));
    store->in_doubt = false;
    a->now_ms = store->insert_id;
    return rc < 0 ? rc : store->matched_rows > 0;
}

/* Locks the job, unless the call only reads and has no lease. The transaction is a short one,
 * because a locked job cannot be rescued from a frozen worker. Returns 1, 0 or an error. */
static int select_job(mysql_store *store, const jobq_attachments *a, jobq__sql_rows **row_out)
{
    const mysql_arg *by_id = ARGS(bytes_arg(a->id), bytes_arg(a->queue));
    int rc;

    if (!a->worker.p && !a->write_count)
        return jobq__mysql_select_row(store, SQL_ATTACHED_JOB_GET, by_id, row_out);
    rc = jobq__mysql_begin_short(store);
    if (rc < 0)
        return rc;
    if (!a->worker.p)
        return jobq__mysql_select_row(store, SQL_ATTACHED_JOB_GET " FOR UPDATE", by_id, row_out);
    return jobq__mysql_select_row(store, SQL_ATTACHED_JOB_LOCK_FENCED,
                                  ARGS(int_arg(jobq__sql_token_seq(a->token)),
                                       int_arg(jobq__sql_token_nonce(a->token)),
                                       bytes_arg(a->worker), bytes_arg(a->id), bytes_arg(a->queue)),
                                  row_out);
}

/* Sets a->result if the call must not go on. */
static int find_job(mysql_store *store, jobq_attachments *a, attached_job *job)
{
    enum { SEQ, STATE, HAS_ATTACHMENTS, AWAITED, NOW, JOURNAL_COLUMNS };
    jobq__sql_rows *row = NULL;
    int rc = select_job(store, a, &row);

    if (rc < 0)
        return rc;
    if (rc == 0) {
        a->result = a->worker.p ? JOBQ_ELEASE : JOBQ_ENOTFOUND;
        rc = jobq__mysql_select_ints(store, SQL_NOW, NULL, &a->now_ms, 1);
        return rc < 0 ? rc : 0;
    }
    job->seq = row->integer(row, SEQ);
    job->state = row->integer(row, STATE);
    job->has_attachments = row->integer(row, HAS_ATTACHMENTS);
    a->now_ms = row->integer(row, NOW);
    if (a->write_count && job->state == SQL_STATE_DONE)
        a->result = JOBQ_ENOTFOUND;
    if (!row->copy(row, AWAITED, &store->scratch, &job->awaited))
        return jobq__error_nomem();
    return jobq__mysql_read_journal_job(store, row, JOURNAL_COLUMNS, &job->journal);
}

static int check_keys_are_new(mysql_store *store, jobq_attachments *a, const attached_job *job)
{
    int rc = 0;

    for (size_t i = 0; i < a->write_count && job->has_attachments && rc == 0; i++)
        rc = jobq__mysql_select_row(store, SQL_ATTACHMENT_EXISTS,
                                    ARGS(int_arg(job->seq), bytes_arg(a->writes[i].key)), NULL);
    if (rc > 0)
        a->result = JOBQ_EEXISTS;
    return rc < 0 ? rc : 0;
}

/* An earlier job with the same primary key has left rows behind if jobqueue_job was truncated. */
static int add_boundaries(mysql_store *store, const attached_job *job)
{
    const mysql_arg *args =
        ARGS(int_arg(job->seq), bytes_arg(job->journal.queue), bytes_arg(job->journal.id));
    int rc = jobq__mysql_run(store, SQL_ATTACHMENT_BOUNDARIES_ADD, args);

    if (rc != JOBQ_EEXISTS)
        return rc;
    jobq__error_clear();
    rc = jobq__mysql_run(store, SQL_ATTACHMENTS_DELETE, args);
    return rc ? rc : jobq__mysql_run(store, SQL_ATTACHMENT_BOUNDARIES_ADD, args);
}

static int write_values(mysql_store *store, const jobq_attachments *a, const attached_job *job)
{
    enum { ROW_SIZE = 3 };
    mysql_arg *rows = jobq_batch_alloc(&store->scratch, a->write_count * ROW_SIZE * sizeof(*rows));
    size_t count = 0;
    int rc;

    if (!rows)
        return jobq__error_nomem();
    rc = job->has_attachments ? 0 : add_boundaries(store, job);
    for (size_t i = 0; i < a->write_count && rc == 0; i++) {
        const mysql_arg *row =
            ARGS(int_arg(job->seq), bytes_arg(a->writes[i].key), bytes_arg(a->writes[i].value));

        if (a->writes[i].value.p)
            memcpy(&rows[ROW_SIZE * count++], row, ROW_SIZE * sizeof(*rows));
        else
            rc = jobq__mysql_run(store, SQL_ATTACHMENT_DELETE, row);
    }
    return rc ? rc : jobq__mysql_insert_rows(store, SQL_ATTACHMENTS_SET, rows, ROW_SIZE, count);
}

static bool writes_key(const jobq_attachments *a, jobq_slice key)
{
    for (size_t i = 0; key.p && i < a->write_count; i++)
        if (jobq__slice_equal(a->writes[i].key, key))
            return true;
    return false;
}

static int read_awaited_value(mysql_store *store, jobq_attachments *a, const attached_job *job)
{
    jobq__sql_rows *row;
    const int rc = jobq__mysql_select_row(store, SQL_ATTACHMENT_GET,
                                          ARGS(int_arg(job->seq), bytes_arg(a->awaited)), &row);

    if (rc <= 0)
        return rc;
    return row->copy(row, 0, a->out, &a->awaited_value) ? 0 : jobq__error_nomem();
}

static int end_delay(mysql_store *store, attached_job *job)
{
    if (job->state != SQL_STATE_DELAYED)
        return 0;
    jobq__mysql_journal_available(store, &job->journal);
    return jobq__mysql_run(store, SQL_JOBS_WAKE, ARGS(int_arg(job->seq)));
}

/* Brings the job's own row up to date after the writes. */
static int update_job(mysql_store *store, jobq_attachments *a, attached_job *job)
{
    const bool has_attachments = job->has_attachments || a->write_count;
    const bool ends_wait = writes_key(a, job->awaited);
    const jobq_slice none = {NULL, 0};
    jobq_slice awaited = ends_wait ? none : job->awaited;
    int rc = a->worker.p && a->awaited.p && has_attachments ? read_awaited_value(store, a, job) : 0;

    if (a->worker.p && (a->write_count || a->awaited.p))
        awaited = a->awaited_value.p ? none : a->awaited;
    if (rc == 0 &&
        (has_attachments != job->has_attachments || !jobq__slice_equal(awaited, job->awaited)))
        rc = jobq__mysql_run(store, SQL_ATTACHED_JOB_UPDATE,
                             ARGS(int_arg(job->seq), int_arg(has_attachments), bytes_arg(awaited)));
    job->has_attachments = has_attachments;
    return rc == 0 && ends_wait ? end_delay(store, job) : rc;
}

/* Returns 1, 0 if the worker has lost the job, or an error. */
static int try_fenced_read(mysql_store *store, jobq_attachments *a)
{
    enum { NAME, VALUE, NOW };
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select_row(
        store, SQL_ATTACHMENTS_GET_FENCED,
        ARGS(int_arg(jobq__sql_token_seq(a->token)), int_arg(jobq__sql_token_nonce(a->token)),
             bytes_arg(a->worker), bytes_arg(a->id), bytes_arg(a->queue)),
        &rows);

    if (rc <= 0)
        return rc;
    a->now_ms = rows->integer(rows, NOW);
    rc = jobq__mysql_is_null(rows, NAME) ? 0 : jobq__sql_read_attachments(rows, a);
    return rc < 0 ? rc : 1;
}

/* Returns 1 if one statement did the whole call, 0 if nothing has changed, or an error. */
static int try_one_statement(mysql_store *store, jobq_attachments *a)
{
    if (a->worker.p && a->read && a->write_count == 0 && !a->awaited.p)
        return try_fenced_read(store, a);
    return store->supports_compound ? try_compound_write(store, a) : try_single_write(store, a);
}

static int change_and_read(mysql_store *store, void *context)
{
    jobq_attachments *a = context;
    attached_job job = {0};
    jobq__sql_rows *rows;
    int rc = check_sizes(store, a);

    store->no_wait = a->no_wait;
    a->result = 0;
    a->awaited_value = jobq__slice(NULL, 0);
    a->items = NULL;
    a->item_count = 0;
    rc = rc ? rc : try_one_statement(store, a);
    rc = rc ? rc : find_job(store, a, &job);
    if (rc == 0 && a->result == 0 && a->only_new)
        rc = check_keys_are_new(store, a, &job);
    if (rc != 0 || a->result != 0)
        return rc;
    rc = a->write_count ? write_values(store, a, &job) : 0;
    rc = rc ? rc : update_job(store, a, &job);
    if (rc != 0 || !a->read || !job.has_attachments)
        return rc;
    rc = jobq__mysql_select_row(store, SQL_ATTACHMENTS_GET, ARGS(int_arg(job.seq)), &rows);
    return rc > 0 ? jobq__sql_read_attachments(rows, a) : rc;
}

int jobq__mysql_attachments(void *handle, jobq_attachments *a)
{
    const int flags =
        (a->write_count ? MYSQL_REPORT_UNKNOWN : 0) | (a->no_wait ? MYSQL_FEW_RETRIES : 0);

    return jobq__mysql_run_operation(handle, flags, change_and_read, a);
}

int jobq__mysql_delete_attachments(mysql_store *store, int64_t seq)
{
    const int rc = jobq__mysql_run(store, SQL_ATTACHMENTS_DELETE, ARGS(int_arg(seq)));

    return rc ? rc : jobq__mysql_run(store, SQL_ATTACHMENTS_UNFLAG, ARGS(int_arg(seq)));
}
