/* SPDX-License-Identifier: MIT
 *
 * Restores pcntl's signal handlers and its asynchronous mode after a job or event. The library
 * restores timers and the signal mask. Wrappers around the pcntl functions save the previous
 * values, so other jobs have no overhead.
 */
#include "php_jobqueue.h"

#include <signal.h>

enum { ASYNC_MODE = 0 }; /* a key of JQG(saved_signals); the others are signal numbers */

static zif_handler original_signal, original_async_signals;

static void call_pcntl(const char *name, uint32_t n, zval *arguments, zval *result)
{
    zend_function *function = zend_hash_str_find_ptr(EG(function_table), name, strlen(name));
    if (function) {
        zend_call_known_function(function, NULL, NULL, result, n, arguments, NULL);
    }
}

static bool must_save(zend_long key)
{
    return JQG(saves_signals) &&
           !(JQG(saved_signals) && zend_hash_index_exists(JQG(saved_signals), key));
}

/* Takes ownership of the value. */
static void save(zend_long key, zval *value)
{
    if (!JQG(saved_signals)) {
        JQG(saved_signals) = zend_new_array(0);
    }
    zend_hash_index_update(JQG(saved_signals), key, value);
}

static ZEND_NAMED_FUNCTION(signal_wrapper)
{
    zval number, previous;
    const zval *argument = ZEND_NUM_ARGS() ? ZEND_CALL_ARG(execute_data, 1) : NULL;
    ZVAL_LONG(&number,
              argument && Z_TYPE_P(argument) <= IS_STRING ? zval_get_long((zval *)argument) : 0);
    ZVAL_UNDEF(&previous);
    if (Z_LVAL(number) > 0 && must_save(Z_LVAL(number))) {
        call_pcntl("pcntl_signal_get_handler", 1, &number, &previous);
        /* It rejects invalid signals and, in older versions, real-time signals. */
        if (EG(exception) && EG(exception)->ce == zend_ce_value_error) {
            zend_clear_exception();
            ZVAL_LONG(&previous, (zend_long)SIG_DFL);
        }
    }
    if (!EG(exception)) {
        original_signal(INTERNAL_FUNCTION_PARAM_PASSTHRU);
    }
    if (Z_TYPE_P(return_value) == IS_TRUE && !Z_ISUNDEF(previous)) {
        save(Z_LVAL(number), &previous);
    } else {
        zval_ptr_dtor(&previous);
    }
}

/* The function returns the previous mode. */
static ZEND_NAMED_FUNCTION(async_signals_wrapper)
{
    original_async_signals(INTERNAL_FUNCTION_PARAM_PASSTHRU);
    if (!EG(exception) && ZEND_NUM_ARGS() && must_save(ASYNC_MODE)) {
        save(ASYNC_MODE, return_value);
    }
}

void php_jobq_signals_startup(void)
{
    php_jobq_wrap_function("pcntl_signal", signal_wrapper, &original_signal);
    php_jobq_wrap_function("pcntl_async_signals", async_signals_wrapper, &original_async_signals);
}

void php_jobq_signals_shutdown(void)
{
    php_jobq_unwrap_function("pcntl_signal", signal_wrapper, original_signal);
    php_jobq_unwrap_function("pcntl_async_signals", async_signals_wrapper, original_async_signals);
}

void php_jobq_signals_save(void)
{
    JQG(saves_signals) = true;
}

void php_jobq_signals_restore(jobq_worker *worker)
{
    HashTable *saved = JQG(saved_signals);
    zend_ulong key;
    zval arguments[2], *value;
    JQG(saves_signals) = false;
    JQG(saved_signals) = NULL;
    if (!saved) {
        return;
    }
    jobq_worker_reset_signals(worker); /* an alarm must not outlive its handler */
    ZEND_HASH_FOREACH_NUM_KEY_VAL(saved, key, value)
    {
        ZVAL_LONG(&arguments[0], (zend_long)key);
        ZVAL_COPY_VALUE(&arguments[1], value);
        if (key == ASYNC_MODE) {
            call_pcntl("pcntl_async_signals", 1, value, NULL);
        } else {
            call_pcntl("pcntl_signal", 2, arguments, NULL);
        }
        php_jobq_report_exception("a signal handler");
    }
    ZEND_HASH_FOREACH_END();
    jobq_worker_reset_signals(worker);
    zend_array_destroy(saved);
    /* Signals that pcntl has queued must not reach the handlers of a later job. */
    call_pcntl("pcntl_signal_dispatch", 0, NULL, NULL);
}
