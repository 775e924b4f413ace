/* SPDX-License-Identifier: MIT
 *
 * Exposes the worker's step API to Python and implements the fork hooks.
 *
 * The master holds the GIL only around forks and callbacks, so that the application's other threads
 * keep running. Children release the GIL during each step.
 */
#include "core.h"

#include <signal.h>

/* ---- fork and signal hooks ------------------------------------------------------------------- */

/* Lets other threads access the worker, and applies a stop() that arrived during startup. */
static void mark_started(core_worker *self)
{
    self->starting = false;
    if (self->stop_wanted) {
        self->stop_wanted = false;
        jobq_worker_stop(self->worker);
    }
}

static void prepare_pool(void *payload, char *client, size_t size)
{
    core_worker *self = payload;
    PyEval_RestoreThread(self->saved_thread);
    PyObject *module = PyImport_ImportModule("jobqueue._process");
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
static void before_fork(void *payload)
{
    core_worker *self = payload;
    PyEval_RestoreThread(self->saved_thread);
    mark_started(self);
    PyOS_BeforeFork();
}

static void after_fork_parent(void *payload)
{
    core_worker *self = payload;
    PyOS_AfterFork_Parent();
    self->saved_thread = PyEval_SaveThread();
}

static void after_fork_child(void *payload)
{
    core_worker *self = payload;
    PyOS_AfterFork_Child();
    self->saved_thread = NULL; /* the child keeps the GIL */
}

/* Runs in a signal handler. The interpreter later handles SIGURG in the main thread. */
static void interrupt(void *payload)
{
    (void)payload;
    PyErr_SetInterruptEx(SIGURG);
}

/* Only an inline worker holds the handle's lock during a step. */
static void idle_enter(void *payload)
{
    core_worker *self = payload;
    if (!self->in_pool) {
        core_queue_unlock_idle(self->queue, self->worker);
    }
}

static void idle_leave(void *payload)
{
    core_worker *self = payload;
    if (!self->in_pool) {
        core_queue_relock(self->queue);
    }
}

/* Runs a worker call without the GIL. In inline mode the handle is locked, except while idle. */
#define WORKER_CALL(self, result, call)                                         \
    do {                                                                        \
        const bool locked_ = !(self)->in_pool;                                  \
        if (!locked_ || core_queue_lock((self)->queue)) {                       \
            Py_BEGIN_ALLOW_THREADS result = (call);                             \
            Py_END_ALLOW_THREADS if (locked_) core_queue_unlock((self)->queue); \
        }                                                                       \
    } while (0)

bool core_run_hooks(core_worker *self)
{
    const jobq_worker_hooks hooks = {
        .size = sizeof(hooks),
        .payload = self,
        .prepare_pool = prepare_pool,
        .before_fork = before_fork,
        .after_fork_parent = after_fork_parent,
        .after_fork_child = after_fork_child,
        .interrupt = interrupt,
        .idle_enter = idle_enter,
        .idle_leave = idle_leave,
    };
    if (jobq_worker_set_hooks(self->worker, &hooks) < 0) {
        core_raise_last(self->state);
        return false;
    }
    return true;
}

/* ---- output ---------------------------------------------------------------------------------- */

/* Called by the library without the GIL. */
static void deliver_line(void *payload, const char *text, size_t n)
{
    core_worker *self = payload;
    PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *line = PyUnicode_DecodeUTF8(text, (Py_ssize_t)n, "replace");
    PyObject *unused = line ? PyObject_CallFunctionObjArgs(self->line, line, NULL) : NULL;
    if (!unused) {
        PyErr_WriteUnraisable(self->line);
    }
    Py_XDECREF(line);
    Py_XDECREF(unused);
    PyGILState_Release(gil);
}

/* Sets the output to a descriptor or a callable for each line. None restores the configured
 * output. */
PyObject *core_worker_output(core_worker *self, PyObject *value)
{
    int rc;
    if (PyLong_Check(value)) {
        rc = jobq_worker_set_output_fd(self->worker, (int)PyLong_AsLong(value));
    } else if (value == Py_None) {
        rc = jobq_worker_set_output_fd(self->worker, -1);
        Py_CLEAR(self->line);
    } else {
        Py_XDECREF(self->line);
        self->line = Py_NewRef(value);
        rc = jobq_worker_set_output_line(self->worker, deliver_line, self, NULL);
    }
    if (PyErr_Occurred() || rc < 0) {
        return PyErr_Occurred() ? NULL : core_raise_last(self->state);
    }
    Py_RETURN_NONE;
}

/* ---- starting -------------------------------------------------------------------------------- */

/* Reads the run's options from a dict, the console's capsule or None. The caller frees the result
 * if *own_out is set. */
static jobq_conf *read_overrides(core_state *state, PyObject *overrides, bool *own_out)
{
    *own_out = false;
    if (PyCapsule_IsValid(overrides, CORE_CONF_CAPSULE)) {
        return PyCapsule_GetPointer(overrides, CORE_CONF_CAPSULE);
    }
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    if (!conf) {
        core_raise_last(state);
    } else if (overrides != Py_None && !core_conf_all(state, conf, overrides)) {
        jobq_conf_free(conf);
        conf = NULL;
    }
    *own_out = conf != NULL;
    return conf;
}

static int start(core_worker *self, const core_names *names, const jobq_conf *overrides, bool one,
                 int *code_out)
{
    int role;
    if (!one) { /* a child must not inherit open connections */
        core_queues_disconnect(self->state);
        jobq_mask_process_title();
    }
    self->in_pool = self->finishing = self->stop_wanted = false;
    self->starting = true;
    self->saved_thread = PyEval_SaveThread();
    role = one ? jobq_worker_start_one(self->worker, names->names, names->count)
               : jobq_worker_start(self->worker, names->names, names->count, overrides, code_out);
    if (self->saved_thread) {
        PyThreadState *thread = self->saved_thread;
        self->saved_thread = NULL;
        PyEval_RestoreThread(thread);
    }
    mark_started(self);
    self->in_pool = !one && role == JOBQ_ROLE_CHILD;
    return one && role >= 0 ? JOBQ_ROLE_INLINE : role;
}

/* start(queues, over, one) -> (role, exit code) */
PyObject *core_worker_start(core_worker *self, PyObject *args)
{
    PyObject *queues, *overrides;
    core_names names;
    bool own;
    int one, code = 0, role = -1;
    if (!PyArg_ParseTuple(args, "OOp:start", &queues, &overrides, &one) ||
        !core_names_read(&names, queues, "queues")) {
        return NULL;
    }
    jobq_conf *conf = read_overrides(self->state, overrides, &own);
    if (conf) {
        role = start(self, &names, conf, one != 0, &code);
        if (role < 0) {
            core_raise_last(self->state);
        }
    }
    if (own) {
        jobq_conf_free(conf);
    }
    core_names_free(&names);
    return role < 0 ? NULL : Py_BuildValue("(ii)", role, code);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static PyObject *event_data(const jobq_event *event)
{
    const char *key, *text;
    double number;
    bool is_number;
    PyObject *data = PyDict_New();
    for (size_t i = 0; data && jobq_event_data(event, i, &key, &text, &number, &is_number); i++) {
        PyObject *value = !is_number                            ? core_text_or_none(text)
                          : number == (double)(long long)number ? PyLong_FromDouble(number)
                                                                : PyFloat_FromDouble(number);
        if (!core_add(data, key, value)) {
            Py_CLEAR(data);
        }
    }
    return data;
}

/* Creates the read-only Job of an event. An undecodable payload becomes None. */
static PyObject *event_job(core_worker *self, jobq_job *job)
{
    size_t n;
    int format;
    bool problem = false;
    if (!job) {
        Py_RETURN_NONE;
    }
    const void *body = jobq_job_body(job, &n, &format);
    PyObject *payload = core_decode(self->state, format, body, n, &problem);
    if (!payload && problem) {
        PyErr_Clear();
        payload = Py_NewRef(Py_None);
    }
    return payload ? core_job_make(self->queue, job, CORE_EVENT, payload) : NULL;
}

static PyObject *make_event_step(core_worker *self, const jobq_event *event)
{
    PyObject *job = event_job(self, jobq_event_job(event));
    PyObject *data = job ? event_data(event) : NULL;
    if (!data) {
        Py_XDECREF(job);
        return NULL;
    }
    if (job != Py_None) {
        self->job = Py_NewRef(job);
    }
    size_t n = 0;
    const char *queue = jobq_event_queue(event, &n);
    return Py_BuildValue("(isNz#N)", JOBQ_STEP_EVENT, jobq_event_name(event), job, queue,
                         (Py_ssize_t)n, data);
}

static void set_current_job(core_worker *self, PyObject *made, jobq_job *job)
{
    ((core_job *)made)->needs_lock = !self->in_pool;
    self->job = Py_NewRef(made);
    self->state->job = job;
    self->state->handle = self->in_pool ? NULL : self->queue;
    self->state->interrupt = JOBQ_INTERRUPT_NONE;
}

/* Returns (STEP_JOB, Job, handler index or -1, decoding error or None). */
static PyObject *make_job_step(core_worker *self, jobq_job *job)
{
    size_t n;
    int format;
    bool problem = false;
    const void *body = jobq_job_body(job, &n, &format);
    PyObject *payload = core_decode(self->state, format, body, n, &problem);
    PyObject *decode_error = payload ? Py_NewRef(Py_None) : core_exception_take();
    if (!payload) {
        payload = Py_NewRef(Py_None);
    }
    PyObject *made = decode_error ? core_job_make(self->queue, job, CORE_HANDLER, payload) : NULL;
    if (!made) {
        Py_XDECREF(decode_error);
        return NULL;
    }
    set_current_job(self, made, job);
    return Py_BuildValue("(iNiN)", JOBQ_STEP_JOB, made, jobq_worker_find(self->worker, job),
                         decode_error);
}

/* Returns (STEP_HOOK, the failure hook's own Job, handler index or -1, the dead job's JobInfo). */
static PyObject *make_hook_step(core_worker *self, jobq_job *job)
{
    const jobq_info *dead = jobq_worker_dead(self->worker);
    PyObject *info = dead ? core_info_make(self->state, dead) : core_text_or_none(NULL);
    PyObject *made =
        info ? core_job_make(self->queue, job, CORE_HANDLER, core_text_or_none(NULL)) : NULL;
    if (!made) {
        Py_XDECREF(info);
        return NULL;
    }
    set_current_job(self, made, job);
    return Py_BuildValue("(iNiN)", JOBQ_STEP_HOOK, made, jobq_worker_find(self->worker, job), info);
}

/* Invalidates the Job of the previous step. */
static void clear_current_job(core_worker *self)
{
    if (self->job) {
        core_job_detach((core_job *)self->job);
        Py_CLEAR(self->job);
    }
    self->state->job = NULL;
    self->state->handle = NULL;
}

static PyObject *make_step(core_worker *self, int step, jobq_job *job, jobq_event *event)
{
    if (PyErr_Occurred() || step < 0) {
        return PyErr_Occurred() ? NULL : core_raise_last(self->state);
    }
    switch (step) {
    case JOBQ_STEP_EVENT:
        return make_event_step(self, event);
    case JOBQ_STEP_JOB:
        return make_job_step(self, job);
    case JOBQ_STEP_HOOK:
        return make_hook_step(self, job);
    default:
        return Py_BuildValue("(i)", step);
    }
}

PyObject *core_worker_next(core_worker *self, PyObject *unused)
{
    jobq_job *job = NULL;
    jobq_event *event = NULL;
    int step = -1;
    (void)unused;
    clear_current_job(self);
    WORKER_CALL(self, step, jobq_worker_next(self->worker, &job, &event));
    return make_step(self, step, job, event);
}

/* ---- concurrent jobs ------------------------------------------------------------------------- */

/* Like next, but (STEP_WAIT,) instead of waiting. */
PyObject *core_worker_poll(core_worker *self, PyObject *unused)
{
    jobq_job *job = NULL;
    jobq_event *event = NULL;
    int step = -1;
    (void)unused;
    clear_current_job(self);
    WORKER_CALL(self, step, jobq_worker_poll(self->worker, &job, &event));
    return make_step(self, step, job, event);
}

/* Returns a descriptor that becomes readable when poll() should be called, or -1. */
PyObject *core_worker_fd(core_worker *self, PyObject *unused)
{
    (void)unused;
    return PyLong_FromLong(jobq_worker_fd(self->worker));
}

/* Marks the current job as concurrent. It stays valid across later steps until settle_job(), and
 * the signal handler does not raise in it. */
PyObject *core_worker_let_go(core_worker *self, PyObject *unused)
{
    (void)unused;
    if (self->job) {
        ((core_job *)self->job)->concurrent = true;
    }
    Py_CLEAR(self->job);
    self->state->job = NULL;
    Py_RETURN_NONE;
}

static core_job *require_concurrent(core_worker *self, PyObject *object)
{
    if (Py_TYPE(object) != self->state->job_type || !((core_job *)object)->concurrent ||
        !((core_job *)object)->job) {
        core_raise_logic("no job that runs beside others");
        return NULL;
    }
    return (core_job *)object;
}

/* Settling a job that used the queue's handle accesses that handle again. Even a child must then
 * lock it, because the handler's threads may still be using it. */
static int settle(core_worker *self, const core_job *object, jobq_job *job, int outcome,
                  int64_t delay_ms)
{
    int rc = -1;
    if (self->in_pool && object && object->used_store) {
        CORE_CALL(self->queue, rc, jobq_job_settle(job, (jobq_outcome)outcome, delay_ms));
    } else {
        WORKER_CALL(self, rc, jobq_job_settle(job, (jobq_outcome)outcome, delay_ms));
    }
    return rc;
}

static PyObject *none_or_raise(core_worker *self, int rc)
{
    if (rc < 0) {
        return PyErr_Occurred() ? NULL : core_raise_last(self->state);
    }
    Py_RETURN_NONE;
}

/* settle_job(Job, ending, delay in ms or -1) */
PyObject *core_worker_settle_job(core_worker *self, PyObject *args)
{
    int outcome, rc;
    long long delay_ms;
    PyObject *object;
    if (!PyArg_ParseTuple(args, "OiL:settle_job", &object, &outcome, &delay_ms)) {
        return NULL;
    }
    core_job *job = require_concurrent(self, object);
    if (!job) {
        return NULL;
    }
    rc = settle(self, job, job->job, outcome, delay_ms);
    core_job_detach(job);
    return none_or_raise(self, rc);
}

/* Returns the exception for a concurrent job's pending interrupt, once, and otherwise None. */
PyObject *core_worker_interrupted_job(core_worker *self, PyObject *object)
{
    core_job *job = require_concurrent(self, object);
    const int kind = job ? jobq_job_interrupted(job->job) : JOBQ_INTERRUPT_NONE;
    if (!job) {
        return NULL;
    }
    if (kind == JOBQ_INTERRUPT_NONE) {
        Py_RETURN_NONE;
    }
    job->interrupt = kind;
    core_raise_interrupt(self->state, kind, job->job);
    PyObject *error = core_exception_take();
    return error ? error : PyErr_NoMemory();
}

/* settle(outcome, delay in ms or -1): settles the current job. */
PyObject *core_worker_settle(core_worker *self, PyObject *args)
{
    int outcome, rc;
    long long delay_ms;
    jobq_job *job = self->state->job;
    if (!PyArg_ParseTuple(args, "iL:settle", &outcome, &delay_ms)) {
        return NULL;
    }
    if (!job) {
        return core_raise_logic("there is no job to settle");
    }
    rc = settle(self, (core_job *)self->job, job, outcome, delay_ms);
    clear_current_job(self);
    return none_or_raise(self, rc);
}

/* begin_exit() -> whether a job was interrupted in this child */
PyObject *core_worker_begin_exit(core_worker *self, PyObject *unused)
{
    (void)unused;
    return PyBool_FromLong(jobq_worker_begin_exit(self->worker));
}

/* is_spawned() -> whether this process is a child of a worker with preload=False */
PyObject *core_worker_is_spawned(core_worker *self, PyObject *unused)
{
    (void)self;
    (void)unused;
    return PyBool_FromLong(jobq_worker_is_spawned());
}

/* Returns the exit code. Does not return in a child. */
PyObject *core_worker_finish(core_worker *self, PyObject *unused)
{
    int code = -1;
    (void)unused;
    clear_current_job(self);
    self->finishing = true;
    WORKER_CALL(self, code, jobq_worker_finish(self->worker));
    if (PyErr_Occurred() || code < 0) {
        return PyErr_Occurred() ? NULL : core_raise_last(self->state);
    }
    return PyLong_FromLong(code);
}
