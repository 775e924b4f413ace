/* SPDX-License-Identifier: MIT
 *
 * Implements using() in PHP and Python, which pushes jobs through the application's own database
 * connection, so that they are committed or rolled back with its data:
 *
 *     $pdo->beginTransaction();
 *     $view = $queue->using($pdo);    jobq_view_new; $queue is the view's "parent"
 *     $view->push(...);               passes SQL to a callback, which runs it on $pdo
 *     $pdo->commit();                 workers can now see the job
 *
 * To the rest of the library, a "view" is an ordinary queue handle. Only its driver differs: it
 * runs the real driver's statements (connection->sql) through the callback.
 *
 * A row that the view writes stays locked until the application commits, which may take long. The
 * view therefore writes no row that other producers need too.
 */
#include "core/push/view.h"

#include <string.h>

#include <jobqueue/sys/array.h>

#include "config/settings.h"
#include "config/validate.h"
#include "core/job/statement.h"
#include "core/push/view_sql.h"
#include "driver/common/common.h"
#include "driver/store/store.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    jobq_queue queue; /* first, so that the handle is also the view */
    jobq__store store;
    jobq_driver driver;
    jobq__view_connection connection; /* the `handle` that the driver's functions receive */
} view;

static jobq__view_connection *connection_of(jobq_queue *handle)
{
    return &((view *)handle)->connection;
}

/* ---- pushing --------------------------------------------------------------------------------- */

/* A web request usually has a new connection, for which a server must first compile the routines
 * behind a push. That costs ten times as much as an INSERT. A single job is therefore first offered
 * to a "simple" statement, which either stores it or leaves it to the general one. */

/* Copies the result of a push into `item`. The value at `index` is a job id, and the next value
 * names the result. After a "conflict", the id names the existing job that has the same unique
 * key. */
static void read_push_result(jobq__view_op *op, size_t index, jobq_push *item)
{
    static const struct {
        const char *name;
        int result;
    } results[] = {{"stored", JOBQ_PUSH_STORED},
                   {"conflict", JOBQ_PUSH_CONFLICT},
                   {"replaced", JOBQ_PUSH_REPLACED},
                   {"duplicate", JOBQ_EEXISTS},
                   {"full", JOBQ_EFULL}};
    const jobq_slice id = jobq__view_value(op, index), name = jobq__view_value(op, index + 1);

    for (size_t i = 0; id.p && name.p && i < JOBQ_ARRAY_LENGTH(results); i++) {
        if (strcmp(name.p, results[i].name) == 0) {
            item->result = results[i].result;
            jobq__format(item->key_owner, sizeof(item->key_owner), "%s", (const char *)id.p);
            return;
        }
    }
    jobq__view_reject_result(op);
}

/* Executes the push of one item. Returns the number of results read: 1, or 0 if there is no row. */
static size_t execute_single_push(jobq__view_op *op, jobq_statement push, jobq_push *item)
{
    jobq__view_execute(op, push);
    if (jobq__view_value_count(op) == 0)
        return 0;
    read_push_result(op, 0, item);
    return 1;
}

static void add_to_union(jobq__view_op *op, jobq_statement push, size_t position)
{
    jobq__buf_addf(&op->text, "%sSELECT %zu AS item, id, result FROM (%s) job",
                   position ? " UNION ALL " : "", position, (const char *)push.text.p);
    for (size_t i = 0; i < push.param_count; i++)
        jobq__view_bind(op, push.params[i]);
}

/* Executes the pushes that add_to_union has collected. Returns `count`, or 0 if there are no
 * rows. */
