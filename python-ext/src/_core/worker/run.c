/* SPDX-License-Identifier: MIT
 *
 * The methods with which the loop in jobqueue/worker.py drives the library's worker: start(), then
 * next() and, for a job or failure hook, settle(), and finally finish().
 *
 * The library reuses the jobq_job that self->job wraps, so settle() and next() invalidate that Job.
 * An inline worker shares its Queue with other threads, so its calls must lock it.
 */
#include "codec/codec.h"
#include "worker.h"

/* Runs a library call without the GIL. Inline, it holds the Queue's lock, except while the call
 * waits for jobs. */
#define WORKER_CALL(self, result, call)                   \
    do {                                                  \
        const bool locked_ = !(self)->is_child;           \
        if (!locked_ || core_queue_lock((self)->queue)) { \
            WITHOUT_GIL(result = (call));                 \
            if (locked_) {                                \
                core_queue_unlock((self)->queue);         \
            }                                             \
        }                                                 \
    } while (0)

/* ---- starting and stopping ------------------------------------------------------------------- */

/* Starts the worker. With `single_job`, it runs inline and ends after at most one job. Returns this
 * process's JOBQ_ROLE_*, or an error code. The master returns only when its pool has ended, with
 * the exit code in *code_out. The GIL is released meanwhile, so another thread can call stop() at
 * any time. */
static int start(core_worker *self, const core_names *names, const jobq_conf *overrides,
                 bool single_job, int *code_out)
{
    int role;
    if (!single_job) { /* a child must not inherit open connections */
        core_queues_disconnect(self->state);
        jobq_mask_process_title(); /* hides DSN passwords from `ps` */
    }

    self->is_child = self->finishing = self->stop_requested = self->restart_requested = false;
    self->starting = true;
    self->saved_thread = PyEval_SaveThread();
    role = single_job
               ? jobq_worker_start_one(self->worker, names->names, names->count)
               : jobq_worker_start(self->worker, names->names, names->count, overrides, code_out);
    if (self->saved_thread) { /* a forked child already has the GIL */
        PyThreadState *thread = self->saved_thread;
        self->saved_thread = NULL;
        PyEval_RestoreThread(thread);
    }
    core_worker_finish_startup(self);
    self->is_child = !single_job && role == JOBQ_ROLE_CHILD;
    return single_job && role >= 0 ? JOBQ_ROLE_INLINE : role;
}

/* start(queues, overrides, single_job) -> (ROLE_*, exit code). The overrides are a dict of options
 * or a capsule with the command line's options, which worker/console.c owns. */
PyObject *core_worker_start(core_worker *self, PyObject *args)
{
    PyObject *queues, *overrides;
    core_names names;
    int single_job, code = 0, role = -1;
    if (!PyArg_ParseTuple(args, "OOp:start", &queues, &overrides, &single_job) ||
        !core_names_read(&names, queues, "queues")) {
        return NULL;
    }

    const bool borrowed = PyCapsule_IsValid(overrides, CORE_CONF_CAPSULE);
    jobq_conf *conf = borrowed ? PyCapsule_GetPointer(overrides, CORE_CONF_CAPSULE)
                               : core_conf_make(self->state, JOBQ_SCOPE_WORKER, overrides);
    if (conf) {
        role = start(self, &names, conf, single_job != 0, &code);
    }
    if (conf && role < 0) {
        core_raise_last(self->state);
    }
    if (!borrowed) {
        jobq_conf_free(conf);
    }
    core_names_free(&names);
    return role < 0 ? NULL : Py_BuildValue("(ii)", role, code);
}

/* Requests a graceful stop. Any thread may call this, but the library's worker must not be used
 * while it is `starting` or `finishing`. During the start, the request is saved for later.
 * Neither flag can change during this call, which holds the GIL. */
PyObject *core_worker_stop(core_worker *self, PyObject *Py_UNUSED(args))
{
    if (self->starting) {
        self->stop_requested = true;
    } else if (!self->finishing) {
        jobq_worker_stop(self->worker);
    }
    Py_RETURN_NONE;
}

/* Requests a restart, with the same precautions as core_worker_stop(). */
PyObject *core_worker_restart(core_worker *self, PyObject *Py_UNUSED(args))
{
    if (self->starting) {
        self->restart_requested = true;
    } else if (!self->finishing) {
        jobq_worker_restart(self->worker);
    }
    Py_RETURN_NONE;
}

/* Passes on the requests that were saved during the start. A master stays in start() until its pool
 * ends, so hooks.c also calls this before a fork. */
