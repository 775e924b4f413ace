/* SPDX-License-Identifier: MIT
 *
 * Reads and changes a job's attachments. The common calls take one round trip. Any other call locks
 * the job's row, writes the values, updates the job and reads the result.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/jobs/attachments.sql.inc"

enum { MAX_WRITES_AT_ONCE = 4 };

typedef struct {
    int64_t seq;
    int64_t state;
    bool has_attachments;
    jobq_slice awaited;         /* NULL if the job awaits nothing */
    mysql_journal_job identity; /* its queue, id and group */
} job_row;

/* A call from the job's own worker applies only while that worker still has the job reserved. */
static bool is_fenced(const jobq_attachments *params)
{
    return params->worker.p != NULL;
}

static bool starts_wait(const jobq_attachments *params)
{
    return is_fenced(params) && params->awaited.p;
}

static bool is_change(const jobq_attachments *params)
{
    return params->write_count > 0 || starts_wait(params);
}

/* ---- in one round trip ----------------------------------------------------------------------- */

/* Reads all values without a lock. Returns 1, 0 if the worker has lost the job, or an error. */
static int try_fenced_read(mysql_store *store, jobq_attachments *params)
{
    enum { NAME, VALUE, NOW };
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select_row(store, SQL_ATTACHMENTS_GET_IF_RESERVED,
                                    ARGS(int_arg(jobq__sql_token_seq(params->token)),
                                         int_arg(jobq__sql_token_nonce(params->token)),
                                         bytes_arg(params->worker), bytes_arg(params->id),
                                         bytes_arg(params->queue)),
                                    &rows);

    if (rc <= 0)
        return rc;
    params->now_ms = rows->integer(rows, NOW);
    /* A job without attachments yields one row whose name is NULL. */
    rc = jobq__mysql_is_null(rows, NAME)
             ? 0
             : jobq__sql_read_attachments(rows, /* extra_columns */ 1, params);
    return rc < 0 ? rc : 1;
}

/* Whether the call suits SQL_ATTACHMENTS_WRITE_AT_ONCE, which sets a few values but can neither
 * delete nor list any. */
static bool can_write_at_once(const mysql_store *store, const jobq_attachments *params)
{
    int64_t bytes = 0;

    if (params->read || params->write_count > MAX_WRITES_AT_ONCE || !is_change(params))
        return false;
    for (size_t i = 0; i < params->write_count; i++) {
        if (!params->writes[i].value.p)
            return false;
        bytes += (int64_t)params->writes[i].value.n;
    }
    return bytes <= jobq__mysql_max_statement_bytes(store);
}

/* Executes the BEGIN ... END block. Returns 1 with its first result, 0 without one, or an error. */
static int send_compound_write(mysql_store *store, const jobq_attachments *params,
                               jobq__sql_rows **rows_out)
{
    jobq_slice names[MAX_WRITES_AT_ONCE] = {{0}}, values[MAX_WRITES_AT_ONCE] = {{0}};
    const mysql_call call = {.sql = SQL_ATTACHMENTS_WRITE_AT_ONCE,
                             .args = ARGS(int_arg(jobq__sql_token_seq(params->token)),
                                          int_arg(jobq__sql_token_nonce(params->token)),
                                          bytes_arg(params->worker), bytes_arg(params->id),
                                          bytes_arg(params->queue),
                                          bytes_list_arg(names, params->write_count),
                                          bytes_list_arg(values, params->write_count),
                                          int_arg((int64_t)params->write_count),
                                          int_arg(params->only_new), bytes_arg(params->awaited)),
                             .repeat = params->write_count};

    for (size_t i = 0; i < params->write_count; i++) {
        names[i] = params->writes[i].key;
        values[i] = params->writes[i].value;
    }

    /* Until the reply arrives, the block's transaction may be open or already committed. */
    store->in_transaction = store->in_doubt = true;
    return jobq__mysql_first_result(store, &call, rows_out);
}

/* For MariaDB: sends the whole transaction as one BEGIN ... END block. Returns 1 if the statement
 * did the whole call, 0 if nothing has changed, or an error. */
