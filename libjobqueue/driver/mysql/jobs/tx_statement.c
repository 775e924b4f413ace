/* SPDX-License-Identifier: MIT
 *
 * Builds statements that push or complete a job in the application's own transaction. Most call a
 * stored routine. For a store in the database `shop`:
 *
 *     push             SELECT ... `shop`.jobqueue_push(...)     a function
 *     push, fallback   CALL `shop`.jobqueue_push(...)           a procedure
 *     push, simple     CALL `shop`.jobqueue_push_simple_1(...)  a procedure
 *     push, bulk       INSERT INTO `shop`.jobqueue_job ...
 *     complete         CALL `shop`.jobqueue_done(...)           a procedure
 *
 * The function is preferred, because one statement can call it for many jobs. But with binary
 * logging, creating a function requires the SUPER privilege, so it may be missing.
 *
 * The application might pass a connection to the wrong database. Queue::using() therefore gets an
 * id for the right one from identify(), and passes it back in params->database. A push stores
 * nothing if the connection's database has another id.
 */
#include <jobqueue/sys/array.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/jobs/tx_statement.sql.inc"
#include "driver/sql/sql.h"
#include "util/str.h"

/* Fails unless the stored procedures exist, and finds out which statements suit the server. With
 * automatic migration it first creates missing ones, because the privilege may have been granted
 * after the tables were created. */
static int ensure_routines(mysql_store *store, void *unused)
{
    enum { PUSH_FUNCTION, SNAPSHOT_ISOLATION, FEATURES };
    int64_t features[FEATURES] = {0};
    int found = jobq__mysql_has_procedures(store); /* 1, 0 or an error */
    int rc;

    (void)unused;
    store->has_routines = false;
    if (!found && store->config->migrate) {
        rc = jobq__mysql_create_routines(store);
        if (rc < 0)
            return rc;
        found = jobq__mysql_has_procedures(store);
    }
    if (found < 0)
        return found;
    if (!found)
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "mysql", 0,
                                      "mysql: " PROCEDURES_MISSING ": " PROCEDURES_ADVICE);

    rc = jobq__mysql_query_ints(store, SQL_TX_FEATURES_GET, features, FEATURES);
    store->use_push_function = features[PUSH_FUNCTION] > 0;
    store->has_snapshot_isolation = features[SNAPSHOT_ISOLATION] > 0;
    store->has_routines = rc == 0;
    return rc;
}

/* Returns the statement to the caller, with each ~ in `template` replaced by the quoted database
 * name. */
static int build_statement(const mysql_store *store, jobq_tx_params *params, const char *template,
                           const jobq_param *values, size_t count)
{
    jobq__buf sql = {0};
    int rc;

    for (const char *tilde; (tilde = strchr(template, '~')) != NULL; template = tilde + 1) {
        jobq__buf_addf(&sql, "%.*s`", (int)(tilde - template), template);
        for (const char *p = store->database; *p; p++) {
            if (*p == '`')
                jobq__buf_addc(&sql, '`');
            jobq__buf_addc(&sql, *p);
        }
        jobq__buf_addc(&sql, '`');
    }
    jobq__buf_adds(&sql, template);
    jobq__buf_addc(&sql, '\0');
    rc = sql.failed ? jobq__error_nomem()
                    : jobq__tx_set_statement(params, sql.p, values, count, jobq__tx_base64);
    jobq__buf_free(&sql);
    return rc;
}

/* The values are the parameters of sql/routines/store_job.sql, and then the database's id.
 *
 * Checking a unique key would lock rows until the application commits. Such a push is `deferred`:
 * the statement stores only the encoded request, which a worker carries out after the commit. */
static int build_push(const mysql_store *store, jobq_tx_params *params)
{
    const jobq_push *item = params->push;
    const bool has_function =
        params->database ? params->database->has_push_function : store->use_push_function;
    const char *sql = has_function ? SQL_TX_PUSH_WITH_FUNCTION : SQL_TX_PUSH_WITH_PROCEDURE;
    const jobq_param values[] = {
        jobq__sql_blob(item->id),
        jobq__sql_blob(item->queue),
        jobq__sql_blob(item->name),
        jobq__sql_integer(item->version),
        jobq__sql_integer(jobq__sql_rank(item->priority)),
        jobq__sql_integer(item->delay_ms > 0 ? item->delay_ms : 0),
        jobq__sql_integer(item->at_ms),
        jobq__sql_blob(item->group),
        jobq__sql_integer(item->journaled),
        jobq__sql_integer(item->tracked),
        jobq__sql_integer(item->dedup_ms),
        jobq__sql_blob(item->header),
        jobq__sql_blob(item->deferred.p ? item->deferred : item->body),
        jobq__sql_integer(item->deferred.p != NULL),
        jobq__tx_database_id(params),
    };

    return build_statement(store, params, sql, values, JOBQ_ARRAY_LENGTH(values));
}

