/* SPDX-License-Identifier: MIT
 *
 * Registers and calls event listeners.
 */
#include "php_jobqueue.h"

#include <zend_smart_str.h>

/* Producer events belong to a Queue. All other events belong to a Worker. */
static bool is_producer_event(const char *name)
{
    return strcmp(name, "job.pushed") == 0;
}

static bool is_event(const char *name)
{
    for (size_t i = 0; jobq_event_list(i); i++) {
        if (strcmp(jobq_event_list(i), name) == 0) {
            return true;
        }
    }
    return false;
}

static void throw_unknown_event(const char *name, bool producer)
{
    const char *suggestion = jobq_event_nearest(name);
    if (is_event(name)) {
        php_jobq_throw_usage("\"%s\" is an event of a %s, not of a %s", name,
                             producer ? "Worker" : "Queue", producer ? "Queue" : "Worker");
        return;
    }
    if (suggestion && is_producer_event(suggestion) == producer) {
        php_jobq_throw_usage("unknown event \"%s\", did you mean \"%s\"?", name, suggestion);
        return;
    }
    smart_str known = {0};
    for (size_t i = 0; jobq_event_list(i); i++) {
        if (is_producer_event(jobq_event_list(i)) == producer) {
            smart_str_appends(&known, known.s ? ", " : "");
            smart_str_appends(&known, jobq_event_list(i));
        }
    }
    smart_str_0(&known);
    php_jobq_throw_usage("unknown event \"%s\" (allowed for a %s: %s)", name,
                         producer ? "Queue" : "Worker", known.s ? ZSTR_VAL(known.s) : "none");
    smart_str_free(&known);
}

zend_result php_jobq_listen(zval *listeners, zend_string *name, zval *callable, bool producer)
{
    if (strlen(ZSTR_VAL(name)) != ZSTR_LEN(name) || !is_event(ZSTR_VAL(name)) ||
        is_producer_event(ZSTR_VAL(name)) != producer) {
        throw_unknown_event(ZSTR_VAL(name), producer);
        return FAILURE;
    }
    if (php_jobq_reject_generator_callable(callable) == FAILURE) {
        return FAILURE;
    }
    if (Z_TYPE_P(listeners) != IS_ARRAY) {
        array_init(listeners);
    }
    zval *list = zend_hash_find(Z_ARRVAL_P(listeners), name);
    if (!list) {
        zval empty;
        array_init(&empty);
        list = zend_hash_add_new(Z_ARRVAL_P(listeners), name, &empty);
    }
    Z_TRY_ADDREF_P(callable);
    add_next_index_zval(list, callable);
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

/* Takes ownership of `event`. `worker` is NULL for a Queue's event. Sets *vetoed_out (optional) if
 * a listener returned false. */
static php_jobq_call_status call_all(php_jobq_worker *worker, zval *found, zval *event,
                                     const char *name, bool stop_on_error, bool *vetoed_out,
                                     int *status_out)
{
    zval list, *callable;
    php_jobq_call_status call_status = PHP_JOBQ_RETURNED;
    ZVAL_COPY(&list, found); /* a listener may add another */
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL(list), callable) {
        call c = {callable, event, false};
        call_status = php_jobq_protected_call(call_listener, &c, status_out);
        if (vetoed_out && c.vetoed) {
            *vetoed_out = true;
        }
        if (worker && call_status != PHP_JOBQ_FATAL) {
            php_jobq_transactions_report(php_jobq_transactions_roll_back(worker, NULL),
                                         "a listener of", name);
        }
        if (call_status == PHP_JOBQ_THREW && !stop_on_error) {
            zend_string *source = strpprintf(0, "a listener of %s", name);
            php_jobq_report_exception(ZSTR_VAL(source));
            zend_string_release(source);
            call_status = PHP_JOBQ_RETURNED;
        }
        if (call_status != PHP_JOBQ_RETURNED) {
            break;
        }
    }
    ZEND_HASH_FOREACH_END();
    if (call_status != PHP_JOBQ_FATAL) {
        zend_object *pending = EG(exception);
        EG(exception) = NULL;
        zval_ptr_dtor(event);
        zval_ptr_dtor(&list);
        EG(exception) = pending;
    }
    return call_status;
}

php_jobq_call_status php_jobq_fire(php_jobq_worker *worker, const char *name, zval *job,
                                   const char *queue, size_t queue_n, zval *data,
                                   bool stop_on_error, int *status_out)
{
    zval *found = php_jobq_listeners(&worker->listeners, name, strlen(name)), event;
    if (!found) {
        return PHP_JOBQ_RETURNED;
    }
    php_jobq_event_make(&event, name, job, queue, queue_n, php_jobq_connection_name(worker), data);
    return call_all(worker, found, &event, name, stop_on_error, NULL, status_out);
}

php_jobq_call_status php_jobq_fire_looping(php_jobq_worker *worker, bool *vetoed_out,
                                           int *status_out)
{
    zval *found = php_jobq_listeners(&worker->listeners, ZEND_STRL("looping")), event;
    if (!found) {
        return PHP_JOBQ_RETURNED;
    }
    php_jobq_event_make(&event, "looping", NULL, NULL, 0, php_jobq_connection_name(worker), NULL);
    return call_all(worker, found, &event, "looping", /* stop_on_error */ false, vetoed_out,
                    status_out);
}

php_jobq_call_status php_jobq_fire_producer(php_jobq_queue *producer, const char *name,
                                            const char *queue, size_t queue_n, zval *data,
                                            int *status_out)
{
    zval *found = php_jobq_listeners(&producer->listeners, name, strlen(name)), event;
    if (!found) {
        return PHP_JOBQ_RETURNED;
    }
    php_jobq_event_make(&event, name, NULL, queue, queue_n, jobq_queue_connection(producer->queue),
                        data);
    return call_all(NULL, found, &event, name, /* stop_on_error */ false, NULL, status_out);
}
