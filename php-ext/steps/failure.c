/* SPDX-License-Identifier: MIT
 *
 * Handles an exception from the function given to Job::step(). The exception does not reach the
 * handler. It is stored as a failed try of the step, and this run of the handler ends. The next run
 * calls the function again or, if the step has no tries left, throws StepFailed.
 *
 * `options` are the step's own options, such as `tries` and `backoff`.
 */
#include "php_jobqueue.h"

#include "steps/steps.h"

/* Stores the exception as a failed try of the step, and returns the library's return code. The
 * delay of a RetryAfter replaces the step's backoff. */
static int store_failure(php_jobq_job *job, jobq_step *step, jobq_conf *options,
                         zend_object *thrown)
{
    zval rv, *code = php_jobq_exception_property(thrown, ZEND_STR_CODE, &rv);
    /* The code of a PDOException is a string. */
    const bool has_code = Z_TYPE_P(code) == IS_LONG || Z_TYPE_P(code) == IS_STRING;
    zend_string *encoded = has_code ? php_jobq_encode_string(code, "code") : NULL;
    if (instanceof_function(thrown->ce, php_jobq_ce_retry_after)) {
        php_jobq_conf_set(
            options, "backoff",
            zend_read_property(thrown->ce, thrown, ZEND_STRL("seconds"), /* silent */ true, &rv));
    }

    zend_clear_exception(); /* an unusable code or delay must not hide the failure */
    php_jobq_error_text text = php_jobq_error_text_of(thrown, job->job);
    const jobq_step_failure failure = {
        .error_class = ZSTR_VAL(text.class_name),
        .message = ZSTR_VAL(text.message),
        .where = ZSTR_VAL(text.location),
        .trace = ZSTR_VAL(text.trace),
        .code = php_jobq_step_value(encoded),
        .is_final = php_jobq_is_not_retryable(php_jobq_attempt_of(job), thrown->ce),
        .options = options};
    const int rc = jobq_job_step_failed(job->job, step, &failure);
    php_jobq_error_text_free(&text);
    zend_tmp_string_release(encoded);
    return rc;
}

/* Returns whether the pending exception is a failure of the running step. A timeout, a stop
 * request, InvalidStepValue, exit() and a suspension concern the whole run, and stay pending. */
static bool is_failure_of_step(const php_jobq_job *job)
{
    const php_jobq_attempt *attempt = php_jobq_attempt_of(job);
    const bool is_interrupted = attempt && attempt->interrupt != JOBQ_INTERRUPT_NONE;
    if (!job->job || jobq_job_is_suspended(job->job) || is_interrupted) {
        return false;
    }
    return php_jobq_is_catchable() && EG(exception)->ce != php_jobq_ce_invalid_step_value;
}

void php_jobq_step_fail_and_end_run(php_jobq_job *job, jobq_step *step, jobq_conf *options)
{
    zval thrown;
    php_jobq_attempt *attempt = php_jobq_attempt_of(job);
    if (!is_failure_of_step(job)) {
        return;
    }
    if (job->is_outcome_set) {
        php_jobq_catch_and_log("a step that had already set the job's outcome");
        php_jobq_end_run(job, job->running_step);
        return;
    }

    php_jobq_catch(&thrown);
    if (attempt) { /* an open transaction would block the store; the returned name is unused */
        zend_tmp_string_release(
            php_jobq_transactions_roll_back(attempt->worker, /* after_job */ true));
    }

    /* The run ends whether or not the step has tries left. If it has, the step is SUSPENDED, and
     * php_jobq_continue_or_end_run() ends the run. After the last try, that returns SUCCESS. */
    const int rc = store_failure(job, step, options, Z_OBJ(thrown));
    if (php_jobq_continue_or_end_run(job, job->running_step, rc, step) == SUCCESS) {
        php_jobq_end_run(job, job->running_step);
    } else if (attempt && rc == 0) { /* the job is suspended until the step's next try */
        php_jobq_assign(&attempt->exception, &thrown); /* for the listeners of job.suspended */
    }
    zval_ptr_dtor(&thrown);
}
