/* SPDX-License-Identifier: MIT
 *
 * Registers and calls event listeners.
 */
#include "php_jobqueue.h"

zend_result php_jobq_listen(zval *listeners, zend_string *name, zval *callable, bool producer)
{
    if (php_jobq_check(jobq_event_check(ZSTR_VAL(name), producer)) == FAILURE ||
        php_jobq_reject_generator(php_jobq_function_of(callable)) == FAILURE) {
        return FAILURE;
    }
    if (Z_TYPE_P(listeners) != IS_ARRAY) {
        array_init(listeners);
    }
    zval *list = php_jobq_add_null(listeners, name, 0);
    if (Z_TYPE_P(list) == IS_ARRAY) {
        SEPARATE_ARRAY(list); /* call_all() may be iterating over it */
    }
    php_jobq_append(list, callable);
    return SUCCESS;
}

typedef struct {
    zval *callable, *event;
    bool vetoed; /* the listener returned false */
} call;

static void call_listener(void *argument)
{
    call *c = argument;
    zval result;
    ZVAL_UNDEF(&result);
    php_jobq_call(c->callable, 1, c->event, &result);
    c->vetoed = Z_TYPE(result) == IS_FALSE;
    zval_ptr_dtor(&result);
}

bool php_jobq_back_off(php_jobq_worker *worker, zend_object *exception)
{
    char cause[1024];
    snprintf(cause, sizeof(cause), "%s: %s", ZSTR_VAL(exception->ce->name),
             php_jobq_exception_text(exception, ZEND_STR_MESSAGE));
    return jobq_worker_back_off(worker->worker, cause);
}

/* Handles a listener's exception. Returns RETURNED if the remaining listeners are to be called. */
static php_jobq_call_status handle_exception(php_jobq_worker *worker, const char *name)
{
    char source[64];
    if (strcmp(name, "job.processing") == 0) {
        return PHP_JOBQ_THREW;
    }
    if (strcmp(name, "looping") == 0 || strcmp(name, "child.started") == 0) {
        php_jobq_back_off(worker, EG(exception));
        zend_clear_exception();
        return PHP_JOBQ_THREW;
    }
    snprintf(source, sizeof(source), "a listener of %s", name);
    php_jobq_report_exception(source);
    return PHP_JOBQ_RETURNED;
}

/* Takes ownership of `event`. `worker` is NULL for a Queue's event. */
static php_jobq_call_status call_all(php_jobq_worker *worker, zval *found, zval *event,
                                     const char *name)
{
    zval list, *callable;
    php_jobq_call_status call_status = PHP_JOBQ_RETURNED;
    const bool is_start = worker && strcmp(name, "child.started") == 0;
    uint32_t position = 0;
    ZVAL_COPY(&list, found); /* a listener may add another */
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL(list), callable) {
        if (is_start && position++ < worker->started_listeners) {
            continue;
        }
        call c = {callable, event, false};
        call_status = worker ? php_jobq_worker_call(worker, call_listener, &c)
                             : php_jobq_protected_call(call_listener, &c);
        if (call_status == PHP_JOBQ_FATAL) {
            zend_bailout();
        }
        if (worker && c.vetoed && strcmp(name, "looping") == 0) {
            jobq_worker_veto(worker->worker); /* keeps this process from starting a job */
        }
        if (worker) {
            php_jobq_transactions_report(
                php_jobq_transactions_roll_back(worker, /* after_job */ false), "a listener of",
                name);
        }
        if (call_status == PHP_JOBQ_THREW) {
            call_status = handle_exception(worker, name);
        }
        if (call_status != PHP_JOBQ_RETURNED) {
            break;
        }
        if (is_start) {
            worker->started_listeners++;
        }
    }
    ZEND_HASH_FOREACH_END();
    zend_object *pending = EG(exception);
    EG(exception) = NULL;
    zval_ptr_dtor(event);
    zval_ptr_dtor(&list);
    EG(exception) = pending;
    return call_status;
}

static php_jobq_call_status fire(php_jobq_worker *worker, php_jobq_queue *connection,
                                 const char *name, zval *job, const char *queue, size_t queue_n,
                                 zval *data)
{
    zval event,
        *found = php_jobq_listeners(worker ? &worker->listeners : &connection->listeners, name);
    if (found) {
        php_jobq_event_make(&event, name, job, queue, queue_n, connection, data);
    }
    if (data) {
        zval_ptr_dtor(data);
    }
    return found ? call_all(worker, found, &event, name) : PHP_JOBQ_RETURNED;
}

php_jobq_call_status php_jobq_fire(php_jobq_worker *worker, const char *name, zval *job,
                                   const char *queue, size_t queue_n, zval *data)
{
    return fire(worker, php_jobq_queue_from(Z_OBJ(worker->queue)), name, job, queue, queue_n, data);
}

void php_jobq_fire_producer(php_jobq_queue *producer, const char *queue, zval *data)
{
    if (fire(NULL, php_jobq_queue_root(producer), "job.pushed", NULL, queue, strlen(queue), data) ==
        PHP_JOBQ_EXITED) {
        zend_throw_unwind_exit();
    }
}
