/* SPDX-License-Identifier: MIT
 *
 * A web request usually has a new connection, for which a server must first compile the routines
 * behind a push. That costs ten times as much as an INSERT. A single job is therefore first offered
 * to a "simple" statement, which either stores it or leaves it to the general one.
 */
#include "core/client/view_push.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "core/client/view_operation.h"
#include "util/error.h"
#include "util/str.h"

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

void jobq__view_push_all(jobq__view_op *op, jobq_push *items, size_t n)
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

static bool is_simple(const jobq_push *item)
{
    return !item->group.p && !item->journaled && !item->deferred.p;
}

int jobq__view_push(void *handle, jobq_push *items, size_t n)
{
    jobq__view_connection *connection = handle;
    jobq__view_op op;
    int rc;

    if (n == 1 && is_simple(items) && connection->sql->max_simple_pushes > 0) {
        bool is_stored = false;

        rc = try_simple_push(connection, items, &is_stored);
        if (rc < 0 || is_stored)
            return rc;
    }
    jobq__view_begin(&op, connection);
    jobq__view_push_all(&op, items, n);
    rc = jobq__view_end(&op);
    /* Suppose that the application pushes while it iterates over a SELECT, and a worker has written
     * since that SELECT began. SQLite then refuses the write lock to the application's connection.
     * If there is no transaction to join, the store's own connection can push instead. */
    if (op.lock_failed && is_outside_transaction(connection) && discard_exception(connection))
        return jobq__store_push(connection->parent->store, items, n);
    return rc;
}