static int build_simple_push(const mysql_store *store, jobq_tx_params *params)
{
    const jobq_push *item = params->push;
    const jobq_param values[] = {
        jobq__sql_blob(item->id),
        jobq__sql_blob(item->queue),
        jobq__sql_blob(item->name),
        jobq__sql_integer(item->version),
        jobq__sql_integer(jobq__sql_rank(item->priority)),
        jobq__sql_integer(item->delay_ms > 0 ? item->delay_ms : 0),
        jobq__sql_integer(item->at_ms),
        jobq__sql_integer(item->tracked),
        jobq__sql_integer(item->dedup_ms),
        jobq__sql_blob(item->header),
        jobq__sql_blob(item->body),
        jobq__tx_database_id(params),
    };

    return build_statement(store, params, SQL_TX_PUSH_SIMPLE, values, JOBQ_ARRAY_LENGTH(values));
}

/* A hexadecimal literal needs no escaping, and does not depend on the session's character set. */
static void add_literal(jobq__buf *sql, const char *prefix, jobq_slice bytes)
{
    jobq__buf_adds(sql, prefix);
    jobq__buf_adds(sql, "X'");
    jobq__tx_add_hex(sql, bytes);
    jobq__buf_addc(sql, '\'');
}

static int build_bulk_check(const mysql_store *store, jobq_tx_params *params)
{
    const jobq_push *items = params->push;
    const jobq_param database_id = jobq__tx_database_id(params);
    jobq__buf queues = {0}, ids = {0}, sql = {0};
    const char *text;
    int rc;

    /* A deferred push is stored whatever the capacity and its id are. */
    for (size_t i = 0; i < params->push_count && !items->deferred.p; i++) {
        if (i == 0 || !jobq__slice_equal(items[i].queue, items[i - 1].queue))
            add_literal(&queues, ",", items[i].queue);
        if (!items[i].fresh_id)
            add_literal(&ids, ",", items[i].id);
    }
    jobq__buf_addf(&sql, SQL_TX_BULK_CHECK, jobq__buf_text(&queues), jobq__buf_text(&ids));
    text = jobq__buf_text(&sql);
    rc = queues.failed || ids.failed || sql.failed
             ? jobq__error_nomem()
             : build_statement(store, params, text, &database_id, 1);
    jobq__buf_free(&queues);
    jobq__buf_free(&ids);
    jobq__buf_free(&sql);
    return rc;
}

static bool any_has_options(const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (items[i].version != 1 || items[i].priority || items[i].journaled || items[i].tracked ||
            items[i].dedup_ms)
            return true;
    return false;
}

static void add_bulk_row(jobq__buf *sql, const jobq_push *item, long long now_ms, bool has_options)
{
    const long long due_ms = item->at_ms > 0 ? item->at_ms : now_ms + item->delay_ms;

    add_literal(sql, "(", item->id);
    add_literal(sql, ",", item->queue);
    if (item->deferred.p) {
        jobq__buf_addf(sql, ",%lld," SQL_TX_BULK_DEFER_ROW, now_ms);
        return;
    }
    add_literal(sql, ",", item->name);
    if (has_options)
        jobq__buf_addf(sql, ",%d,%d,%d,%d,%lld", (int)item->version, jobq__sql_rank(item->priority),
                       item->journaled, item->tracked, (long long)item->dedup_ms);
    jobq__buf_addf(sql, ",%lld,%lld,", now_ms, now_ms);
    if (due_ms > now_ms)
        jobq__buf_addf(sql, "%lld,%lld,%d,", due_ms, due_ms, SQL_STATE_DELAYED);
    else
        jobq__buf_addf(sql, "%lld,NULL,%d,", now_ms, SQL_STATE_READY);
    jobq__buf_adds(sql, SQL_TX_BULK_ADD_ROW);
}

