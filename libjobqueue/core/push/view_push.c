/* SPDX-License-Identifier: MIT
 *
 * Chooses the statements for a view's pushes (jobq_tx_kind). The general one takes any job, but
 * runs a stored routine for each. Jobs are therefore first offered to a cheaper statement, which
 * either pushes them or leaves them to the general one.
 */
#include "core/push/view_push.h"

#include <string.h>

#include <jobqueue/sys/array.h>

#include "core/string_set.h"
#include "driver/common/common.h"
#include "driver/store/store.h"
#include "util/error.h"
#include "util/str.h"

/* Asks the callback, by passing no statement, to discard the PHP or Python exception of the failed
 * statement. Returns whether it did. */
static bool discard_exception(const jobq__view_connection *connection)
{
    return connection->execute(connection->user_data, NULL, NULL);
}

/* Returns whether the statement has returned a row. */
static bool execute(jobq__view_op *op, jobq_tx_params params)
{
    jobq__view_execute(op, jobq__view_build_push(op, params));
    return jobq__view_value_count(op) > 0;
}

/* ---- the general statement ------------------------------------------------------------------- */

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
        const jobq_statement push =
            jobq__view_build_push(op, (jobq_tx_params){.push = &items[count]});

        if (op->error)
            return 0;
        if (n == 1 || strncmp(push.text.p, "SELECT", strlen("SELECT")) != 0)
            return execute_single_push(op, push, items);
        add_to_union(op, push, count);
        count++;
    }
    return execute_union(op, items, count);
}

/* Like push_some, but returns 0 only after an error. */
static size_t push_some_verified(jobq__view_op *op, jobq_push *items, size_t n)
{
    size_t count = push_some(op, items, n);

    if (count > 0)
        return count;
    /* A push statement contains the id of the store's database. If the connection reports another
     * id, the statement stores nothing and returns no row. Our id may only be outdated, as after a
     * server restart, so refresh it and try once more. */
    jobq__view_verify_database(op);
    count = push_some(op, items, n);
    if (count == 0)
        jobq__view_reject_result(op);
    return count;
}

static void push_each(jobq__view_op *op, jobq_push *items, size_t n)
{
    for (size_t done = 0; done < n && !op->error;)
        done += push_some_verified(op, items + done, n - done);
}

/* ---- bulk pushes ----------------------------------------------------------------------------- */

/* SQLite allows 32,766 parameters in a statement, and old MySQL servers 4 MB in a packet. */
enum { BULK_ITEMS = 1000, BULK_BYTES = 1 << 20 };

/* Whether the push only adds a message to the journal. SQLite applies a deferred push at once. */
static bool is_message(const jobq_tx_dialect *sql, const jobq_push *item)
{
    return item->deferred.p && !sql->has_single_writer;
}

static bool can_push_in_bulk(const jobq_tx_dialect *sql, const jobq_push *item)
{
    return is_message(sql, item) || (!item->unique.p && (!item->group.p || sql->takes_groups));
}

/* Returns how many of the leading items one bulk statement should take. A few that other kinds of
 * jobs follow are left to a server's general statement, which takes them all in one round trip. */
static size_t count_bulk(const jobq_tx_dialect *sql, const jobq_push *items, size_t n)
{
    enum { FEW = 20 };
    size_t count = 0;

    for (size_t bytes = 0; count < n && count < BULK_ITEMS && bytes < BULK_BYTES; count++) {
        if (!can_push_in_bulk(sql, &items[count]) ||
            is_message(sql, &items[count]) != is_message(sql, items))
            return count < FEW && !sql->has_single_writer ? 0 : count;
        bytes += items[count].header.n + items[count].body.n;
    }
    return count;
}

static bool has_distinct_ids(jobq__view_op *op, const jobq_push *items, size_t n)
{
    jobq__string_set ids = {0};
    size_t chosen = 0;
    bool is_distinct;

    for (size_t i = 0; i < n && !op->error; i++) {
        if (items[i].fresh_id)
            continue;
        op->error = jobq__string_set_add(&ids, items[i].id);
        chosen++;
    }
    jobq__string_set_sort(&ids);
    is_distinct = ids.count == chosen;
    jobq__string_set_free(&ids);
    return is_distinct;
}

static void read_bulk_results(jobq__view_op *op, jobq_push *items, size_t n)
{
    enum { COLUMNS = 2 };

    for (size_t i = 0; i < n; i++)
        items[i].result = JOBQ_PUSH_STORED;
    for (size_t index = 0; index < jobq__view_value_count(op); index += COLUMNS) {
        const int64_t position = jobq__view_integer(op, index);

        if (position < 0 || position > (int64_t)n)
            jobq__view_reject_result(op);
        else if (position > 0)
            read_push_result(op, index, &items[position - 1]);
    }
}

