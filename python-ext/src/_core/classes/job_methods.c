/* SPDX-License-Identifier: MIT
 *
 * The native methods of Job and their docstrings. jobqueue/_job.py adds those that set the outcome.
 *
 * The methods whose names begin with an underscore are for the package's own Python code. The table
 * at the end documents the others.
 *
 * A handler may use its Job from several threads, but the library's connections are not
 * thread-safe. Calls that may use a connection therefore hold the job's lock, which is recursive.
 * Methods that query the store for a handler also set `used_store`. That makes the worker wait for
 * the lock before it settles the job (stores its outcome), in case such a call is still running.
 */
#include "classes/steps.h"
#include "classes/worker.h"
#include "codec/codec.h"

#include <jobqueue/sys/view.h>

/* Takes the job's lock if `lock` is set, then checks that the job has not ended. On failure it
 * raises and returns false, without the lock. */
static bool begin_call(core_job *self, bool lock)
{
    if (lock && !core_lock_acquire(self->lock)) {
        return false;
    }
    if (core_job_check_not_ended(self)) { /* it may have ended while we waited for the lock */
        return true;
    }
    if (lock) {
        core_lock_release(self->lock);
    }
    return false;
}

/* Runs `result = call` without the GIL (Python's global lock), and under the job's lock if
 * `take_lock` is true. If the job has ended, it raises instead and leaves `result` unchanged. */
#define JOB_CALL(job, take_lock, result, call)  \
    do {                                        \
        const bool locked_ = (take_lock);       \
        if (begin_call(job, locked_)) {         \
            WITHOUT_GIL(result = (call));       \
            if (locked_) {                      \
                core_lock_release((job)->lock); \
            }                                   \
        }                                       \
    } while (0)

#define CALL_LOCKED(job, result, call) JOB_CALL(job, true, result, call)

/* For calls such as progress(). In a worker's child process they use no connection, and so need no
 * lock. Elsewhere, as after Queue.reserve(), they use the Queue's connection (`needs_lock`). */
#define CALL_LOCKED_UNLESS_CHILD(job, result, call) JOB_CALL(job, (job)->needs_lock, result, call)

/* ---- results --------------------------------------------------------------------------------- */

/* Sets the job's result. Does nothing if the job is not retained after completion. */
static bool set_result(core_job *self, PyObject *value)
{
    if (value == Py_None || !jobq_job_is_kept(self->job)) {
        return true;
    }
    PyObject *bytes = core_encode_bytes(self->state, value, "result");
    const bool ok =
        bytes && core_check(self->state, jobq_job_set_result(self->job, JOBQ_FORMAT_MSGPACK,
                                                             PyBytes_AsString(bytes),
                                                             (size_t)PyBytes_Size(bytes)));
    Py_XDECREF(bytes);
    return ok;
}

/* Clears the pending exception, records its text in place of the job's result, and returns it. */
static PyObject *store_exception_as_result(core_job *self)
{
    PyObject *error = core_exception_take();
    PyObject *text = error ? PyObject_Str(error) : NULL;
    PyObject *bytes = text ? PyUnicode_AsEncodedString(text, "utf-8", "backslashreplace") : NULL;
    PyErr_Clear();
    jobq_job_set_result_error(self->job, bytes ? PyBytes_AsString(bytes) : "",
                              bytes ? (size_t)PyBytes_Size(bytes) : 0);
    Py_XDECREF(bytes);
    Py_XDECREF(text);
    return error;
}

/* _set_result(value, encode): records a handler's return value, converted by `encode` unless that
 * is None. Returns None, or the exception if the value cannot be stored. The job is still done in
 * that case, and readers of the result get the error. */
static PyObject *job_set_result(core_job *self, PyObject *args)
{
    PyObject *value, *encode;
    if (!PyArg_ParseTuple(args, "OO:_set_result", &value, &encode) ||
        !core_job_check_not_ended(self)) {
        return NULL;
    }

    PyObject *stored = encode != Py_None && jobq_job_is_kept(self->job)
                           ? PyObject_CallFunctionObjArgs(encode, value, NULL)
                           : Py_NewRef(value);
    const bool ok = stored && set_result(self, stored);
    Py_XDECREF(stored);
    if (ok) {
        Py_RETURN_NONE;
    }
    return store_exception_as_result(self);
}

