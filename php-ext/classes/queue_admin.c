/* SPDX-License-Identifier: MIT
 *
 * Implements the administrative methods of Queue and QueueInternals, such as stats() and pause(),
 * with one function. The stubs declare each method as an alias of jobqueue_administer, which runs
 * the library's operation of the same name.
 *
 * Only wait() has its own function, because PHP's signal handlers must run while it blocks.
 */
#include "php_jobqueue.h"

#include "classes/admin_call.h"

/* Sets the method's return value or throws the operation's error. After an error, the document is
 * NULL or has further properties for the exception, such as `ids`. Reading the document frees
 * it. */
static void return_or_throw(int rc, jobq_document *document, zval *return_value)
{
    zend_string *name;
    zval exception, properties, *value;
    if (rc == 0) {
        php_jobq_document_read(return_value, document);
        return;
    }
    php_jobq_error_make(&exception, NULL);
    if (document) {
        php_jobq_document_read(&properties, document);
        ZEND_HASH_FOREACH_STR_KEY_VAL (Z_ARRVAL(properties), name, value) {
            zend_update_property_ex(Z_OBJCE(exception), Z_OBJ(exception), name, value);
        }
        ZEND_HASH_FOREACH_END();
        zval_ptr_dtor(&properties);
    }
    zend_throw_exception_object(&exception);
}

ZEND_FUNCTION(jobqueue_administer)
{
    php_jobq_admin_call call;
    jobq_document *document;
    if (php_jobq_admin_call_read(&call, execute_data) == SUCCESS) {
        const int rc = jobq_operation_run(call.operation, call.queue, call.arguments, &document);
        return_or_throw(rc, document, return_value);
    }
    php_jobq_admin_call_free(&call);
}

enum { WAIT_ID, WAIT_TIMEOUT }; /* the indexes of the arguments of wait() */
enum { WAIT_INTERVAL_MS = 1000 };

/* Runs PHP's pending signal handlers and timeout, which the VM only checks between opcodes. */
static void run_interrupts(zend_execute_data *execute_data)
{
    if (!zend_atomic_bool_load_ex(&EG(vm_interrupt))) {
        return;
    }
    zend_atomic_bool_store_ex(&EG(vm_interrupt), false);
    if (zend_atomic_bool_load_ex(&EG(timed_out))) {
        zend_timeout();
    } else if (zend_interrupt_function) {
        zend_interrupt_function(execute_data);
    }
}

/* Reports the total timeout, because the library's message covers only the last interval. */
static void set_wait_timeout_message(const char *id, double timeout)
{
    zend_string *message =
        zend_strpprintf_unchecked(0, "%s \"%s\" did not finish within %.3H s",
                                  jobq_id_is_flow(id, strlen(id)) ? "flow" : "job", id, timeout);
    zend_update_property_str(zend_ce_exception, EG(exception), ZEND_STRL("message"), message);
    zend_string_release(message);
}

static double monotonic_seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Repeats the library's wait operation with a short timeout, and runs PHP's signal handlers between
 * the calls. With a single long call, a signal that arrived just before the call would not be
 * handled until the wait was over. Stops if a handler throws. */
static void wait_in_intervals(php_jobq_admin_call *call, int64_t timeout_ms,
                              zend_execute_data *execute_data, zval *return_value)
{
    const double timeout = (double)timeout_ms / 1000.0;
    const double deadline = monotonic_seconds() + timeout;
    while (!EG(exception)) {
        jobq_document *document;
        const double remaining = deadline - monotonic_seconds();
        /* The + 1 rounds up to whole milliseconds. */
        call->arguments[WAIT_TIMEOUT].integer =
            remaining <= 0 ? 0 : (int64_t)MIN(remaining * 1000 + 1, WAIT_INTERVAL_MS);
        const int rc = jobq_operation_run(call->operation, call->queue, call->arguments, &document);
        if (rc != JOBQ_EPENDING) {
            return_or_throw(rc, document, return_value);
            return;
        }
        if (remaining <= 0) {
            php_jobq_throw_last();
            set_wait_timeout_message(call->arguments[WAIT_ID].string, timeout);
            return;
        }
        run_interrupts(execute_data);
    }
}

ZEND_METHOD(JobQueue_Queue, wait)
{
    php_jobq_admin_call call;
    if (php_jobq_admin_call_read(&call, execute_data) == SUCCESS) {
        int64_t timeout_ms = call.arguments[WAIT_TIMEOUT].integer;
        /* An application's test has no worker to wait for. The test helper has registered a
         * callback that runs the queued jobs now. */
        if (Z_TYPE(JQG(run_test_jobs)) == IS_OBJECT && timeout_ms > 0) {
            php_jobq_call(&JQG(run_test_jobs), 0, NULL, NULL);
            timeout_ms = 0;
        }
        wait_in_intervals(&call, timeout_ms, execute_data, return_value);
    }
    php_jobq_admin_call_free(&call);
}
