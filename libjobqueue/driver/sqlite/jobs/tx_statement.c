/* SPDX-License-Identifier: MIT
 *
 * Builds the statements that push or complete a job in the application's own transaction.
 */
#include "driver/sql/sql.h"
#include "driver/sqlite/sql/queries/jobs/tx_statement.sql.inc"
#include "driver/sqlite/sqlite.h"

static int build_push(jobq_tx_params *params, const jobq_push *item)
{
    const bool keeps = item->unique.p && item->on_duplicate != JOBQ_DUPLICATE_REPLACE;
    const sqlite_args args =
        ARGS(STRING(item->id), STRING(item->queue), STRING(item->name), INTEGER(item->version),
             INTEGER(item->priority), INTEGER(item->delay_ms > 0 ? item->delay_ms : 0),
             INTEGER(item->at_ms), STRING(item->unique), BLOB(item->header), BLOB(item->body),
             INTEGER(item->on_duplicate == JOBQ_DUPLICATE_REPLACE), INTEGER(item->max_wait_ms),
             STRING(item->group), INTEGER(item->journaled), INTEGER(item->deferred.p != NULL),
             INTEGER(item->tracked), INTEGER(item->dedup_ms));

    return jobq__tx_set_statement(params, keeps ? SQL_TX_PUSH_KEEPING : SQL_TX_PUSH, args.values,
                                  (size_t)args.count, NULL);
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
    return params->push ? build_push(params, params->push) : build_done(params, params->done);
}
