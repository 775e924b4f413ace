/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs through the application's own database connection, so that they are committed or
 * rolled back with its data. This implements using() in PHP and Python.
 *
 * A view (jobqueue/sys/view.h; not an SQL view) is a queue handle that is derived from an ordinary
 * one, its parent. The view has a small driver of its own, which takes its SQL from the real driver
 * (jobq_tx_dialect) and passes it to the application's callback. Each operation has three stages:
 *
 *  1. begin_operation checks that the connection leads to the store's database. On SQLite
 *     (has_single_writer), it also sets a savepoint, takes the write lock and ensures the schema.
 *  2. The add_* functions collect parameters, and run_sql executes a statement with them. After
 *     an error, no further statement is executed, so callers need not check each step.
 *  3. end_operation releases or rolls back the savepoint, and returns the first error.
 *
 * The application may keep its transaction open for long, so the statements avoid locking rows that
 * workers need. On a database server, the parent connects only briefly: to migrate, to identify its
 * database, and to write rows that other producers need too, such as unique keys.
 */
#include "core/client/view.h"

#include <jobqueue/sys/array.h>
#include <jobqueue/sys/view.h>
#include <stdlib.h>
#include <string.h>

#include "config/validate.h"
#include "core/job/statement.h"
#include "driver/codec.h"
#include "driver/common.h"
#include "driver/output.h"
#include "driver/schema.h"
#include "driver/store.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

/* A statement takes further jobs or keys until it reaches either limit. */
enum { STATEMENT_ITEMS = 100, STATEMENT_BYTES = 1 << 20 };

struct jobq_rows {
    jobq_batch *memory;
    jobq__buf values; /* an array of NUL-terminated jobq_slice */
};

typedef struct {
    jobq_queue queue; /* first, so that the handle is also the view */
    jobq__store store;
    jobq_driver driver;
    const jobq_tx_dialect *sql;
    int placeholders; /* JOBQ_PLACEHOLDER_*: the style that the application's client expects */
    jobq_execute_fn execute;
    void *user_data;
    void *builder;          /* the real driver's handle, only for building SQL; NULL on SQLite */
    uint64_t connection_id; /* identifies the application's connection; 0 = unknown */
    bool is_same_database;  /* that connection is known to lead to the store's database */
} view;

/* One operation of a view. After an error, its further steps do nothing. */
typedef struct {
    view *view;
    int error;
    bool has_savepoint;
    bool lock_failed; /* SQLite refused the write lock */
    jobq_batch memory;
    jobq__buf text, params; /* the next statement; `params` is an array of jobq_param */
    size_t bytes;           /* the size of its parameters */
    jobq_rows rows;         /* the result of the last statement */
} operation;

/* ---- statements ------------------------------------------------------------------------------ */

static void keep_first_error(operation *op, int rc)
{
    if (op->error == 0 && rc < 0)
        op->error = rc;
}

void jobq_rows_add(jobq_rows *rows, const char *p, size_t n)
{
    const jobq_slice value = p ? jobq_batch_copy(rows->memory, p, n) : jobq__slice(NULL, 0);

    rows->values.failed |= p && !value.p;
    jobq__buf_add(&rows->values, &value, sizeof(value));
}

static void add_param(operation *op, jobq_param param)
{
    op->bytes += param.bytes.n;
    jobq__buf_add(&op->params, &param, sizeof(param));
}

static void add_text(operation *op, jobq_slice text)
{
    add_param(op, (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = text});
}

static void add_bytes(operation *op, jobq_slice bytes)
{
    bool out_of_memory = false;

    if (op->view->sql->sends_hex)
        add_param(op, jobq__tx_hex(&op->memory, bytes, &out_of_memory));
    else
        add_param(
            op, (jobq_param){.type = bytes.p ? JOBQ_PARAM_BYTES : JOBQ_PARAM_NULL, .bytes = bytes});
    op->params.failed |= out_of_memory;
}

