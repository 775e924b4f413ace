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

static zend_result set_converted(jobq_job *job, zend_class_entry *job_class, zval *result)
{
    const php_jobq_declared type = php_jobq_result_type(job_class);
    if (!ZEND_TYPE_IS_SET(type.type)) {
        return php_jobq_result_set(job, result);
    }
    const php_jobq_path top = {.key = ZSTR_KNOWN(ZEND_STR_VALUE)};
    zval plain;
    ZVAL_NULL(&plain);
    if (php_jobq_flatten(&type, result, &top, &plain, PHP_JOBQ_ANY_ENCODABLE) == SUCCESS) {
        php_jobq_result_set(job, &plain);
    }
    zval_ptr_dtor(&plain);
    return EG(exception) ? FAILURE : SUCCESS;
}

/* The job is done even if its result cannot be encoded. Queue::wait() and JobInfo::$resultError
 * report the error. */
void php_jobq_result_set_or_report(jobq_job *job, zend_class_entry *job_class, zval *result)
{
    if (EG(exception) || !jobq_job_is_kept(job)) {
        return;
    }
    if (set_converted(job, job_class, result) == SUCCESS || !php_jobq_is_catchable()) {
        return;
    }
    const char *error = php_jobq_exception_text(EG(exception), ZEND_STR_MESSAGE);
    /* The message starts with the path of the invalid value, which adds nothing if it is just
     * "result". */
    if (strncmp(error, "result: ", strlen("result: ")) == 0) {
        error += strlen("result: ");
    }
    jobq_job_set_result_error(job, error, strlen(error));
    php_jobq_log("jobqueue: cannot store the result of job %s: %s", jobq_job_id(job), error);
    zend_clear_exception();
}
