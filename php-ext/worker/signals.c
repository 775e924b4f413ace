/* SPDX-License-Identifier: MIT
 *
 * Keeps a job's calls of pcntl_signal() and pcntl_async_signals() from affecting later jobs. The
 * worker saves these settings before its first job, and restores them after each job or event.
 *
 * pcntl keeps its own table of PHP handlers, which this file restores. jobq_worker_reset_signals()
 * restores the kernel's state: timers, the signal mask and the C handlers.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>
#include <signal.h>

enum { ASYNC_MODE = 0 }; /* an index of php_jobq_signals.values; the others are signal numbers */

static zend_function *find_function(const char *name)
{
    return zend_hash_str_find_ptr(EG(function_table), name, strlen(name));
}

/* Reads the current handler of signal `i`, or the asynchronous mode. This makes no system call, so
 * it is cheap enough to repeat after every job. */
static void read_setting(const php_jobq_signals *saved, size_t i, zval *out)
{
    zval number;
    ZVAL_LONG(&number, (zend_long)i);
    zend_call_known_function(i == ASYNC_MODE ? saved->async_signals : saved->get_handler, NULL,
                             NULL, out, i == ASYNC_MODE ? 0 : 1, &number, NULL);
}

static void restore_setting(php_jobq_signals *saved, size_t i)
{
    zval arguments[2];
    ZVAL_LONG(&arguments[0], (zend_long)i);
    ZVAL_COPY_VALUE(&arguments[1], &saved->values[i]);
    if (i == ASYNC_MODE) {
        zend_call_known_function(saved->async_signals, NULL, NULL, NULL, 1, &arguments[1], NULL);
    } else {
        zend_call_known_function(saved->set_handler, NULL, NULL, NULL, 2, arguments, NULL);
    }
}

void php_jobq_signals_save(void *signals)
{
    php_jobq_signals *saved = signals;
    saved->async_signals = find_function("pcntl_async_signals");
    saved->get_handler = find_function("pcntl_signal_get_handler");
    saved->set_handler = find_function("pcntl_signal");
    if (!saved->async_signals || !saved->get_handler || !saved->set_handler) {
        return; /* pcntl is not loaded, or disable_functions lists them */
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(saved->values); i++) {
        read_setting(saved, i, &saved->values[i]);
    }
}

void php_jobq_signals_restore(void *signals)
{
    php_jobq_signals *saved = signals;
    bool changed = false;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(saved->values) && !Z_ISUNDEF(saved->values[i]); i++) {
        zval current;
        read_setting(saved, i, &current);
        if (!zend_is_identical(&current, &saved->values[i])) {
            if (!changed) {
                /* The job's alarm must be cancelled before its handler is removed. */
                jobq_worker_reset_signals(saved->worker);
            }
            changed = true;
            restore_setting(saved, i);
        }
        zval_ptr_dtor(&current);
        php_jobq_catch_and_log("a signal handler");
    }
    if (!changed) {
        return;
    }

    /* pcntl_signal() has also changed the C handlers, so the worker's own are installed again. */
    jobq_worker_reset_signals(saved->worker);
    /* Empty pcntl's queue of received signals now, or they would reach a later job's handlers. */
    zend_function *dispatch = find_function("pcntl_signal_dispatch");
    if (dispatch) {
        zend_call_known_function(dispatch, NULL, NULL, NULL, 0, NULL, NULL);
    }
}

void php_jobq_signals_free(php_jobq_signals *saved)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(saved->values); i++) {
        zval_ptr_dtor(&saved->values[i]);
    }
}

void php_jobq_signals_keep_nohup(void)
{
    struct sigaction action = {0};
    zend_sigaction(SIGHUP, NULL, &action);
    if (action.sa_handler == SIG_IGN) {
        signal(SIGHUP, SIG_IGN);
    }
}
