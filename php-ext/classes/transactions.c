/* SPDX-License-Identifier: MIT
 *
 * The Transactions class.
 */
#include "../worker/database.h"

#include "transactions_arginfo.h"

ZEND_METHOD(JobQueue_Transactions, __construct)
{
    ZEND_PARSE_PARAMETERS_NONE();
}

static void add_if_open(const php_jobq_database *db, void *list)
{
    if (db->object && php_jobq_database_state_of(db) == PHP_JOBQ_DATABASE_IN_TRANSACTION) {
        GC_ADDREF(db->object);
        add_next_index_object(list, db->object);
    }
}

ZEND_METHOD(JobQueue_Transactions, open)
{
    ZEND_PARSE_PARAMETERS_NONE();
    array_init(return_value);
    php_jobq_database_each(add_if_open, return_value);
}

ZEND_METHOD(JobQueue_Transactions, rollBack)
{
    zend_object *object;
    php_jobq_database db;
    bool written = false;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJ(object)
    ZEND_PARSE_PARAMETERS_END();
    if (!php_jobq_database_is_supported(object)) {
        zend_argument_type_error(1,
                                 "must be of type PDO|mysqli|PgSql\\Connection|SQLite3, %s given",
                                 ZSTR_VAL(object->ce->name));
        RETURN_THROWS();
    }
    if (!php_jobq_database_from_object(object, &db)) {
        RETURN_FALSE;
    }
    const php_jobq_database_state state = php_jobq_database_state_of(&db);
    if (state == PHP_JOBQ_DATABASE_IDLE ||
        (state == PHP_JOBQ_DATABASE_IN_TRANSACTION && php_jobq_database_roll_back(&db, &written))) {
        RETURN_BOOL(written);
    }
    zend_string *name = php_jobq_database_name(&db);
    php_jobq_throw(php_jobq_ce_queue_exception,
                   "cannot roll back the transaction on the connection \"%s\": the connection is "
                   "lost or has unread results; open a new one",
                   ZSTR_VAL(name));
    zend_string_release(name);
}

void php_jobq_register_transactions(void)
{
    register_class_JobQueue_Transactions();
}
