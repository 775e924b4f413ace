/* SPDX-License-Identifier: MIT
 *
 * Sets the outcome of an attempt (one execution of a job) in which user code has thrown an
 * exception, called exit(), or left a database transaction open. The C library later decides from
 * the outcome whether to retry the job.
 *
 * An explicit outcome is one that the handler has chosen with release(), fail() or delete(). A job
 * is suspended if it has ended this attempt to continue later, as with Job::sleep().
 * `attempt->interrupt` says whether a timeout or stop request has arrived. PHP_JOBQ_NO_DELAY means
 * that no delay is specified, so that a retry waits for the usual backoff.
 */
#include "outcome.h"

enum { MAX_PREVIOUS_EXCEPTIONS = 16 };
#define MAX_DELAY_SECONDS 1e12 /* keeps the milliseconds within an int64_t */

/* The library calls this with the class names in `dontRetry` and `retryOn`. */
static bool is_instance(void *thrown_class, const char *name)
{
    zend_string *key = zend_string_init(name, strlen(name), 0);
    zend_class_entry *ce = zend_lookup_class_ex(key, NULL, ZEND_FETCH_CLASS_NO_AUTOLOAD);
    zend_string_release(key);
    return ce && instanceof_function(thrown_class, ce);
}

/* Returns whether the exception's class implements NotRetryable, or the options `dontRetry` and
 * `retryOn` exclude it. RetryAfter need not be listed in `retryOn`. `attempt` is NULL outside a
 * worker. */
bool php_jobq_is_not_retryable(const php_jobq_attempt *attempt, zend_class_entry *thrown)
{
    if (instanceof_function(thrown, php_jobq_ce_not_retryable)) {
        return true;
    }
    if (!attempt) {
        return false;
    }
    const bool is_retry_after = instanceof_function(thrown, php_jobq_ce_retry_after);
    return !jobq_worker_may_retry(attempt->worker->worker, attempt->job, is_instance, thrown,
                                  is_retry_after);
}

/* Returns whether the exception or one of its previous exceptions has the class `ce`. The
 * application may have wrapped the original. */
static bool is_caused_by(zend_object *exception, const zend_class_entry *ce)
{
    for (int i = 0; exception && i < MAX_PREVIOUS_EXCEPTIONS; i++) {
        if (instanceof_function(exception->ce, ce)) {
            return true;
        }
        exception = php_jobq_exception_previous(exception);
    }
    return false;
}

/* Returns the delay of a RetryAfter, unless it is invalid. */
static int64_t retry_delay_ms(zend_object *exception)
{
    zval rv;
    zval *seconds = zend_read_property(php_jobq_ce_retry_after, exception, ZEND_STRL("seconds"),
                                       /* silent */ true, &rv);
    double value = zval_get_double(seconds);
    return value >= 0 && value < MAX_DELAY_SECONDS ? (int64_t)(value * 1000.0 + 0.5)
                                                   : PHP_JOBQ_NO_DELAY;
}

static void set_outcome_for_exception(php_jobq_attempt *attempt, zend_object *exception)
{
    if (attempt->payload_mismatch) { /* the payload does not fit the job class's constructor */
        php_jobq_set_outcome(attempt, JOBQ_OUTCOME_UNDECODABLE, PHP_JOBQ_NO_DELAY);
    } else if (attempt->interrupt == JOBQ_INTERRUPT_TIMEOUT &&
               is_caused_by(exception, php_jobq_ce_job_timeout)) {
        php_jobq_set_outcome(attempt, JOBQ_OUTCOME_TIMED_OUT, PHP_JOBQ_NO_DELAY);
    } else if (attempt->interrupt == JOBQ_INTERRUPT_STOP && exception->ce == php_jobq_ce_job_stop) {
        php_jobq_set_outcome(attempt, JOBQ_OUTCOME_STOPPED, PHP_JOBQ_NO_DELAY);
    } else if (php_jobq_is_not_retryable(attempt, exception->ce)) {
        php_jobq_set_outcome(attempt, JOBQ_OUTCOME_NOT_RETRYABLE, PHP_JOBQ_NO_DELAY);
    } else if (instanceof_function(exception->ce, php_jobq_ce_retry_after)) {
        php_jobq_set_outcome(attempt, JOBQ_OUTCOME_FAILED, retry_delay_ms(exception));
    } else {
        php_jobq_set_outcome(attempt, JOBQ_OUTCOME_FAILED, PHP_JOBQ_NO_DELAY);
    }
}

