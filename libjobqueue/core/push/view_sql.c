/* SPDX-License-Identifier: MIT
 *
 * Runs statements on the application's connection, and checks that it leads to the store's
 * database.
 */
#include "core/push/view_sql.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include <jobqueue/sys/view.h>

#include "core/job/statement.h"
#include "driver/common/schema.h"
#include "driver/sql/sql.h"
#include "driver/store/store.h"
#include "util/error.h"
#include "util/str.h"

/* A statement takes further jobs or keys until it reaches either limit. */
enum { STATEMENT_ITEMS = 100, STATEMENT_BYTES = 1 << 20 };

enum { DATABASE_ID, DATABASE_VERSION, DATABASE_NAME }; /* the columns of sql->database_get */

/* ---- statements ------------------------------------------------------------------------------ */

/* Fails the operation if `rc` is its first error. */
static void keep_error(jobq__view_op *op, int rc)
{
    if (op->error == 0 && rc < 0)
        op->error = rc;
}

void jobq__view_bind(jobq__view_op *op, jobq_param param)
{
    op->bytes += param.bytes.n;
    jobq__buf_add(&op->params, &param, sizeof(param));
}

void jobq__view_bind_text(jobq__view_op *op, jobq_slice text)
{
    if (op->connection->sql->sends_text_as_bytes)
        jobq__view_bind_bytes(op, text);
    else
        jobq__view_bind(op, (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = text});
}

void jobq__view_bind_bytes(jobq__view_op *op, jobq_slice bytes)
{
    const jobq_tx_encoder encode = op->connection->sql->encode_bytes;
    jobq_param param = jobq__sql_blob(bytes);

    if (encode && bytes.p) {
        param = jobq__sql_string(encode(&op->memory, bytes));
        op->params.failed |= !param.bytes.p;
    }
    jobq__view_bind(op, param);
}

bool jobq__view_has_room(const jobq__view_op *op, size_t count)
{
    return count < STATEMENT_ITEMS && op->bytes < STATEMENT_BYTES;
}

static void build_statement(jobq__view_op *op, jobq_tx_params *params)
{
    const jobq__store *store = op->connection->parent->store;

    params->out = &op->memory;
    params->database = &store->database;
    if (!op->error)
        keep_error(op, store->driver->tx_statement(op->connection->builder, params));
}

jobq_statement jobq__view_build_push(jobq__view_op *op, jobq_tx_params params)
{
    build_statement(op, &params);
    return params.statement;
}

void jobq__view_execute(jobq__view_op *op, jobq_statement statement)
{
    const jobq__view_connection *connection = op->connection;

    jobq__buf_reset(&op->rows.values);
    op->rows.error_number = 0;
    if (!op->error && (op->text.failed || op->params.failed))
        keep_error(op, jobq__error_nomem());
    if (!op->error) /* rewrite the placeholders in the style of the application's client */
        keep_error(op,
                   jobq__statement_adapt(&op->memory.arena, connection->placeholders, &statement));
    if (!op->error && !connection->execute(connection->user_data, &statement, &op->rows))
        keep_error(
            op, jobq__error_set(JOBQ_ECALLBACK,
                                "cannot push: a statement failed on the application's connection"));
    if (!op->error && op->rows.values.failed)
        keep_error(op, jobq__error_nomem());
    jobq__buf_reset(&op->text);
    jobq__buf_reset(&op->params);
    op->bytes = 0;
}

void jobq__view_run_text(jobq__view_op *op, jobq_slice text)
{
    jobq__view_execute(
        op, (jobq_statement){text, (const void *)op->params.p, op->params.n / sizeof(jobq_param)});
}

void jobq__view_run(jobq__view_op *op, const char *sql)
{
    jobq_tx_params params = {.sql = sql};

    build_statement(op, &params);
    jobq__view_run_text(op, params.statement.text);
}

void jobq_rows_add(jobq_rows *rows, const char *p, size_t n)
{
    const jobq_slice value = p ? jobq_batch_copy(rows->memory, p, n) : jobq__slice(NULL, 0);

    rows->values.failed |= p && !value.p;
    jobq__buf_add(&rows->values, &value, sizeof(value));
}

void jobq_rows_set_error_number(jobq_rows *rows, int64_t number)
{
    rows->error_number = number;
}

size_t jobq__view_value_count(const jobq__view_op *op)
{
    return op->error ? 0 : op->rows.values.n / sizeof(jobq_slice);
}

jobq_slice jobq__view_value(const jobq__view_op *op, size_t i)
{
    const jobq_slice *values = (const void *)op->rows.values.p;

    return i < jobq__view_value_count(op) ? values[i] : jobq__slice(NULL, 0);
}

