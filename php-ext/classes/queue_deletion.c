/* SPDX-License-Identifier: MIT
 *
 * Passes deleted jobs to a closure of a framework's adapter (see jobq_deletion_listener).
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/admin.h>
#include <zend_closures.h>

/* An exit() stays pending, and only stops the action. */
static void move_exception_to_problem(char problem[JOBQ_SKIP_REASON_SIZE])
{
    const bool is_catchable = php_jobq_is_catchable();
    const char *text = is_catchable ? php_jobq_exception_text(EG(exception), ZEND_STR_MESSAGE) : "";
    snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%s",
             *text ? text : ZSTR_VAL(EG(exception)->ce->name));
    if (is_catchable) {
        zend_clear_exception();
    }
}

static void call_listener(void *user_data, const jobq_info *const *jobs, size_t count,
                          char problem[JOBQ_SKIP_REASON_SIZE])
{
    php_jobq_queue *queue = user_data;
    zval list, result;
    array_init(&list);
    for (size_t i = 0; i < count; i++) {
        zval info;
        php_jobq_job_info_make(&info, jobs[i], /* with_payload */ true);
        add_next_index_zval(&list, &info);
    }
    call_user_function(NULL, NULL, &queue->deletion_listener, &result, 1, &list);
    zval_ptr_dtor(&result);
    zval_ptr_dtor(&list);
    if (EG(exception)) {
        move_exception_to_problem(problem);
    }
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, setDeletionListener)
{
    zval *object, *listener;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_queue)
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(listener, zend_ce_closure)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_queue *queue = php_jobq_queue_get(object);
    if (!queue) {
        RETURN_THROWS();
    }
    jobq_queue_set_deletion_listener(queue->queue, listener ? call_listener : NULL, queue);
    if (listener) {
        php_jobq_assign(&queue->deletion_listener, listener);
    } else {
        php_jobq_unset(&queue->deletion_listener);
    }
}
