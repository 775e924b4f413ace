/* SPDX-License-Identifier: MIT
 *
 * The C struct behind jobqueue.Job, a job that has been reserved to run. job.c defines the type,
 * and job_methods.c and steps.c its methods. To settle a job is to record its outcome in the store.
 *
 * A step is a part of a handler whose outcome is stored, so that a retry skips it.
 */
#ifndef JOBQUEUE_PYTHON_JOB_H
#define JOBQUEUE_PYTHON_JOB_H

#include "classes/queue.h"

typedef enum {
    CORE_JOB_HANDLER,  /* passed to a handler; the worker settles it after the handler ends */
    CORE_JOB_RESERVED, /* returned by Queue.reserve(); its methods settle it immediately */
    CORE_JOB_EVENT     /* passed to a listener; read-only */
} core_job_kind;

/* A Job copies the values of jobq_job_number up to the time of the push. */
enum { CORE_JOB_COPIED_NUMBERS = JOBQ_JOB_ENQUEUED_AT_MS + 1 };

typedef struct {
    PyObject ob_base; /* the header of every Python object */
    core_state *state;
    PyObject *module; /* keeps `state` alive */
    jobq_job *job;    /* NULL once it has ended */
    core_job_kind kind;
    bool lease_lost; /* settling a CORE_JOB_RESERVED failed, because its lease was lost */
    /* The job shares the connection of `queue`, so every call that may use it takes `lock`. This is
     * so for Queue.reserve() and for a worker without child processes. */
    bool needs_lock;
    bool used_store; /* the handler made a store call, so settling must take `lock` */
    bool has_steps;  /* an earlier run may have stored steps, or this run uses steps */
    bool concurrent; /* runs as an asyncio task alongside other jobs (async_concurrency) */
    int interrupt;   /* JOBQ_INTERRUPT_* (timeout or stop) that a concurrent job received */
    /* Indexed by jobq_job_number. Copied, so that they stay readable without `job`. */
    long long numbers[CORE_JOB_COPIED_NUMBERS];
    PyObject *id, *name, *queue_name, *flow_id, *payload, *context, *tags;
    PyObject *outcome;  /* (outcome, delay in ms or -1) once it is final, or NULL */
    PyObject *cleanups; /* list of callables from defer(), or NULL */
    PyObject *run;      /* what jobqueue/steps.py tracks during this run, or NULL */
    PyObject *worker;   /* the native Worker while it runs the job, or NULL */
    core_queue *queue;  /* the Queue that the job belongs to */
    /* `lock` is held during store calls, and normally points to the lock of `queue`. A concurrent
     * job gets a separate connection from the library, so its `lock` points to `own_lock`. */
    core_lock *lock, own_lock;
} core_job;

/* Creates a Job, which owns `job` only if `kind` is CORE_JOB_RESERVED. If the payload cannot be
 * decoded, it is None and *error_out is the exception. Otherwise *error_out is None. If error_out
 * is NULL, the payload is not decoded. */
PyObject *core_job_make(core_queue *queue, jobq_job *job, core_job_kind kind, PyObject **error_out);
/* Copies `numbers` from the library again. Call it after a step, because storing a step resets
 * counters such as the failures. */
void core_job_copy_numbers(core_job *self);
/* Invalidates the object after its job has ended. User code may still hold a reference. */
void core_job_detach(core_job *job);
/* Raises RuntimeError and returns false if the job has ended. */
bool core_job_check_not_ended(core_job *self);
extern PyMethodDef core_job_methods[];

#endif
