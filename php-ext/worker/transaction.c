/* SPDX-License-Identifier: MIT
 *
 * Checks the connections of Worker::addConnection() (doc/guides/transactions.md):
 *
 *  - When the worker starts, it notes the open transactions, such as a test's, to leave them alone.
 *  - Before each job, it pings the connections.
 *  - After each handler or listener, it rolls back any other open transaction.
 *
 * If a connection is lost or cannot be rolled back, this process runs no more jobs.
 *
 * `db` is a PDO or a PgSql\Connection, and is used only through PHP methods and functions. A PDO
 * subclass may override them, for example to count nested transactions, so each may run user code.
 */
#include "php_jobqueue.h"

#include <zend_weakrefs.h>

/* PHP's constants of these names. The extension does not depend on pgsql. */
enum { PGSQL_TRANSACTION_IDLE = 0, PGSQL_TRANSACTION_ACTIVE = 1 };

enum { CR_COMMANDS_OUT_OF_SYNC = 2014 }; /* an error number of the MySQL client */
enum { MAX_NESTING = 100 }; /* rollBack() of a subclass may end only the innermost transaction */

/* One connection in the worker's list. An entry is reused after its connection was destroyed, and
 * freed only with the worker. User code may therefore add a connection while the list is being
 * traversed. */
typedef struct php_jobq_connection {
    struct php_jobq_connection *next;
    zval reference;  /* a WeakReference */
    char client[32]; /* "pgsql", "PDO mysql" and so on; the connection's name in messages */
    bool autocommit; /* at the last check */
    /* Set if the connection is broken, or was in a transaction when the worker got it. It is then
     * neither pinged nor rolled back, until it is next seen outside a transaction. */
    bool ignored;
} connection_entry;

/* ---- one connection -------------------------------------------------------------------------- */

/* `name` is in lower case. */
static bool is_instance(const zend_object *object, const char *name)
{
    const zend_class_entry *ce = zend_hash_str_find_ptr(EG(class_table), name, strlen(name));
    return ce && instanceof_function(object->ce, ce);
}

/* Calls a method of a PDO, or a function that takes a PgSql\Connection. `argument` may be NULL. The
 * result is undefined after an exception, and for a connection that is closed or not yet open. */
static void call_db(zend_object *db, const char *name, zval *argument, zval *result)
{
    const uint32_t count = argument ? 1 : 0;
    zval first;
    ZVAL_UNDEF(result);
    ZVAL_OBJ(&first, db);
    if (is_instance(db, "pdo")) {
        zend_call_method(db, db->ce, NULL, name, strlen(name), result, count, argument, NULL);
    } else {
        zend_call_method(NULL, NULL, NULL, name, strlen(name), result, 1 + count, &first, argument);
    }
    /* Both extensions throw a plain Error if the connection is not open. */
    if (EG(exception) && EG(exception)->ce == zend_ce_error) {
        zend_clear_exception();
    }
}

/* The same, but converts the result to an integer. Undefined becomes 0, and an object, as from a
 * successful pg_query(), becomes 1. */
static zend_long call_for_integer(zend_object *db, const char *name, zval *argument)
{
    zval result;
    call_db(db, name, argument, &result);
    const zend_long value = Z_TYPE(result) == IS_OBJECT ? 1 : zval_get_long(&result);
    zval_ptr_dtor(&result);
    return value;
}

static bool is_supported(const zend_object *db)
{
    return is_instance(db, "pdo") || is_instance(db, "pgsql\\connection");
}

/* Writes "pgsql", "PDO mysql" or the like, which the functions below take as `client`. */
static void get_client_name(zend_object *db, char *out, size_t size)
{
    zval attribute, driver;
    snprintf(out, size, "pgsql");
    if (is_instance(db, "pdo")) {
        ZVAL_LONG(&attribute, PDO_ATTR_DRIVER_NAME);
        call_db(db, "getAttribute", &attribute, &driver);
        snprintf(out, size, "PDO %s", Z_TYPE(driver) == IS_STRING ? Z_STRVAL(driver) : "subclass");
        zval_ptr_dtor(&driver);
    }
}

/* PDO and pgsql also report a transaction if they know that a PostgreSQL connection is lost, and
 * the rollback then fails. */
static bool is_in_transaction(zend_object *db)
{
    if (is_instance(db, "pdo")) {
        return call_for_integer(db, "inTransaction", NULL);
    }
    zend_long status = call_for_integer(db, "pg_transaction_status", NULL);
    if (status == PGSQL_TRANSACTION_ACTIVE) {
        /* ACTIVE means that an asynchronous query is running, and remains until its reply is read.
         * This call reads what has arrived, without waiting or discarding a result. */
        call_for_integer(db, "pg_connection_busy", NULL);
        status = call_for_integer(db, "pg_transaction_status", NULL);
    }
    return status != PGSQL_TRANSACTION_IDLE && status != PGSQL_TRANSACTION_ACTIVE;
}

static bool roll_back_once(zend_object *db)
{
    zval sql;
    if (is_instance(db, "pdo")) {
        return call_for_integer(db, "rollBack", NULL);
    }
    ZVAL_STRING(&sql, "ROLLBACK");
    const bool succeeded = call_for_integer(db, "pg_query", &sql);
    zval_ptr_dtor(&sql);
    return succeeded;
}