int64_t jobq__view_integer(const jobq__view_op *op, size_t i)
{
    const char *text = jobq__view_value(op, i).p;

    return text ? strtoll(text, NULL, 10) : 0;
}

/* A NUL follows the bytes. */
jobq_slice jobq__view_bytes(jobq__view_op *op, jobq_batch *out)
{
    const jobq_slice hex = jobq__view_value(op, 0);
    unsigned char *bytes = hex.p ? jobq_batch_alloc(out, hex.n / 2 + 1) : NULL;

    if (hex.p && !bytes)
        keep_error(op, jobq__error_nomem());
    for (size_t i = 0; bytes && i < hex.n / 2; i++) {
        const char *digits = (const char *)hex.p + 2 * i;

        bytes[i] = (unsigned char)strtol((char[]){digits[0], digits[1], '\0'}, NULL, 16);
    }
    return jobq__slice(bytes, bytes ? hex.n / 2 : 0);
}

void jobq__view_reject_result(jobq__view_op *op)
{
    if (!op->error)
        keep_error(
            op, jobq__error_set(JOBQ_EPROTO,
                                "cannot push: the application's connection returned an unexpected "
                                "result; it must return all rows, each as a list of values"));
}

/* ---- the configured database ----------------------------------------------------------------- */

typedef struct {
    const char *host, *database;
    long port;
} location;

/* These options of libpq override the parts of the URL. */
static int read_option(void *user_data, const char *name, const char *value, size_t n)
{
    location *where = user_data;

    (void)n;
    if (strcmp(name, "host") == 0)
        where->host = value;
    else if (strcmp(name, "dbname") == 0)
        where->database = value;
    else if (strcmp(name, "port") == 0)
        where->port = strtol(value, NULL, 10);
    return 0;
}

/* Fills in what read_option has not. Every local address, including a socket, is "localhost". */
static void complete_location(location *where, const jobq_driver_config *config, int default_port)
{
    const char *host = where->host ? where->host : config->host.p;
    const char *database = where->database ? where->database : config->path.p;
    const bool is_local = !host || !host[0] || host[0] == '/' ||
                          jobq__str_list_contains("127.0.0.1 ::1 [::1]", host, strlen(host));

    where->host = is_local ? "localhost" : host;
    where->database = database + (database[0] == '/'); /* a DSN without a host keeps the slash */
    if (!where->port)
        where->port = config->port ? config->port : default_port;
}

static location location_of(const jobq__store *store)
{
    location where = {0};

    for (size_t i = 0; i < store->config.extra_count; i++)
        read_option(&where, store->config.extra[i].name, store->config.extra[i].value, 0);
    complete_location(&where, &store->config, store->driver->tx_dialect->default_port);
    return where;
}

/* ---- beginning and ending an operation ------------------------------------------------------- */

/* If the application's connection, $pdo, led to another database, no worker would find the job, so
 * the operation first compares the two:
 *
 *                        database server               SQLite (has_single_writer, store->file)
 *     jobq__view_begin   compares the databases' ids,  compares the files, sets a savepoint, takes
 *                        unless $pdo passed before     the write lock, migrates the schema
 *     the caller         inserts the job               inserts the job
 *     jobq__view_end                                   rolls back to the savepoint after an error,
 *                                                      and releases it */

/* Reads the id and schema version of the store's database through the parent's own connection. If
 * that was opened only for this, it is closed again, so that a view leaves no idle connection. */
static void identify_store(jobq__view_op *op)
{
    jobq__store *store = op->connection->parent->store;
    const bool was_open = jobq__store_is_open(store);
    struct jobq_error saved;

    keep_error(op, jobq__store_identify(store, &store->database));
    if (was_open)
        return;
    jobq__error_save(&saved);
    jobq__store_disconnect(store);
    jobq__error_restore(&saved);
}

/* Takes the `id` and `version` that the application's connection has reported for those of the
 * store's database, if the connection has the configured database selected. Returns whether it
 * did. */
static bool identify_by_name(jobq__view_op *op, const char *id, int64_t version)
{
    jobq__store *store = op->connection->parent->store;

    jobq__view_bind_text(op, jobq__slice_text(location_of(store).database));
    jobq__view_run(op, op->connection->sql->database_check);
    if (jobq__view_value_count(op) == 0)
        return false;
    jobq__format(store->database.id, sizeof(store->database.id), "%s", id);
    store->database.version = version;
    store->database.has_push_function = jobq__view_integer(op, 0) > 0;
    return true;
}