/* ---- outcomes -------------------------------------------------------------------------------- */

/* _set_outcome(outcome, delay or None, result): settles a job from Queue.reserve() at once. In a
 * handler, it only notes the outcome, and the worker settles the job after the handler has
 * returned. */
static PyObject *job_set_outcome(core_job *self, PyObject *args)
{
    PyObject *delay, *result;
    int64_t delay_ms = -1; /* none was given */
    int outcome, rc = 0;
    if (!PyArg_ParseTuple(args, "iOO", &outcome, &delay, &result) ||
        (delay != Py_None && !core_read_duration(delay, "delay", &delay_ms)) ||
        !core_job_check_not_ended(self) || !set_result(self, result)) {
        return NULL;
    }
    if (self->kind == CORE_JOB_RESERVED) {
        CALL_LOCKED(self, rc, jobq_job_settle(self->job, (jobq_outcome)outcome, delay_ms));
    } else {
        jobq_job_record_outcome(self->job, (jobq_outcome)outcome, delay_ms);
    }

    self->lease_lost = rc == JOBQ_ELEASE;
    if (core_check(self->state, rc)) {
        Py_XDECREF(self->outcome);
        self->outcome = Py_BuildValue("(iL)", outcome, (long long)delay_ms);
    }
    return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}

/* _set_error(class, message, location, trace), each as bytes or None */
static PyObject *job_set_error(core_job *self, PyObject *args)
{
    const char *class, *message, *location, *trace;
    Py_ssize_t class_n, message_n, location_n, trace_n;
    if (!PyArg_ParseTuple(args, "z#z#z#z#", &class, &class_n, &message, &message_n, &location,
                          &location_n, &trace, &trace_n) ||
        !core_job_check_not_ended(self)) {
        return NULL;
    }
    jobq_job_set_error(self->job, class, (size_t)class_n, message, (size_t)message_n, location,
                       (size_t)location_n, trace, (size_t)trace_n);
    Py_RETURN_NONE;
}

/* ---- progress and statements ----------------------------------------------------------------- */

/* Raises and returns false if the job has ended, is the read-only job of an event, or came from
 * Queue.reserve() and has been settled. */
static bool require_active(core_job *self, const char *method)
{
    if (core_job_check_not_ended(self) && self->kind == CORE_JOB_EVENT) {
        PyErr_Format(PyExc_RuntimeError, "%s(): the job of an event is read-only", method);
    } else if (self->kind == CORE_JOB_RESERVED && self->outcome) {
        PyErr_Format(PyExc_RuntimeError, "%s(): the job has ended", method);
    }
    return !PyErr_Occurred();
}

/* _log(bytes) appends a message to the job's log. Calls must not overlap, which holding the GIL
 * ensures. */
static PyObject *job_log(core_job *self, PyObject *args)
{
    const char *message;
    Py_ssize_t n;
    if (!PyArg_ParseTuple(args, "y#", &message, &n)) {
        return NULL;
    }
    jobq_job_log(self->job, message, (size_t)n);
    return Py_NewRef(Py_None);
}

/* _add_hidden_value(bytes) names a value to mask in the job's errors and log. */
static PyObject *job_add_hidden_value(core_job *self, PyObject *args)
{
    const char *value;
    Py_ssize_t n;
    if (!PyArg_ParseTuple(args, "y#", &value, &n)) {
        return NULL;
    }
    return PyBool_FromLong(jobq_job_add_hidden_value(self->job, (jobq_slice){value, (size_t)n}));
}

/* _mask(bytes) returns the text with "***" in place of those values and of the secrets that the
 * application has decrypted. */
