/* SPDX-License-Identifier: MIT
 *
 * Builds the statements that push or complete a job in the application's own transaction. This file
 * only returns SQL and parameters, which then run on the application's connection, such as a PDO:
 *
 *     BEGIN;
 *     INSERT INTO orders ...;
 *     SELECT id, result FROM jobqueue.push_message(...);    <- from build_push
 *     COMMIT;
 *
 * That connection might lead to the wrong database. A push can therefore carry the id of the
 * store's database, from identify(), and then stores nothing in any other.
 *
 * Bytes are hex-encoded, because some clients send all parameters as text.
 */
#include <jobqueue/sys/array.h>

#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/tx_statement.sql.inc"
#include "driver/sql/sql.h"
#include "util/alloc.h"
#include "util/str.h"

static int build_statement(pgsql_store *store, jobq_tx_params *params, const char *sql,
                           const jobq_param *values, size_t count)
{
    char *expanded = jobq__pgsql_expand(store, sql);
    int rc = expanded ? jobq__tx_set_statement(params, expanded, values, count, jobq__tx_hex)
                      : jobq__error_nomem();

    jobq__free(expanded);
    return rc;
}

static int build_push(pgsql_store *store, jobq_tx_params *params)
{
    const jobq_push *item = params->push;
    const jobq_param values[] = {
        jobq__sql_string(item->id),        jobq__sql_string(item->queue),
        jobq__sql_string(item->name),      jobq__sql_integer(item->version),
        jobq__sql_integer(item->priority), jobq__sql_integer(jobq__pgsql_encode_due(item)),
        jobq__sql_blob(item->header),      jobq__sql_blob(item->body),
        jobq__sql_blob(item->group),       jobq__sql_integer(item->journaled),
        jobq__sql_integer(item->tracked),  jobq__sql_integer(item->dedup_ms),
        jobq__tx_database_id(params),
    };

    return build_statement(store, params, SQL_TX_PUSH, values, JOBQ_ARRAY_LENGTH(values));
}

static jobq_param positive_or_null(int64_t value)
{
    return value > 0 ? jobq__sql_integer(value) : (jobq_param){.type = JOBQ_PARAM_NULL};
}

static jobq_param boolean(bool value)
{
    return jobq__sql_string(jobq__slice_text(value ? "true" : "false"));
}

static int build_simple_push(pgsql_store *store, jobq_tx_params *params)
{
    enum { LEADING_VALUES = 11, MAX_VALUES = 15 };
    const jobq_push *item = params->push;
    const bool is_delayed = item->at_ms > 0 || item->delay_ms > 0;
    jobq_param values[MAX_VALUES] = {
        jobq__sql_string(item->id),
        jobq__sql_string(item->name),
        jobq__sql_integer(item->version),
        boolean(item->tracked),
        positive_or_null(item->dedup_ms),
        jobq__sql_blob(item->header),
        jobq__sql_blob(item->body),
        jobq__sql_blob(item->unique),
        jobq__sql_string(item->queue),
        jobq__sql_blob(item->group),
        jobq__sql_integer(jobq__sql_rank(item->priority)),
    };
    size_t count = LEADING_VALUES;

    if (is_delayed) {
        values[count++] = positive_or_null(item->at_ms);
        values[count++] = positive_or_null(item->delay_ms);
    }
    values[count++] = jobq__tx_database_id(params);
    if (item->group.p && !is_delayed)
        return build_statement(store, params, SQL_TX_PUSH_BLOCKED, values, count);
    values[count++] = jobq__sql_integer((int64_t)item->body.n);
    return build_statement(store, params, is_delayed ? SQL_TX_PUSH_DELAYED : SQL_TX_PUSH_READY,
                           values, count);
}

static int build_merge(pgsql_store *store, jobq_tx_params *params)
{
    enum { KEEPING_VALUES = 4 };
    const jobq_push *item = params->push;
    const jobq_param values[] = {
        jobq__sql_string(item->queue),
        jobq__sql_blob(item->unique),
        jobq__sql_string(item->id),
        jobq__tx_database_id(params),
        positive_or_null(item->at_ms),
        jobq__sql_integer(item->delay_ms),
        positive_or_null(item->max_wait_ms),
        jobq__sql_string(item->name),
        jobq__sql_integer(item->version),
        jobq__sql_integer(jobq__sql_rank(item->priority)),
        boolean(item->tracked),
        jobq__sql_blob(item->header),
        jobq__sql_blob(item->body),
        jobq__sql_blob(item->group),
        jobq__sql_integer((int64_t)item->body.n),
    };

    if (item->on_duplicate != JOBQ_DUPLICATE_REPLACE)
        return build_statement(store, params, SQL_TX_MERGE_KEEPING, values, KEEPING_VALUES);
    return build_statement(store, params, SQL_TX_MERGE_REPLACING, values,
                           JOBQ_ARRAY_LENGTH(values));
}

/* Adds an element to one of the lists of a bulk statement. */
static void add_line(jobq__buf *list, jobq_param value, bool is_first)
{
    if (!is_first)
        jobq__buf_addc(list, '\n');
    if (value.type == JOBQ_PARAM_INT) {
        jobq__buf_addf(list, "%lld", (long long)value.integer);
    } else if (value.type == JOBQ_PARAM_TEXT) {
        jobq__buf_add(list, value.bytes.p, value.bytes.n);
    } else if (value.type == JOBQ_PARAM_BYTES) {
        jobq__buf_adds(list, "\\x");
        jobq__tx_add_hex(list, value.bytes);
    }
}

/* The fourth parameter of both bulk statements is the database's id. The others are lists. */
enum { BULK_DATABASE_ID = 3, BULK_DEFERRED_VALUES = 4, BULK_VALUES = 13 };

