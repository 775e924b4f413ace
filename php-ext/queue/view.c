/* SPDX-License-Identifier: MIT
 *
 * Queue::using($connection), which returns a view. The library builds the SQL and passes each
 * statement to execute(), which runs it on the connection: a PDO or a callable fn($sql, $params).
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/dsn.h>
#include <jobqueue/sys/view.h>
#include <zend_exceptions.h>
#include <zend_interfaces.h>
#include <zend_weakrefs.h>

#include "queue/pdo.h"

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

/* PDO's exceptions have the server's error number in errorInfo. Those of mysqli and Doctrine have
 * it as their code. */
static zend_long error_number_of(zend_object *exception)
{
    HashTable *properties = exception->handlers->get_properties(exception);
    const zval *info = zend_hash_str_find_ind(properties, ZEND_STRL("errorInfo"));
    zval unused;
    const zval *number =
        info && Z_TYPE_P(info) == IS_ARRAY
            ? zend_hash_index_find(Z_ARRVAL_P(info), PDO_ERROR_INFO_CODE)
            : zend_read_property(exception->ce, exception, ZEND_STRL("code"), true, &unused);
    return number && Z_TYPE_P(number) == IS_LONG ? Z_LVAL_P(number) : 0;
}

/* `is_executing` makes the view reject a push from inside the connection's code, because it is not
 * reentrant. */
static void query(php_jobq_queue *view, const jobq_statement *statement, jobq_rows *out)
{
    enum { SQL, PARAMS, ARGUMENT_COUNT };
    zval pair, arguments[ARGUMENT_COUNT], rows;
    php_jobq_statement_make(&pair, statement);
    ZVAL_COPY_VALUE(&arguments[SQL], zend_hash_index_find(Z_ARRVAL(pair), SQL));
    ZVAL_COPY_VALUE(&arguments[PARAMS], zend_hash_index_find(Z_ARRVAL(pair), PARAMS));
    ZVAL_UNDEF(&rows);

    view->is_executing = true;
    if (php_jobq_is_pdo(&view->connection)) {
        php_jobq_pdo_query(&view->connection, view->queue, &arguments[SQL], &arguments[PARAMS],
                           &rows);
    } else {
        php_jobq_call(&view->connection, ARGUMENT_COUNT, arguments, &rows);
    }
    if (!EG(exception)) {
        add_rows(out, &rows);
    } else if (instanceof_function(EG(exception)->ce, zend_ce_exception)) {
        jobq_rows_set_error_number(out, error_number_of(EG(exception)));
    }
    zval_ptr_dtor(&rows);
    view->is_executing = false;
    zval_ptr_dtor(&pair);
}

/* The library calls this for each statement. It returns false if the statement failed, and leaves
 * the exception pending. If the library recovers from that failure, it calls this with a NULL
 * statement to discard the exception. */
static bool execute(void *user_data, const jobq_statement *statement, jobq_rows *out)
{
    zend_object *pending = EG(exception);
    if (pending && zend_is_unwind_exit(pending)) {
        return false;
    }
    if (!statement) {
        zend_clear_exception();
        return true;
    }

    /* The library also executes statements to clean up after an exception. PHP runs no code while
     * one is pending, so it is set aside, along with the VM's position (the opline). */
    zend_execute_data *frame = EG(current_execute_data);
    const zend_op *thrown_at = EG(opline_before_exception), *opline = frame ? frame->opline : NULL;
    EG(exception) = NULL;
    query(user_data, statement, out);
    const bool ok = !EG(exception);
    if (pending) { /* the original exception takes precedence over one from the cleanup */
        zend_clear_exception();
        EG(exception) = pending;
        EG(opline_before_exception) = thrown_at;
        if (frame) {
            frame->opline = opline;
        }
    }
    return ok;
}

/* Numbers the connections given to using(), so that the library need not check again that a known
 * one leads to the store's database. The number stays the same while using() gets the same object,
 * and 0 means unknown. PHP reuses an object's address, so objects are compared by their
 * WeakReference, of which each has only one. */
static uint64_t assign_connection_id(php_jobq_queue *parent, zval *connection)
{
    zval reference;
    if (Z_TYPE_P(connection) != IS_OBJECT) {
        return 0;
    }
    zend_call_method_with_1_params(NULL, zend_ce_weakref, NULL, "create", &reference, connection);
    if (!zend_is_identical(&reference, &parent->last_connection)) {
        parent->last_connection_id++;
    }
    zval_ptr_dtor(&parent->last_connection);
    ZVAL_COPY_VALUE(&parent->last_connection, &reference);
    return parent->last_connection_id;
}

