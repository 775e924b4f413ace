/* SPDX-License-Identifier: MIT
 *
 * Stores a handler's return value for jobs that are retained after completion.
 */
#include "php_jobqueue.h"

static int set_result(jobq_job *job, jobq_writer *w)
{
    const void *body;
    size_t n;
    int rc = jobq_writer_finish(w, &body, &n);
    return rc < 0 ? rc : jobq_job_set_result(job, JOBQ_FORMAT_MSGPACK, body, n);
}

zend_result php_jobq_result_set(jobq_job *job, zval *result)
{
    if (!jobq_job_is_kept(job)) {
        return SUCCESS;
    }
    jobq_writer *w = jobq_writer_new(PHP_JOBQ_MAX_VALUE);
    if (!w) {
        return php_jobq_throw_last();
    }
    zend_result encoded = php_jobq_encode(w, result);
    if (encoded == SUCCESS && set_result(job, w) < 0) {
        php_jobq_throw_last();
        encoded = FAILURE;
    }
    jobq_writer_free(w);
    return encoded;
}

/* The encoder's error paths start with "payload". Replace that prefix with "result", or omit the
 * path if it refers to the whole result. */
static zend_string *format_result_error(zval *message)
{
    static const char payload[] = "payload", root[] = "payload: ";
    const size_t n = sizeof(payload) - 1;
    if (Z_TYPE_P(message) != IS_STRING) {
        return ZSTR_EMPTY_ALLOC();
    }
    if (strncmp(Z_STRVAL_P(message), root, strlen(root)) == 0) {
        return strpprintf(0, "%s", Z_STRVAL_P(message) + strlen(root));
    }
    return strncmp(Z_STRVAL_P(message), payload, n) == 0
               ? strpprintf(0, "result%s", Z_STRVAL_P(message) + n)
               : zend_string_copy(Z_STR_P(message));
}

/* The job is done even if its result cannot be stored. Queue::wait() and JobInfo::$resultError then
 * report the error. */
void php_jobq_result_set_or_report(jobq_job *job, zval *result)
{
    zval rv;
    if (EG(exception) || php_jobq_result_set(job, result) == SUCCESS) {
        return;
    }
    zval *message = php_jobq_exception_property(EG(exception), ZEND_STR_MESSAGE, &rv);
    zend_string *error = format_result_error(message);
    zend_clear_exception();
    jobq_job_set_result_error(job, ZSTR_VAL(error), ZSTR_LEN(error));
    php_jobq_report("jobqueue: cannot store the result of job %s: %s", jobq_job_id(job),
                    ZSTR_VAL(error));
    zend_string_release(error);
}
