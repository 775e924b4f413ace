/* SPDX-License-Identifier: MIT
 *
 * Calls the PDO of a view, only through its public PHP methods.
 */
#include "php_jobqueue.h"

#include <zend_exceptions.h>

#include "queue/pdo.h"

/* The extension does not depend on PDO, so the class may not exist. */
bool php_jobq_is_pdo(zval *value)
{
    const zend_class_entry *pdo = zend_hash_str_find_ptr(CG(class_table), ZEND_STRL("pdo"));
    return pdo && php_jobq_is_instance(value, pdo);
}

/* Calls a method of a PDO or PDOStatement, and throws if it fails in the silent error mode. */
static bool call_pdo(zval *object, const char *method, zval *first, zval *second, zval *result)
{
    zval info;
    zend_call_method(Z_OBJ_P(object), Z_OBJCE_P(object), NULL, method, strlen(method), result,
                     second ? 2 : 1, first, second);
    if (!EG(exception) && Z_TYPE_P(result) == IS_FALSE) {
        zend_call_method_with_0_params(Z_OBJ_P(object), Z_OBJCE_P(object), NULL, "errorinfo",
                                       &info);
        zval *text = Z_TYPE(info) == IS_ARRAY
                         ? zend_hash_index_find(Z_ARRVAL(info), PDO_ERROR_INFO_MESSAGE)
                         : NULL;
        php_jobq_throw(php_jobq_ce_queue_exception, "cannot push through the PDO connection: %s",
                       text && Z_TYPE_P(text) == IS_STRING ? Z_STRVAL_P(text) : "unknown error");
        if (text) { /* the view needs the server's error number, which precedes the message */
            zval *number = zend_hash_index_find(Z_ARRVAL(info), PDO_ERROR_INFO_CODE);
            zend_update_property_long(zend_ce_exception, EG(exception), ZEND_STRL("code"),
                                      number ? zval_get_long(number) : 0);
        }
        zval_ptr_dtor(&info);
    }
    return !EG(exception);
}

/* Fetches each row as a list. The caller releases `rows`. The statement is freed at once, which
 * also discards the extra result that MySQL sends for a stored procedure. */
void php_jobq_pdo_query(zval *pdo, const jobq_queue *queue, zval *sql, zval *params, zval *rows)
{
    zval statement, executed, mode, options;
    array_init(&options);
    /* A server-side prepared statement would take three round trips instead of one. */
    if (strcmp(jobq_queue_driver(queue), "postgresql") == 0) {
        add_index_bool(&options, PDO_PGSQL_ATTR_DISABLE_PREPARES, true);
    }
    ZVAL_UNDEF(&statement);
    ZVAL_UNDEF(&executed);
    ZVAL_LONG(&mode, PDO_FETCH_NUM);
    if (call_pdo(pdo, "prepare", sql, &options, &statement) && Z_TYPE(statement) == IS_OBJECT &&
        call_pdo(&statement, "execute", params, NULL, &executed)) {
        call_pdo(&statement, "fetchall", &mode, NULL, rows);
    }
    zval_ptr_dtor(&options);
    zval_ptr_dtor(&executed);
    zval_ptr_dtor(&statement);
}

void php_jobq_pdo_check_driver(zval *pdo, const jobq_queue *queue)
{
    const char *driver = jobq_queue_driver(queue);
    const char *expected = strcmp(driver, "postgresql") == 0 ? "pgsql" : driver;
    zval attribute, name;
    ZVAL_LONG(&attribute, PDO_ATTR_DRIVER_NAME);
    ZVAL_UNDEF(&name);
    if (call_pdo(pdo, "getattribute", &attribute, NULL, &name) && Z_TYPE(name) == IS_STRING &&
        strcmp(Z_STRVAL(name), expected) != 0) {
        zend_value_error("using(): expected a connection to the store's database, %s, got a %s "
                         "connection",
                         jobq_queue_dsn(queue), Z_STRVAL(name));
    }
    zval_ptr_dtor(&name);
}

bool php_jobq_pdo_in_transaction(zval *pdo, const jobq_queue *queue)
{
    zval attribute, is_open, autocommits;
    ZVAL_TRUE(&is_open);
    ZVAL_TRUE(&autocommits);
    ZVAL_LONG(&attribute, PDO_ATTR_AUTOCOMMIT);
    zend_call_method_with_0_params(Z_OBJ_P(pdo), Z_OBJCE_P(pdo), NULL, "intransaction", &is_open);
    /* Only this driver can turn autocommit off. Any statement then begins a transaction. */
    if (!EG(exception) && strcmp(jobq_queue_driver(queue), "mysql") == 0) {
        zend_call_method_with_1_params(Z_OBJ_P(pdo), Z_OBJCE_P(pdo), NULL, "getattribute",
                                       &autocommits, &attribute);
    }

    const bool in_transaction = Z_TYPE(is_open) != IS_FALSE || !zend_is_true(&autocommits);
    zval_ptr_dtor(&autocommits);
    zval_ptr_dtor(&is_open);
    return in_transaction;
}