/* Offers the items to the bulk statement. Returns whether they have their results. */
static bool try_bulk_push(jobq__view_op *op, jobq_push *items, size_t n)
{
    const jobq_tx_dialect *sql = op->connection->sql;
    jobq_tx_params params = {.push = items, .push_count = n};

    if (!has_distinct_ids(op, items, n))
        return false;
    if (sql->has_bulk_check) {
        params.kind = JOBQ_TX_BULK_CHECK;
        if (!execute(op, params))
            return false;
        params.now_ms = jobq__view_integer(op, 0);
    }
    params.kind = JOBQ_TX_BULK;
    if (execute(op, params) || (sql->has_bulk_check && !op->error)) {
        read_bulk_results(op, items, n);
        return true;
    }
    /* The check has missed an id, which is newer than the transaction's snapshot. */
    if (op->error == JOBQ_ECALLBACK && sql->duplicate_error != 0 &&
        op->rows.error_number == sql->duplicate_error && discard_exception(op->connection)) {
        op->error = 0;
        jobq__error_clear();
    }
    return false;
}

void jobq__view_push_all(jobq__view_op *op, jobq_push *items, size_t n)
{
    for (size_t done = 0, count; done < n && !op->error; done += count) {
        count = count_bulk(op->connection->sql, items + done, n - done);
        if (count < 2)
            count = push_some_verified(op, items + done, n - done);
        else if (!try_bulk_push(op, items + done, count))
            push_each(op, items + done, count);
    }
}

/* ---- single pushes --------------------------------------------------------------------------- */

/* A web request usually has a new connection, for which a server must first compile the routines
 * behind the general statement. That costs ten times as much as an INSERT. */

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

static bool is_simple(const jobq_tx_dialect *sql, const jobq_push *item)
{
    return sql->max_simple_pushes > 0 && (!item->group.p || sql->takes_groups) &&
           !item->journaled && !item->deferred.p;
}

/* Returns whether the item has its result. */
static bool execute_simple_push(jobq__view_op *op, jobq_push *item)
{
    if (item->unique.p) {
        jobq__view_bind_text(op, item->queue);
        jobq__view_run(op, op->connection->sql->unique_check);
        if (jobq__view_value_count(op) == 0)
            return false;
    }
    if (execute(op, (jobq_tx_params){.push = item, .kind = JOBQ_TX_SIMPLE})) {
        item->result = JOBQ_PUSH_STORED;
        return true;
    }
    if (!item->unique.p || !execute(op, (jobq_tx_params){.push = item, .kind = JOBQ_TX_MERGE}))
        return false;
    read_push_result(op, 0, item);
    return true;
}

/* Offers the job to the simple statement. Returns 0 or an error code. */
static int try_simple_push(jobq__view_connection *connection, jobq_push *item, bool *is_pushed_out)
{
    jobq_queue *parent = connection->parent;
    jobq__view_op op;

    jobq__view_begin_unchecked(&op, connection);
    if (!connection->is_same_database)
        parent->simple_pushes = 0;
    if (parent->simple_pushes >= connection->sql->max_simple_pushes || may_abort_transaction(&op))
        return jobq__view_end(&op);
    parent->simple_pushes++;
    *is_pushed_out = execute_simple_push(&op, item);
    if (*is_pushed_out)
        jobq__view_set_same_database(connection, true);
    else if (op.error == JOBQ_ECALLBACK && !connection->is_same_database)
        check_database_after_failure(&op);
    return jobq__view_end(&op);
}

int jobq__view_push_unique(jobq__view_connection *connection, jobq_push *item, bool *is_pushed_out)
{
    /* An open connection of the store has its routines compiled, and is cheaper. A guard is left
     * for the store to refuse. */
    if (!connection->sql->unique_check || !is_simple(connection->sql, item) || item->guard ||
        jobq__store_is_open(connection->parent->store))
        return 0;
    return try_simple_push(connection, item, is_pushed_out);
}

/* Whether the application has no transaction open. BEGIN would fail inside one. */
static bool is_outside_transaction(jobq__view_connection *connection)
{
    jobq__view_op op = {.connection = connection, .rows.memory = &op.memory};

    jobq__view_run(&op, connection->sql->empty_begin);
    jobq__view_run(&op, connection->sql->empty_commit);
    return jobq__view_end(&op) == 0;
}

int jobq__view_push(void *handle, jobq_push *items, size_t n)
{
    jobq__view_connection *connection = handle;
    jobq__view_op op;
    int rc;

    if (n == 1 && is_simple(connection->sql, items)) {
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
