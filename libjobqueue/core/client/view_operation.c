/* SPDX-License-Identifier: MIT
 *
 * If the application's connection, $pdo, led to another database, no worker would find the job, so
 * the operation first compares the two:
 *
 *                        database server               SQLite (has_single_writer, store->file)
 *     jobq__view_begin   compares the databases' ids,  compares the files, sets a savepoint, takes
 *                        unless $pdo passed before     the write lock, creates a missing schema
 *     the caller         inserts the job               inserts the job
 *     jobq__view_end                                   rolls back to the savepoint after an error,
 *                                                      and releases it
 */
#include "core/client/view_operation.h"

#include <string.h>

#include "core/client/view.h"
#include "driver/common/schema.h"
#include "driver/store/store.h"
#include "util/error.h"

enum { DATABASE_ID, DATABASE_VERSION, DATABASE_NAME }; /* the columns of sql->database_get */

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

int jobq__view_commit_through_parent(const jobq__view_connection *connection,
                                     jobq_kv_commit *commit)
{
    jobq__store *store = connection->parent->store;
    const bool was_open = jobq__store_is_open(store);
    const int rc = jobq__store_kv_commit(store, commit);

    disconnect_unless_was_open(store, was_open);
    return rc;
}

/* Reads the id and schema version of the store's database through the parent's own connection. */
static void identify_store(jobq__view_op *op)
{
    jobq_queue *parent = op->connection->parent;
    const bool was_open = jobq__store_is_open(parent->store);

    jobq__view_keep_error(op, jobq__store_identify(parent->store, &parent->store->database));
    disconnect_unless_was_open(parent->store, was_open);
}

/* Returns whether `id`, which the application's connection has reported with its schema `version`,
 * identifies the store's database. May reconnect the parent to make sure. Host names and database
 * names cannot be compared instead, because of aliases and connection poolers. */
static bool verify_server_database(jobq__view_op *op, const char *id, int64_t version)
{
    jobq__store *store = op->connection->parent->store;

    if (strcmp(id, store->database.id) == 0 && version == store->database.version)
        return true;
    /* The parent's values may be outdated, because the server has restarted or the schema was
     * dropped or upgraded. The driver checks the schema only when it connects. */
    jobq__store_disconnect(store);
    identify_store(op);
    return strcmp(id, store->database.id) == 0;
}

/* Each using($pdo) creates a new view, but with the same connection->id. The parent has a hash
 * table of the connections that have passed the check. Returns this one's slot. */
static uint64_t *connection_cache_slot(const jobq__view_connection *connection)
{
    return &connection->parent->checked_connections[connection->id % JOBQ__CHECKED_CONNECTIONS];
}

void jobq__view_set_same_database(jobq__view_connection *connection, bool is_same)
{
    connection->is_same_database = is_same;
    *connection_cache_slot(connection) = is_same ? connection->id : 0;
}

int64_t jobq__view_verify_database(jobq__view_op *op)
{
    jobq__view_connection *connection = op->connection;
    const jobq__store *store = connection->parent->store;
    const char *id, *name;
    int64_t version;
    bool is_same;

    jobq__view_run(op, connection->sql->database_get);
    id = jobq__view_value(op, DATABASE_ID).p;
    version = jobq__view_integer(op, DATABASE_VERSION);
    name = jobq__view_value(op, DATABASE_NAME).p;
    if (!id || !name) {
        jobq__view_reject_result(op);
        return 0;
    }
    if (store->file)
        is_same = jobq__is_same_file(name, store->file);
    else
        is_same = verify_server_database(op, id, version);
    jobq__view_set_same_database(connection, is_same);
    if (!is_same && !op->error)
        jobq__view_keep_error(
            op, jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, store->driver->name, 0,
                                       "cannot push through a connection to the database %s: the "
                                       "workers read %s",
                                       name[0] ? name : ":memory:", store->masked_dsn));
    return version;
}

/* Executes SQLite's schema script, one statement at a time. */
static void create_schema(jobq__view_op *op)
{
    const char *rest = op->connection->sql->schema;

    while (!op->error && strchr(rest, ';')) {
        const size_t length = op->connection->sql->statement_length(rest);

        if (length == 0) /* a statement remains, so only an allocation can have failed */
            jobq__view_keep_error(op, jobq__error_nomem());
        jobq__view_run_text(op, jobq__slice(rest, length));
        rest += length;
    }
}

/* Checks SQLite's schema, and creates it if it is missing. That must go through the application's
 * connection, which may hold the only write lock. A rollback can remove the schema again, and
 * therefore every operation checks for it. */
static void ensure_schema(jobq__view_op *op)
{
    const jobq_tx_dialect *sql = op->connection->sql;
    const jobq__store *store = op->connection->parent->store;
    jobq__schema schema = {0};

    jobq__view_run(op, sql->has_schema);
    if (jobq__view_integer(op, 0)) {
        jobq__view_run(op, sql->version_get);
        schema = (jobq__schema){.version = jobq__view_integer(op, 0),
                                .compatible_version = jobq__view_integer(op, 1)};
    }
    if (op->error || schema.version == sql->version)
        return;
    if (schema.version == 0 && store->config.migrate) {
        create_schema(op);
        return;
    }
    /* This fails if the schema is missing or its version is incompatible. */
    jobq__view_keep_error(op, jobq__schema_require(schema, store->driver->name, store->masked_dsn));
}

void jobq__view_begin_unchecked(jobq__view_op *op, jobq__view_connection *connection)
{
    *op = (jobq__view_op){.connection = connection, .rows.memory = &op->memory};
    if (connection->id && *connection_cache_slot(connection) == connection->id)
        connection->is_same_database = true; /* an earlier view has checked this connection */
    if (connection->sql->identify && !connection->parent->store->database.id[0])
        identify_store(op);
}

void jobq__view_begin(jobq__view_op *op, jobq__view_connection *connection)
{
    jobq__view_begin_unchecked(op, connection);
    if (!connection->is_same_database || connection->sql->has_single_writer)
        jobq__view_verify_database(op);
    if (!connection->sql->has_single_writer)
        return;

    jobq__view_run(op, connection->sql->savepoint);
    op->has_savepoint = op->error == 0;
    jobq__view_run(op, connection->sql->lock);
    /* JOBQ_ECALLBACK means that the application's connection has rejected the statement. */
    op->lock_failed = op->has_savepoint && op->error == JOBQ_ECALLBACK;
    ensure_schema(op);
}

void jobq__view_begin_with_recheck(jobq__view_op *op, jobq__view_connection *connection)
{
    jobq__view_set_same_database(connection, false);
    jobq__view_begin(op, connection);
}

int jobq__view_end(jobq__view_op *op)
{
    struct jobq_error cause;
    const int rc = op->error;

    if (op->has_savepoint) {
        jobq__error_save(&cause);
        op->error = 0; /* otherwise jobq__view_run would do nothing */
        if (rc < 0)
            jobq__view_run(op, op->connection->sql->undo); /* rolls back to the savepoint */
        jobq__view_run(op, op->connection->sql->release);
        if (rc < 0)
            op->error = jobq__error_restore(&cause);
    }
    jobq__batch_free(&op->memory);
    jobq__buf_free(&op->text);
    jobq__buf_free(&op->params);
    jobq__buf_free(&op->rows.values);
    return op->error;
}