/* Lets the real driver build params->statement, from either params->sql or params->push. */
static void build_statement(operation *op, jobq_tx_params *params)
{
    const jobq__store *store = op->view->queue.parent->store;

    params->out = &op->memory;
    params->database = &store->database;
    if (!op->error)
        keep_first_error(op, store->driver->tx_statement(op->view->builder, params));
}

/* Passes a statement to the application's callback, and leaves its result in op->rows. Clears the
 * collected text and parameters for the next statement. */
static void execute(operation *op, jobq_statement statement)
{
    const view *v = op->view;

    jobq__buf_reset(&op->rows.values);
    if (!op->error && (op->text.failed || op->params.failed))
        keep_first_error(op, jobq__error_nomem());
    if (!op->error)
        keep_first_error(op, jobq__statement_adapt(&op->memory.arena, v->placeholders, &statement));
    if (!op->error && !v->execute(v->user_data, &statement, &op->rows))
        keep_first_error(
            op, jobq__error_set(JOBQ_ECALLBACK,
                                "cannot push: a statement failed on the application's connection"));
    if (!op->error && op->rows.values.failed)
        keep_first_error(op, jobq__error_nomem());
    jobq__buf_reset(&op->text);
    jobq__buf_reset(&op->params);
    op->bytes = 0;
}

static void execute_with_params(operation *op, jobq_slice text)
{
    execute(op,
            (jobq_statement){text, (const void *)op->params.p, op->params.n / sizeof(jobq_param)});
}

/* Executes a statement of the dialect with the parameters that have been added. */
static void run_sql(operation *op, const char *sql)
{
    jobq_tx_params params = {.sql = sql};

    build_statement(op, &params);
    execute_with_params(op, params.statement.text);
}

static size_t value_count(const operation *op)
{
    return op->error ? 0 : op->rows.values.n / sizeof(jobq_slice);
}

/* Returns the i-th value of the last result, counting row by row. Its pointer is NULL for an SQL
 * NULL, beyond the end, and after an error. */
static jobq_slice value_at(const operation *op, size_t i)
{
    const jobq_slice *values = (const void *)op->rows.values.p;

    return i < value_count(op) ? values[i] : jobq__slice(NULL, 0);
}

static int64_t integer_at(const operation *op, size_t i)
{
    const char *text = value_at(op, i).p;

    return text ? strtoll(text, NULL, 10) : 0;
}

/* Decodes the first value of the result, which is hexadecimal. */
static jobq_slice bytes_of_result(operation *op, jobq_batch *out)
{
    const jobq_slice hex = value_at(op, 0);
    unsigned char *bytes = hex.p ? jobq_batch_alloc(out, hex.n / 2 + 1) : NULL;

    if (hex.p && !bytes)
        keep_first_error(op, jobq__error_nomem());
    for (size_t i = 0; bytes && i < hex.n / 2; i++) {
        const char *digits = (const char *)hex.p + 2 * i;

        bytes[i] = (unsigned char)strtol((char[]){digits[0], digits[1], '\0'}, NULL, 16);
    }
    return jobq__slice(bytes, bytes ? hex.n / 2 : 0);
}

static void fail_unexpected_result(operation *op)
{
    if (!op->error)
        keep_first_error(
            op, jobq__error_set(JOBQ_EPROTO,
                                "cannot push: the application's connection returned an unexpected "
                                "result; it must return all rows, each as a list of values"));
}

/* ---- the store's database -------------------------------------------------------------------- */

enum { DATABASE_ID, DATABASE_VERSION, DATABASE_NAME }; /* the values of database_get */

/* Closes the parent's connection if it was opened only for the preceding call, so that a view
 * leaves no idle connection. The last error is preserved. */
static void disconnect_unless_was_open(jobq__store *store, bool was_open)
{
    struct jobq_error saved;

    if (was_open)
        return;
    jobq__error_save(&saved);
    jobq__store_disconnect(store);
    jobq__error_restore(&saved);
}

