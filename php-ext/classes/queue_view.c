/* SPDX-License-Identifier: MIT
 *
 * Queue::using(), which returns a view that pushes through a PDO or a callable, and usesDatabase().
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/view.h>
#include <zend_interfaces.h>

enum { PDO_FETCH_NUM = 3 };

/* The extension does not depend on PDO, so the class may not exist. */
static bool is_pdo(zval *value)
{
    const zend_class_entry *pdo = zend_hash_str_find_ptr(CG(class_table), ZEND_STRL("pdo"));
    return pdo && Z_TYPE_P(value) == IS_OBJECT && instanceof_function(Z_OBJCE_P(value), pdo);
}

/* Calls a method of a PDO or PDOStatement, and throws if it fails in the silent error mode. */
static bool call_pdo(zval *object, const char *method, zval *argument, zval *result)
{
    zval info;
    zend_call_method(Z_OBJ_P(object), Z_OBJCE_P(object), NULL, method, strlen(method), result,
                     argument ? 1 : 0, argument, NULL);
    if (!EG(exception) && Z_TYPE_P(result) == IS_FALSE) {
        zend_call_method_with_0_params(Z_OBJ_P(object), Z_OBJCE_P(object), NULL, "errorinfo",
                                       &info);
        zval *text = Z_TYPE(info) == IS_ARRAY ? zend_hash_index_find(Z_ARRVAL(info), 2) : NULL;
        php_jobq_throw(php_jobq_ce_queue_exception, "cannot push through the PDO connection: %s",
                       text && Z_TYPE_P(text) == IS_STRING ? Z_STRVAL_P(text) : "unknown error");
        zval_ptr_dtor(&info);
    }
    return !EG(exception);
}

/* Freeing the statement also discards the second result of a CALL. */
static void query_pdo(zval *pdo, zval *sql, zval *params, zval *rows)
{
    zval statement, executed, mode;
    ZVAL_UNDEF(&statement);
    ZVAL_UNDEF(&executed);
    ZVAL_LONG(&mode, PDO_FETCH_NUM);
    if (call_pdo(pdo, "prepare", sql, &statement) && Z_TYPE(statement) == IS_OBJECT &&
        call_pdo(&statement, "execute", params, &executed)) {
        call_pdo(&statement, "fetchall", &mode, rows);
    }
    zval_ptr_dtor(&executed);
    zval_ptr_dtor(&statement);
}

static void add_row(jobq_rows *out, HashTable *row)
{
    zval *value;
    ZEND_HASH_FOREACH_VAL (row, value) {
        ZVAL_DEREF(value);
        zend_string *text = zval_get_string(value);
        jobq_rows_add(out, Z_TYPE_P(value) == IS_NULL ? NULL : ZSTR_VAL(text), ZSTR_LEN(text));
        zend_string_release(text);
    }
    ZEND_HASH_FOREACH_END();
}

static void add_rows(jobq_rows *out, zval *rows)
{
    zval *row;
    if (Z_TYPE_P(rows) != IS_ARRAY) {
        php_jobq_throw_type("using(): the callable must return an array of rows, got %s",
                            zend_zval_type_name(rows));
        return;
    }
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL_P(rows), row) {
        ZVAL_DEREF(row);
        if (Z_TYPE_P(row) != IS_ARRAY) {
            php_jobq_throw_type("using(): the callable must return each row as a list, got %s",
                                zend_zval_type_name(row));
            return;
        }
        add_row(out, Z_ARRVAL_P(row));
    }
    ZEND_HASH_FOREACH_END();
}

/* The library also executes statements to clean up after an exception. That exception is kept. */
static bool execute(void *user_data, const jobq_statement *statement, jobq_rows *out)
{
    php_jobq_queue *view = user_data;
    zend_object *pending = EG(exception);
    zval pair, arguments[2], rows;
    if (pending && zend_is_unwind_exit(pending)) {
        return false;
    }
    zend_execute_data *frame = EG(current_execute_data);
    const zend_op *before = EG(opline_before_exception), *opline = frame ? frame->opline : NULL;
    EG(exception) = NULL;
    php_jobq_statement_make(&pair, statement);
    ZVAL_COPY_VALUE(&arguments[0], zend_hash_index_find(Z_ARRVAL(pair), 0));
    ZVAL_COPY_VALUE(&arguments[1], zend_hash_index_find(Z_ARRVAL(pair), 1));
    ZVAL_UNDEF(&rows);
    view->is_executing = true;
    if (is_pdo(&view->connection)) {
        query_pdo(&view->connection, &arguments[0], &arguments[1], &rows);
    } else {
        php_jobq_call(&view->connection, 2, arguments, &rows);
    }
    if (!EG(exception)) {
        add_rows(out, &rows);
    }
    zval_ptr_dtor(&rows);
    view->is_executing = false;
    zval_ptr_dtor(&pair);
    const bool ok = !EG(exception);
    if (pending) {
        zend_clear_exception();
        EG(exception) = pending;
        EG(opline_before_exception) = before;
        if (frame) {
            frame->opline = opline;
        }
    }
    return ok;
}

ZEND_METHOD(JobQueue_Queue, using)
{
    zval *connection;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ZVAL(connection)
    ZEND_PARSE_PARAMETERS_END();
    if (!is_pdo(connection) && !zend_is_callable(connection, 0, NULL)) {
        zend_argument_type_error(1, "must be of type PDO|callable, %s given",
                                 zend_zval_type_name(connection));
        RETURN_THROWS();
    }
    php_jobq_queue *parent = php_jobq_queue_get(ZEND_THIS);
    if (!parent) {
        RETURN_THROWS();
    }
    object_init_ex(return_value, php_jobq_ce_queue);
    php_jobq_queue *view = php_jobq_queue_from(Z_OBJ_P(return_value));
    ZVAL_OBJ_COPY(&view->parent, &parent->std);
    ZVAL_COPY(&view->connection, connection);
    if (!(view->message = jobq_message_new()) ||
        jobq_view_new(parent->queue, JOBQ_PLACEHOLDER_QUESTION, execute, view, &view->queue) < 0) {
        php_jobq_throw_last();
    }
}

ZEND_METHOD(JobQueue_Queue, usesDatabase)
{
    char *dsn;
    size_t n;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_PATH(dsn, n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    const int rc = queue ? jobq_queue_uses_database(queue->queue, dsn) : 0;
    php_jobq_check(rc);
    RETURN_BOOL(rc > 0);
}
