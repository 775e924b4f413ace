/* SPDX-License-Identifier: MIT
 *
 * Builds the statements that push or complete a job in the application's own transaction.
 */
#include "driver/sql/sql.h"
#include "driver/sqlite/sql/queries/jobs/tx_statement.sql.inc"
#include "driver/sqlite/sqlite.h"

/* Appends the values of the view jobqueue_push, as jobq_param. */
static void add_values(jobq__buf *values, const jobq_push *item)
{
    const sqlite_args args =
        ARGS(STRING(item->id), STRING(item->queue), STRING(item->name), INTEGER(item->version),
             INTEGER(item->priority), INTEGER(item->delay_ms > 0 ? item->delay_ms : 0),
             INTEGER(item->at_ms), STRING(item->unique), BLOB(item->header), BLOB(item->body),
             INTEGER(item->on_duplicate == JOBQ_DUPLICATE_REPLACE), INTEGER(item->max_wait_ms),
             STRING(item->group), INTEGER(item->journaled), INTEGER(item->deferred.p != NULL),
             INTEGER(item->tracked), INTEGER(item->dedup_ms));

    jobq__buf_add(values, args.values, (size_t)args.count * sizeof(jobq_param));
}

static int build_with_values(jobq_tx_params *params, const char *sql, size_t push_count)
{
    jobq__buf values = {0};
    int rc;

    for (size_t i = 0; i < push_count; i++)
        add_values(&values, &params->push[i]);
    rc = values.failed ? jobq__error_nomem()
                       : jobq__tx_set_statement(params, sql, (const void *)values.p,
                                                values.n / sizeof(jobq_param), NULL);
    jobq__buf_free(&values);
    return rc;
}

static int build_push(jobq_tx_params *params, const jobq_push *item)
{
    const bool keeps = item->unique.p && item->on_duplicate != JOBQ_DUPLICATE_REPLACE;

    return build_with_values(params, keeps ? SQL_TX_PUSH_KEEPING : SQL_TX_PUSH, 1);
}

static int build_bulk_push(jobq_tx_params *params)
{
    jobq__buf rows = {0}, sql = {0};
    const char *text;
    int rc;

    for (size_t i = 0; i < params->push_count; i++)
        jobq__buf_adds(&rows, i == 0 ? SQL_TX_PUSH_BULK_ROW : "," SQL_TX_PUSH_BULK_ROW);
    jobq__buf_addf(&sql, SQL_TX_PUSH_BULK, jobq__buf_text(&rows));
    text = jobq__buf_text(&sql);
    rc = rows.failed || sql.failed ? jobq__error_nomem()
                                   : build_with_values(params, text, params->push_count);
    jobq__buf_free(&rows);
    jobq__buf_free(&sql);
    return rc;
}

static int build_done(jobq_tx_params *params, const jobq_settlement *done)
{
    const sqlite_args args =
        ARGS(INTEGER(jobq__sql_token_seq(done->token)), INTEGER(jobq__sql_token_nonce(done->token)),
             INTEGER(done->keep_ms), BLOB(done->stored_result), BLOB(done->history),
             INTEGER(done->keep_tombstone));

    return jobq__tx_set_statement(params, SQL_TX_DONE, args.values, (size_t)args.count, NULL);
}

/* Other drivers qualify the table names in params->sql. SQLite uses it as it is. */
int jobq__sqlite_tx_statement(void *store, jobq_tx_params *params)
{
    (void)store;
    if (params->sql)
        return jobq__tx_set_statement(params, params->sql, NULL, 0, NULL);
    if (params->kind == JOBQ_TX_BULK)
        return build_bulk_push(params);
    return params->push ? build_push(params, params->push) : build_done(params, params->done);
}