/* Reads the id and schema version of the store's database through the parent's own connection. */
static void identify_store(operation *op)
{
    jobq_queue *parent = op->view->queue.parent;
    const bool was_open = jobq__store_is_open(parent->store);

    keep_first_error(op, jobq__store_identify(parent->store, &parent->store->database));
    disconnect_unless_was_open(parent->store, was_open);
}

/* Returns whether `id`, which the application's connection has reported with its schema `version`,
 * identifies the store's database. May reconnect the parent to make sure. Host names and database
 * names cannot be compared instead, because of aliases and connection poolers. */
static bool verify_server_database(operation *op, int64_t id, int64_t version)
{
    jobq__store *store = op->view->queue.parent->store;

    if (id == store->database.id && version == store->database.version)
        return true;
    /* The parent's values may be outdated, because the server has restarted or the schema was
     * dropped or upgraded. The driver checks the schema only when it connects. */
    jobq__store_disconnect(store);
    identify_store(op);
    return id == store->database.id;
}

/* The parent caches the ids of the connections that have passed check_database, so that later views
 * can skip it. Returns the place for this view's id in that hash table. */
static uint64_t *connection_cache_slot(const view *v)
{
    return &v->queue.parent->checked_connections[v->connection_id % JOBQ__CHECKED_CONNECTIONS];
}

/* Records whether the application's connection is known to lead to the store's database. */
static void set_same_database(view *v, bool is_same)
{
    v->is_same_database = is_same;
    *connection_cache_slot(v) = is_same ? v->connection_id : 0;
}

/* Fails the operation unless the application's connection is to the store's database. */
static void check_database(operation *op)
{
    view *v = op->view;
    const jobq__store *store = v->queue.parent->store;
    const char *name;
    bool is_same;

    if (!op->error && !store->file && !store->database.id)
        identify_store(op);
    run_sql(op, v->sql->database_get);
    name = value_at(op, DATABASE_NAME).p;
    if (!name) {
        fail_unexpected_result(op);
        return;
    }
    if (store->file)
        is_same = jobq__is_same_file(name, store->file);
    else
        is_same = verify_server_database(op, integer_at(op, DATABASE_ID),
                                         integer_at(op, DATABASE_VERSION));
    set_same_database(v, is_same);
    if (!is_same && !op->error)
        keep_first_error(
            op, jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, store->driver->name, 0,
                                       "cannot push through a connection to the database %s: the "
                                       "workers read %s",
                                       name[0] ? name : ":memory:", store->masked_dsn));
}

/* ---- the beginning and end of an operation --------------------------------------------------- */

/* Executes SQLite's schema script, one statement at a time. */
static void create_schema(operation *op)
{
    const char *rest = op->view->sql->schema;

    while (!op->error && strchr(rest, ';')) {
        const size_t length = op->view->sql->statement_length(rest);

        if (length == 0)
            keep_first_error(op, jobq__error_nomem());
        execute_with_params(op, jobq__slice(rest, length));
        rest += length;
    }
}

/* Checks SQLite's schema, and creates it if it is missing. That must go through the application's
 * connection, which may hold the only write lock. A rollback can remove the schema again, and
 * therefore every operation checks for it. */
static void ensure_schema(operation *op)
{
    const jobq_tx_dialect *sql = op->view->sql;
    const jobq__store *store = op->view->queue.parent->store;
    jobq__schema schema = {0};

    run_sql(op, sql->has_schema);
    if (integer_at(op, 0)) {
        run_sql(op, sql->version_get);
        schema = (jobq__schema){integer_at(op, 0), integer_at(op, 1)};
    }
    if (op->error || schema.version == sql->version)
        return;
    if (schema.version != 0 || !store->config.migrate) {
        /* Fails if the schema is missing or its version is incompatible. */
        const int state = jobq__schema_require(schema, store->driver->name, store->masked_dsn);

        keep_first_error(op, state < 0 ? state : 0);
        return;
    }
    create_schema(op);
}

