/* SPDX-License-Identifier: MIT
 *
 * Starts a worker, implements its fork hooks and passes its steps to Python. A step is the next
 * thing to do: run a job, run the failure hook of a dead job, fire an event, wait or stop. After
 * running a job, Python settles it, which records its outcome.
 *
 * A worker runs either inline, in the calling process, or as a master process that forks children.
 * The master holds the GIL (Python's global lock) only around forks and callbacks, so that the
 * application's other threads keep running. Children release the GIL while they fetch a step.
 * PyEval_SaveThread() releases the GIL, and PyEval_RestoreThread() takes it back.
 */
#include "classes/worker.h"
#include "codec/codec.h"

#include <signal.h>

/* ---- fork and signal hooks ------------------------------------------------------------------- */

/* Clears `starting`, and passes on the requests that were made meanwhile. During startup, stop()
 * and restart() must not access the library's worker, so they only set a flag. */
static void finish_startup(core_worker *self)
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

/* Sets a callable that only the master calls: once before the first fork, and then from its loop.
 * It returns the seconds until the next call. None removes it. */
PyObject *core_worker_set_master_timer(core_worker *self, PyObject *callable)
{
    core_replace(&self->timer, callable);
    Py_RETURN_NONE;
}

/* Calls the timer's callable. Returns the milliseconds until the next call, or -1 if there is no
 * timer. */
static int64_t run_master_timer(void *user_data)
{
    core_worker *self = user_data;
    if (!self->timer) {
        return -1;
    }
    PyEval_RestoreThread(self->saved_thread);
    PyObject *result = PyObject_CallNoArgs(self->timer);
    double seconds = result ? PyFloat_AsDouble(result) : 0;
    if (PyErr_Occurred()) {
        PyErr_WriteUnraisable(self->timer);
        seconds = 1; /* the exception has been printed; try again in a second */
    }
    Py_XDECREF(result);
    core_queues_disconnect(self->state); /* a child must not inherit open connections */
    self->saved_thread = PyEval_SaveThread();
    return (int64_t)(seconds * 1000) + 1; /* rounds up, so that the call is never early */
}

/* Runs before the first fork. If the application has a database connection open, which children
 * must not share, writes the name of its library (such as "psycopg") to `client`. */
static void prepare_pool(void *user_data, char *client, size_t size)
{
    core_worker *self = user_data;
    run_master_timer(self); /* first, because it may open a connection */
    PyEval_RestoreThread(self->saved_thread);
    PyObject *module = PyImport_ImportModule("jobqueue._before_fork");
    PyObject *result = module ? PyObject_CallMethod(module, "prepare_pool", NULL) : NULL;
    const char *name = result ? PyUnicode_AsUTF8AndSize(result, NULL) : NULL;
    if (name) {
        PyOS_snprintf(client, size, "%s", name);
    } else {
        PyErr_WriteUnraisable(module);
    }
    Py_XDECREF(result);
    Py_XDECREF(module);
    self->saved_thread = PyEval_SaveThread();
}

/* In the master, jobq_worker_start() returns only when the pool ends, so the first fork marks the
 * end of startup. */
static void before_fork(void *user_data)
{
    core_worker *self = user_data;
    PyEval_RestoreThread(self->saved_thread);
    finish_startup(self);
    PyOS_BeforeFork();
}

static void after_fork_parent(void *user_data)
{
    core_worker *self = user_data;
    PyOS_AfterFork_Parent();
    self->saved_thread = PyEval_SaveThread();
}

static void after_fork_child(void *user_data)
{
    core_worker *self = user_data;
    PyOS_AfterFork_Child();
    self->saved_thread = NULL; /* the child keeps the GIL */
}

/* Called in a signal handler when the running job has timed out or must stop. It makes the
 * interpreter run its handler for SIGURG (interrupt.c) in the main thread, which raises in the
 * job. */
static void interrupt(void *user_data)
{
    (void)user_data;
    PyErr_SetInterruptEx(SIGURG);
}

/* The library calls these two around its waits for jobs. An inline worker holds the Queue's lock
 * while it fetches a step, and releases it here so that other threads can push. */
static void idle_enter(void *user_data)
{
    core_worker *self = user_data;
    if (!self->is_child) {
        core_queue_unlock_idle(self->queue, self->worker);
    }
}

static void idle_leave(void *user_data)
{
    core_worker *self = user_data;
    if (!self->is_child) {
        core_queue_relock(self->queue);
    }
}

/* Runs a worker call without the GIL. An inline worker locks its Queue, except while idle. */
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

