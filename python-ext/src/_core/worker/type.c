/* SPDX-License-Identifier: MIT
 *
 * The native type behind jobqueue/worker.py: handler registration, control and status. Most methods
 * only wrap the library function of the same name in jobqueue/sys/worker.h.
 */
#include "worker.h"

/* ---- the object ------------------------------------------------------------------------------ */

static core_queue *clone_or_share_queue(core_queue *queue)
{
    const bool can_clone = strcmp(jobq_queue_driver(queue->queue), "memory") != 0;
    return can_clone ? core_queue_clone(queue) : (core_queue *)Py_NewRef((PyObject *)queue);
}

static bool create_worker(core_worker *self, core_queue *queue, const jobq_conf *conf)
{
    int rc = -1;
    self->app_queue = (core_queue *)Py_NewRef((PyObject *)queue);
    self->queue = clone_or_share_queue(queue);
    if (!self->queue) {
        return false;
    }
    CORE_CALL(self->queue, rc, jobq_worker_new(self->queue->queue, conf, &self->worker));
    if (!core_check(self->state, rc)) {
        return false;
    }
    jobq_worker_set_failure_hooks(self->worker, /* runs_hooks */ true);
    return core_worker_install_hooks(self);
}

/* set_tested(True) moves the worker and its Queue to a memory store for JobTester.
 * set_tested(False) moves them back, and removes the test's handlers. */
static PyObject *worker_set_tested(core_worker *self, PyObject *is_tested)
{
    int rc = 0;
    CORE_CALL(self->app_queue, rc,
              jobq_queue_use_memory(self->app_queue->queue, is_tested == Py_True));
    core_queue *queue = core_check(self->state, rc) ? clone_or_share_queue(self->app_queue) : NULL;
    if (!queue) {
        return NULL;
    }
    core_queue *previous = self->queue;
    self->queue = queue;
    if (is_tested == Py_True) {
        jobq_worker_begin_test(self->worker, queue->queue);
    } else {
        jobq_worker_end_test(self->worker, queue->queue);
    }
    self->state->testers += is_tested == Py_True ? 1 : -1;
    Py_DECREF((PyObject *)previous);
    Py_RETURN_NONE;
}

/* Like Queue._administer(), on the worker's own connection. */
static PyObject *worker_administer(core_worker *self, PyObject *args)
{
    return core_queue_administer(self->queue, args);
}

/* Worker(queue, {option: value}) */
static PyObject *worker_new(PyTypeObject *type, PyObject *args, PyObject *Py_UNUSED(kwargs))
{
    core_state *state = PyType_GetModuleState(type);
    PyObject *queue, *options;
    if (!PyArg_ParseTuple(args, "OO!:Worker", &queue, &PyDict_Type, &options)) {
        return NULL;
    }
    if (!PyObject_TypeCheck(queue, state->queue_type)) {
        core_reject_type("queue", queue, "a jobqueue.Queue");
        return NULL;
    }
    if (!core_queue_check_initialized((core_queue *)queue)) {
        return NULL;
    }

    jobq_conf *conf = core_conf_make(state, JOBQ_SCOPE_WORKER, options);
    core_worker *self = conf ? (core_worker *)PyType_GenericAlloc(type, 0) : NULL;
    if (self) {
        self->state = state;
        self->module = Py_NewRef(PyType_GetModule(type));
        if (!create_worker(self, (core_queue *)queue, conf)) {
            Py_CLEAR(self);
        }
    }
    jobq_conf_free(conf);
    return (PyObject *)self;
}

static int worker_traverse(core_worker *self, visitproc visit, void *arg)
{
    Py_VISIT(Py_TYPE((PyObject *)self));
    Py_VISIT(self->module);
    Py_VISIT((PyObject *)self->queue);
    Py_VISIT((PyObject *)self->app_queue);
    Py_VISIT(self->output);
    Py_VISIT(self->timer);
    Py_VISIT(self->job);
    return 0;
}

static int worker_clear(core_worker *self)
{
    Py_CLEAR(self->job);
    return 0;
}