/* Returns whether the exception, whose outcome is set, starts the job's undos (rule S17). */
static bool gives_up(const php_jobq_attempt *attempt, zend_object *exception)
{
    if (attempt->outcome != JOBQ_OUTCOME_FAILED && attempt->outcome != JOBQ_OUTCOME_NOT_RETRYABLE) {
        return false;
    }
    if (is_caused_by(exception, php_jobq_ce_step_exception)) {
        return true;
    }
    if (instanceof_function(exception->ce, php_jobq_ce_exception_interface)) {
        return false; /* such as InvalidStepValue, which reports a bug */
    }
    /* `requested` disregards retryOn, which also excludes every bug. */
    return instanceof_function(exception->ce, php_jobq_ce_not_retryable) ||
           !jobq_worker_may_retry(attempt->worker->worker, attempt->job, is_instance, exception->ce,
                                  /* requested */ true);
}

/* Catches the pending exception and sets the outcome for it. If the job already has an outcome, the
 * exception is logged instead. */
void php_jobq_handle_exception(php_jobq_attempt *attempt)
{
    if (jobq_job_is_suspended(attempt->job)) {
        php_jobq_catch_and_log("a handler whose job was already suspended");
        return;
    }
    ZVAL_OBJ_COPY(&attempt->exception, EG(exception));
    if (php_jobq_apply_explicit_outcome(attempt)) {
        php_jobq_catch_and_log("a handler that had already set the job's outcome");
        return;
    }
    php_jobq_set_job_exception(attempt->job, EG(exception));
    set_outcome_for_exception(attempt, EG(exception));
    if (gives_up(attempt, EG(exception))) {
        php_jobq_give_up(attempt->job, attempt->outcome);
    }
    zend_clear_exception();
}

/* The process must not run another job after user code has called exit(). Retiring it asks the
 * worker to replace the process. */
void php_jobq_retire_after_exit(php_jobq_attempt *attempt, const char *reason)
{
    attempt->exited = true;
    attempt->worker->exit_status = EG(exit_status);
    jobq_worker_retire(attempt->worker->worker, reason, strlen(reason));
}

void php_jobq_handle_exit(php_jobq_attempt *attempt)
{
    char message[64];
    int n = snprintf(message, sizeof(message), "the handler called exit(%d)", EG(exit_status));
    php_jobq_retire_after_exit(attempt, message);
    if (!php_jobq_apply_explicit_outcome(attempt)) {
        php_jobq_set_job_error(attempt->job, NULL, message, (size_t)n);
        php_jobq_set_outcome(attempt, JOBQ_OUTCOME_EXITED, PHP_JOBQ_NO_DELAY);
    }
}

/* Fails a job whose handler has succeeded but has not committed its transaction. There is no retry,
 * which would repeat whatever the handler did commit. `connection` names the database connection
 * for the error message, and is freed here. */
static void fail_as_uncommitted(php_jobq_attempt *attempt, zend_string *connection)
{
    zval exception;
    object_init_ex(&exception, php_jobq_ce_uncommitted);
    php_jobq_uncommitted_init(Z_OBJ(exception), connection);
    zend_string_release(connection);
    php_jobq_set_job_exception(attempt->job, Z_OBJ(exception));
    php_jobq_set_outcome(attempt, JOBQ_OUTCOME_NOT_RETRYABLE, PHP_JOBQ_NO_DELAY);
    attempt->has_explicit_outcome = false; /* this failure overrides even delete() */
    if (Z_ISUNDEF(attempt->exception)) {
        ZVAL_COPY(&attempt->exception, &exception);
    }
    zval_ptr_dtor(&exception);
}

/* A job whose writes were rolled back must not count as done. With any other outcome, and in the
 * failure hook (failed() callback) of a dead job, the rollback is only logged. */
void php_jobq_handle_rollback(php_jobq_attempt *attempt, zend_string *connection)
{
    const bool is_failure_hook = jobq_worker_dead_job(attempt->worker->worker) != NULL;
    if (is_failure_hook) {
        php_jobq_transactions_log_rollback(connection, "failure hook", jobq_job_id(attempt->job));
    } else if (attempt->outcome == JOBQ_OUTCOME_DONE) {
        fail_as_uncommitted(attempt, connection);
    } else {
        php_jobq_transactions_log_rollback(connection, "job", jobq_job_id(attempt->job));
    }
}
