/* SPDX-License-Identifier: MIT
 *
 * What the files that implement durable steps share (doc/guides/steps.md). Start with replay.c.
 *
 * A step is a named part of a handler whose outcome is stored. Sleeps, waits for a signal and calls
 * of child jobs are steps too. Every "run" of the job starts the handler from the top and skips the
 * stored steps. A step that suspends the job "ends the run" with an exception that PHP code cannot
 * catch.
 *
 * Unless noted, `name` is the step's name. After FAILURE, an exception is pending.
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
 * or skipped. Returns SUCCESS if the handler may continue. */
zend_result php_jobq_continue_or_end_run(php_jobq_job *job, const char *name, int rc,
                                         const jobq_step *step);
/* Leaves the handler by throwing the exception that cannot be caught. Always returns FAILURE. */
zend_result php_jobq_end_run(php_jobq_job *job, const char *name);

/* ---- calling a step's function --------------------------------------------------------------- */

/* The function of a step, or the undo that reverses it. */
typedef struct {
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
} php_jobq_step_function;

/* Calls the function, whose return type is `type`, stores its outcome, and updates *step. */
void php_jobq_step_run_function(php_jobq_job *job, const char *name, jobq_step *step,
                                php_jobq_step_function *function, const php_jobq_declared *type,
                                jobq_conf *options, zval *return_value);
/* Calls the undo and stores its outcome. Always ends the run or throws. */
void php_jobq_step_run_undo(php_jobq_job *job, const char *name, const jobq_step *step,
                            php_jobq_step_function *undo, jobq_conf *options, zval *step_result);
/* Stores the pending exception as a failed try. Leaves a timeout, exit() and the like pending. */
void php_jobq_step_fail_and_end_run(php_jobq_job *job, jobq_step *step, jobq_conf *options);

/* ---- converting values ----------------------------------------------------------------------- */

/* Returns the bytes to store for a value of the declared type, or NULL after throwing. */
zend_string *php_jobq_step_encode(const php_jobq_job *job, const php_jobq_declared *type,
                                  zval *value);
/* Wraps such bytes, or NULL, for the library. */
jobq_step_value php_jobq_step_value(const zend_string *encoded);
/* Decodes a value, with maps as stdClass objects or as arrays. */
zend_result php_jobq_step_decode(jobq_step_value value, bool as_objects, zval *out);
/* Decodes a value, with maps as the handler's option `maps` specifies. */
zend_result php_jobq_step_decode_untyped(const php_jobq_job *job, jobq_step_value value, zval *out);
/* Decodes a value and builds the objects that `type` declares. */
zend_result php_jobq_step_decode_result(const php_jobq_job *job, const char *name,
                                        const php_jobq_declared *type, jobq_step_value value,
                                        zval *out);

/* Adds the results of child jobs to `results`, under the keys of `items`. May throw ChildFailed. */
void php_jobq_child_results(const php_jobq_job *job, const char *name, HashTable *items,
                            const jobq_step *children, zval *results);
/* The same, but leaves out the failed children instead of throwing. */
void php_jobq_child_results_for_undo(const php_jobq_job *job, const char *name, HashTable *items,
                                     const jobq_step *children, zval *results);

/* Converts the optional argument called `name` to milliseconds, or to -1 if `seconds` is NULL. */
zend_result php_jobq_step_read_timeout(zval *seconds, const char *name, int64_t *ms_out);

#endif
