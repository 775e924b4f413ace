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

/* Encodes bytes as "\x..." in the batch. An absent slice becomes NULL. Sets *out_of_memory if the
 * allocation fails. */
static jobq_param encode_hex(jobq_batch *out, jobq_slice bytes, bool *out_of_memory)
{
    static const char digits[] = "0123456789abcdef";
    const unsigned char *from = bytes.p;
    char *to = bytes.p ? jobq_batch_alloc(out, bytes.n * 2 + sizeof("\\x")) : NULL;

    *out_of_memory |= bytes.p && !to;
    if (!to)
        return (jobq_param){.type = JOBQ_PARAM_NULL};
    to[0] = '\\';
    to[1] = 'x';
    for (size_t i = 0; i < bytes.n; i++) {
        to[i * 2 + 2] = digits[from[i] >> 4];
        to[i * 2 + 3] = digits[from[i] & 15];
    }
    return (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = {to, bytes.n * 2 + 2}};
}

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
        encode_hex(params->out, item->unique, &out_of_memory),
        encode_hex(params->out, item->header, &out_of_memory),
        encode_hex(params->out, item->body, &out_of_memory),
        max_wait_ms >= 0 ? jobq__sql_integer(max_wait_ms) : (jobq_param){.type = JOBQ_PARAM_NULL},
        jobq__sql_integer(item->idempotent),
        encode_hex(params->out, item->group, &out_of_memory),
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
        encode_hex(params->out, done->stored_result, &out_of_memory),
        encode_hex(params->out, done->history, &out_of_memory),
    };

    if (out_of_memory)
        return jobq__error_nomem();
    return build_statement(store, params, SQL_TX_DONE, values, JOBQ_ARRAY_LENGTH(values));
}

int jobq__pgsql_tx_statement(void *store, jobq_tx_params *params)
{
    return params->push ? build_push(store, params) : build_done(store, params);
}