static int try_compound_write(mysql_store *store, jobq_attachments *params)
{
    enum { ACCEPTED, NOW, AWAITED_VALUE };
    jobq__sql_rows *row = NULL;
    bool accepted;
    int rc;

    if (!can_write_at_once(store, params))
        return 0;
    rc = send_compound_write(store, params, &row);
    /* The error handler returns 0 if the server or a proxy does not support such blocks. */
    if (rc <= 0 || !row->next(row))
        return jobq__mysql_handle_compound_error(store,
                                                 rc < 0 ? rc : jobq__mysql_missing_result_error());

    /* The block has two results. The first is one row, which says whether it has made the
     * change. */
    accepted = row->integer(row, ACCEPTED);
    params->now_ms = row->integer(row, NOW);
    if (row->copy(row, AWAITED_VALUE, params->out, &params->awaited_value))
        rc = jobq__mysql_next_result(store, row);
    else
        rc = jobq__mysql_handle_compound_error(store, jobq__error_nomem());

    /* The second is the reply to COMMIT. After a transient error such as a deadlock, the call
     * is retried. After any other error, the commit may or may not have happened. */
    if (rc < 0)
        return store->should_retry ? rc : jobq__mysql_lost_reply_error(store);
    store->in_transaction = store->in_doubt = false;
    return accepted;
}

/* For MySQL: handles a worker that sets one value, with an INSERT that commits by itself. Returns 1
 * if one statement did the whole call, 0 if nothing has changed, or an error. */
static int try_single_write(mysql_store *store, jobq_attachments *params)
{
    const bool sets_one_value = params->write_count == 1 && params->writes[0].value.p;
    const bool does_more = params->only_new || params->awaited.p || params->read;
    int rc;

    if (!is_fenced(params) || !sets_one_value || does_more)
        return 0;
    store->in_doubt = true;
    rc = jobq__mysql_run(store, SQL_ATTACHMENT_SET_IF_RESERVED,
                         ARGS(int_arg(jobq__sql_token_seq(params->token)),
                              int_arg(jobq__sql_token_nonce(params->token)),
                              bytes_arg(params->worker), bytes_arg(params->id),
                              bytes_arg(params->queue), bytes_arg(params->writes[0].key),
                              bytes_arg(params->writes[0].value)));
    store->in_doubt = false;
    params->now_ms = store->insert_id; /* the query passes the time through LAST_INSERT_ID() */
    return rc < 0 ? rc : store->matched_rows > 0;
}

/* Returns 1 if one statement did the whole call, or an error. Returns 0 if the call is too complex
 * for one statement or was rejected. Nothing has changed then, and the general path performs
 * the call or finds out why it is rejected. */
static int try_one_round_trip(mysql_store *store, jobq_attachments *params)
{
    if (is_fenced(params) && params->read && params->write_count == 0 && !params->awaited.p)
        return try_fenced_read(store, params);
    return store->supports_compound ? try_compound_write(store, params)
                                    : try_single_write(store, params);
}

/* ---- with separate statements ---------------------------------------------------------------- */

/* Selects the job's row. Returns 1, 0 if there is none, or an error. For a write or a fenced call,
 * it starts a transaction and locks the row. That transaction has a short idle timeout, because the
 * lock would keep other workers from taking over the job if this process froze. */
static int select_and_lock_job(mysql_store *store, const jobq_attachments *params,
                               jobq__sql_rows **row_out)
{
    const mysql_arg *by_id = ARGS(bytes_arg(params->id), bytes_arg(params->queue));
    int rc;

    if (!is_fenced(params) && !params->write_count)
        return jobq__mysql_select_row(store, SQL_ATTACHED_JOB_GET, by_id, row_out);
    rc = jobq__mysql_begin_short(store);
    if (rc < 0)
        return rc;
    if (!is_fenced(params))
        return jobq__mysql_select_row(store, SQL_ATTACHED_JOB_GET " FOR UPDATE", by_id, row_out);
    return jobq__mysql_select_row(store, SQL_ATTACHED_JOB_LOCK_IF_RESERVED,
                                  ARGS(int_arg(jobq__sql_token_seq(params->token)),
                                       int_arg(jobq__sql_token_nonce(params->token)),
                                       bytes_arg(params->worker), bytes_arg(params->id),
                                       bytes_arg(params->queue)),
                                  row_out);
}

