/* SPDX-License-Identifier: MIT
 *
 * Reads or writes a job's attachments in one round trip.
 */
#include "driver/mysql/attachments.h"
#include "driver/mysql/sql/queries/attachments_fast.sql.inc"

enum { MAX_WRITES_AT_ONCE = 4 };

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
    rc = jobq__mysql_is_null(rows, NAME) ? 0 : jobq__sql_read_attachments(rows, params);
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

int jobq__mysql_fast_attachments(mysql_store *store, jobq_attachments *params)
{
    if (is_fenced(params) && params->read && params->write_count == 0 && !params->awaited.p)
        return try_fenced_read(store, params);
    return store->supports_compound ? try_compound_write(store, params)
                                    : try_single_write(store, params);
}