static PyObject *job_mask(core_job *self, PyObject *args)
{
    const char *text;
    Py_ssize_t n;
    if (!PyArg_ParseTuple(args, "y#", &text, &n)) {
        return NULL;
    }
    const jobq_slice masked = jobq_job_mask(self->job, (jobq_slice){text, (size_t)n});
    return PyBytes_FromStringAndSize(masked.p, (Py_ssize_t)masked.n);
}

/* _progress(percent, note or None) */
static PyObject *job_progress(core_job *self, PyObject *args)
{
    double percent;
    const char *note;
    Py_ssize_t n;
    int rc = 0;
    if (PyArg_ParseTuple(args, "dz#", &percent, &note, &n) && require_active(self, "progress")) {
        CALL_LOCKED_UNLESS_CHILD(self, rc, jobq_job_progress(self->job, percent, note, (size_t)n));
    }
    return core_none_or_raise(self->state, rc);
}

static PyObject *job_execute_fenced(core_job *self, PyObject *value)
{
    jobq_param result = {.type = JOBQ_PARAM_NULL};
    int rc = 0;
    PyObject *statement = core_encode_bytes(self->state, value, "statement");
    if (statement && require_active(self, "execute_fenced")) {
        const char *p = PyBytes_AsString(statement);
        const size_t n = (size_t)PyBytes_Size(statement);
        self->used_store = true;
        CALL_LOCKED(self, rc,
                    jobq_job_execute_encoded(self->job, JOBQ_FORMAT_MSGPACK, p, n, &result));
    }
    Py_XDECREF(statement);
    return core_check(self->state, rc) ? core_param_make(&result) : NULL;
}

/* _throttle(delay) pauses the jobs that have this job's group or, if it has none, its name. */
static PyObject *job_throttle(core_job *self, PyObject *delay)
{
    int64_t ms;
    int rc = 0;
    if (core_read_duration(delay, "delay", &ms) && require_active(self, "throttle")) {
        self->used_store = true;
        CALL_LOCKED(self, rc, jobq_job_throttle(self->job, ms));
    }
    return core_check(self->state, rc) ? Py_NewRef(Py_None) : NULL;
}

/* _revise((name, payload, options)) sets the payload and options of the job's retry. */
static PyObject *job_revise(core_job *self, PyObject *item)
{
    jobq_message *message = jobq_message_new();
    int rc = 0;
    if (core_message_fill_item(self->state, message, item) && require_active(self, "revise")) {
        CALL_LOCKED(self, rc, jobq_job_revise(self->job, message));
    }
    PyObject *none = core_none_or_raise(self->state, rc);
    jobq_message_free(message);
    return none;
}

/* _mark_timed_out() makes the history and the metrics show this attempt as a timeout. */
static PyObject *job_mark_timed_out(core_job *self, PyObject *Py_UNUSED(ignored))
{
    if (!require_active(self, "_mark_timed_out")) {
        return NULL;
    }
    jobq_job_mark_timed_out(self->job);
    Py_RETURN_NONE;
}

/* _done_statement(JOBQ_PLACEHOLDER_*, result) returns the (SQL, parameters) with which the
 * application completes the job inside its own transaction. */
static PyObject *job_done_statement(core_job *self, PyObject *args)
{
    PyObject *result;
    const jobq_statement *statement = NULL;
    int placeholders, rc = 0;
    if (!PyArg_ParseTuple(args, "iO", &placeholders, &result) ||
        !require_active(self, "done_statement") || !set_result(self, result)) {
        return NULL;
    }
    self->used_store = true;
    CALL_LOCKED(self, rc, jobq_job_done_statement(self->job, placeholders, &statement));
    return core_check(self->state, rc) ? core_statement_make(statement) : NULL;
}

static PyObject *job_fingerprint(core_job *self, PyObject *Py_UNUSED(args))
{
    return core_job_check_not_ended(self) ? core_str_or_none(jobq_job_fingerprint(self->job))
                                          : NULL;
}

/* ---- flows ----------------------------------------------------------------------------------- */

/* _result_of(key or None) returns the result of another job in this job's flow (its chain, batch or
 * graph). None means the previous job of a chain. */
