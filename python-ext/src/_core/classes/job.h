/* SPDX-License-Identifier: MIT
 *
 * The C struct behind jobqueue.Job, a job that has been reserved to run. job.c defines the type,
 * and job_methods.c and steps.c its methods. To settle a job is to record its outcome in the store.
 */
#ifndef JOBQUEUE_PYTHON_JOB_H
#define JOBQUEUE_PYTHON_JOB_H

#include "classes/queue.h"

typedef enum {
    CORE_JOB_HANDLER,  /* passed to a handler; the worker settles it after the handler ends */
    CORE_JOB_RESERVED, /* returned by Queue.reserve(); its methods settle it immediately */
    CORE_JOB_EVENT     /* passed to a listener; read-only */
} core_job_kind;

typedef struct {
    PyObject ob_base; /* the header of every Python object */
    core_state *state;
    PyObject *module; /* keeps `state` alive */
    jobq_job *job;    /* NULL once it has ended */
    core_job_kind kind;
    bool lease_lost; /* only for CORE_JOB_RESERVED */
    bool needs_lock; /* calls lock `queue`: the job came from Queue.reserve() or runs inline */
    bool used_store; /* the handler made a store call, so settling must take `lock` */
    bool has_steps;  /* it may have stored some, or this run has tried to begin one */
    bool concurrent; /* runs as an asyncio task alongside other jobs (async_concurrency) */
    int interrupt;   /* JOBQ_INTERRUPT_* (timeout or stop) that a concurrent job received */
    /* Indexed by jobq_job_number. Copied, so that they stay readable without `job`. */
    long long numbers[JOBQ_JOB_ENQUEUED_AT_MS + 1];
    PyObject *id, *name, *queue_name, *flow_id, *payload, *context, *tags;
    PyObject *outcome;  /* (outcome, delay in ms or -1) once it is final, or NULL */
    PyObject *cleanups; /* list of callables from defer(), or NULL */
    PyObject *run;      /* the state of jobqueue/steps.py, or NULL */
    PyObject *worker;   /* the native Worker while it runs the job, or NULL */
    core_queue *queue;  /* the Queue that the job belongs to */
    /* Held for store calls. It is the lock of `queue`, or `own_lock` for a concurrent job, to which
     * the library lends one of the child's connections. */
    core_lock *lock, own_lock;
} core_job;

/* Creates a Job, which owns `job` only if `kind` is CORE_JOB_RESERVED. If the payload cannot be
 * decoded, it is None and *error_out is the exception. Otherwise *error_out is None. If error_out
 * is NULL, the payload is not decoded. */
PyObject *core_job_make(core_queue *queue, jobq_job *job, core_job_kind kind, PyObject **error_out);
/* Updates `numbers`. A stored step resets some of them. */
void core_job_copy_numbers(core_job *self);
/* Invalidates the object after its job has ended. User code may still hold a reference. */
void core_job_detach(core_job *job);
/* Raises RuntimeError and returns false if the job has ended. */
bool core_job_check_not_ended(core_job *self);
extern PyMethodDef core_job_methods[];

#endif