/* Rolls back all nested transactions. Returns whether none is open afterwards. */
static bool roll_back(zend_object *db)
{
    for (int level = 0; level < MAX_NESTING && roll_back_once(db); level++) {
        if (!is_in_transaction(db)) {
            return !EG(exception);
        }
    }
    return false;
}

/* Returns whether the last statement failed only because an earlier result is still being read, and
 * then discards its exception. */
static bool catch_unread_result_error(zend_object *mysql)
{
    zend_object *pending = EG(exception);
    zval info;
    EG(exception) = NULL;
    call_db(mysql, "errorInfo", NULL, &info);
    zval *code =
        Z_TYPE(info) == IS_ARRAY ? zend_hash_index_find(Z_ARRVAL(info), PDO_ERROR_INFO_CODE) : NULL;
    const bool is_unread = code && zval_get_long(code) == CR_COMMANDS_OUT_OF_SYNC;
    zval_ptr_dtor(&info);
    zend_clear_exception(); /* any that errorInfo() itself has thrown */
    EG(exception) = pending;
    if (is_unread) {
        zend_clear_exception();
    }
    return is_unread;
}

/* Pings a connection to a server, and returns true if that fails. Neither "DO 1" nor "SELECT 1"
 * begins a transaction or leaves a result to be read. */
static bool is_lost(zend_object *db, const char *client)
{
    const bool is_mysql = strcmp(client, "PDO mysql") == 0, is_pdo = is_instance(db, "pdo");
    zval sql, result;
    if (is_pdo && !is_mysql && strcmp(client, "PDO pgsql") != 0) {
        return false; /* other drivers, such as SQLite's, are not tested */
    }
    if (!is_pdo &&
        call_for_integer(db, "pg_transaction_status", NULL) == PGSQL_TRANSACTION_ACTIVE) {
        return false; /* an asynchronous query is running */
    }
    ZVAL_STRING(&sql, is_mysql ? "DO 1" : "SELECT 1");
    call_db(db, is_pdo ? "exec" : "pg_query", &sql, &result);
    const bool failed = EG(exception) || Z_TYPE(result) == IS_FALSE;
    zval_ptr_dtor(&result);
    zval_ptr_dtor(&sql);
    return failed && !(is_mysql && catch_unread_result_error(db));
}

/* Only MySQL is asked, because the drivers for PostgreSQL and SQLite always autocommit, and would
 * raise an error for the attribute. */
static bool has_autocommit(zend_object *db, const char *client)
{
    zval attribute;
    ZVAL_LONG(&attribute, PDO_ATTR_AUTOCOMMIT);
    return strcmp(client, "PDO mysql") != 0 || call_for_integer(db, "getAttribute", &attribute);
}

/* ---- the worker's connections ---------------------------------------------------------------- */

/* Returns the connection, which the caller releases, or NULL if it was destroyed. */
static zend_object *get_connection(const connection_entry *entry)
{
    zval db;
    ZVAL_UNDEF(&db);
    zend_call_method_with_0_params(Z_OBJ(entry->reference), zend_ce_weakref, NULL, "get", &db);
    return Z_TYPE(db) == IS_OBJECT ? Z_OBJ(db) : NULL;
}

static void note_initial_state(connection_entry *entry, zend_object *db)
{
    get_client_name(db, entry->client, sizeof(entry->client));
    entry->autocommit = has_autocommit(db, entry->client);
    entry->ignored = is_in_transaction(db);
}

zend_result php_jobq_connections_add(php_jobq_worker *worker, zval *db)
{
    connection_entry *entry = NULL;
    zval reference;
    if (!is_supported(Z_OBJ_P(db))) {
        zend_argument_type_error(1,
                                 "must be of type PDO|PgSql\\Connection, %s given; other clients "
                                 "cannot report an open transaction",
                                 ZSTR_VAL(Z_OBJCE_P(db)->name));
        return FAILURE;
    }

    for (connection_entry *other = worker->connections; other; other = other->next) {
        zend_object *known = get_connection(other);
        if (!known) {
            entry = other; /* its connection was destroyed, so it can be reused */
            continue;
        }
        OBJ_RELEASE(known);
        if (known == Z_OBJ_P(db)) {
            return SUCCESS;
        }
    }

    ZVAL_UNDEF(&reference);
    zend_call_method_with_1_params(NULL, zend_ce_weakref, NULL, "create", &reference, db);
    if (EG(exception)) { /* from a timeout or a signal handler */
        zval_ptr_dtor(&reference);
        return FAILURE;
    }
    if (!entry) {
        entry = ecalloc(1, sizeof(*entry));
        entry->next = worker->connections;
        worker->connections = entry;
    }

    zval_ptr_dtor(&entry->reference);
    entry->reference = reference;
    if (worker->runs_jobs) { /* otherwise this is done when the worker starts */
        note_initial_state(entry, Z_OBJ_P(db));
    }
    return EG(exception) ? FAILURE : SUCCESS;
}

