/* SPDX-License-Identifier: MIT
 *
 * Converts PHP exceptions and stack traces to the text that is stored with a failed job, and back.
 */
#ifndef PHP_JOBQ_INTERNAL_JOB_ERROR_H
#define PHP_JOBQ_INTERNAL_JOB_ERROR_H

#include "internal/base.h"

/* An exception as it is stored. StepFailed only stands for an exception that was thrown inside
 * Job::step(), so that original is described instead. */
typedef struct {
    zend_string *class_name, *message, *location, *trace;
} php_jobq_error_text;
php_jobq_error_text php_jobq_error_text_of(zend_object *exception, jobq_job *job /* or NULL */);
void php_jobq_error_text_free(php_jobq_error_text *text);
/* Classifies an exception for the library. The result borrows *text_out, which must be freed. */
jobq_exception php_jobq_describe_exception(zend_object *exception, jobq_job *job,
                                           php_jobq_error_text *text_out);
/* Set the job's last error. They run no user code. */
void php_jobq_set_job_exception(jobq_job *job, zend_object *exception);
void php_jobq_set_job_error(jobq_job *job, const char *class_name, const char *message, size_t n);
void php_jobq_set_job_payload_error(jobq_job *job); /* from the library's last error */

/* Writes the current PHP stack. The C library calls it, for example before a job is killed. */
void php_jobq_trace_write(jobq_trace *out);
/* An error observer. It records the trace of a job's fatal error, before PHP unwinds the stack. */
void php_jobq_trace_on_error(int type, zend_string *file, uint32_t line, zend_string *message);
/* Sets the exception's file, line and trace from stored text. `location` may be NULL. Does nothing
 * if `trace` is NULL or not in PHP's format. */
void php_jobq_trace_apply(zend_object *exception, const char *location, const char *trace);

#endif
