/* SPDX-License-Identifier: MIT
 *
 * Inspects, pings and rolls back one of the application's database connections, which the worker
 * does between jobs (transaction.c). `db` is a PDO or a PgSql\Connection.
 *
 * Connections are used only through their PHP methods and functions. A PDO subclass may override
 * the methods, for example to count nested transactions, so every call here may run user code.
 */
#include "db_client.h"

/* PHP's constants of these names. The extension does not depend on pgsql. */
enum { PGSQL_TRANSACTION_IDLE = 0, PGSQL_TRANSACTION_ACTIVE = 1 };

enum { CR_COMMANDS_OUT_OF_SYNC = 2014 }; /* an error number of the MySQL client */
enum { MAX_NESTING = 100 }; /* rollBack() of a subclass may end only the innermost transaction */

/* `name` is in lower case. */
static bool is_instance(const zend_object *object, const char *name)
{
    const zend_class_entry *ce = zend_hash_str_find_ptr(EG(class_table), name, strlen(name));
    return ce && instanceof_function(object->ce, ce);
}

/* Calls a method of a PDO, or a function that takes a PgSql\Connection. `argument` may be NULL. The
 * result is undefined after an exception, and for a connection that is closed or not yet open. */
static void call(zend_object *db, const char *name, zval *argument, zval *result)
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
    call(db, name, argument, &result);
    const zend_long value = Z_TYPE(result) == IS_OBJECT ? 1 : zval_get_long(&result);
    zval_ptr_dtor(&result);
    return value;
}

bool php_jobq_db_is_supported(const zend_object *db)
{
    return is_instance(db, "pdo") || is_instance(db, "pgsql\\connection");
}

/* Writes "pgsql", "PDO mysql" or the like, which the functions below take as `client`. */
void php_jobq_db_client_name(zend_object *db, char *out, size_t size)
{
    zval attribute, driver;
    snprintf(out, size, "pgsql");
    if (is_instance(db, "pdo")) {
        ZVAL_LONG(&attribute, PDO_ATTR_DRIVER_NAME);
        call(db, "getAttribute", &attribute, &driver);
        snprintf(out, size, "PDO %s", Z_TYPE(driver) == IS_STRING ? Z_STRVAL(driver) : "subclass");
        zval_ptr_dtor(&driver);
    }
}

/* PDO and pgsql also report a transaction if they know that a PostgreSQL connection is lost, and
 * the rollback then fails. */
bool php_jobq_db_in_transaction(zend_object *db)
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
bool php_jobq_db_roll_back(zend_object *db)
{
    for (int level = 0; level < MAX_NESTING && roll_back_once(db); level++) {
        if (!php_jobq_db_in_transaction(db)) {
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
    call(mysql, "errorInfo", NULL, &info);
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
bool php_jobq_db_is_lost(zend_object *db, const char *client)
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
    call(db, is_pdo ? "exec" : "pg_query", &sql, &result);
    const bool failed = EG(exception) || Z_TYPE(result) == IS_FALSE;
    zval_ptr_dtor(&result);
    zval_ptr_dtor(&sql);
    return failed && !(is_mysql && catch_unread_result_error(db));
}

/* Only MySQL is asked, because the drivers for PostgreSQL and SQLite always autocommit, and would
 * raise an error for the attribute. */
bool php_jobq_db_has_autocommit(zend_object *db, const char *client)
{
    zval attribute;
    ZVAL_LONG(&attribute, PDO_ATTR_AUTOCOMMIT);
    return strcmp(client, "PDO mysql") != 0 || call_for_integer(db, "getAttribute", &attribute);
}
