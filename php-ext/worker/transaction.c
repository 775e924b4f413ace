/* SPDX-License-Identifier: MIT
 *
 * Rolls back the transactions that user code has left open, so that no later job runs in them. See
 * doc/guides/forking.md.
 */
#include "database.h"

/* ---- transactions that are not the worker's -------------------------------------------------- */

static void add_handle(HashTable **set, const php_jobq_database *db)
{
    if (!*set) {
        *set = zend_new_array(0);
    }
    zend_hash_index_add_empty_element(*set, (zend_ulong)(uintptr_t)db->handle);
}

static void replace_foreign(php_jobq_worker *worker, HashTable *set)
{
    if (worker->foreign_databases) {
        zend_array_destroy(worker->foreign_databases);
    }
    worker->foreign_databases = set;
}

static void add_unless_idle(const php_jobq_database *db, void *set)
{
    if (php_jobq_database_state_of(db) != PHP_JOBQ_DATABASE_IDLE) {
        add_handle(set, db);
    }
}

void php_jobq_transactions_begin_run(php_jobq_worker *worker)
{
    HashTable *set = NULL;
    php_jobq_database_each(add_unless_idle, &set);
    replace_foreign(worker, set);
}

/* ---- rolling back ---------------------------------------------------------------------------- */

typedef struct {
    php_jobq_worker *worker;
    HashTable *still_foreign;
    zend_string *written; /* the name of the first connection that lost writes */
    bool unusable;
} search;

static void roll_back_one(const php_jobq_database *db, void *argument)
{
    search *s = argument;
    const HashTable *foreign = s->worker->foreign_databases;
    const php_jobq_database_state state = php_jobq_database_state_of(db);
    bool written = false;
    if (state == PHP_JOBQ_DATABASE_IDLE) {
        return;
    }
    if (foreign && zend_hash_index_exists(foreign, (zend_ulong)(uintptr_t)db->handle)) {
        add_handle(&s->still_foreign, db);
    } else if (state == PHP_JOBQ_DATABASE_UNUSABLE) {
        s->unusable = true;
    } else if (!php_jobq_database_roll_back(db, &written)) {
        jobq_worker_abandon_transaction(s->worker->worker);
    }
    if (written && !s->written) {
        s->written = php_jobq_database_name(db);
    }
}

zend_string *php_jobq_transactions_roll_back(php_jobq_worker *worker, bool *unusable_out)
{
    search s = {.worker = worker};
    zend_object *pending = EG(exception);
    EG(exception) = NULL;
    php_jobq_database_each(roll_back_one, &s);
    EG(exception) = pending;
    replace_foreign(worker, s.still_foreign);
    if (unusable_out) {
        *unusable_out = s.unusable;
    }
    return s.written;
}

void php_jobq_transactions_report(zend_string *connection, const char *source, const char *name)
{
    if (connection) {
        zend_string *message = php_jobq_uncommitted_message(connection);
        php_jobq_report("jobqueue: %s %s: %s", source, name, ZSTR_VAL(message));
        zend_string_release(message);
        zend_string_release(connection);
    }
}