bool core_worker_install_hooks(core_worker *self)
{
    const jobq_worker_hooks hooks = {
        .size = sizeof(hooks),
        .user_data = self,
        .prepare_pool = prepare_pool,
        .before_fork = before_fork,
        .after_fork_parent = after_fork_parent,
        .after_fork_child = after_fork_child,
        .interrupt = interrupt,
        .trace = core_trace_write,
        .idle_enter = idle_enter,
        .idle_leave = idle_leave,
        .master_timer = run_master_timer,
    };
    return core_check(self->state, jobq_worker_set_hooks(self->worker, &hooks));
}

/* ---- output ---------------------------------------------------------------------------------- */

/* Called by the library without the GIL. */
static void deliver_line(void *user_data, const char *string, size_t n)
{
    core_worker *self = user_data;
    PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *line = core_str(string, n);
    PyObject *unused = line ? PyObject_CallFunctionObjArgs(self->output, line, NULL) : NULL;
    if (!unused) {
        PyErr_WriteUnraisable(self->output);
    }
    Py_XDECREF(line);
    Py_XDECREF(unused);
    PyGILState_Release(gil);
}

/* Sets the output to a descriptor or a callable for each line. None restores the configured
 * output. */
PyObject *core_worker_set_output(core_worker *self, PyObject *value)
{
    int rc;
    if (PyLong_Check(value)) {
        rc = jobq_worker_set_output_fd(self->worker, (int)PyLong_AsLong(value));
    } else if (value == Py_None) {
        rc = jobq_worker_set_output_fd(self->worker, -1);
        Py_CLEAR(self->output);
    } else {
        core_replace(&self->output, value);
        rc = jobq_worker_set_output_line(self->worker, deliver_line, self, NULL);
    }
    return core_none_or_raise(self->state, rc);
}

/* ---- starting -------------------------------------------------------------------------------- */

/* Starts the worker. With `single_job`, it runs inline and ends after at most one job. Returns this
 * process's JOBQ_ROLE_*, or an error code. The master returns only when its pool has ended, with
 * the exit code in *code_out. */
static int start(core_worker *self, const core_names *names, const jobq_conf *overrides,
                 bool single_job, int *code_out)
{
    int role;
    if (!single_job) { /* a child must not inherit open connections */
        core_queues_disconnect(self->state);
        jobq_mask_process_title();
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
    finish_startup(self);
    self->is_child = !single_job && role == JOBQ_ROLE_CHILD;
    return single_job && role >= 0 ? JOBQ_ROLE_INLINE : role;
}

/* start(queues, overrides, single_job) -> (ROLE_*, exit code). The overrides are a dict of options
 * or a capsule (a wrapped C pointer) with the command line's options, which classes/console.c
 * owns. */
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

/* ---- steps ----------------------------------------------------------------------------------- */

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

/* Makes `job` the current job, which a timeout or a stop can interrupt. Returns (STEP_JOB, Job,
 * handler index or -1, decoding error or None). A failure hook runs as an internal job of its own:
 * (STEP_HOOK, that Job, handler index or -1, the dead job's JobInfo). */
static PyObject *begin_job_step(core_worker *self, int step, jobq_job *job)
{
    PyObject *detail = NULL;
    self->job =
        core_job_make(self->queue, job, CORE_JOB_HANDLER, step == JOBQ_STEP_JOB ? &detail : NULL);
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

/* Invalidates the Job of the previous step. */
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
        job->lock = &job->own_lock;
    }
    Py_CLEAR(self->job);
    self->state->job = NULL;
    Py_RETURN_NONE;
}

/* settle(job, outcome, delay in ms or -1) records the outcome of the current job or a concurrent
 * one, and invalidates its Job. With -1, a failed job uses its backoff. */
PyObject *core_worker_settle(core_worker *self, PyObject *args)
{
    core_job *job;
    int outcome, rc = -1;
    long long delay_ms;
    if (!PyArg_ParseTuple(args, "O!iL:settle", self->state->job_type, &job, &outcome, &delay_ms) ||
        !core_job_check_not_ended(job)) {
        return NULL;
    }

    /* WORKER_CALL takes no lock in a child process. If another thread may be making a store call
     * for this job, the job's lock is needed to wait for that call. */
    const bool may_be_in_store_call = job->used_store || job->concurrent;
    if (!may_be_in_store_call) {
        WORKER_CALL(self, rc, jobq_job_settle(job->job, (jobq_outcome)outcome, delay_ms));
    } else if (core_lock_acquire(job->lock)) {
        WITHOUT_GIL(rc = jobq_job_settle(job->job, (jobq_outcome)outcome, delay_ms));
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
    WORKER_CALL(self, code, jobq_worker_finish(self->worker));
    return core_check(self->state, code) ? PyLong_FromLong(code) : NULL;
}