/* Frees the library's worker first, because it may still call `output` while it is freed. */
static void worker_dealloc(core_worker *self)
{
    PyTypeObject *type = Py_TYPE((PyObject *)self);
    PyObject_GC_UnTrack(self);
    if (self->worker) { /* also ends an unfinished inline run */
        CORE_RUN(self->queue, jobq_worker_free(self->worker));
    }
    worker_clear(self);
    Py_XDECREF(self->output);
    Py_XDECREF(self->timer);
    Py_XDECREF((PyObject *)self->queue);
    Py_XDECREF((PyObject *)self->app_queue);
    Py_XDECREF(self->module);
    PyObject_GC_Del(self);
    Py_DECREF(type);
}

/* ---- handlers -------------------------------------------------------------------------------- */

/* handle(name, version, {option: value}) registers a handler. Python keeps the function, and the
 * library refers to it by its index in the order of registration. */
static PyObject *worker_handle(core_worker *self, PyObject *args)
{
    core_str_arg name = {.name = "name"};
    core_int_arg version = {.name = "version", .value = 1};
    PyObject *options;
    if (!PyArg_ParseTuple(args, "O&O&O!:handle", core_str_arg_read, &name, core_int_arg_read,
                          &version, &PyDict_Type, &options)) {
        return NULL;
    }

    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_HANDLER, options);
    const int rc =
        conf ? jobq_worker_handle(self->worker, name.p, name.n, version.value, conf) : -1;
    PyObject *result = core_none_or_raise(self->state, rc);
    jobq_conf_free(conf);
    return result;
}

/* describe_handler(queue or None, group or None, track, has_cost) */
static PyObject *worker_describe_handler(core_worker *self, PyObject *args)
{
    const char *queue, *group;
    int track, has_cost;
    if (!PyArg_ParseTuple(args, "zzpp:describe_handler", &queue, &group, &track, &has_cost)) {
        return NULL;
    }
    jobq_worker_describe_handler(self->worker, queue, group, track, has_cost);
    Py_RETURN_NONE;
}

/* limit(queue, group, name, tag, arg, note, {option: value}) */
static PyObject *worker_limit(core_worker *self, PyObject *args)
{
    const char *queue, *note;
    jobq_selector jobs = {0};
    PyObject *options;
    if (!PyArg_ParseTuple(args, "szzzzzO!:limit", &queue, &jobs.group, &jobs.name, &jobs.tag,
                          &jobs.arg, &note, &PyDict_Type, &options)) {
        return NULL;
    }

    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_LIMIT, options);
    const int rc = conf ? jobq_worker_limit(self->worker, "from the Python worker", queue,
                                            strlen(queue), jobs, conf, note)
                        : -1;
    PyObject *result = core_none_or_raise(self->state, rc);
    jobq_conf_free(conf);
    return result;
}

static PyObject *worker_enable_resolver(core_worker *self, PyObject *Py_UNUSED(args))
{
    jobq_worker_set_resolver(self->worker, true);
    jobq_worker_expect_resolved_options(self->worker);
    Py_RETURN_NONE;
}

/* set_resolved_options({option: value}) reports the options of the handler that the application's
 * resolver callback returned for the current job. Returns False if the job was delivered with other
 * options, such as the default timeout, and must be requeued instead of run. */
static PyObject *worker_set_resolved_options(core_worker *self, PyObject *options)
{
    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_HANDLER, options);
    const int rc =
        conf ? jobq_worker_set_resolved_options(self->worker, self->state->job, conf) : -1;
    const bool ok = core_check(self->state, rc);
    jobq_conf_free(conf);
    return ok ? PyBool_FromLong(rc == 0) : NULL;
}

/* Returns the OUTCOME_* for a job of this name that has no handler: either its name or only its
 * version is unknown. */
static PyObject *worker_missing_handler_outcome(core_worker *self, PyObject *job_name)
{
    jobq_slice name;
    name.p = core_read_utf8(job_name, "name", &name.n);
    return name.p ? PyLong_FromLong(jobq_worker_missing_handler_outcome(self->worker, name)) : NULL;
}

static PyObject *worker_listen(core_worker *self, PyObject *event)
{
    const char *name = core_read_cstring(event, "event");
    return name ? core_none_or_raise(self->state, jobq_worker_listen(self->worker, name)) : NULL;
}

/* ---- control --------------------------------------------------------------------------------- */

/* Asks the worker to replace this child process. If the child dies before the job ends, the job's
 * error includes `reason`. */
