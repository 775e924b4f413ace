/* SPDX-License-Identifier: MIT
 *
 * Builds the statements that push or complete a job in the application's own transaction. Every
 * parameter is a string or an integer with an explicit cast, and bytes are hex-encoded, so the
 * statements also work with clients that send all parameters as text.
 */
#include <jobqueue/sys/array.h>

#include "driver/output.h"
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/application.sql.inc"
#include "util/alloc.h"

static int build_statement(pgsql_store *store, jobq_tx_params *params, const char *sql,
                           const jobq_param *values, size_t count)
{
    char *expanded = jobq__pgsql_expand(store, sql);
    int rc =
        expanded ? jobq__tx_set_statement(params, expanded, values, count) : jobq__error_nomem();

    jobq__free(expanded);
    return rc;
}

static int build_push(pgsql_store *store, jobq_tx_params *params)
{
    const jobq_push *item = params->push;
    const int64_t max_wait_ms = jobq__pgsql_max_wait(item);
    bool out_of_memory = false;
    const jobq_param values[] = {
        /* The id if a unique key conflict is to be reported as "duplicate", and otherwise NULL. */
        jobq__tx_conflict_id(item),
        jobq__sql_string(item->id),
        jobq__sql_string(item->queue),
        jobq__sql_string(item->name),
        jobq__sql_integer(item->version),
        jobq__sql_integer(item->priority),
        jobq__sql_integer(jobq__pgsql_encode_due(item)),
        jobq__tx_hex(params->out, item->unique, &out_of_memory),
        jobq__tx_hex(params->out, item->header, &out_of_memory),
        jobq__tx_hex(params->out, item->body, &out_of_memory),
        max_wait_ms >= 0 ? jobq__sql_integer(max_wait_ms) : (jobq_param){.type = JOBQ_PARAM_NULL},
        jobq__sql_integer(item->idempotent),
        jobq__tx_hex(params->out, item->group, &out_of_memory),
        jobq__sql_integer(item->journaled),
    };

    if (item->guard)
        return jobq__sql_tx_guard_error("postgresql");
    if (out_of_memory)
        return jobq__error_nomem();
    return build_statement(store, params, SQL_TX_PUSH, values, JOBQ_ARRAY_LENGTH(values));
}

/* With keep_tombstone, the done job is kept without its body, to detect a repeated push of its
 * id. */
static int build_done(pgsql_store *store, jobq_tx_params *params)
{
    const jobq_settlement *done = params->done;
    bool out_of_memory = false;
    const jobq_param values[] = {
        jobq__sql_string(done->id),
        jobq__sql_string(params->worker),
        jobq__sql_integer(jobq__sql_token_seq(done->token)),
        jobq__sql_integer(jobq__sql_token_nonce(done->token)),
        jobq__sql_integer(done->keep_ms > 0 ? done->keep_ms : 0),
        jobq__sql_integer(done->keep_tombstone),
        jobq__tx_hex(params->out, done->stored_result, &out_of_memory),
        jobq__tx_hex(params->out, done->history, &out_of_memory),
    };

    if (out_of_memory)
        return jobq__error_nomem();
    return build_statement(store, params, SQL_TX_DONE, values, JOBQ_ARRAY_LENGTH(values));
}

int jobq__pgsql_tx_statement(void *store, jobq_tx_params *params)
{
    if (params->sql)
        return build_statement(store, params, params->sql, NULL, 0);
    return params->push ? build_push(store, params) : build_done(store, params);
}

const jobq_tx_dialect jobq__pgsql_tx_dialect = {
    .default_port = 5432,
    .sends_hex = true,
    .capacity_get = SQL_TX_CAPACITY_GET,
    .size_get = SQL_TX_SIZE_GET,
    .key_get = SQL_TX_KEY_GET,
    .key_get_latest = SQL_TX_KEY_GET,
    .keys_add = SQL_TX_KEYS_ADD,
    .keys_add_row = SQL_TX_KEYS_ADD_ROW,
    .key_swap = SQL_TX_KEY_SWAP,
    .message_add = SQL_TX_MESSAGE_ADD,
};
