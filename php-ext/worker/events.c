/* SPDX-License-Identifier: MIT
 *
 * Registers and calls listeners. In the static functions, `worker` is NULL for a Queue's only
 * event, job.pushed.
 *
 * If a listener of `looping` returns false, the process takes no jobs until the next such event. If
 * one of child.started throws, the event is fired again for those that have not yet succeeded.
 */
#include "php_jobqueue.h"

#include "classes/arginfo/event_arginfo.h"

static zend_class_entry *event_ce;

/* Property indexes, in the order of the stub. */
enum { P_NAME, P_JOB, P_QUEUE, P_CONNECTION, P_DATA };

/* `queue` is a name of queue_n bytes, and `connection` supplies the name of the store. `job` and
 * `data` are borrowed and may be NULL. */
static void make_event(zval *out, const char *name, zval *job, const char *queue, size_t queue_n,
                       const php_jobq_queue *connection, zval *data)
{
    object_init_ex(out, event_ce);
    zval *properties = Z_OBJ_P(out)->properties_table;
    ZVAL_STRING(&properties[P_NAME], name);
    ZVAL_COPY(&properties[P_JOB], job && !Z_ISUNDEF_P(job) ? job : &EG(uninitialized_zval));
    ZVAL_NULL(&properties[P_QUEUE]);
    if (queue) {
        ZVAL_STRINGL(&properties[P_QUEUE], queue, queue_n);
    }
    ZVAL_STRING(&properties[P_CONNECTION], jobq_queue_connection(connection->queue));
    ZVAL_EMPTY_ARRAY(&properties[P_DATA]);
    if (data) {
        ZVAL_COPY(&properties[P_DATA], data);
    }
}

void php_jobq_register_event(void)
{
    event_ce = register_class_JobQueue_Event();
}

zend_result php_jobq_listen(zval *listeners, zend_string *name, zval *callable, bool producer)
{
    if (php_jobq_check(jobq_event_check(ZSTR_VAL(name), producer)) == FAILURE ||
        php_jobq_reject_generator(php_jobq_function_of(callable)) == FAILURE) {
        return FAILURE;
    }
    if (Z_TYPE_P(listeners) != IS_ARRAY) {
        array_init(listeners);
    }
    zval *list = zend_hash_lookup(Z_ARRVAL_P(listeners), name); /* adds null if it is missing */
    if (Z_TYPE_P(list) == IS_ARRAY) {
        SEPARATE_ARRAY(list); /* call_all() may be iterating over it */
    }
    php_jobq_append(list, callable);
    return SUCCESS;
}

typedef struct {
    zval *callable, *event;
    bool returned_false;
} listener_call;

static void call_listener(void *argument)
{
    listener_call *call = argument;
    zval result;
    ZVAL_UNDEF(&result);
    php_jobq_call(call->callable, 1, call->event, &result);
    call->returned_false = Z_TYPE(result) == IS_FALSE;
    zval_ptr_dtor(&result);
}

bool php_jobq_back_off(php_jobq_worker *worker, zend_object *exception)
{
    char cause[1024];
    snprintf(cause, sizeof(cause), "%s: %s", ZSTR_VAL(exception->ce->name),
             php_jobq_exception_text(exception, ZEND_STR_MESSAGE));
    return jobq_worker_back_off(worker->worker, cause);
}

/* Returns RETURNED if the remaining listeners are to be called, and otherwise THREW. */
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
    php_jobq_catch_and_log(source);
    return PHP_JOBQ_RETURNED;
}

static php_jobq_call_status call_one(php_jobq_worker *worker, zval *callable, zval *event,
                                     const char *name)
{
    listener_call call = {.callable = callable, .event = event};
    const php_jobq_call_status call_status =
        worker ? php_jobq_worker_call(worker, call_listener, &call)
               : php_jobq_protected_call(call_listener, &call);
    if (call_status == PHP_JOBQ_FATAL) {
        zend_bailout(); /* only outside a worker: lets the fatal error end the script */
    }

    if (worker) {
        if (call.returned_false && strcmp(name, "looping") == 0) {
            jobq_worker_veto(worker->worker);
        }
        zend_string *uncommitted = php_jobq_transactions_roll_back(worker, /* after_job */ false);
        php_jobq_transactions_log_rollback(uncommitted, "a listener of", name);
    }
    return call_status == PHP_JOBQ_THREW ? handle_exception(worker, name) : call_status;
}

/* Calls the listeners in order, until one calls exit() or its exception ends the event. Returns how
 * the last one ended, and releases `event`. */
static php_jobq_call_status call_all(php_jobq_worker *worker, zval *listeners, zval *event,
                                     const char *name)
{
    zval list, *callable;
    zend_ulong position;
    php_jobq_call_status call_status = PHP_JOBQ_RETURNED;
    const bool is_child_started = worker && strcmp(name, "child.started") == 0;

    ZVAL_COPY(&list, listeners); /* a listener may add another */
    ZEND_HASH_FOREACH_NUM_KEY_VAL (Z_ARRVAL(list), position, callable) {
        if (is_child_started && position < worker->started_listeners) {
            continue; /* it succeeded when the event was fired before */
        }
        call_status = call_one(worker, callable, event, name);
        if (call_status != PHP_JOBQ_RETURNED) {
            break;
        }
        if (is_child_started) {
            worker->started_listeners++;
        }
    }
    ZEND_HASH_FOREACH_END();

    /* Freeing these may run destructors, so a listener's exception is set aside. */
    zend_object *pending = EG(exception);
    EG(exception) = NULL;
    zval_ptr_dtor(event);
    zval_ptr_dtor(&list);
    EG(exception) = pending;
    return call_status;
}

static php_jobq_call_status fire(php_jobq_worker *worker, php_jobq_queue *queue_object,
                                 const char *name, zval *job, const char *queue, size_t queue_n,
                                 zval *data)
{
    zval event;
    zval *listeners =
        php_jobq_listeners(worker ? &worker->listeners : &queue_object->listeners, name);
    if (listeners) {
        make_event(&event, name, job, queue, queue_n, queue_object, data);
    }
    if (data) {
        zval_ptr_dtor(data);
    }
    return listeners ? call_all(worker, listeners, &event, name) : PHP_JOBQ_RETURNED;
}

php_jobq_call_status php_jobq_fire(php_jobq_worker *worker, const char *name, zval *job,
                                   const char *queue, size_t queue_n, zval *data)
{
    return fire(worker, php_jobq_queue_from(Z_OBJ(worker->queue)), name, job, queue, queue_n, data);
}

void php_jobq_fire_producer(php_jobq_queue *producer, const char *queue, zval *data)
{
    const php_jobq_call_status call_status =
        fire(/* worker */ NULL, php_jobq_queue_root(producer), "job.pushed", /* job */ NULL, queue,
             strlen(queue), data);
    if (call_status == PHP_JOBQ_EXITED) {
        zend_throw_unwind_exit(); /* continues the listener's exit() */
    }
}