static void begin_operation(operation *op, view *v)
{
    *op = (operation){.view = v, .rows.memory = &op->memory};
    if (v->connection_id && *connection_cache_slot(v) == v->connection_id)
        v->is_same_database = true; /* an earlier view has checked this connection */
    if (!v->is_same_database || v->sql->has_single_writer)
        check_database(op);
    if (!v->sql->has_single_writer)
        return;
    run_sql(op, v->sql->savepoint);
    op->has_savepoint = op->error == 0;
    run_sql(op, v->sql->lock);
    op->lock_failed = op->has_savepoint && op->error == JOBQ_ECALLBACK;
    ensure_schema(op);
}

/* Like begin_operation, but checks the database even if the connection has passed before. The
 * application may have switched databases since, as with MySQL's USE. Operations that write keys or
 * messages need this. A push does not, because its statement includes the check. */
static void begin_operation_with_recheck(operation *op, view *v)
{
    set_same_database(v, false);
    begin_operation(op, v);
}

static int end_operation(operation *op)
{
    struct jobq_error cause;
    const int rc = op->error;

    if (op->has_savepoint) {
        jobq__error_save(&cause);
        op->error = 0; /* otherwise run_sql would do nothing */
        if (rc < 0)
            run_sql(op, op->view->sql->undo); /* rolls back to the savepoint */
        run_sql(op, op->view->sql->release);
        if (rc < 0)
            op->error = jobq__error_restore(&cause);
    }
    jobq__batch_free(&op->memory);
    jobq__buf_free(&op->text);
    jobq__buf_free(&op->params);
    jobq__buf_free(&op->rows.values);
    return op->error;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static jobq_statement build_push(operation *op, const jobq_push *item)
{
    jobq_tx_params params = {.push = item};

    build_statement(op, &params);
    return params.statement;
}

/* Copies the result of a push into `item`. The value at `index` is a job id, and the next value
 * names the result. After a "conflict", the id names the existing job that has the same unique
 * key. */
static void read_push_result(operation *op, size_t index, jobq_push *item)
{
    static const struct {
        const char *name;
        int result;
    } results[] = {{"stored", JOBQ_PUSH_STORED},
                   {"conflict", JOBQ_PUSH_CONFLICT},
                   {"replaced", JOBQ_PUSH_REPLACED},
                   {"duplicate", JOBQ_EEXISTS},
                   {"full", JOBQ_EFULL}};
    const jobq_slice id = value_at(op, index), name = value_at(op, index + 1);

    for (size_t i = 0; id.p && name.p && i < JOBQ_ARRAY_LENGTH(results); i++) {
        if (strcmp(name.p, results[i].name) == 0) {
            item->result = results[i].result;
            jobq__format(item->key_owner, sizeof(item->key_owner), "%s", (const char *)id.p);
            return;
        }
    }
    fail_unexpected_result(op);
}

/* Executes the push of one item. Returns the number of results read: 1, or 0 if there is no row. */
static size_t execute_single_push(operation *op, jobq_statement push, jobq_push *item)
{
    execute(op, push);
    if (value_count(op) == 0)
        return 0;
    read_push_result(op, 0, item);
    return 1;
}

static void add_to_union(operation *op, jobq_statement push, size_t position)
{
    jobq__buf_addf(&op->text, "%sSELECT %zu AS item, id, result FROM (%s) job",
                   position ? " UNION ALL " : "", position, (const char *)push.text.p);
    for (size_t i = 0; i < push.param_count; i++)
        add_param(op, push.params[i]);
}

/* Executes the pushes that add_to_union has collected. Returns `count`, or 0 if there are no
 * rows. */
static size_t execute_union(operation *op, jobq_push *items, size_t count)
{
    enum { ID_COLUMN = 1, COLUMNS = 3 };

    jobq__buf_adds(&op->text, " ORDER BY item");
    execute_with_params(op, jobq__slice(op->text.p, op->text.n));
    if (value_count(op) == 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        read_push_result(op, i * COLUMNS + ID_COLUMN, &items[i]);
    return count;
}

/* Pushes as many of the items as fit into one statement, and returns their number. Returns 0 after
 * an error, or if the statement returned no rows. If the driver pushes with a SELECT, several are
 * joined with UNION ALL to save round trips. Otherwise only the first item is pushed. */
static size_t push_some(operation *op, jobq_push *items, size_t n)
{
    size_t count = 0;

    while (count < n && count < STATEMENT_ITEMS && op->bytes < STATEMENT_BYTES) {
        const jobq_statement push = build_push(op, &items[count]);

        if (op->error)
            return 0;
        if (n == 1 || strncmp(push.text.p, "SELECT", strlen("SELECT")) != 0)
            return execute_single_push(op, push, items);
        add_to_union(op, push, count);
        count++;
    }
    return execute_union(op, items, count);
}

static void push_all(operation *op, jobq_push *items, size_t n)
{
    for (size_t done = 0, count; done < n && !op->error; done += count) {
        count = push_some(op, items + done, n - done);
        if (count > 0)
            continue;
        /* A push statement contains the id of the store's database. If the connection reports
         * another id, the statement stores nothing and returns no row. Our id may only be outdated,
         * as after a server restart, so refresh it and try once more. */
        check_database(op);
        count = push_some(op, items + done, n - done);
        if (count == 0)
            fail_unexpected_result(op);
    }
}

/* Whether the application has no transaction open. BEGIN would fail inside one. */
static bool is_outside_transaction(view *v)
{
    operation op = {.view = v, .rows.memory = &op.memory};

    run_sql(&op, v->sql->empty_begin);
    run_sql(&op, v->sql->empty_commit);
    return end_operation(&op) == 0;
}

/* Asks the callback, by passing no statement, to discard the PHP or Python exception of the failed
 * statement. Returns whether it did. */
static bool discard_exception(const view *v)
{
    return v->execute(v->user_data, NULL, NULL);
}

static int view_push(void *handle, jobq_push *items, size_t n)
{
    view *v = handle;
    operation op;
    int rc;

    begin_operation(&op, v);
    push_all(&op, items, n);
    rc = end_operation(&op);
    /* Suppose that the application pushes while it iterates over a SELECT, and a worker has written
     * since that SELECT began. SQLite then refuses the write lock to the application's connection.
     * If there is no transaction to join, the parent's connection can push instead. */
    if (op.lock_failed && is_outside_transaction(v) && discard_exception(v))
        return jobq__store_push(v->queue.parent->store, items, n);
    return rc;
}

/* ---- queues ---------------------------------------------------------------------------------- */

/* Creates the queue's row if it is missing and the driver needs one. */
static void ensure_queue(operation *op, jobq_slice queue)
{
    if (!op->view->sql->queue_add)
        return;
    add_text(op, queue);
    run_sql(op, op->view->sql->queue_add);
}

/* Reads the capacity, the maximum number of jobs in the queue. A view cannot change it. */
static int view_capacity(void *handle, jobq_capacity_params *params)
{
    view *v = handle;
    operation op;

    if (!params->read)
        return jobq__error_set(JOBQ_EINVAL, "a capacity cannot be set through using()");
    begin_operation(&op, v);
    add_text(&op, params->queue);
    run_sql(&op, v->sql->capacity_get);
    params->capacity = integer_at(&op, 0);
    return end_operation(&op);
}

/* Reports all jobs that occupy capacity as ready, because the capacity check needs only the sum. */
static int view_counts(void *handle, jobq_slice queue, jobq_counts *counts)
{
    operation op;

    begin_operation(&op, handle);
    add_text(&op, queue);
    run_sql(&op, op.view->sql->size_get);
    *counts = (jobq_counts){.ready = integer_at(&op, 0)};
    return end_operation(&op);
}

/* ---- flows and signals ----------------------------------------------------------------------- */

/* A flow (a chain, batch or graph of jobs) keeps its state in the store's key-value table. A
 * message is a row in the journal, a table of events that the queue's workers process. */

static jobq_slice read_key(operation *op, const char *sql, jobq_slice queue, jobq_slice key,
                           jobq_batch *out)
{
    add_text(op, queue);
    add_bytes(op, key);
    run_sql(op, sql);
    return bytes_of_result(op, out);
}

/* Reads single keys. Unlike a real driver, a view does not support ranges. */
static int view_kv_read(void *handle, jobq_kv_read *read)
{
    operation op;

    begin_operation(&op, handle);
    for (size_t i = 0; i < read->key_count; i++)
        read->keys[i].value =
            read_key(&op, op.view->sql->key_get, read->queue, read->keys[i].key, read->out);
    read->now_ms = jobq__clock_wall_ms();
    return end_operation(&op);
}

static void add_key_params(operation *op, jobq_slice queue, jobq_kv item)
{
    add_text(op, queue);
    add_bytes(op, item.key);
    add_bytes(op, item.value);
}

static void insert_keys(operation *op, const jobq_kv_commit *commit)
{
    for (size_t i = 0; i < commit->write_count && !op->error;) {
        jobq__buf_adds(&op->text, op->view->sql->keys_add);
        for (size_t count = 0;
             i < commit->write_count && count < STATEMENT_ITEMS && op->bytes < STATEMENT_BYTES;
             count++) {
            jobq__buf_addf(&op->text, "%s %s", count ? "," : "", op->view->sql->keys_add_row);
            add_key_params(op, commit->queue, commit->writes[i++]);
        }
        run_sql(op, jobq__buf_text(&op->text));
    }
}

static int commit_through_parent(const view *v, jobq_kv_commit *commit)
{
    jobq__store *store = v->queue.parent->store;
    const bool was_open = jobq__store_is_open(store);
    const int rc = jobq__store_kv_commit(store, commit);

    disconnect_unless_was_open(store, was_open);
    return rc;
}

/* Writes a flow's new keys, its messages and its jobs, which may be for any queue. The caller has
 * checked the capacity. The jobs come last, so that a worker finds their flow even if no
 * transaction is open and each statement commits at once. */
static int view_kv_commit(void *handle, jobq_kv_commit *commit)
{
    view *v = handle;
    operation op;

    /* JOBQ__INDEX_QUEUE holds the list of the queues that have flows. If the application's
     * transaction locked an entry, other producers of flows for that queue would have to wait. */
    if (!v->sql->has_single_writer && jobq__slice_equal(commit->queue, JOBQ__INDEX_QUEUE))
        return commit_through_parent(v, commit);

    begin_operation_with_recheck(&op, v);
    ensure_queue(&op, commit->queue);
    insert_keys(&op, commit);
    for (size_t i = 0; i < commit->message_count; i++) {
        add_text(&op, commit->queue);
        add_param(&op, (jobq_param){.type = JOBQ_PARAM_NULL}); /* no job id */
        add_bytes(&op, commit->messages[i]);
        run_sql(&op, op.view->sql->message_add);
    }
    push_all(&op, commit->pushes, commit->push_count);
    commit->result = 0;
    commit->now_ms = jobq__clock_wall_ms();
    return end_operation(&op);
}

/* Compare-and-swap: writes `change` if its key is missing or has the value `expected`. */
int jobq__view_swap_key(jobq_queue *handle, jobq_slice queue, jobq_kv change, jobq_slice expected,
                        jobq_batch *out, jobq_slice *current_out)
{
    operation op;

    begin_operation_with_recheck(&op, (view *)handle);
    ensure_queue(&op, queue);
    add_key_params(&op, queue, change);
    add_bytes(&op, expected);
    run_sql(&op, op.view->sql->key_swap);
    *current_out = read_key(&op, op.view->sql->key_get_latest, queue, change.key, out);
    if (!current_out->p)
        fail_unexpected_result(&op);
    return end_operation(&op);
}

/* Stores a message, such as a signal, for the job `id`. */
int jobq__view_add_message(jobq_queue *handle, jobq_slice id, jobq_slice message, bool *is_dead_out)
{
    jobq_slice queue;
    operation op;
    int rc;

    begin_operation_with_recheck(&op, (view *)handle);
    /* The query takes the id twice, and returns the job's queue and whether the job is dead. */
    add_text(&op, id);
    add_text(&op, id);
    run_sql(&op, op.view->sql->job_queue_get);
    queue = value_at(&op, 0);
    if (queue.p && jobq__is_queue_name(queue)) {
        *is_dead_out = integer_at(&op, 1) != 0;
        add_text(&op, queue);
        add_text(&op, id);
        add_bytes(&op, message);
        run_sql(&op, op.view->sql->message_add);
        return end_operation(&op);
    }
    rc = end_operation(&op);
    return rc < 0 ? rc : JOBQ_ENOTFOUND;
}

/* ---- the handle ------------------------------------------------------------------------------ */

/* Returns the handle that writes the rows which other producers need too. That is a view's parent,
 * except on SQLite, where the parent would wait for the application's own write lock. */
jobq_queue *jobq__queue_for_shared_rows(jobq_queue *queue)
{
    return queue->parent && !((view *)queue)->sql->has_single_writer ? queue->parent : queue;
}

int jobq__view_check_database(jobq_queue *handle)
{
    operation op;

    begin_operation(&op, (view *)handle);
    return end_operation(&op);
}

int jobq_view_new(jobq_queue *parent, int placeholders, jobq_execute_fn execute_fn, void *user_data,
                  uint64_t connection_id, jobq_queue **view_out)
{
    const jobq_driver *real;
    view *v;
    int rc;

    jobq__error_clear();
    if (!parent || parent->parent || !execute_fn || !view_out ||
        placeholders == JOBQ_PLACEHOLDER_NATIVE || jobq__placeholders_check(placeholders) < 0)
        return jobq__error_set(JOBQ_EINVAL,
                               "expected a queue, a placeholder style, a callback and view_out");
    real = parent->store->driver;
    if (!real->tx_dialect)
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "cannot push through the application's connection: the %s store is "
                               "not an SQL database; push after the commit instead",
                               real->name);
    v = jobq__zalloc(sizeof(*v));
    if (!v || !(v->queue.conf = jobq__conf_copy(parent->conf))) {
        jobq__free(v);
        return jobq__error_nomem();
    }
    v->driver = (jobq_driver){.name = real->name,
                              .features = real->features,
                              .max_batch = real->max_batch,
                              .max_body = real->max_body,
                              .push = view_push,
                              .capacity = view_capacity,
                              .counts = view_counts,
                              .kv_read = view_kv_read,
                              .kv_commit = view_kv_commit};
    v->store = (jobq__store){.driver = &v->driver, .handle = v, .is_view = true};
    v->queue.store = &v->store;
    v->queue.parent = parent;
    v->queue.in_transaction = true;
    v->sql = real->tx_dialect;
    v->placeholders = placeholders;
    v->execute = execute_fn;
    v->user_data = user_data;
    v->connection_id = connection_id;
    v->driver.close = real->close; /* for v->builder */
    rc = v->sql->has_single_writer ? 0 : real->open(&parent->store->config, &v->builder);
    if (rc < 0)
        jobq_view_free(&v->queue);
    else
        *view_out = &v->queue;
    return rc;
}

void jobq_view_free(jobq_queue *handle)
{
    const view *v = (view *)handle;

    if (!v)
        return;
    if (v->builder)
        v->driver.close(v->builder);
    jobq_conf_free(handle->conf);
    jobq__free(handle->items);
    jobq__free(handle);
}

void jobq_view_set_in_transaction(jobq_queue *handle, bool in_transaction)
{
    handle->in_transaction = in_transaction;
}