static PyObject *worker_retire(core_worker *self, PyObject *reason)
{
    size_t n = 0;
    const char *p = core_read_utf8(reason, "reason", &n);
    jobq_worker_retire(self->worker, p, n);
    return p ? Py_NewRef(Py_None) : NULL;
}

static PyObject *worker_abandon_connection(core_worker *self, PyObject *Py_UNUSED(args))
{
    jobq_worker_abandon_connection(self->worker);
    Py_RETURN_NONE;
}

static PyObject *worker_reset_signals(core_worker *self, PyObject *Py_UNUSED(args))
{
    jobq_worker_reset_signals(self->worker);
    Py_RETURN_NONE;
}

static PyObject *worker_veto(core_worker *self, PyObject *Py_UNUSED(args))
{
    jobq_worker_veto(self->worker);
    Py_RETURN_NONE;
}

/* back_off(cause as bytes) makes this process wait before it takes jobs, after a listener failed.
 * Returns True for the first failure of an outage. */
static PyObject *worker_back_off(core_worker *self, PyObject *cause)
{
    const char *text = PyBytes_AsString(cause);
    return text ? PyBool_FromLong(jobq_worker_back_off(self->worker, text)) : NULL;
}

static PyObject *worker_remove_timeout(core_worker *self, PyObject *Py_UNUSED(args))
{
    jobq_worker_remove_timeout(self->worker);
    Py_RETURN_NONE;
}

static PyObject *worker_extend_grace(core_worker *self, PyObject *Py_UNUSED(args))
{
    jobq_worker_extend_grace(self->worker);
    Py_RETURN_NONE;
}

static PyObject *worker_set_alarm(core_worker *self, PyObject *args)
{
    int number;
    long long delay_ms;
    if (!PyArg_ParseTuple(args, "iL:set_alarm", &number, &delay_ms) ||
        !core_check(self->state, jobq_worker_set_alarm(self->worker, number, delay_ms))) {
        return NULL;
    }
    Py_RETURN_NONE;
}

/* set_argument(index, value as bytes) */
static PyObject *worker_set_argument(core_worker *Py_UNUSED(self), PyObject *args)
{
    unsigned index;
    const char *value;
    if (!PyArg_ParseTuple(args, "Iy:set_argument", &index, &value)) {
        return NULL;
    }
    jobq_worker_set_argument(index, value);
    Py_RETURN_NONE;
}

static PyObject *worker_postpone_forks(core_worker *self, PyObject *is_postponed)
{
    jobq_worker_postpone_forks(self->worker, is_postponed == Py_True);
    Py_RETURN_NONE;
}

static PyObject *worker_take_over_forced_stop(core_worker *self, PyObject *Py_UNUSED(args))
{
    jobq_worker_take_over_forced_stop(self->worker);
    Py_RETURN_NONE;
}

static PyObject *worker_use_framework_log(core_worker *self, PyObject *Py_UNUSED(args))
{
    jobq_worker_use_framework_log(self->worker);
    Py_RETURN_NONE;
}

static PyObject *worker_force_stop(core_worker *self, PyObject *Py_UNUSED(args))
{
    if (!self->starting && !self->finishing) { /* otherwise no job is running */
        jobq_worker_force_stop(self->worker);
    }
    Py_RETURN_NONE;
}

/* Announces that this child is about to exit. Returns whether a job was interrupted in it. */
static PyObject *worker_begin_exit(core_worker *self, PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(jobq_worker_begin_exit(self->worker));
}

/* ---- status ---------------------------------------------------------------------------------- */

/* Returns whether application code is running through call(). */
static PyObject *worker_is_in_call(core_worker *self, PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(self->state->interruptible_depth > 0);
}

static PyObject *worker_ready(core_worker *self, PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(!self->starting && jobq_worker_ready(self->worker));
}

static PyObject *worker_id(core_worker *self, PyObject *Py_UNUSED(args))
{
    return core_str_or_none(jobq_worker_id(self->worker));
}

/* Returns the worker's i-th counter plus that of the application's Queue, which counts pushes.
 * While the worker is starting and must not be used, its Queue's counter stands in for it. */
