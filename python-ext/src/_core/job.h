/* SPDX-License-Identifier: MIT
 *
 * The C struct behind jobqueue.Job.
 */
#ifndef JOBQUEUE_PYTHON_JOB_H
#define JOBQUEUE_PYTHON_JOB_H

#include "queue.h"

/* How the application received the Job. */
typedef enum {
    CORE_JOB_HANDLER,  /* passed to a handler; the worker settles it after the handler ends */
    CORE_JOB_RESERVED, /* returned by Queue.reserve(); its methods settle it immediately */
    CORE_JOB_EVENT     /* passed to a listener; read-only */
} core_job_kind;

/* A Job copies the first jobq_job_number values. */
enum { CORE_JOB_COPIED_NUMBERS = JOBQ_JOB_ENQUEUED_AT_MS + 1 };

typedef struct {
    PyObject ob_base;
    core_state *state;
    PyObject *module; /* keeps `state` alive */

    jobq_job *job; /* the library's job; NULL once it has ended */
    core_job_kind kind;
    bool lease_lost; /* settling a CORE_JOB_RESERVED failed, because its lease was lost */

    /* When to take `lock`. Several threads may use a Job, but a store connection is not
     * thread-safe.
     *
     * A job from Queue.reserve(), or in an inline worker, shares the connection of `queue` with the
     * application. Every call that may use the connection then needs the lock. */
    bool needs_lock;
    /* The handler has made a store call for this job. One of its threads may still be in that call,
     * so the worker takes the lock before it settles the job. */
    bool used_store;

    bool has_steps;  /* an earlier run may have stored steps, or this run uses steps */
    bool concurrent; /* runs as an asyncio task alongside other jobs (async_concurrency) */
    int interrupt;   /* JOBQ_INTERRUPT_* (timeout or stop) that a concurrent job received */

    /* The Job's attributes. They are copies, so that they stay readable after the job has ended. */
    long long numbers[CORE_JOB_COPIED_NUMBERS]; /* indexed by JOBQ_JOB_* */
    PyObject *id, *name, *queue_name, *flow_id, *payload, *context, *tags;

    bool has_outcome;       /* by release(), fail() or delete(), or because the handler has ended */
    jobq_decision decision; /* what the worker settles the job with */

    /* The state of this run. Each may be NULL. */
    PyObject *cleanups;   /* the list of callables that were passed to Job.defer() */
    PyObject *step_state; /* what jobqueue/_steps/run.py tracks, as Job._run */

    core_queue *queue;
    /* `lock` is held during store calls, and normally points to the lock of `queue`. A concurrent
     * job gets a separate connection from the library, so its `lock` points to `own_lock`. */
    core_lock *lock, own_lock;
} core_job;

/* Creates a Job, which owns `job` only if `kind` is CORE_JOB_RESERVED.
 *
 * An undecodable payload does not fail the call: Job.payload is then None, and *error_out receives
 * the exception instead of None. Pass NULL as error_out to skip the decoding. */
PyObject *core_job_make(core_queue *queue, jobq_job *job, core_job_kind kind, PyObject **error_out);
/* Copies `numbers` from the library again. Call it after a step, because storing a step resets
 * counters such as the failures. */
void core_job_copy_numbers(core_job *self);
/* Invalidates the object after its job has ended. User code may still hold a reference. */
void core_job_detach(core_job *job);
/* Raises RuntimeError and returns false if the job has ended. */
bool core_job_check_not_ended(core_job *self);

/* An "O&" converter from an exceptions.Description to a jobq_exception that borrows it. */
int core_exception_read(PyObject *description, void *exception_out);
PyObject *core_exception_effects(PyObject *module, PyObject *args);
PyObject *core_check_step_caller(PyObject *module, PyObject *args);

#endif
