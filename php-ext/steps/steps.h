/* SPDX-License-Identifier: MIT
 *
 * What the files that implement steps share (doc/internals/steps.md). Unless noted, `name` is the
 * step's name.
 */
#ifndef PHP_JOBQ_STEPS_STEPS_H
#define PHP_JOBQ_STEPS_STEPS_H

#include "php_jobqueue.h"

/* Returns the worker's state for the job's run, or NULL for a job from Queue::reserve(). */
static inline php_jobq_attempt *php_jobq_attempt_of(const php_jobq_job *job)
{
    return JQG(attempt) && JQG(attempt)->job == job->job ? JQG(attempt) : NULL;
}

/* ---- continuing or ending the run ------------------------------------------------------------ */

/* Returns the struct of the Job `self` if a step may begin now, or NULL after throwing. */
php_jobq_job *php_jobq_step_require_can_begin(zval *self, const char *name);
/* Fails if no progress may be stored now, for example because a transaction is open. */
zend_result php_jobq_step_ensure_can_store(php_jobq_job *job, const char *name);
/* Throws if the library's return code `rc` is an error, and ends the run if `step` is suspended
 * or, because the job is undoing its earlier steps, skipped. Returns SUCCESS if the handler may
 * continue. */
zend_result php_jobq_continue_or_end_run(php_jobq_job *job, const char *name, int rc,
                                         const jobq_step *step);

/* ---- calling a step's function --------------------------------------------------------------- */

/* The function of a step, or its undo. */
typedef struct {
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
} php_jobq_step_function;

/* Calls the undo and stores its outcome. A run performs only one undo, so this always ends the run
 * or throws. */
void php_jobq_step_run_undo(php_jobq_job *job, const char *name, const jobq_step *step,
                            php_jobq_step_function *undo, jobq_conf *options, zval *step_result);

/* ---- converting values ----------------------------------------------------------------------- */

/* Returns the bytes to store for a value of the declared type, or NULL after throwing. */
zend_string *php_jobq_step_encode(const php_jobq_job *job, const php_jobq_declared *type,
                                  zval *value);
/* Wraps such bytes for the library, without copying them. NULL stands for "no value". */
jobq_step_value php_jobq_step_value(const zend_string *encoded);
/* Decodes a value, with maps as stdClass objects or as arrays. A missing value becomes null. */
zend_result php_jobq_step_decode(jobq_step_value value, bool as_objects, zval *out);
/* Decodes a value, with maps as the handler's option `maps` specifies. */
zend_result php_jobq_step_decode_untyped(const php_jobq_job *job, jobq_step_value value, zval *out);
/* Decodes a value and builds the objects that `type` declares. Throws if the value no longer fits
 * the type, as can happen after a deployment. */
zend_result php_jobq_step_decode_result(const php_jobq_job *job, const char *name,
                                        const php_jobq_declared *type, jobq_step_value value,
                                        zval *out);

/* Converts the optional argument called `name` to milliseconds, or to -1 if `seconds` is NULL. */
zend_result php_jobq_step_read_timeout(zval *seconds, const char *name, int64_t *ms_out);

#endif