static int64_t counter_entry(const void *source, size_t i, const char **name)
{
    const core_worker *self = source;
    const int64_t from_worker = self->starting ? jobq_queue_counter(self->queue->queue, i, name)
                                               : jobq_worker_counter(self->worker, i, name);
    const int64_t from_queue =
        self->app_queue == self->queue ? 0 : jobq_queue_counter(self->app_queue->queue, i, NULL);
    const char *suffix = *name ? strrchr(*name, '_') : NULL;
    if (suffix && strcmp(suffix, "_ms") == 0) { /* durations are not summed */
        return from_worker ? from_worker : from_queue;
    }
    return from_worker + from_queue;
}

static PyObject *worker_counters(core_worker *self, PyObject *Py_UNUSED(args))
{
    return core_counters_make(counter_entry, self);
}

/* Returns (stop reason, number of jobs run) after a run has ended. */
static PyObject *worker_stop_summary(core_worker *self, PyObject *Py_UNUSED(args))
{
    const char *reason = jobq_worker_stop_reason(self->worker);
    return Py_BuildValue("(sL)", reason ? reason : "",
                         (long long)jobq_worker_jobs_run(self->worker));
}

static PyObject *worker_count_stop_signals(core_worker *self, PyObject *args)
{
    int number;
    if (!PyArg_ParseTuple(args, "i:count_stop_signals", &number)) {
        return NULL;
    }
    return PyLong_FromLong(jobq_worker_count_stop_signals(self->worker, number));
}

/* Returns (running, ended) in a pool's master, and otherwise None. */
static PyObject *worker_count_pool_jobs(core_worker *self, PyObject *Py_UNUSED(args))
{
    const long long running = jobq_worker_jobs_running(self->worker);
    if (running < 0) {
        Py_RETURN_NONE;
    }
    return Py_BuildValue("LL", running, (long long)jobq_worker_jobs_run(self->worker));
}

static PyObject *worker_has_master_thread(core_worker *self, PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(jobq_worker_has_master_thread(self->worker));
}

static PyObject *worker_is_replaced(core_worker *self, PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(jobq_worker_is_replaced(self->worker));
}

static PyObject *worker_name(core_worker *self, PyObject *Py_UNUSED(args))
{
    return core_str_or_none(jobq_worker_name(self->worker));
}

/* Returns whether a job was interrupted in this process, which therefore cannot be reused. */
static PyObject *worker_needs_restart(core_worker *self, PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(jobq_worker_is_interrupted(self->worker));
}

static PyObject *worker_is_spawned(core_worker *Py_UNUSED(self), PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(jobq_worker_is_spawned());
}

static PyObject *worker_is_supervised(core_worker *Py_UNUSED(self), PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(jobq_worker_is_supervised());
}

/* Returns a descriptor that becomes readable when poll() should be called, or -1. */
static PyObject *worker_fd(core_worker *self, PyObject *Py_UNUSED(args))
{
    return PyLong_FromLong(jobq_worker_fd(self->worker));
}

/* ---- the type -------------------------------------------------------------------------------- */

