/* SPDX-License-Identifier: MIT
 *
 * Stores an exception from a step's function.
 */
#include "php_jobqueue.h"

#include "steps/steps.h"

/* Returns the encoded code of the exception, or NULL. That of a PDOException is a string. */
static zend_string *encode_code(zend_object *thrown)
{
    zval rv, *code = php_jobq_exception_property(thrown, ZEND_STR_CODE, &rv);
    const bool has_code = Z_TYPE_P(code) == IS_LONG || Z_TYPE_P(code) == IS_STRING;
    zend_string *encoded = has_code ? php_jobq_encode_string(code, "code") : NULL;
    zend_clear_exception(); /* an unusable code must not hide the failure */
    return encoded;
}

static void store_failure(php_jobq_job *job, jobq_step *step, jobq_conf *options,
                          const jobq_exception *described)
{
    zval thrown;
    php_jobq_attempt *attempt = php_jobq_attempt_of(job);
    ZVAL_OBJ_COPY(&thrown, EG(exception));
    if (job->is_outcome_set) { /* the library will not store it */
        php_jobq_catch_and_log("a step that had already set the job's outcome");
    }
    zend_clear_exception();
    if (attempt) { /* an open transaction would block the store; the returned name is unused */
        zend_tmp_string_release(
            php_jobq_transactions_roll_back(attempt->worker, /* after_job */ true));
    }

    zend_string *code = encode_code(Z_OBJ(thrown));
    const int rc =
        jobq_job_step_failed(job->job, step, described, php_jobq_step_value(code), options);
    php_jobq_continue_or_end_run(job, job->running_step, rc, step);
    if (attempt && rc > 0) {                           /* the step will be tried again */
        php_jobq_assign(&attempt->exception, &thrown); /* for the listeners of job.suspended */
    }
    zend_tmp_string_release(code);
    zval_ptr_dtor(&thrown);
}

void php_jobq_step_fail_and_end_run(php_jobq_job *job, jobq_step *step, jobq_conf *options)
{
    if (!job->job || !php_jobq_is_catchable()) { /* such as exit() or a suspension */
        return;
    }
    php_jobq_error_text text;
    const jobq_exception described = php_jobq_describe_exception(EG(exception), job->job, &text);
    if (jobq_exception_fails_step(&described, job->job)) {
        store_failure(job, step, options, &described);
    }
    php_jobq_error_text_free(&text);
}
