/* SPDX-License-Identifier: MIT
 *
 * The state and the stages of an attempt. The failure hook of a dead job runs as an attempt too.
 */
#ifndef PHP_JOBQ_INTERNAL_ATTEMPT_H
#define PHP_JOBQ_INTERNAL_ATTEMPT_H

#include "internal/callback.h"
#include "internal/job.h"
#include "internal/module.h"

struct php_jobq_attempt {
    php_jobq_worker *worker;
    jobq_job *job;
    zval object; /* the Job */
    zval payload;

    /* Preparing the call of the handler. */
    zval given_handler; /* as registered or from the resolver: callable, object, or class name */
    zval handler;       /* the callable built from `given_handler` */
    zend_class_entry *job_class; /* the #[AsJob] class to build from the payload, or NULL */
    int decode_rc;
    bool has_handler;      /* a handler was found and may run now */
    bool payload_mismatch; /* the payload does not fit the job class's constructor */

    /* How the attempt has ended. */
    bool settled;  /* the outcome is final, and interrupts are ignored */
    int interrupt; /* the timeout or stop request received (JOBQ_INTERRUPT_*) */
    bool exited;   /* user code called exit() */
    jobq_decision decision;
    zval exception; /* thrown by the handler; passed to listeners */

    /* What to restore afterwards. */
    int output_level;        /* ob_get_level() before the job */
    zend_long time_limit;    /* max_execution_time before the job */
    php_jobq_attempt *outer; /* the attempt that was running when this one began, or NULL */
};

/* Returns the Job object. It is NULL before its creation, and for a failure hook. */
static inline php_jobq_job *php_jobq_job_object(php_jobq_attempt *attempt)
{
    return Z_TYPE(attempt->object) == IS_OBJECT ? php_jobq_job_from(Z_OBJ(attempt->object)) : NULL;
}

/* Runs one attempt of a job and settles it. */
php_jobq_call_status php_jobq_attempt_run(php_jobq_worker *worker, jobq_job *job);

/* Fires job.failed and runs the failure hook of a dead job. */
php_jobq_call_status php_jobq_failure_hook_run(php_jobq_worker *worker, jobq_job *job);
/* Throws JobTimeout or JobStop if a timeout or stop request has arrived since the last call. */
void php_jobq_throw_if_interrupted(php_jobq_attempt *attempt);

/* The stages that a job and a failure hook have in common. */

/* Makes `attempt` the current one, and saves the state that php_jobq_attempt_finish() restores. */
void php_jobq_attempt_begin(php_jobq_attempt *attempt, php_jobq_worker *worker, jobq_job *job);
/* Finds the handler, and pings the connections of Worker::addConnection(). Sets the outcome and
 * returns false if the handler cannot run. */
bool php_jobq_attempt_prepare(php_jobq_attempt *attempt);
/* Sets the attempt's outcome if a protected call failed. Returns whether the attempt continues. */
bool php_jobq_attempt_apply_status(php_jobq_attempt *attempt, php_jobq_call_status call_status);
/* Runs `body` as a protected call and applies its status as above. */
bool php_jobq_attempt_call(php_jobq_attempt *attempt, void (*body)(void *argument), void *argument);
/* Lets the library decide the outcome. `exception` is NULL if the handler has returned. */
void php_jobq_attempt_decide(php_jobq_attempt *attempt, const jobq_exception *exception);
/* Frees the attempt's values, restores the state of the process and settles the job. Returns EXITED
 * if user code has called exit() at any stage. */
php_jobq_call_status php_jobq_attempt_finish(php_jobq_attempt *attempt);

#endif