ZEND_METHOD(JobQueue_Queue, using)
{
    zval *connection;
    zend_fcall_info in_transaction = empty_fcall_info;
    zend_fcall_info_cache unused;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_ZVAL(connection)
        Z_PARAM_OPTIONAL
        Z_PARAM_FUNC_OR_NULL(in_transaction, unused)
    ZEND_PARSE_PARAMETERS_END();

    if (!php_jobq_is_pdo(connection) && !zend_is_callable(connection, 0, NULL)) {
        zend_argument_type_error(1, "must be of type PDO|callable, %s given",
                                 zend_zval_type_name(connection));
        RETURN_THROWS();
    }

    php_jobq_queue *parent = php_jobq_queue_get(ZEND_THIS);
    if (!parent) {
        RETURN_THROWS();
    }
    /* The memory store cannot join a transaction, so it needs a view only in tests that imitate
     * transactions. Such a view just holds the arguments for php_jobq_view_push_in_test(). */
    const bool in_memory = strcmp(jobq_queue_driver(parent->queue), "memory") == 0;
    if (in_memory && Z_TYPE(JQG(test_transactions)) != IS_OBJECT) {
        RETURN_OBJ_COPY(&parent->std);
    }

    object_init_ex(return_value, php_jobq_ce_queue);
    php_jobq_queue *view = php_jobq_queue_from(Z_OBJ_P(return_value));
    ZVAL_OBJ_COPY(&view->parent, &parent->std);
    ZVAL_COPY(&view->connection, connection);
    if (ZEND_FCI_INITIALIZED(in_transaction)) {
        ZVAL_COPY(&view->in_transaction, &in_transaction.function_name);
    }
    if (in_memory) {
        return;
    }

    const uint64_t id = assign_connection_id(parent, connection);
    view->message = jobq_message_new();
    if (!view->message || jobq_view_new(parent->queue, JOBQ_PLACEHOLDER_QUESTION, execute, view, id,
                                        &view->queue) < 0) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }
    jobq_view_set_derived(view->queue, id != 0 && id == parent->source_connection_id);
    if (php_jobq_is_pdo(connection)) {
        php_jobq_pdo_check_driver(connection, parent->queue);
    }
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, setSourceConnection)
{
    zval *object, *connection;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_queue)
        Z_PARAM_OBJECT(connection)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(object);
    if (queue) {
        queue->source_connection_id = assign_connection_id(queue, connection);
    }
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, usesDatabase)
{
    zval *object;
    char *dsn;
    size_t n;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_queue)
        Z_PARAM_PATH(dsn, n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(object);
    const int rc = queue ? jobq_queue_uses_database(queue->queue, dsn) : 0;
    php_jobq_check(rc);
    RETURN_BOOL(rc > 0);
}

/* Converts the value in place, so that its array owns the text. */
static const char *convert_setting(zval *value)
{
    if (Z_ISREF_P(value)) {
        zend_unwrap_reference(value);
    }
    if (Z_TYPE_P(value) == IS_TRUE || Z_TYPE_P(value) == IS_FALSE) {
        return Z_TYPE_P(value) == IS_TRUE ? "true" : "false";
    }
    convert_to_string(value);
    return Z_STRVAL_P(value);
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, buildDsn)
{
    zend_string *scheme, *name;
    HashTable *settings;
    zval *value;
    char *dsn;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_PATH_STR(scheme)
        Z_PARAM_ARRAY_HT(settings)
    ZEND_PARSE_PARAMETERS_END();
    HashTable *copy = zend_array_dup(settings);
    const char **texts = ecalloc(2 * (size_t)zend_hash_num_elements(copy) + 1, sizeof(*texts));
    size_t count = 0;
    ZEND_HASH_FOREACH_STR_KEY_VAL (copy, name, value) {
        texts[count++] = name ? ZSTR_VAL(name) : "";
        texts[count++] = convert_setting(value);
    }
    ZEND_HASH_FOREACH_END();
    if (php_jobq_check(jobq_dsn_build(ZSTR_VAL(scheme), texts, &dsn)) == SUCCESS) {
        RETVAL_STRING(dsn);
        jobq_text_free(dsn);
    }
    efree(texts);
    zend_array_destroy(copy);
}
