/* SPDX-License-Identifier: MIT
 *
 * Checks the connections of Worker::addConnection() (doc/guides/transactions.md):
 *
 *  - When the worker starts, it notes the open transactions, such as a test's, to leave them alone.
 *  - Before each job, it pings the connections.
 *  - After each handler or listener, it rolls back any other open transaction.
 *
 * If a connection is lost or cannot be rolled back, this process runs no more jobs.
 */
#include "db_client.h"

#include <zend_weakrefs.h>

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
    php_jobq_db_client_name(db, entry->client, sizeof(entry->client));
    entry->autocommit = php_jobq_db_has_autocommit(db, entry->client);
    entry->ignored = php_jobq_db_in_transaction(db);
}

zend_result php_jobq_connections_add(php_jobq_worker *worker, zval *db)
{
    connection_entry *entry = NULL;
    zval reference;
    if (!php_jobq_db_is_supported(Z_OBJ_P(db))) {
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
    if (!entry->ignored && php_jobq_db_is_lost(db, entry->client)) {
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
    entry->autocommit = php_jobq_db_has_autocommit(db, entry->client);
    if (rollback->after_job && had_autocommit && !entry->autocommit) {
        /* Later jobs would not commit their writes, so the worker replaces this process. */
        jobq_worker_retire(rollback->worker, ZEND_STRL("a job has left autocommit turned off"));
    }
    if (!php_jobq_db_in_transaction(db)) {
        entry->ignored = false;
        return;
    }
    if (entry->ignored) {
        return;
    }
    const bool rollback_failed = !php_jobq_db_roll_back(db);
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
        const bool open =
            php_jobq_db_in_transaction(db) && php_jobq_db_has_autocommit(db, entry->client);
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