void php_jobq_connections_free(php_jobq_worker *worker)
{
    while (worker->connections) {
        connection_entry *entry = worker->connections;
        worker->connections = entry->next;
        zval_ptr_dtor(&entry->reference);
        efree(entry);
    }
}

typedef struct {
    void (*visit)(void *state, connection_entry *entry, zend_object *db);
    void *state;
    connection_entry *current;
} connection_visitor;

static void visit_current(void *argument)
{
    const connection_visitor *visitor = argument;
    zend_object *db = get_connection(visitor->current);
    if (db) {
        visitor->visit(visitor->state, visitor->current, db);
        OBJ_RELEASE(db);
    }
}

/* Calls the visitor for each connection that still exists. That runs user code if the connection is
 * a subclass of PDO, so exceptions are logged, and exit() is ignored. The pending exception and
 * exit status of the preceding handler or listener are preserved. */
static void visit_all(php_jobq_worker *worker, connection_visitor visitor)
{
    zend_object *pending = EG(exception);
    php_jobq_attempt *attempt = JQG(attempt);
    const int exit_status = EG(exit_status);
    if (!worker->connections || !worker->runs_jobs) {
        return;
    }

    EG(exception) = NULL;
    /* If the job timed out now, its JobTimeout would look like a failed rollback. None is thrown
     * while JQG(attempt) is NULL. */
    JQG(attempt) = NULL;
    for (visitor.current = worker->connections; visitor.current;
         visitor.current = visitor.current->next) {
        php_jobq_worker_call(worker, visit_current, &visitor);
        php_jobq_catch_and_log("a database connection");
    }

    JQG(attempt) = attempt;
    if (attempt) { /* deliver an interruption that has arrived meanwhile */
        zend_atomic_bool_store_ex(&EG(vm_interrupt), true);
    }
    EG(exit_status) = exit_status;
    EG(exception) = pending;
}

static void visit_at_start(void *unused, connection_entry *entry, zend_object *db)
{
    (void)unused;
    note_initial_state(entry, db);
}

void php_jobq_transactions_begin_run(php_jobq_worker *worker)
{
    worker->runs_jobs = true;
    visit_all(worker, (connection_visitor){.visit = visit_at_start});
}

static void ping(void *any_lost, connection_entry *entry, zend_object *db)
{
    if (!entry->ignored && is_lost(db, entry->client)) {
        entry->ignored = true;
        *(bool *)any_lost = true;
    }
}

bool php_jobq_connections_ping(php_jobq_worker *worker)
{
    bool any_lost = false;
    visit_all(worker, (connection_visitor){.visit = ping, .state = &any_lost});
    if (any_lost) {
        jobq_worker_abandon_connection(worker->worker);
    }
    return !any_lost;
}

typedef struct {
    jobq_worker *worker;
    bool after_job;
    zend_string *uncommitted; /* the name of the first connection to report, or NULL */
} rollback_state;

static void end_transaction(void *state, connection_entry *entry, zend_object *db)
{
    rollback_state *rollback = state;
    const bool had_autocommit = entry->autocommit;
    entry->autocommit = has_autocommit(db, entry->client);
    if (rollback->after_job && had_autocommit && !entry->autocommit) {
        /* Later jobs would not commit their writes, so the worker replaces this process. */
        jobq_worker_retire(rollback->worker, ZEND_STRL("a job has left autocommit turned off"));
    }
    if (!is_in_transaction(db)) {
        entry->ignored = false;
        return;
    }
    if (entry->ignored) {
        return;
    }
    const bool rollback_failed = !roll_back(db);
    if (rollback_failed) {
        entry->ignored = true;
        jobq_worker_abandon_connection(rollback->worker);
    }

    /* With autocommit, user code has begun the transaction explicitly and forgotten to end it.
     * Without autocommit, any query begins a transaction, so only a failed rollback is reported. */
    if ((entry->autocommit || rollback_failed) && !rollback->uncommitted) {
        rollback->uncommitted = zend_string_init(entry->client, strlen(entry->client), false);
    }
}

zend_string *php_jobq_transactions_roll_back(php_jobq_worker *worker, bool after_job)
{
    rollback_state rollback = {.worker = worker->worker, .after_job = after_job};
    visit_all(worker, (connection_visitor){.visit = end_transaction, .state = &rollback});
    return rollback.uncommitted;
}

const char *php_jobq_transactions_find_open(const php_jobq_worker *worker)
{
    for (const connection_entry *entry = worker->connections; entry; entry = entry->next) {
        zend_object *db = entry->ignored ? NULL : get_connection(entry);
        if (!db) {
            continue;
        }
        const bool open = is_in_transaction(db) && has_autocommit(db, entry->client);
        OBJ_RELEASE(db);
        if (open) {
            return entry->client;
        }
    }
    return NULL;
}

void php_jobq_transactions_log_rollback(zend_string *name, const char *source, const char *id)
{
    if (name) {
        zend_string *message = php_jobq_uncommitted_message(name);
        php_jobq_log("jobqueue: %s %s: %s", source, id, ZSTR_VAL(message));
        zend_string_release(message);
        zend_string_release(name);
    }
}