static int find_job(mysql_store *store, jobq_attachments *params, job_row *job)
{
    enum { SEQ, STATE, HAS_ATTACHMENTS, AWAITED, NOW, FIRST_IDENTITY_COLUMN };
    jobq__sql_rows *row = NULL;
    int rc = select_and_lock_job(store, params, &row);

    if (rc < 0)
        return rc;
    if (rc == 0) {
        params->result = is_fenced(params) ? JOBQ_ELEASE : JOBQ_ENOTFOUND;
        rc = jobq__mysql_select_ints(store, SQL_NOW, NULL, &params->now_ms, 1);
        return rc < 0 ? rc : 0;
    }
    job->seq = row->integer(row, SEQ);
    job->state = row->integer(row, STATE);
    job->has_attachments = row->integer(row, HAS_ATTACHMENTS);
    params->now_ms = row->integer(row, NOW);
    if (params->write_count && job->state == SQL_STATE_DONE)
        params->result = JOBQ_ENOTFOUND;
    if (!row->copy(row, AWAITED, &store->scratch, &job->awaited))
        return jobq__error_nomem();
    return jobq__mysql_read_journal_job(store, row, FIRST_IDENTITY_COLUMN, &job->identity);
}

static int check_names_are_new(mysql_store *store, jobq_attachments *params, const job_row *job)
{
    if (!job->has_attachments)
        return 0;
    for (size_t i = 0; i < params->write_count; i++) {
        const int found =
            jobq__mysql_select_row(store, SQL_ATTACHMENT_EXISTS,
                                   ARGS(int_arg(job->seq), bytes_arg(params->writes[i].key)), NULL);

        if (found < 0)
            return found;
        if (found) {
            params->result = JOBQ_EEXISTS;
            break;
        }
    }
    return 0;
}

/* The boundary rows can exist already if someone has truncated jobqueue_job, so that primary keys
 * are reused. The attachments that the earlier job left behind are then deleted first. */
static int add_boundaries(mysql_store *store, const job_row *job)
{
    const mysql_arg *args =
        ARGS(int_arg(job->seq), bytes_arg(job->identity.queue), bytes_arg(job->identity.id));
    int rc = jobq__mysql_run(store, SQL_ATTACHMENT_BOUNDARIES_ADD, args);

    if (rc != JOBQ_EEXISTS)
        return rc;
    jobq__error_clear();
    rc = jobq__mysql_run(store, SQL_ATTACHMENTS_DELETE, args);
    return rc ? rc : jobq__mysql_run(store, SQL_ATTACHMENT_BOUNDARIES_ADD, args);
}

/* Deletes the names whose value is NULL one by one, and then sets all others together. */
static int write_values(mysql_store *store, const jobq_attachments *params, const job_row *job)
{
    enum { ROW_SIZE = 3 };
    mysql_arg *rows =
        jobq_batch_alloc(&store->scratch, params->write_count * ROW_SIZE * sizeof(*rows));
    size_t count = 0;
    int rc;

    if (!rows)
        return jobq__error_nomem();
    rc = job->has_attachments ? 0 : add_boundaries(store, job);
    for (size_t i = 0; i < params->write_count && rc == 0; i++) {
        const mysql_arg *row = ARGS(int_arg(job->seq), bytes_arg(params->writes[i].key),
                                    bytes_arg(params->writes[i].value));

        if (params->writes[i].value.p)
            memcpy(&rows[ROW_SIZE * count++], row, ROW_SIZE * sizeof(*rows));
        else
            rc = jobq__mysql_run(store, SQL_ATTACHMENT_DELETE, row);
    }
    return rc ? rc : jobq__mysql_insert_rows(store, SQL_ATTACHMENTS_SET, rows, ROW_SIZE, count);
}

static bool writes_name(const jobq_attachments *params, jobq_slice name)
{
    for (size_t i = 0; name.p && i < params->write_count; i++)
        if (jobq__slice_equal(params->writes[i].key, name))
            return true;
    return false;
}

static int read_awaited_value(mysql_store *store, jobq_attachments *params, const job_row *job)
{
    jobq__sql_rows *row;
    const int rc = jobq__mysql_select_row(
        store, SQL_ATTACHMENT_GET, ARGS(int_arg(job->seq), bytes_arg(params->awaited)), &row);

    if (rc <= 0)
        return rc;
    return row->copy(row, 0, params->out, &params->awaited_value) ? 0 : jobq__error_nomem();
}

static int end_delay(mysql_store *store, job_row *job)
{
    if (job->state != SQL_STATE_DELAYED)
        return 0;
    jobq__mysql_journal_available(store, &job->identity);
    return jobq__mysql_run(store, SQL_JOBS_WAKE, ARGS(int_arg(job->seq)));
}