static int build_bulk_push(const mysql_store *store, jobq_tx_params *params)
{
    const bool has_options = any_has_options(params->push, params->push_count);
    jobq_param *values = jobq_batch_alloc(params->out, 2 * params->push_count * sizeof(*values));
    jobq__buf sql = {0};
    size_t count = 0;
    const char *text;
    int rc;

    if (!values)
        return jobq__error_nomem();
    if (params->push->deferred.p)
        jobq__buf_adds(&sql, SQL_TX_BULK_DEFER);
    else
        jobq__buf_addf(&sql, SQL_TX_BULK_ADD, has_options ? SQL_TX_BULK_OPTIONS : "");
    for (size_t i = 0; i < params->push_count; i++) {
        const jobq_push *item = &params->push[i];

        jobq__buf_addc(&sql, i == 0 ? ' ' : ',');
        add_bulk_row(&sql, item, params->now_ms, has_options);
        if (!item->deferred.p)
            values[count++] = jobq__sql_blob(item->header);
        values[count++] = jobq__sql_blob(item->deferred.p ? item->deferred : item->body);
    }
    text = jobq__buf_text(&sql);
    rc = sql.failed ? jobq__error_nomem() : build_statement(store, params, text, values, count);
    jobq__buf_free(&sql);
    return rc;
}

static int build_done(const mysql_store *store, jobq_tx_params *params)
{
    const jobq_settlement *done = params->done;
    const char *sql =
        store->has_snapshot_isolation ? SQL_TX_DONE_WITHOUT_SNAPSHOT_ISOLATION : SQL_TX_DONE;
    const jobq_param values[] = {
        jobq__sql_integer(jobq__sql_token_seq(done->token)),
        jobq__sql_integer(jobq__sql_token_nonce(done->token)),
        jobq__sql_integer(done->keep_ms),
        jobq__sql_blob(done->stored_result),
        jobq__sql_blob(done->history),
        jobq__sql_integer(done->keep_tombstone),
    };

    return build_statement(store, params, sql, values, JOBQ_ARRAY_LENGTH(values));
}

/* If params->database is set, the view has checked the routines, so no connection is needed. */
int jobq__mysql_tx_statement(void *handle, jobq_tx_params *params)
{
    mysql_store *store = handle;

    if (!store->has_routines && !params->database) {
        const int rc = jobq__mysql_run_operation(store, MYSQL_AUTOCOMMIT, ensure_routines, NULL);

        if (rc < 0)
            return rc;
    }
    if (params->sql)
        return build_statement(store, params, params->sql, NULL, 0);
    if (params->kind == JOBQ_TX_SIMPLE)
        return build_simple_push(store, params);
    if (params->kind == JOBQ_TX_BULK_CHECK)
        return build_bulk_check(store, params);
    if (params->kind == JOBQ_TX_BULK)
        return build_bulk_push(store, params);
    return params->push ? build_push(store, params) : build_done(store, params);
}

static int read_database(mysql_store *store, void *out)
{
    enum { ID, VERSION, NAME, COLUMNS };
    jobq_database *database = out;
    int64_t row[COLUMNS] = {0};
    int rc = ensure_routines(store, NULL);

    rc = rc ? rc : jobq__mysql_query_ints(store, SQL_TX_DATABASE_GET, row, COLUMNS);
    if (rc < 0)
        return rc;
    jobq__format(database->id, sizeof(database->id), "%lld", (long long)row[ID]);
    database->version = row[VERSION];
    database->has_push_function = store->use_push_function;
    return 0;
}

static int identify(void *store, jobq_database *database)
{
    return jobq__mysql_run_operation(store, MYSQL_AUTOCOMMIT, read_database, database);
}

const jobq_tx_dialect jobq__mysql_tx_dialect = {
    JOBQ__SQL_TX_QUERIES,
    .default_port = 3306,
    .encode_bytes = jobq__tx_base64,
    .sends_text_as_bytes = true,
    .max_simple_pushes = INT64_MAX,
    .has_bulk_check = true,
    .duplicate_error = MYSQL_DUPLICATE_ENTRY,
    .database_check = SQL_TX_DATABASE_CHECK,
    .identify = identify,
    .key_get_latest = SQL_TX_KEY_GET_LATEST,
};