static void add_to_lists(jobq__buf *lists, const jobq_push *item, bool is_first)
{
    /* The creator of a flow has checked the capacity for all of its jobs. */
    const int flags = (item->journaled ? PG_ITEM_JOURNALED | PG_ITEM_IGNORES_CAPACITY : 0) |
                      (item->tracked ? PG_ITEM_TRACKED : 0);
    const jobq_param deferred[BULK_VALUES] = {
        jobq__sql_string(item->queue), jobq__sql_string(item->id), jobq__sql_blob(item->deferred)};
    const jobq_param direct[BULK_VALUES] = {
        jobq__sql_string(item->queue),    jobq__sql_integer(item->delay_ms),
        positive_or_null(item->at_ms),    [BULK_DATABASE_ID] = {.type = JOBQ_PARAM_NULL},
        jobq__sql_string(item->id),       jobq__sql_string(item->name),
        jobq__sql_integer(item->version), jobq__sql_integer(jobq__sql_rank(item->priority)),
        jobq__sql_blob(item->header),     jobq__sql_blob(item->body),
        jobq__sql_blob(item->group),      jobq__sql_integer(flags),
        positive_or_null(item->dedup_ms),
    };

    for (size_t i = 0; i < BULK_VALUES; i++)
        add_line(&lists[i], item->deferred.p ? deferred[i] : direct[i], is_first);
}

static int build_bulk_push(pgsql_store *store, jobq_tx_params *params)
{
    jobq__buf lists[BULK_VALUES] = {0};
    jobq_param values[BULK_VALUES];
    bool failed = false;
    int rc;

    for (size_t i = 0; i < params->push_count; i++)
        add_to_lists(lists, &params->push[i], i == 0);
    for (size_t i = 0; i < BULK_VALUES; i++) {
        values[i] = jobq__sql_string(jobq__slice(lists[i].p, lists[i].n));
        failed |= lists[i].failed;
    }
    values[BULK_DATABASE_ID] = jobq__tx_database_id(params);
    if (failed)
        rc = jobq__error_nomem();
    else if (params->push->deferred.p)
        rc =
            build_statement(store, params, SQL_TX_PUSH_BULK_DEFERRED, values, BULK_DEFERRED_VALUES);
    else
        rc = build_statement(store, params, SQL_TX_PUSH_BULK, values, BULK_VALUES);
    for (size_t i = 0; i < BULK_VALUES; i++)
        jobq__buf_free(&lists[i]);
    return rc;
}

/* Used for a unique or idempotent job, whose key or id would otherwise stay locked until the
 * commit. This statement only stores the encoded push, from which a worker creates the job. */
static int build_deferred_push(pgsql_store *store, jobq_tx_params *params)
{
    const jobq_param values[] = {
        jobq__sql_string(params->push->queue),
        jobq__sql_string(params->push->id),
        jobq__sql_blob(params->push->deferred),
        jobq__tx_database_id(params),
    };

    return build_statement(store, params, SQL_TX_PUSH_DEFERRED, values, JOBQ_ARRAY_LENGTH(values));
}

static int build_done(pgsql_store *store, jobq_tx_params *params)
{
    const jobq_settlement *done = params->done;
    const jobq_param values[] = {
        jobq__sql_string(done->id),
        jobq__sql_string(params->worker),
        jobq__sql_integer(jobq__sql_token_seq(done->token)),
        jobq__sql_integer(jobq__sql_token_nonce(done->token)),
        jobq__sql_integer(done->keep_ms > 0 ? done->keep_ms : 0),
        jobq__sql_integer(done->keep_tombstone),
        jobq__sql_blob(done->stored_result),
        jobq__sql_blob(done->history),
    };

    return build_statement(store, params, SQL_TX_DONE, values, JOBQ_ARRAY_LENGTH(values));
}

int jobq__pgsql_tx_statement(void *store, jobq_tx_params *params)
{
    if (params->sql)
        return build_statement(store, params, params->sql, NULL, 0);
    if (!params->push)
        return build_done(store, params);
    if (params->kind == JOBQ_TX_SIMPLE)
        return build_simple_push(store, params);
    if (params->kind == JOBQ_TX_MERGE)
        return build_merge(store, params);
    if (params->kind == JOBQ_TX_BULK)
        return build_bulk_push(store, params);
    return params->push->deferred.p ? build_deferred_push(store, params)
                                    : build_push(store, params);
}

static int identify(void *store, jobq_database *database)
{
    enum { ID, VERSION };
    pgsql_rows rows;
    const int rc = jobq__pgsql_call(store, SQL_TX_DATABASE_GET, NULL, PG_SAFE_TO_RETRY, &rows);

    if (rc < 0)
        return rc;
    jobq__format(database->id, sizeof(database->id), "%s", PQgetvalue(rows.res, 0, ID));
    database->version = jobq__pgsql_integer(rows.res, 0, VERSION);
    return jobq__pgsql_free_rows(&rows, 0);
}

const jobq_tx_dialect jobq__pgsql_tx_dialect = {
    JOBQ__SQL_TX_QUERIES,
    .default_port = 5432,
    .encode_bytes = jobq__tx_hex,
    /* Planning the simple statement this often costs as much as compiling the stored functions,
     * whose plans the server keeps. */
    .max_simple_pushes = 10,
    .takes_groups = true,
    .unique_check = SQL_TX_UNIQUE_CHECK,
    .database_check = SQL_TX_DATABASE_CHECK,
    .identify = identify,
    .has_schema = SQL_TX_HAS_SCHEMA,
    .key_get_latest = SQL_TX_KEY_GET,
};