static PyObject *job_result_of(core_job *self, PyObject *key_object)
{
    core_str_arg key = {.name = "key", .optional = true};
    jobq_flow_result result = {0};
    int rc = 0;
    /* `result` will point into a buffer that another thread's call would overwrite. So the lock is
     * taken here already, and held until the result is decoded. */
    if (!core_str_arg_read(key_object, &key) || !require_active(self, "result_of") ||
        !begin_call(self, /* lock */ true)) {
        return NULL;
    }
    self->used_store = true;
    CALL_LOCKED(self, rc, jobq_job_result_of(self->job, key.p, &result));
    PyObject *value = core_check(self->state, rc)
                          ? core_decode(self->state, result.format, result.body, result.n, NULL)
                          : NULL;
    core_lock_release(self->lock);
    return value;
}

/* _add_members(tuple of jobs) adds jobs to this job's flow. If the handler has a transaction open
 * on the store's database, they are added in that transaction, through a view: a Queue that uses
 * the application's connection. */
static PyObject *job_add_members(core_job *self, PyObject *items)
{
    const size_t count = (size_t)PyTuple_Size(items);
    jobq_message **messages =
        require_active(self, "add_members") ? core_messages_new(self->state, items) : NULL;
    if (!messages) {
        return NULL;
    }

    PyObject *get_view = self->queue->get_current_view;
    PyObject *view_or_none = get_view ? PyObject_CallNoArgs(get_view) : Py_NewRef(Py_None);
    core_queue *view = (core_queue *)view_or_none;
    int rc = 0;
    self->used_store = true;
    if (view_or_none == Py_None) {
        CALL_LOCKED(self, rc, jobq_job_add_members(self->job, messages, count));
    } else if (view_or_none && core_queue_lock(view)) {
        CALL_LOCKED(self, rc, jobq_view_add_members(view->queue, self->job, messages, count));
        core_queue_unlock(view);
    }

    PyObject *none = core_none_or_raise(self->state, rc);
    Py_XDECREF(view_or_none);
    core_messages_free(messages);
    return none;
}

/* ---- leases and cancellation ----------------------------------------------------------------- */

static PyObject *job_extend(core_job *self, PyObject *Py_UNUSED(args))
{
    int rc = 0;
    CALL_LOCKED_UNLESS_CHILD(self, rc, jobq_job_extend(self->job));
    return core_none_or_raise(self->state, rc);
}

static PyObject *job_keep_alive(core_job *self, PyObject *Py_UNUSED(args))
{
    int rc = 0;
    CALL_LOCKED_UNLESS_CHILD(self, rc, jobq_job_keep_alive(self->job));
    return core_none_or_raise(self->state, rc);
}

/* Returns 1 if the job was cancelled or its lease was lost, 0 if not, or -1 after raising. May
 * query the store, unless this is a worker's child process. */
static int poll_cancelled(core_job *self)
{
    bool cancelled = false;
    CALL_LOCKED_UNLESS_CHILD(self, cancelled, jobq_job_is_cancelled(self->job));
    return PyErr_Occurred() ? -1 : cancelled;
}

static PyObject *job_is_cancelled(core_job *self, PyObject *Py_UNUSED(args))
{
    const int cancelled = poll_cancelled(self);
    return cancelled < 0 ? NULL : PyBool_FromLong(cancelled);
}

static PyObject *job_is_stopping(core_job *self, PyObject *Py_UNUSED(args))
{
    return core_job_check_not_ended(self) ? PyBool_FromLong(jobq_job_is_stopping(self->job)) : NULL;
}