/* Returns the name that the job awaits after this call, or a NULL slice. */
static jobq_slice next_awaited_name(const jobq_attachments *params, const job_row *job)
{
    const jobq_slice none = {NULL, 0};

    /* A change by the job's own worker replaces any earlier wait. If the value that the worker asks
     * for has already been written, the job need not wait for it. */
    if (is_fenced(params) && is_change(params))
        return params->awaited_value.p ? none : params->awaited;
    return writes_name(params, job->awaited) ? none : job->awaited;
}

static int update_job_row(mysql_store *store, const job_row *job, bool has_attachments,
                          jobq_slice awaited)
{
    if (has_attachments == job->has_attachments && jobq__slice_equal(awaited, job->awaited))
        return 0;
    return jobq__mysql_run(store, SQL_ATTACHED_JOB_UPDATE,
                           ARGS(int_arg(job->seq), int_arg(has_attachments), bytes_arg(awaited)));
}

static int read_all_values(mysql_store *store, jobq_attachments *params, const job_row *job)
{
    jobq__sql_rows *rows;
    const int rc =
        jobq__mysql_select_row(store, SQL_ATTACHMENTS_GET, ARGS(int_arg(job->seq)), &rows);

    return rc > 0 ? jobq__sql_read_attachments(rows, /* extra_columns */ 0, params) : rc;
}

/* Performs a call that has not been rejected. `job` describes the row as it was before the call. */
static int apply_to_job(mysql_store *store, jobq_attachments *params, job_row *job)
{
    const bool has_attachments = job->has_attachments || params->write_count;
    int rc = params->write_count ? write_values(store, params, job) : 0;

    if (rc == 0 && starts_wait(params) && has_attachments)
        rc = read_awaited_value(store, params, job);
    if (rc == 0)
        rc = update_job_row(store, job, has_attachments, next_awaited_name(params, job));
    if (rc == 0 && writes_name(params, job->awaited))
        rc = end_delay(store, job);
    if (rc == 0 && params->read && has_attachments)
        rc = read_all_values(store, params, job);
    return rc;
}

static int use_separate_statements(mysql_store *store, jobq_attachments *params)
{
    job_row job = {0};
    int rc = find_job(store, params, &job);

    if (rc == 0 && params->result == 0 && params->only_new)
        rc = check_names_are_new(store, params, &job);
    if (rc != 0 || params->result != 0)
        return rc;
    return apply_to_job(store, params, &job);
}

/* ---- the operation --------------------------------------------------------------------------- */

static int check_sizes(const mysql_store *store, const jobq_attachments *params)
{
    const int64_t max_bytes = jobq__mysql_max_job_bytes(store->max_packet);

    for (size_t i = 0; i < params->write_count; i++)
        if ((int64_t)params->writes[i].value.n > max_bytes)
            return jobq__error_set_driver(JOBQ_EINVAL, 0, "mysql", 0,
                                          "mysql: the value has %zu bytes, but the server accepts "
                                          "at most %lld (see max_allowed_packet)",
                                          params->writes[i].value.n, (long long)max_bytes);
    return 0;
}

static int change_and_read(mysql_store *store, void *context)
{
    jobq_attachments *params = context;
    const int rc = check_sizes(store, params);
    int handled;

    store->no_wait = params->no_wait;
    params->result = 0;
    params->awaited_value = jobq__slice(NULL, 0);
    params->items = NULL;
    params->item_count = 0;
    if (rc < 0)
        return rc;

    handled = try_one_round_trip(store, params);
    if (handled < 0)
        return handled;
    return handled ? 0 : use_separate_statements(store, params);
}

int jobq__mysql_attachments(void *handle, jobq_attachments *params)
{
    const int flags = (params->write_count ? MYSQL_REPORT_UNKNOWN : 0) |
                      (params->no_wait ? MYSQL_FEW_RETRIES : 0);

    return jobq__mysql_run_operation(handle, flags, change_and_read, params);
}

int jobq__mysql_delete_attachments(mysql_store *store, int64_t seq)
{
    const int rc = jobq__mysql_run(store, SQL_ATTACHMENTS_DELETE, ARGS(int_arg(seq)));

    return rc ? rc : jobq__mysql_run(store, SQL_ATTACHMENTS_UNFLAG, ARGS(int_arg(seq)));
}
