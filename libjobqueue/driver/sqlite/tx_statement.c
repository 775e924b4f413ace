/* SPDX-License-Identifier: MIT
 *
 * Builds the statements that push or complete a job in the application's own transaction. The
 * application executes them on its own connection. sql/queries/application.sql has their text and
 * the order of their parameters.
 */
#include "driver/sql/sql.h"
#include "driver/sqlite/sql/queries/application.sql.inc"
#include "driver/sqlite/sqlite.h"

static int build_push(jobq_tx_params *params, const jobq_push *item)
{
    const sqlite_args args =
        ARGS(STRING(item->id), STRING(item->queue), STRING(item->name), INTEGER(item->version),
             INTEGER(item->priority), INTEGER(item->delay_ms > 0 ? item->delay_ms : 0),
             INTEGER(item->at_ms), STRING(item->unique), BLOB(item->header), BLOB(item->body),
             INTEGER(item->on_duplicate == JOBQ_DUPLICATE_REPLACE), INTEGER(item->max_wait_ms),
             STRING(item->group), INTEGER(item->journaled), INTEGER(item->deferred.p != NULL),
             INTEGER(item->tracked), INTEGER(item->dedup_ms));

    return jobq__tx_set_statement(params, SQL_TX_PUSH, args.values, (size_t)args.count);
}

/* Builds the statement that completes a reserved job. The token identifies the reservation by the
 * job's primary key (seq) and a random number (nonce). With keep_tombstone, the done job is kept
 * without its body, to detect a repeated push of its id. */
static int build_done(jobq_tx_params *params, const jobq_settlement *done)
{
    const sqlite_args args =
        ARGS(INTEGER(jobq__sql_token_seq(done->token)), INTEGER(jobq__sql_token_nonce(done->token)),
             INTEGER(done->keep_ms), BLOB(done->stored_result), BLOB(done->history),
             INTEGER(done->keep_tombstone));

    return jobq__tx_set_statement(params, SQL_TX_DONE, args.values, (size_t)args.count);
}

/* Sets params->statement from the one of `push`, `done` and `sql` that is given. `sql` is a
 * finished statement, in which other drivers qualify the table names. SQLite uses it as it is. */
int jobq__sqlite_tx_statement(void *store, jobq_tx_params *params)
{
    (void)store;
    if (params->sql)
        return jobq__tx_set_statement(params, params->sql, NULL, 0);
    return params->push ? build_push(params, params->push) : build_done(params, params->done);
}