static PyMethodDef methods[] = {
    /* Setup */
    {"configure", METHOD(core_worker_configure), METH_O, NULL},
    {"_administer", METHOD(worker_administer), METH_VARARGS, NULL},
    {"schedule", METHOD(core_worker_schedule), METH_VARARGS, NULL},
    {"limit", METHOD(worker_limit), METH_VARARGS, NULL},
    {"store_schedules", METHOD(core_worker_store_schedules), METH_NOARGS, NULL},
    {"use_framework_log", METHOD(worker_use_framework_log), METH_NOARGS, NULL},
    {"set_output", METHOD(core_worker_set_output), METH_O, NULL},
    {"set_master_timer", METHOD(core_worker_set_master_timer), METH_O, NULL},
    {"set_trace_source", METHOD(core_worker_set_trace_source), METH_VARARGS, NULL},
    {"set_tested", METHOD(worker_set_tested), METH_O, NULL},

    /* Handlers */
    {"handle", METHOD(worker_handle), METH_VARARGS, NULL},
    {"describe_handler", METHOD(worker_describe_handler), METH_VARARGS, NULL},
    {"enable_resolver", METHOD(worker_enable_resolver), METH_NOARGS, NULL},
    {"set_resolved_options", METHOD(worker_set_resolved_options), METH_O, NULL},
    {"missing_handler_outcome", METHOD(worker_missing_handler_outcome), METH_O, NULL},
    {"listen", METHOD(worker_listen), METH_O, NULL},

    /* The worker's loop, in the order of use */
    {"start", METHOD(core_worker_start), METH_VARARGS, NULL},
    {"next", METHOD(core_worker_next), METH_NOARGS, NULL},
    {"poll", METHOD(core_worker_poll), METH_NOARGS, NULL},
    {"mark_concurrent", METHOD(core_worker_mark_concurrent), METH_NOARGS, NULL},
    {"call", METHOD(core_worker_call), METH_FASTCALL, NULL},
    {"settle", METHOD(core_worker_settle), METH_VARARGS, NULL},
    {"finish", METHOD(core_worker_finish), METH_NOARGS, NULL},

    /* Timeouts and forced stops of a job */
    {"set_cancel_callback", METHOD(core_worker_set_cancel_callback), METH_O, NULL},
    {"received_interrupt", METHOD(core_worker_received_interrupt), METH_NOARGS, NULL},
    {"poll_interrupt", METHOD(core_worker_poll_interrupt), METH_VARARGS, NULL},

    /* Control */
    {"stop", METHOD(core_worker_stop), METH_NOARGS, NULL},
    {"restart", METHOD(core_worker_restart), METH_NOARGS, NULL},
    {"retire", METHOD(worker_retire), METH_O, NULL},
    {"abandon_connection", METHOD(worker_abandon_connection), METH_NOARGS, NULL},
    {"reset_signals", METHOD(worker_reset_signals), METH_NOARGS, NULL},
    {"veto", METHOD(worker_veto), METH_NOARGS, NULL},
    {"back_off", METHOD(worker_back_off), METH_O, NULL},
    {"remove_timeout", METHOD(worker_remove_timeout), METH_NOARGS, NULL},
    {"extend_grace", METHOD(worker_extend_grace), METH_NOARGS, NULL},
    {"set_argument", METHOD(worker_set_argument), METH_VARARGS, NULL},
    {"set_alarm", METHOD(worker_set_alarm), METH_VARARGS, NULL},
    {"postpone_forks", METHOD(worker_postpone_forks), METH_O, NULL},
    {"take_over_forced_stop", METHOD(worker_take_over_forced_stop), METH_NOARGS, NULL},
    {"force_stop", METHOD(worker_force_stop), METH_NOARGS, NULL},
    {"begin_exit", METHOD(worker_begin_exit), METH_NOARGS, NULL},

    /* Status */
    {"is_in_call", METHOD(worker_is_in_call), METH_NOARGS, NULL},
    {"ready", METHOD(worker_ready), METH_NOARGS, NULL},
    {"id", METHOD(worker_id), METH_NOARGS, NULL},
    {"counters", METHOD(worker_counters), METH_NOARGS, NULL},
    {"stop_summary", METHOD(worker_stop_summary), METH_NOARGS, NULL},
    {"count_stop_signals", METHOD(worker_count_stop_signals), METH_VARARGS, NULL},
    {"count_pool_jobs", METHOD(worker_count_pool_jobs), METH_NOARGS, NULL},
    {"has_master_thread", METHOD(worker_has_master_thread), METH_NOARGS, NULL},
    {"is_replaced", METHOD(worker_is_replaced), METH_NOARGS, NULL},
    {"name", METHOD(worker_name), METH_NOARGS, NULL},
    {"needs_restart", METHOD(worker_needs_restart), METH_NOARGS, NULL},
    {"is_supervised", METHOD(worker_is_supervised), METH_NOARGS, NULL},
    {"is_spawned", METHOD(worker_is_spawned), METH_NOARGS, NULL},
    {"fd", METHOD(worker_fd), METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_doc, "The native part of jobqueue.Worker; not for direct use."},
    {Py_tp_new, worker_new},
    {Py_tp_traverse, worker_traverse},
    {Py_tp_clear, worker_clear},
    {Py_tp_dealloc, worker_dealloc},
    {Py_tp_methods, methods},
    {0, NULL},
};

PyType_Spec core_worker_spec = {
    .name = "jobqueue._core.Worker",
    .basicsize = sizeof(core_worker),
    .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC,
    .slots = slots,
};
