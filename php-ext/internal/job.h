/* SPDX-License-Identifier: MIT
 *
 * The struct behind the class JobQueue\Job.
 */
#ifndef PHP_JOBQ_INTERNAL_JOB_H
#define PHP_JOBQ_INTERNAL_JOB_H

#include "internal/base.h"

enum { PHP_JOBQ_NO_DELAY = -1 }; /* a delay_ms that the application did not specify */

/* Where a Job object comes from. That decides who settles the job:
 *
 *     HANDLER   passed to a handler; the worker settles it after the handler ends
 *     RESERVED  returned by Queue::reserve(); its own methods settle it immediately
 *     EVENT     part of an event; read-only */
enum { PHP_JOBQ_HANDLER, PHP_JOBQ_RESERVED, PHP_JOBQ_EVENT };

typedef struct {
    jobq_job *job;       /* NULL once it has ended */
    int kind;            /* one of the constants above */
    bool is_outcome_set; /* by release(), fail() or delete(), or because the handler has ended */
    bool lost;           /* RESERVED: the lease was lost */
    jobq_outcome outcome;
    zval on_interrupt; /* a framework's callback for interrupts, or undefined */
    zval defers;       /* the cleanups from Job::defer(), or undefined */
    zval queue;        /* RESERVED: the Queue object it came from */

    zval step_guard;          /* a framework's callback that may refuse a step, or undefined */
    const char *running_step; /* the name of the step whose function is running, or NULL */
    /* A step that suspends the job unwinds the PHP stack up to the nearest "boundary": the worker's
     * call of the handler, or JobInternals::untilSuspended(). */
    unsigned boundaries; /* how many are on the stack */
    bool has_unwound;    /* a step has started to unwind the stack */
    zend_object std;
} php_jobq_job;

#define php_jobq_job_from(object) PHP_JOBQ_FROM(php_jobq_job, object)

/* Creates a Job and takes ownership of `payload`. It owns `job` only if `kind` is RESERVED. */
void php_jobq_job_make(zval *out, jobq_job *job, int kind, zval *payload);
/* Copies the library's counters, such as `failures`, to the properties of the Job. They change
 * during a run, because a completed step resets them. */
void php_jobq_job_read_counters(php_jobq_job *job);
/* Throws JobUndone if the job's last undo has run, or UndoFailed if its undos cannot be
 * completed. */
void php_jobq_throw_if_undos_ended(jobq_job *job);
/* Decrements job->boundaries, and stops the unwinding if a step of this job has started it. */
void php_jobq_job_leave_boundary(php_jobq_job *job);
/* Invalidates the object after its job has ended. User code may still hold a reference. */
void php_jobq_job_detach(php_jobq_job *job);
/* Settles the open jobs of Queue::reserve() as crashed, with the last error of PHP. */
void php_jobq_reserved_jobs_report_crash(void);

#endif
