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
#include "core/push/view_push.h"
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
    jobq__view_push_all(&op, commit->pushes, commit->push_count);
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

int jobq__view_try_unique_push(jobq_queue *handle, jobq_push *item, bool *is_pushed_out)
{
    return jobq__view_push_unique(connection_of(handle), item, is_pushed_out);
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
                              .push = jobq__view_push,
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
