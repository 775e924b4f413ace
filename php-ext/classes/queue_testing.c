/* SPDX-License-Identifier: MIT
 *
 * Redirects every Queue to that of an application's test.
 */
#include "php_jobqueue.h"

#include <zend_closures.h>

void php_jobq_queues_replace(zval *queue, zval *run_jobs, zval *transactions)
{
    php_jobq_assign(&JQG(test_transactions), transactions ? transactions : &EG(uninitialized_zval));
    php_jobq_assign(&JQG(test_queue), queue ? queue : &EG(uninitialized_zval));
    php_jobq_assign(&JQG(run_test_jobs), run_jobs ? run_jobs : &EG(uninitialized_zval));
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, replaceAll)
{
    zval *queue, *run_jobs = NULL, *transactions = NULL;
    ZEND_PARSE_PARAMETERS_START(1, 3)
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(queue, php_jobq_ce_queue)
        Z_PARAM_OPTIONAL
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(run_jobs, zend_ce_closure)
        Z_PARAM_OBJECT_OR_NULL(transactions)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queues_replace(queue, run_jobs, transactions);
}

/* Calls Testing\MemoryTransactions::push($method, $arguments, $connection[, $inTransaction]). */
void php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAMETERS)
{
    php_jobq_queue *view = php_jobq_queue_from(Z_OBJ_P(ZEND_THIS));
    HashTable *named = php_jobq_named_arguments(execute_data);
    zval method, call[4];
    ZVAL_STRING(&method, "push");
    ZVAL_STR(&call[0], EX(func)->common.function_name);
    array_init(&call[1]);
    for (uint32_t i = 1; i <= ZEND_NUM_ARGS(); i++) {
        php_jobq_append(&call[1], ZEND_CALL_ARG(execute_data, i));
    }
    if (named) {
        zend_hash_copy(Z_ARRVAL(call[1]), named, zval_add_ref);
    }

    ZVAL_COPY_VALUE(&call[2], &view->connection);
    ZVAL_COPY_VALUE(&call[3], &view->in_transaction);
    call_user_function(NULL, &JQG(test_transactions), &method, return_value,
                       Z_ISUNDEF(view->in_transaction) ? 3 : 4, call);
    zval_ptr_dtor(&call[1]);
    zval_ptr_dtor(&method);
}
