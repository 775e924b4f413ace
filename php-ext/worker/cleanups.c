/* SPDX-License-Identifier: MIT
 *
 * Runs the callbacks of Job::defer().
 */
#include "outcome.h"

static void call_cleanup(void *argument)
{
    php_jobq_call(argument, 0, NULL, NULL);
}

static void handle_cleanup_failure(php_jobq_attempt *attempt, php_jobq_call_status call_status)
{
    const int exit_status = EG(exit_status);
    if (call_status == PHP_JOBQ_THREW) {
        php_jobq_set_job_exception(attempt->job, EG(exception));
        php_jobq_catch_and_log("a deferred cleanup");
    } else {
        char message[64];
        int n =
            snprintf(message, sizeof(message), "a deferred cleanup called exit(%d)", exit_status);
        php_jobq_set_job_error(attempt->job, NULL, message, (size_t)n);
    }
    attempt->exited |= call_status == PHP_JOBQ_EXITED;
    attempt->worker->exit_status = exit_status;
    jobq_worker_retire(attempt->worker->worker, ZEND_STRL("a deferred cleanup failed"));
    jobq_decision_apply_cleanup_failure(&attempt->decision);
}

/* Like array_pop(). Returns false if the list is empty or undefined. */
static bool pop(zval *list, zval *out)
{
    if (Z_TYPE_P(list) != IS_ARRAY || zend_hash_num_elements(Z_ARRVAL_P(list)) == 0) {
        return false;
    }
    const zend_ulong last = --Z_ARRVAL_P(list)->nNextFreeElement;
    ZVAL_COPY(out, zend_hash_index_find(Z_ARRVAL_P(list), last));
    zend_hash_index_del(Z_ARRVAL_P(list), last);
    return true;
}

/* The cleanups of Job::defer() run in reverse order, and one may defer another. The job is not yet
 * settled, so a cleanup that fails can still fail it. */
void php_jobq_cleanups_run(php_jobq_attempt *attempt, zval *cleanups)
{
    zval cleanup;
    while (pop(cleanups, &cleanup)) {
        php_jobq_call_status call_status =
            php_jobq_worker_call(attempt->worker, call_cleanup, &cleanup);
        if (call_status != PHP_JOBQ_RETURNED) {
            handle_cleanup_failure(attempt, call_status);
        }
        zval_ptr_dtor(&cleanup);
        php_jobq_attempt_roll_back(attempt);
    }
}
