/* SPDX-License-Identifier: MIT
 *
 * Decides the outcome of an attempt (one execution of a job). It starts as DONE. These change it,
 * and each overrides those above it:
 *
 *  1. an exception or exit() in the handler;
 *  2. a timeout or stop request, unless the handler has thrown an error that is not retryable;
 *  3. a call of release(), fail() or delete();
 *  4. a suspension, by which Job::sleep() or another step ends the handler to continue later.
 *
 * A transaction that was left open, or a callback of Job::defer() that throws, can still fail the
 * job afterwards.
 */
#ifndef PHP_JOBQ_WORKER_OUTCOME_H
#define PHP_JOBQ_WORKER_OUTCOME_H

#include "php_jobqueue.h"

static inline void php_jobq_set_outcome(php_jobq_attempt *attempt, jobq_outcome outcome,
                                        int64_t delay_ms)
{
    attempt->outcome = outcome;
    attempt->delay_ms = delay_ms;
}

/* Returns the handler's Job object, or NULL before it is created. A failure hook, the attempt that
 * runs a dead job's `failed` callback, has no such object. */
static inline php_jobq_job *php_jobq_job_object(php_jobq_attempt *attempt)
{
    return Z_TYPE(attempt->object) == IS_OBJECT ? php_jobq_job_from(Z_OBJ(attempt->object)) : NULL;
}

/* release(), fail() and delete() only note their outcome in the Job object. If the handler has
 * called one of them, this copies that outcome to the attempt and returns true. */
static inline bool php_jobq_apply_explicit_outcome(php_jobq_attempt *attempt)
{
    php_jobq_job *object = php_jobq_job_object(attempt);
    if (!object || !object->is_outcome_set) {
        return false;
    }
    php_jobq_set_outcome(attempt, object->outcome, object->delay_ms);
    attempt->has_explicit_outcome = true;
    return true;
}

/* These set the outcome after user code has thrown, or has called exit(). */
void php_jobq_handle_exception(php_jobq_attempt *attempt);
void php_jobq_handle_exit(php_jobq_attempt *attempt);
/* Has this process replaced because of an exit(), without changing the outcome. */
void php_jobq_retire_after_exit(php_jobq_attempt *attempt, const char *reason);
/* Reports a rollback on the named connection, which fails a job that was DONE. Frees the name. */
void php_jobq_handle_rollback(php_jobq_attempt *attempt, zend_string *connection);

/* Rolls back the transactions that user code has left open. */
static inline void php_jobq_attempt_roll_back(php_jobq_attempt *attempt)
{
    zend_string *connection =
        php_jobq_transactions_roll_back(attempt->worker, /* after_job */ true);
    if (connection) {
        php_jobq_handle_rollback(attempt, connection);
    }
}

#endif
