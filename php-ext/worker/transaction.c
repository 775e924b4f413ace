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

static bool has_handle(const HashTable *set, const php_jobq_database *db)
{
    return set && zend_hash_index_exists(set, (zend_ulong)(uintptr_t)db->handle);
}

static void replace_set(HashTable **set, HashTable *replacement)
{
    if (*set) {
        zend_array_destroy(*set);
    }
    *set = replacement;
}

static void add_unless_idle(const php_jobq_database *db, void *set)
{
    if (php_jobq_database_state_of(db) != PHP_JOBQ_DATABASE_IDLE) {
        add_handle(set, db);
    }
}

HashTable *php_jobq_transactions_snapshot(void)
{
    HashTable *set = NULL;
    php_jobq_database_each(add_unless_idle, &set);
    return set;
}

void php_jobq_transactions_begin_run(php_jobq_worker *worker)
{
    replace_set(&worker->foreign_databases, php_jobq_transactions_snapshot());
}

typedef struct {
    const HashTable *snapshot;
    zend_string *name;
} open_search;

static void note_if_open(const php_jobq_database *db, void *argument)
{
    open_search *s = argument;
    if (!s->name && !has_handle(s->snapshot, db) &&
        php_jobq_database_state_of(db) == PHP_JOBQ_DATABASE_IN_TRANSACTION) {
        s->name = php_jobq_database_name(db);
    }
}

zend_string *php_jobq_transactions_find_open(const HashTable *snapshot)
{
    open_search s = {.snapshot = snapshot};
    php_jobq_database_each(note_if_open, &s);
    return s.name;
}

/* ---- rolling back ---------------------------------------------------------------------------- */

typedef struct {
    php_jobq_worker *worker;
    HashTable *still_foreign;
    zend_string *written; /* the name of the first connection that lost writes */
    bool unusable;
    HashTable *with_autocommit;
    bool autocommit_turned_off;
} search;

/* A connection that was never seen with autocommit may be configured in this way. Only lost writes
 * suggest that it is not. */
static void check_autocommit(search *s, const php_jobq_database *db, bool written)
{
    bool on;
    if (!php_jobq_database_autocommit(db, &on)) {
        return;
    }
    if (on) {
        add_handle(&s->with_autocommit, db);
    } else if (written || has_handle(s->worker->autocommit_databases, db)) {
        s->autocommit_turned_off = true;
    }
}

static void roll_back_one(const php_jobq_database *db, void *argument)
{
    search *s = argument;
    const php_jobq_database_state state = php_jobq_database_state_of(db);
    bool written = false;
    if (state == PHP_JOBQ_DATABASE_IDLE) {
        check_autocommit(s, db, false);
        return;
    }
    if (has_handle(s->worker->foreign_databases, db)) {
        add_handle(&s->still_foreign, db);
    } else if (state == PHP_JOBQ_DATABASE_UNUSABLE) {
        s->unusable = true;
    } else if (!php_jobq_database_roll_back(db, &written)) {
        jobq_worker_abandon_transaction(s->worker->worker);
    }
    check_autocommit(s, db, written);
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
    replace_set(&worker->foreign_databases, s.still_foreign);
    replace_set(&worker->autocommit_databases, s.with_autocommit);
    if (unusable_out && s.autocommit_turned_off) {
        jobq_worker_retire(worker->worker, ZEND_STRL("a job has left autocommit turned off"));
    }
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