/* An interrupt is the worker's request to end a handler early, after a timeout or a forced stop. */
static PyObject *job_raise_if_interrupted(core_job *self, PyObject *Py_UNUSED(args))
{
    const int cancelled = poll_cancelled(self);
    if (cancelled < 0) {
        return NULL;
    }
    if (cancelled) {
        const char *code = jobq_job_is_lost(self->job) ? "lease_lost" : "cancelled";
        return core_raise(
            PyObject_CallFunction(core_imported(self->state, CORE_INTERRUPTION), "s", code));
    }

    /* A job that runs as one of several asyncio tasks keeps track of its own interrupt. */
    const int kind = self->concurrent ? jobq_job_interrupted(self->job) : JOBQ_INTERRUPT_NONE;
    if (kind != JOBQ_INTERRUPT_NONE) {
        self->interrupt = kind;
        return core_raise_interrupt(self->state, kind, self->job);
    }

    /* Other jobs run one at a time, so their interrupt is kept in the module's state. It applies to
     * this job only while its handler is running. */
    const bool is_in_handler =
        self->state->job == self->job && self->state->interruptible_depth > 0;
    if (is_in_handler && !core_interrupt_deliver(self->state)) {
        return NULL;
    }
    Py_RETURN_NONE;
}

static PyObject *job_age(core_job *self, PyObject *Py_UNUSED(args))
{
    return core_job_check_not_ended(self)
               ? PyFloat_FromDouble((double)jobq_job_get(self->job, JOBQ_JOB_AGE_MS) / 1000.0)
               : NULL;
}

static PyObject *job_remaining(core_job *self, PyObject *Py_UNUSED(args))
{
    if (!core_job_check_not_ended(self)) {
        return NULL;
    }
    const int64_t ms = jobq_job_get(self->job, JOBQ_JOB_REMAINING_MS);
    if (ms < 0) {
        Py_RETURN_NONE;
    }
    return PyFloat_FromDouble((double)ms / 1000.0);
}

/* ---- private methods for jobqueue/_attempt.py ------------------------------------------------ */

/* Returns the outcome to record instead of `value`. A handler that caught JobTimeout or JobStop has
 * not finished its work, so its job counts as timed out or stopped. */
static PyObject *job_resolve_outcome(core_job *self, PyObject *value)
{
    const long outcome = PyLong_AsLong(value);
    if (PyErr_Occurred() || !core_job_check_not_ended(self)) {
        return NULL;
    }
    return PyLong_FromLong(jobq_job_resolve_outcome(self->job, (jobq_outcome)outcome));
}

/* Declares that the job stopped cleanly after its interrupt, so its process can be reused. */
static PyObject *job_set_cooperative(core_job *self, PyObject *Py_UNUSED(args))
{
    jobq_job_set_cooperative(self->job);
    Py_RETURN_NONE;
}

/* ---- the method table ------------------------------------------------------------------------ */