/* Returns whether `id`, which the application's connection has reported with its schema `version`,
 * identifies the store's database. May reconnect the parent to make sure. Unless the store was
 * derived from this connection, names prove nothing: another server can have the same database. */
static bool verify_server_database(jobq__view_op *op, const char *id, int64_t version)
{
    jobq__store *store = op->connection->parent->store;
    const bool is_usable = version >= JOBQ__SCHEMA_VERSION; /* an incompatible one reports none */

    if (strcmp(id, store->database.id) == 0 && version == store->database.version)
        return true;
    /* Behind a full pool, a second connection would wait for the application's transaction. */
    if (op->connection->is_derived && is_usable && identify_by_name(op, id, version))
        return true;
    if (op->error)
        return false;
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

/* Whether two paths are equal or lead to one file. This is how SQLite databases are compared. */
static bool is_same_file(const char *a, const char *b)
{
    struct stat x, y;

    return strcmp(a, b) == 0 ||
           (stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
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
        is_same = is_same_file(name, store->file);
    else
        is_same = verify_server_database(op, id, version);
    jobq__view_set_same_database(connection, is_same);
    if (!is_same && !op->error)
        keep_error(
            op, jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, store->driver->name, 0,
                                       "cannot push through a connection to the database %s: the "
                                       "workers read %s",
                                       name[0] ? name : ":memory:", store->masked_dsn));
    return version;
}

/* Upgrades SQLite's schema from `version` to the next, one statement at a time. */
static void run_migration(jobq__view_op *op, int64_t version)
{
    const char *rest = op->connection->sql->migrations[version];

    while (!op->error && strchr(rest, ';')) {
        const size_t length = op->connection->sql->statement_length(rest);

        if (length == 0) /* a statement remains, so only an allocation can have failed */
            keep_error(op, jobq__error_nomem());
        jobq__view_run_text(op, jobq__slice(rest, length));
        rest += length;
    }
}

/* Checks SQLite's schema, and creates or migrates it. That must go through the application's
 * connection, which may hold the only write lock. A rollback can undo it again, and therefore every
 * operation checks. */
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
    if (op->error)
        return;
    if (store->config.migrate &&
        jobq__schema_classify(schema, store->driver->name, NULL) == JOBQ__SCHEMA_OUTDATED) {
        for (int64_t version = schema.version; version < JOBQ__SCHEMA_VERSION; version++)
            run_migration(op, version);
        return;
    }
    /* This fails if the schema is missing, outdated or incompatible. */
    keep_error(op, jobq__schema_require(schema, store->driver->name, store->masked_dsn));
}

void jobq__view_begin_unchecked(jobq__view_op *op, jobq__view_connection *connection)
{
    *op = (jobq__view_op){.connection = connection, .rows.memory = &op->memory};
    if (connection->id && *connection_cache_slot(connection) == connection->id)
        connection->is_same_database = true; /* an earlier view has checked this connection */
    if (!connection->sql->identify || connection->parent->store->database.id[0])
        return;
    if (connection->is_derived)
        jobq__view_verify_database(op);
    else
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

/* ---- comparing DSNs -------------------------------------------------------------------------- */

/* The framework adapters ask whether the store is in the application's database, because only then
 * can a push be part of the application's transaction. */

static bool is_same_database(const jobq__store *store, const jobq_driver_config *config,
                             location other)
{
    const jobq_driver *driver = jobq__driver_find(config->scheme, strlen(config->scheme));
    location own;

    /* Only SQL drivers have a tx_dialect, and each has its own. */
    if (!driver || !driver->tx_dialect || driver->tx_dialect != store->driver->tx_dialect)
        return false;
    if (store->file)
        return is_same_file(store->file, config->path.p);
    own = location_of(store);
    complete_location(&other, config, driver->tx_dialect->default_port);
    return strcasecmp(own.host, other.host) == 0 && own.port == other.port &&
           strcmp(own.database, other.database) == 0;
}

/* The options are not validated, because the application may use some that we do not support. */
int jobq_queue_uses_database(const jobq_queue *queue, const char *dsn)
{
    jobq__arena arena = {0};
    jobq_driver_config config;
    location other = {0};
    const int rc =
        queue && dsn ? jobq__dsn_parse(dsn, &arena, &config, read_option, &other) : JOBQ_EINVAL;
    const bool is_same = rc == 0 && is_same_database(queue->store, &config, other);

    jobq__arena_free(&arena);
    if (rc == JOBQ_ENOMEM)
        return rc;
    jobq__error_clear();
    return is_same;
}