static size_t execute_union(jobq__view_op *op, jobq_push *items, size_t count)
{
    enum { ID_COLUMN = 1, COLUMNS = 3 };

    jobq__buf_adds(&op->text, " ORDER BY item");
    jobq__view_run_text(op, jobq__slice(op->text.p, op->text.n));
    if (jobq__view_value_count(op) == 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        read_push_result(op, i * COLUMNS + ID_COLUMN, &items[i]);
    return count;
}

/* Pushes as many of the items as fit into one statement, and returns their number. Returns 0 after
 * an error, or if the statement returned no rows. If the driver pushes with a SELECT, several are
 * joined with UNION ALL to save round trips. Otherwise only the first item is pushed. */
static size_t push_some(jobq__view_op *op, jobq_push *items, size_t n)
{
    size_t count = 0;

    while (count < n && jobq__view_has_room(op, count)) {
        const jobq_statement push = jobq__view_build_push(op, &items[count], /* is_simple */ false);

        if (op->error)
            return 0;
        if (n == 1 || strncmp(push.text.p, "SELECT", strlen("SELECT")) != 0)
            return execute_single_push(op, push, items);
        add_to_union(op, push, count);
        count++;
    }
    return execute_union(op, items, count);
}

/* Pushes jobs as part of a larger operation, and sets the result of each item. */
static void push_all(jobq__view_op *op, jobq_push *items, size_t n)
{
    for (size_t done = 0, count; done < n && !op->error; done += count) {
        count = push_some(op, items + done, n - done);
        if (count > 0)
            continue;
        /* A push statement contains the id of the store's database. If the connection reports
         * another id, the statement stores nothing and returns no row. Our id may only be outdated,
         * as after a server restart, so refresh it and try once more. */
        jobq__view_verify_database(op);
        count = push_some(op, items + done, n - done);
        if (count == 0)
            jobq__view_reject_result(op);
    }
}

/* Whether the application has no transaction open. BEGIN would fail inside one. */
static bool is_outside_transaction(jobq__view_connection *connection)
{
    jobq__view_op op = {.connection = connection, .rows.memory = &op.memory};

    jobq__view_run(&op, connection->sql->empty_begin);
    jobq__view_run(&op, connection->sql->empty_commit);
    return jobq__view_end(&op) == 0;
}

/* Asks the callback, by passing no statement, to discard the PHP or Python exception of the failed
 * statement. Returns whether it did. */
static bool discard_exception(const jobq__view_connection *connection)
{
    return connection->execute(connection->user_data, NULL, NULL);
}

/* Whether the simple statement could abort the application's transaction for lack of tables. */
static bool may_abort_transaction(jobq__view_op *op)
{
    const jobq__view_connection *connection = op->connection;

    if (connection->is_same_database || !connection->view->in_transaction ||
        !connection->sql->has_schema)
        return false;
    jobq__view_run(op, connection->sql->has_schema);
    return jobq__view_integer(op, 0) == 0;
}

/* Checks the database after a statement has failed. A wrong database replaces the error, and a
 * missing schema, which the check creates, clears it. Any other failure stands: it may have ended
 * the transaction, so the push must not be repeated. */
static void check_database_after_failure(jobq__view_op *op)
{
    struct jobq_error failure;
    bool had_schema, is_explained;

    jobq__error_save(&failure);
    op->error = 0;
    had_schema = jobq__view_verify_database(op) != 0;
    is_explained = op->error ? op->error == JOBQ_ECONF : !had_schema;
    if (!is_explained || !discard_exception(op->connection))
        op->error = jobq__error_restore(&failure);
}

/* Offers the job to the simple statement. Returns 0 or an error code. */
static int try_simple_push(jobq__view_connection *connection, jobq_push *item, bool *is_stored_out)
{
    jobq_queue *parent = connection->parent;
    jobq__view_op op;

    jobq__view_begin_unchecked(&op, connection);
    if (!connection->is_same_database)
        parent->simple_pushes = 0;
    if (parent->simple_pushes >= connection->sql->max_simple_pushes || may_abort_transaction(&op))
        return jobq__view_end(&op);
    parent->simple_pushes++;
    jobq__view_execute(&op, jobq__view_build_push(&op, item, /* is_simple */ true));
    if (jobq__view_value_count(&op) > 0) {
        *is_stored_out = true;
        item->result = JOBQ_PUSH_STORED;
        jobq__view_set_same_database(connection, true);
    } else if (op.error == JOBQ_ECALLBACK && !connection->is_same_database) {
        check_database_after_failure(&op);
    }
    return jobq__view_end(&op);
}

static bool is_simple(const jobq_tx_dialect *sql, const jobq_push *item)
{
    return (!item->group.p || sql->has_simple_groups) && !item->journaled && !item->deferred.p;
}

/* Implements jobq_driver.push. `handle` is a jobq__view_connection. */
static int view_push(void *handle, jobq_push *items, size_t n)
{
    jobq__view_connection *connection = handle;
    jobq__view_op op;
    int rc;

    if (n == 1 && is_simple(connection->sql, items) && connection->sql->max_simple_pushes > 0) {
        bool is_stored = false;

        rc = try_simple_push(connection, items, &is_stored);
        if (rc < 0 || is_stored)
            return rc;
    }
    jobq__view_begin(&op, connection);
    push_all(&op, items, n);
    rc = jobq__view_end(&op);
    /* Suppose that the application pushes while it iterates over a SELECT, and a worker has written
     * since that SELECT began. SQLite then refuses the write lock to the application's connection.
     * If there is no transaction to join, the store's own connection can push instead. */
    if (op.lock_failed && is_outside_transaction(connection) && discard_exception(connection))
        return jobq__store_push(connection->parent->store, items, n);
    return rc;
}

/* ---- queues ---------------------------------------------------------------------------------- */

/* Creates the queue's row if it is missing and the driver needs one. */
static void ensure_queue(jobq__view_op *op, jobq_slice queue)
{
    if (!op->connection->sql->queue_add)
        return;
    jobq__view_bind_text(op, queue);
    jobq__view_run(op, op->connection->sql->queue_add);
}

static int view_capacity(void *handle, jobq_capacity_params *params)
{
    jobq__view_connection *connection = handle;
    jobq__view_op op;

    if (!params->read)
        return jobq__error_set(JOBQ_EINVAL, "a capacity cannot be set through using()");
    jobq__view_begin(&op, connection);
    jobq__view_bind_text(&op, params->queue);
    jobq__view_run(&op, connection->sql->capacity_get);
    params->capacity = jobq__view_integer(&op, 0);
    return jobq__view_end(&op);
}

/* Reports all jobs that occupy capacity as ready, because the capacity check needs only the sum. */
static int view_counts(void *handle, jobq_slice queue, jobq_counts *counts)
{
    jobq__view_op op;

    jobq__view_begin(&op, handle);
    jobq__view_bind_text(&op, queue);
    jobq__view_run(&op, op.connection->sql->size_get);
    *counts = (jobq_counts){.ready = jobq__view_integer(&op, 0)};
    return jobq__view_end(&op);
}

/* ---- flows and signals ----------------------------------------------------------------------- */

static jobq_slice read_key(jobq__view_op *op, const char *sql, jobq_slice queue, jobq_slice key,
                           jobq_batch *out)
{
    jobq__view_bind_text(op, queue);
    jobq__view_bind_bytes(op, key);
    jobq__view_run(op, sql);
    return jobq__view_bytes(op, out);
}

static void read_first_key(jobq__view_op *op, jobq_slice queue, jobq_kv_range *range,
                           jobq_batch *out)
{
    jobq_slice key;

    jobq__view_bind_text(op, queue);
    jobq__view_bind_bytes(op, range->from);
    jobq__view_bind_bytes(op, range->to);
    jobq__view_run(op, op->connection->sql->first_key_get);
    key = jobq__view_bytes(op, out);
    range->items = key.p ? jobq_batch_alloc(out, sizeof(*range->items)) : NULL;
    range->more = range->items != NULL;
    range->count = range->items ? 1 : 0;
    if (range->items)
        range->items[0] = (jobq_kv){.key = key};
    else if (key.p)
        op->error = jobq__error_nomem();
}

/* Unlike a real driver, a view reads only the first key of a range, and not its value. */
static int view_kv_read(void *handle, jobq_kv_read *read)
{
    jobq__view_op op;

    jobq__view_begin(&op, handle);
    for (size_t i = 0; i < read->key_count; i++)
        read->keys[i].value =
            read_key(&op, op.connection->sql->key_get, read->queue, read->keys[i].key, read->out);
    for (size_t i = 0; i < read->range_count; i++)
        read_first_key(&op, read->queue, &read->ranges[i], read->out);
    read->now_ms = jobq__clock_wall_ms();
    return jobq__view_end(&op);
}

static void add_key_params(jobq__view_op *op, jobq_slice queue, jobq_kv item)
{
    jobq__view_bind_text(op, queue);
    jobq__view_bind_bytes(op, item.key);
    jobq__view_bind_bytes(op, item.value);
}

/* Writes the keys with multi-row INSERTs, each with as many rows as fit. */
static void insert_keys(jobq__view_op *op, const jobq_kv_commit *commit)
{
    size_t next = 0;

    while (next < commit->write_count && !op->error) {
        jobq__buf_adds(&op->text, op->connection->sql->keys_add);
        for (size_t rows = 0; next < commit->write_count && jobq__view_has_room(op, rows); rows++) {
            jobq__buf_addf(&op->text, "%s %s", rows ? "," : "", op->connection->sql->keys_add_row);
            add_key_params(op, commit->queue, commit->writes[next]);
            next++;
        }
        jobq__view_run(op, jobq__buf_text(&op->text));
    }
}

/* Writes a flow's new keys, its messages and its jobs, which may be for any queue. The caller has
 * checked the capacity. The jobs come last, so that a worker finds their flow even if no
 * transaction is open and each statement commits at once. */
static int view_kv_commit(void *handle, jobq_kv_commit *commit)
{
    jobq__view_connection *connection = handle;
    jobq__view_op op;

    jobq__view_begin_with_recheck(&op, connection);
    ensure_queue(&op, commit->queue);
    insert_keys(&op, commit);
    for (size_t i = 0; i < commit->message_count; i++) {
        jobq__view_bind_text(&op, commit->queue);
        jobq__view_bind(&op, (jobq_param){.type = JOBQ_PARAM_NULL}); /* no job id */
        jobq__view_bind_bytes(&op, commit->messages[i]);
        jobq__view_run(&op, op.connection->sql->message_add);
    }
    push_all(&op, commit->pushes, commit->push_count);
    commit->result = 0;
    commit->now_ms = jobq__clock_wall_ms();
    return jobq__view_end(&op);
}

int jobq__view_swap_key(jobq_queue *handle, jobq_slice queue, jobq_kv change, jobq_slice expected,
                        jobq_batch *out, jobq_slice *current_out)
{
    jobq__view_op op;

    jobq__view_begin_with_recheck(&op, connection_of(handle));
    ensure_queue(&op, queue);
    add_key_params(&op, queue, change);
    jobq__view_bind_bytes(&op, expected);
    jobq__view_run(&op, op.connection->sql->key_swap);
    *current_out = read_key(&op, op.connection->sql->key_get_latest, queue, change.key, out);
    if (!current_out->p)
        jobq__view_reject_result(&op);
    return jobq__view_end(&op);
}

int jobq__view_add_message(jobq_queue *handle, jobq_slice id, jobq_slice message, bool *is_dead_out)
{
    enum { IS_DEAD_COLUMN = 1 };
    jobq_slice queue;
    jobq__view_op op;

    jobq__view_begin_with_recheck(&op, connection_of(handle));
    /* The query takes the id twice. */
    jobq__view_bind_text(&op, id);
    jobq__view_bind_text(&op, id);
    jobq__view_run(&op, op.connection->sql->job_queue_get);
    queue = jobq__view_bytes(&op, &op.memory);
    if (!queue.p || !jobq__is_queue_name(queue)) {
        const int rc = jobq__view_end(&op);

        return rc < 0 ? rc : JOBQ_ENOTFOUND;
    }
    *is_dead_out = jobq__view_integer(&op, IS_DEAD_COLUMN) != 0;

    jobq__view_bind_text(&op, queue);
    jobq__view_bind_text(&op, id);
    jobq__view_bind_bytes(&op, message);
    jobq__view_run(&op, op.connection->sql->message_add);
    return jobq__view_end(&op);
}

/* ---- the handle ------------------------------------------------------------------------------ */

jobq_queue *jobq__queue_for_shared_rows(jobq_queue *queue)
{
    return queue->parent && !connection_of(queue)->sql->has_single_writer ? queue->parent : queue;
}

/* An empty operation suffices: jobq__view_begin fails if the application's connection leads to
 * another database than the store's. */
int jobq__view_check_database(jobq_queue *handle)
{
    jobq__view_op op;

    jobq__view_begin(&op, connection_of(handle));
    return jobq__view_end(&op);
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
    v->store = (jobq__store){.driver = &v->driver, .handle = &v->connection, .is_view = true};
    v->queue.store = &v->store;
    v->queue.parent = parent;
    v->queue.in_transaction = true;
    v->connection = (jobq__view_connection){.view = &v->queue,
                                            .parent = parent,
                                            .sql = real->tx_dialect,
                                            .placeholders = placeholders,
                                            .execute = execute_fn,
                                            .user_data = user_data,
                                            .id = connection_id};

    /* The PostgreSQL and MySQL drivers need a handle of their own to build SQL. This `builder`
     * never connects, and jobq_view_free closes it. */
    v->driver.close = real->close;
    rc = real->tx_dialect->has_single_writer
             ? 0
             : real->open(&parent->store->config, &v->connection.builder);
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
    if (v->connection.builder)
        v->driver.close(v->connection.builder);
    jobq_conf_free(handle->conf);
    jobq__free(handle->items);
    jobq__free(handle);
}

void jobq_view_set_in_transaction(jobq_queue *handle, bool in_transaction)
{
    handle->in_transaction = in_transaction;
}

void jobq_view_set_derived(jobq_queue *handle, bool is_derived)
{
    connection_of(handle)->is_derived = is_derived;
}