PyMethodDef core_job_methods[] = {
    {"extend", METHOD(job_extend), METH_NOARGS,
     "extend($self, /)\n--\n\n"
     "Renews the lease of a job that runs inline (processes=0) or came from\n"
     "Queue.reserve(). In a pool it only checks the lease. Raises LeaseLost if it was lost."},
    {"keep_alive", METHOD(job_keep_alive), METH_NOARGS,
     "keep_alive($self, /)\n--\n\n"
     "Renews the lease of a job from Queue.reserve() in the background, until you first try\n"
     "to record its outcome or this object is freed. The jobs of a Queue share one thread and\n"
     "one extra connection. It has no effect in a handler. Raises LeaseLost if the lease was\n"
     "lost."},
    {"is_cancelled", METHOD(job_is_cancelled), METH_NOARGS,
     "is_cancelled($self, /)\n--\n\n"
     "Returns whether the job was cancelled or its lease was lost."},
    {"is_stopping", METHOD(job_is_stopping), METH_NOARGS,
     "is_stopping($self, /)\n--\n\n"
     "Returns whether the worker was asked to stop."},
    {"raise_if_interrupted", METHOD(job_raise_if_interrupted), METH_NOARGS,
     "raise_if_interrupted($self, /)\n--\n\n"
     "Raises LeaseLost if the lease was lost, JobTimeout after the timeout, and JobStop if the\n"
     "job was cancelled or the worker cannot wait for it. Call it regularly in long loops."},
    {"age", METHOD(job_age), METH_NOARGS,
     "age($self, /)\n--\n\n"
     "Returns the seconds since the job was first pushed, by the store's clock."},
    {"remaining", METHOD(job_remaining), METH_NOARGS,
     "remaining($self, /)\n--\n\n"
     "Returns the seconds until the timeout, or None if the job has no timeout."},
    {"execute_fenced", METHOD(job_execute_fenced), METH_O,
     "execute_fenced($self, statement, /)\n--\n\n"
     "Executes [Lua script, parameters] in Redis, atomically with a check that this attempt\n"
     "still owns the job. If it does not, raises LeaseLost and executes nothing. Other stores\n"
     "raise QueueError; use done_statement() there.\n\n"
     "Experimental: fenced statements may change in any release.\n\n"
     "Returns the script's result. "
     "Parameters can be None, bool, int, float, str or bytes."},
    {"fingerprint", METHOD(job_fingerprint), METH_NOARGS,
     "fingerprint($self, /)\n--\n\n"
     "Returns the hexadecimal SHA-256 of the name, version and payload, without the id."},
    {"is_suspended", METHOD(core_job_is_suspended), METH_NOARGS,
     "is_suspended($self, /)\n--\n\n"
     "Returns whether a step has suspended the job, which overrides any other outcome. Call\n"
     "release() on such a job if it came from Queue.reserve()."},
    {"is_undoing", METHOD(core_job_is_undoing), METH_NOARGS,
     "is_undoing($self, /)\n--\n\n"
     "Returns whether this run only serves to undo the job. Before the run's first step, it\n"
     "may read the store."},
    {"_commit", METHOD(core_job_commit), METH_NOARGS, NULL},
    {"_give_up", METHOD(core_job_give_up), METH_NOARGS, NULL},
    {"_suspend_to_undo", METHOD(core_job_suspend_to_undo), METH_VARARGS, NULL},
    {"_check_undos", METHOD(core_job_check_undos), METH_NOARGS, NULL},
    {"_step_begin", METHOD(core_job_step_begin), METH_VARARGS, NULL},
    {"_step_checkpoint", METHOD(core_job_step_checkpoint), METH_VARARGS, NULL},
    {"_step_done", METHOD(core_job_step_done), METH_VARARGS, NULL},
    {"_step_done_without_result", METHOD(core_job_step_done_without_result), METH_VARARGS, NULL},
    {"_reject_wait", METHOD(core_job_reject_wait), METH_VARARGS, NULL},
    {"_step_failed", METHOD(core_job_step_failed), METH_VARARGS, NULL},
    {"_steps_caught", METHOD(core_job_steps_caught), METH_O, NULL},
    {"_sleep", METHOD(core_job_sleep), METH_VARARGS, NULL},
    {"_wait_for", METHOD(core_job_wait_for), METH_VARARGS, NULL},
    {"_call", METHOD(core_job_call), METH_VARARGS, NULL},
    {"_set_result", METHOD(job_set_result), METH_VARARGS, NULL},
    {"_set_error", METHOD(job_set_error), METH_VARARGS, NULL},
    {"_resolve_outcome", METHOD(job_resolve_outcome), METH_O, NULL},
    {"_set_cooperative", METHOD(job_set_cooperative), METH_NOARGS, NULL},
    {"_set_outcome", METHOD(job_set_outcome), METH_VARARGS, NULL},
    {"_throttle", METHOD(job_throttle), METH_O, NULL},
    {"_revise", METHOD(job_revise), METH_O, NULL},
    {"_mark_timed_out", METHOD(job_mark_timed_out), METH_NOARGS, NULL},
    {"_add_hidden_value", METHOD(job_add_hidden_value), METH_VARARGS, NULL},
    {"_mask", METHOD(job_mask), METH_VARARGS, NULL},
    {"_log", METHOD(job_log), METH_VARARGS, NULL},
    {"_progress", METHOD(job_progress), METH_VARARGS, NULL},
    {"_done_statement", METHOD(job_done_statement), METH_VARARGS, NULL},
    {"_result_of", METHOD(job_result_of), METH_O, NULL},
    {"_add_members", METHOD(job_add_members), METH_O, NULL},
    {NULL, NULL, 0, NULL},
};