void core_worker_finish_startup(core_worker *self)
{
    self->starting = false;
    if (self->stop_requested) {
        self->stop_requested = false;
        jobq_worker_stop(self->worker);
    }
    if (self->restart_requested) {
        self->restart_requested = false;
        jobq_worker_restart(self->worker);
    }
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* Returns an event's fields as a dict. The library gives all numbers as doubles, so whole ones are
 * converted to int. */
static PyObject *event_data(const jobq_event *event)
{
    const jobq_event_field *field;
    PyObject *data = PyDict_New();
    for (size_t i = 0; data && (field = jobq_event_data(event, i)); i++) {
        PyObject *value;
        if (field->text) {
            value = core_str_or_none(field->text);
        } else if (field->number == (double)(long long)field->number) {
            value = PyLong_FromDouble(field->number);
        } else {
            value = PyFloat_FromDouble(field->number);
        }
        if (!core_dict_set(data, field->key, value)) {
            Py_CLEAR(data);
        }
    }
    return data;
}

/* Makes the event's job, if any, the current Job. Returns (STEP_EVENT, name, Job or None, queue
 * name or None, data). */
static PyObject *begin_event_step(core_worker *self, const jobq_event *event)
{
    jobq_job *source = jobq_event_job(event);
    if (source) {
        PyObject *error;
        self->job = core_job_make(self->queue, source, CORE_JOB_EVENT, &error);
        if (!self->job) {
            return NULL;
        }
        Py_XDECREF(error); /* an undecodable payload is None */
    }
    size_t n = 0;
    const char *queue = jobq_event_queue(event, &n);
    return Py_BuildValue("(isOz#N)", JOBQ_STEP_EVENT, jobq_event_name(event),
                         source ? self->job : Py_None, queue, (Py_ssize_t)n, event_data(event));
}

/* Makes `job` the current job, which a timeout or a stop can interrupt. The result ends with a
 * `detail` that depends on the step:
 *
 *     (STEP_JOB,  Job,              handler index or -1, the payload's decoding error or None)
 *     (STEP_HOOK, the internal Job, handler index or -1, the dead job's JobInfo or None)
 */
static PyObject *begin_job_step(core_worker *self, int step, jobq_job *job)
{
    PyObject *detail = NULL;
    PyObject **decode_error_out = step == JOBQ_STEP_JOB ? &detail : NULL; /* NULL skips decoding */
    self->job = core_job_make(self->queue, job, CORE_JOB_HANDLER, decode_error_out);
    if (!self->job) {
        return NULL;
    }
    if (step == JOBQ_STEP_HOOK) {
        const jobq_info *dead = jobq_worker_dead_job(self->worker);
        detail = dead ? core_info_make(self->state, dead) : Py_NewRef(Py_None);
    }

    ((core_job *)self->job)->needs_lock = !self->is_child;
    self->state->job = job;
    self->state->job_queue = self->is_child ? NULL : self->queue;
    self->state->interrupt = JOBQ_INTERRUPT_NONE;
    return Py_BuildValue("(iOiN)", step, self->job, jobq_worker_handler_index(self->worker, job),
                         detail);
}

static void clear_current_job(core_worker *self)
{
    if (self->job) {
        core_job_detach((core_job *)self->job);
        Py_CLEAR(self->job);
    }
    self->state->job = NULL;
    self->state->job_queue = NULL;
}

/* Calls jobq_worker_next() or jobq_worker_poll(), and returns a tuple that starts with a STEP_*. */
static PyObject *next_step(core_worker *self,
                           int (*next)(jobq_worker *, jobq_job **, jobq_event **))
{
    jobq_job *job = NULL;
    jobq_event *event = NULL;
    int step = -1;
    clear_current_job(self);
    WORKER_CALL(self, step, next(self->worker, &job, &event));
    if (!core_check(self->state, step)) {
        return NULL;
    }

    switch (step) {
    case JOBQ_STEP_EVENT:
        return begin_event_step(self, event);
    case JOBQ_STEP_JOB:
    case JOBQ_STEP_HOOK:
        return begin_job_step(self, step, job);
    default:
        return Py_BuildValue("(i)", step);
    }
}

PyObject *core_worker_next(core_worker *self, PyObject *Py_UNUSED(args))
{
    return next_step(self, jobq_worker_next);
}

/* Like next(), but returns (STEP_WAIT,) instead of blocking. */
PyObject *core_worker_poll(core_worker *self, PyObject *Py_UNUSED(args))
{
    return next_step(self, jobq_worker_poll);
}

/* Marks the current job as one that runs alongside others (async_concurrency). It stays valid
 * across later steps until it is settled, and the signal handler does not raise in it. */
PyObject *core_worker_mark_concurrent(core_worker *self, PyObject *Py_UNUSED(args))
{
    if (self->job) {
        core_job *job = (core_job *)self->job;
        job->concurrent = true;
        job->lock = &job->own_lock; /* the library gives it a separate connection */
    }
    Py_CLEAR(self->job);
    self->state->job = NULL;
    Py_RETURN_NONE;
}

/* settle(job) stores the decision for the current job or a concurrent one, and invalidates its
 * Job. */
PyObject *core_worker_settle(core_worker *self, PyObject *args)
{
    core_job *job;
    int rc = -1;
    if (!PyArg_ParseTuple(args, "O!:settle", self->state->job_type, &job) ||
        !core_job_check_not_ended(job)) {
        return NULL;
    }

    /* A thread that the handler started may still be in a database call for this job. Taking the
     * job's lock waits for that call. WORKER_CALL would not, since it locks nothing in a child. */
    const bool may_be_in_store_call = job->used_store || job->concurrent;
    if (!may_be_in_store_call) {
        WORKER_CALL(self, rc,
                    jobq_job_settle(job->job, job->decision.outcome, job->decision.delay_ms));
    } else if (core_lock_acquire(job->lock)) {
        WITHOUT_GIL(rc = jobq_job_settle(job->job, job->decision.outcome, job->decision.delay_ms));
        core_lock_release(job->lock);
    }
    if (job->concurrent) {
        core_job_detach(job);
    } else {
        clear_current_job(self);
    }
    return core_none_or_raise(self->state, rc);
}

/* Ends the worker's run and returns the exit code. In a child, it exits the process instead. */
PyObject *core_worker_finish(core_worker *self, PyObject *Py_UNUSED(args))
{
    int code = -1;
    clear_current_job(self);
    self->finishing = true;
    /* A server logs a connection that ends with its process. After an interruption, which
     * begin_exit reports, the connections are already cut off. */
    const bool ends_process = self->is_child && !jobq_worker_has_master_thread(self->worker);
    if (ends_process && !jobq_worker_begin_exit(self->worker)) {
        core_queues_disconnect(self->state);
    }
    WORKER_CALL(self, code, jobq_worker_finish(self->worker));
    return core_check(self->state, code) ? PyLong_FromLong(code) : NULL;
}
