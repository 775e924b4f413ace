/* SPDX-License-Identifier: MIT
 *
 * Stores a handler's return value for jobs that are retained after completion.
 */
#include "php_jobqueue.h"

zend_result php_jobq_result_set(jobq_job *job, zval *result)
{
    if (!jobq_job_is_kept(job)) {
        return SUCCESS;
    }
    zend_string *body = php_jobq_encode_string(result, "result");
    if (!body) {
        return FAILURE;
    }
    const int rc = jobq_job_set_result(job, JOBQ_FORMAT_MSGPACK, ZSTR_VAL(body), ZSTR_LEN(body));
    zend_string_release(body);
    return php_jobq_check(rc);
}

/* If the handler of the job class `as_job` declares that it returns a class, the result is first
 * converted to plain values (classes/as_job_flatten.c). */
static zend_result set_converted(jobq_job *job, zend_class_entry *as_job, zval *result)
{
    const php_jobq_declared type = php_jobq_result_type(as_job);
    if (!ZEND_TYPE_IS_SET(type.type)) {
        return php_jobq_result_set(job, result);
    }
    const php_jobq_path top = {.key = ZSTR_KNOWN(ZEND_STR_VALUE)};
    zval plain;
    ZVAL_NULL(&plain);
    if (php_jobq_flatten(&type, result, &top, &plain, PHP_JOBQ_AS_PAYLOAD) == SUCCESS) {
        php_jobq_result_set(job, &plain);
    }
    zval_ptr_dtor(&plain);
    return EG(exception) ? FAILURE : SUCCESS;
}

/* The job is done even if its result cannot be stored. Queue::wait() and JobInfo::$resultError then
 * report the error. */
void php_jobq_result_set_or_report(jobq_job *job, zend_class_entry *as_job, zval *result)
{
    if (EG(exception) || !jobq_job_is_kept(job)) {
        return;
    }
    if (set_converted(job, as_job, result) == SUCCESS || !php_jobq_is_catchable()) {
        return;
    }
    const char *error = php_jobq_exception_text(EG(exception), ZEND_STR_MESSAGE);
    if (strncmp(error, "result: ", strlen("result: ")) == 0) { /* the path of the whole result */
        error += strlen("result: ");
    }
    jobq_job_set_result_error(job, error, strlen(error));
    php_jobq_report("jobqueue: cannot store the result of job %s: %s", jobq_job_id(job), error);
    zend_clear_exception();
}
