/* SPDX-License-Identifier: MIT
 *
 * The methods of Job and their docstrings.
 *
 * The handle is the library connection of the job's Queue. An interrupt is a timeout or a hard
 * stop. A delay of -1 means that none was given.
 */
#include "classes/flows.h"
#include "classes/steps.h"
#include "classes/worker.h"
#include "codec/codec.h"

#include <jobqueue/sys/view.h>

/* Locks the handle if `lock` is set, then checks that the job has not ended. */
static bool begin_call(core_job *self, bool lock)
{
    if (lock && !core_queue_lock(self->queue)) {
        return false;
    }
    if (core_job_check_not_ended(self)) { /* it may have ended while we waited for the handle */
        return true;
    }
    if (lock) {
        core_queue_unlock(self->queue);
    }
    return false;
}

/* CORE_CALL for a job. Locks the handle only if `always_lock` or job->needs_lock is set. Raises if
 * the job has ended. */
#define JOB_CALL(job, always_lock, result, call)                               \
    do {                                                                       \
        const bool locked_ = (always_lock) || (job)->needs_lock;               \
        if (begin_call(job, locked_)) {                                        \
            Py_BEGIN_ALLOW_THREADS result = (call);                            \
            Py_END_ALLOW_THREADS if (locked_) core_queue_unlock((job)->queue); \
        }                                                                      \
    } while (0)

/* Raises and returns false if the job has ended or is the read-only job of an event. */
static bool require_writable(core_job *self, const char *method)
{
    if (!core_job_check_not_ended(self)) {
        return false;
    }
    if (self->kind == CORE_JOB_EVENT) {
        PyErr_Format(PyExc_RuntimeError, "%s(): the job of an event is read-only", method);
    }
    return self->kind != CORE_JOB_EVENT;
}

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
    PyObject *error = core_exception_take();
    if (error) {
        PyObject *bytes = core_str_bytes(error);
        PyErr_Clear();
        jobq_job_set_result_error(self->job, bytes ? PyBytes_AsString(bytes) : "",
                                  bytes ? (size_t)PyBytes_Size(bytes) : 0);
        Py_XDECREF(bytes);
    }
    return error;
}

/* ---- outcomes -------------------------------------------------------------------------------- */

/* Raises and returns false unless the job's outcome can still be set. */
static bool require_no_outcome(core_job *self, const char *method)
{
    if (!require_writable(self, method)) {
        return false;
    }
    if (self->lease_lost) {
        core_raise_lease_lost(self->state);
        return false;
    }
    if (self->has_outcome) {
        PyErr_Format(PyExc_RuntimeError, "%s(): the job's outcome is already set (%s)", method,
                     jobq_outcome_name(self->outcome));
        return false;
    }
    return true;
}

/* Settles a job from Queue.reserve() immediately. In a handler, only records the outcome. */
static PyObject *set_outcome(core_job *self, jobq_outcome outcome, int64_t delay_ms)
{
    int rc = 0;
    if (self->kind == CORE_JOB_RESERVED) {
        JOB_CALL(self, /* always_lock */ true, rc, jobq_job_settle(self->job, outcome, delay_ms));
    } else {
        jobq_job_record_outcome(self->job, outcome, delay_ms);
    }
    self->lease_lost = rc < 0 && jobq_error_code(jobq_error_last()) == JOBQ_ELEASE;
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    self->has_outcome = true;
    self->outcome = outcome;
    self->delay_ms = delay_ms;
    Py_RETURN_NONE;
}

static bool record_error(core_job *self, PyObject *error)
{
    enum { CLASS, MESSAGE, LOCATION, TRACE, PARTS };
    const char *p[PARTS];
    size_t n[PARTS];
    PyObject *parts = PyUnicode_Check(error)
                          ? Py_BuildValue("(sOss)", "", error, "", "")
                          : PyObject_CallFunctionObjArgs(
                                core_imported(self->state, CORE_DESCRIBE_ERROR), error, NULL);
    if (!parts) {
        return false;
    }
    for (Py_ssize_t i = 0; i < PARTS; i++) {
        PyObject *bytes = core_str_bytes(PyTuple_GetItem(parts, i));
        if (!bytes || PyTuple_SetItem(parts, i, bytes) < 0) { /* the tuple keeps the bytes alive */
            Py_DECREF(parts);
            return false;
        }
        n[i] = (size_t)PyBytes_Size(bytes);
        p[i] = n[i] || i == MESSAGE ? PyBytes_AsString(bytes) : NULL;
    }
    jobq_job_set_error(self->job, p[CLASS], n[CLASS], p[MESSAGE], n[MESSAGE], p[LOCATION],
                       n[LOCATION], p[TRACE], n[TRACE]);
    Py_DECREF(parts);
    return true;
}

static PyObject *job_set_error(core_job *self, PyObject *error)
{
    if (!core_job_check_not_ended(self) || !record_error(self, error)) {
        return NULL;
    }
    Py_RETURN_NONE;
}

static PyObject *job_release(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"delay", "error", NULL};
    PyObject *delay = NULL, *error = Py_None;
    int64_t ms = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O$O:release", keys, &delay, &error) ||
        (delay && !core_read_duration(delay, "delay", &ms))) {
        return NULL;
    }
    const bool failed = error != Py_None;
    if (failed && !PyExceptionInstance_Check(error)) {
        return PyErr_Format(PyExc_TypeError,
                            "release(): error must be an exception or None, got %R", error);
    }
    if (!require_no_outcome(self, "release") || (failed && !record_error(self, error))) {
        return NULL;
    }
    return set_outcome(self, failed ? JOBQ_OUTCOME_FAILED : JOBQ_OUTCOME_RELEASED, ms);
}

static PyObject *job_fail(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"reason", NULL};
    PyObject *reason;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O:fail", keys, &reason)) {
        return NULL;
    }
    if (!PyUnicode_Check(reason) && !PyExceptionInstance_Check(reason)) {
        return PyErr_Format(PyExc_TypeError, "fail(): reason must be a string or an exception");
    }
    if (!require_no_outcome(self, "fail") || !record_error(self, reason)) {
        return NULL;
    }
    return set_outcome(self, JOBQ_OUTCOME_FAILED_BY_HANDLER, -1);
}

static PyObject *job_delete(core_job *self, PyObject *Py_UNUSED(args))
{
    return require_no_outcome(self, "delete") ? set_outcome(self, JOBQ_OUTCOME_DONE, -1) : NULL;
}

static bool require_reserved(core_job *self, const char *method)
{
    if (!require_no_outcome(self, method)) {
        return false;
    }
    if (self->kind != CORE_JOB_RESERVED) {
        PyErr_Format(PyExc_RuntimeError,
                     "%s() is only available for jobs from Queue.reserve(); in a handler, return, "
                     "raise, or call release(), fail() or delete()",
                     method);
        return false;
    }
    return true;
}

static PyObject *job_done(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"result", NULL};
    PyObject *result = Py_None;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O:done", keys, &result) ||
        !require_reserved(self, "done") || !set_result(self, result)) {
        return NULL;
    }
    return set_outcome(self, JOBQ_OUTCOME_DONE, -1);
}

static PyObject *job_retry(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"delay", "error", NULL};
    PyObject *delay = Py_None, *error = Py_None;
    int64_t ms = -1;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|OO:retry", keys, &delay, &error) ||
        (delay != Py_None && !core_read_duration(delay, "delay", &ms))) {
        return NULL;
    }
    if (error != Py_None && !PyExceptionInstance_Check(error)) {
        return PyErr_Format(PyExc_TypeError, "retry(): error must be an exception or None");
    }
    if (!require_reserved(self, "retry") || (error != Py_None && !record_error(self, error))) {
        return NULL;
    }
    return set_outcome(self, JOBQ_OUTCOME_FAILED, ms);
}

/* ---- progress and statements ----------------------------------------------------------------- */

/* Like require_writable(), but also rejects a job from Queue.reserve() that has been settled. */
static bool require_active(core_job *self, const char *method)
{
    if (!require_writable(self, method)) {
        return false;
    }
    if (self->kind == CORE_JOB_RESERVED && self->has_outcome) {
        PyErr_Format(PyExc_RuntimeError, "%s(): the job has ended", method);
        return false;
    }
    return true;
}

static PyObject *job_progress(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"percent", "note", NULL};
    PyObject *percent;
    PyObject *note_object = Py_None;
    const char *note = NULL;
    Py_ssize_t n = 0;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O|O:progress", keys, &percent, &note_object)) {
        return NULL;
    }
    if (note_object != Py_None && !PyUnicode_Check(note_object)) {
        return PyErr_Format(PyExc_TypeError, "progress(): note must be a string or None");
    }
    if (note_object != Py_None && !(note = PyUnicode_AsUTF8AndSize(note_object, &n))) {
        return NULL;
    }
    if (PyBool_Check(percent) || (!PyLong_Check(percent) && !PyFloat_Check(percent))) {
        return PyErr_Format(PyExc_TypeError, "progress(): percent must be a number from 0 to 100");
    }
    const double value = PyFloat_AsDouble(percent);
    if (PyErr_Occurred() || !require_active(self, "progress")) {
        return NULL;
    }
    JOB_CALL(self, /* always_lock */ false, rc,
             jobq_job_progress(self->job, value, note, (size_t)n));
    return core_none_or_raise(self->state, rc);
}

static PyObject *job_execute_fenced(core_job *self, PyObject *value)
{
    core_statement statement;
    jobq_param result = {.type = JOBQ_PARAM_NULL};
    int rc = 0;
    if (!require_active(self, "execute_fenced") ||
        !core_statement_read(&statement, value, "execute_fenced")) {
        return NULL;
    }
    self->used_store = true;
    JOB_CALL(self, /* always_lock */ true, rc,
             jobq_job_execute_fenced(self->job, &statement.statement, &result));
    core_statement_free(&statement);
    return core_check(self->state, rc) ? core_param_make(&result) : NULL;
}

static PyObject *job_done_statement(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"paramstyle", "result", NULL};
    PyObject *style = NULL, *result = Py_None;
    const jobq_statement *statement = NULL;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|OO:done_statement", keys, &style, &result) ||
        !require_active(self, "done_statement")) {
        return NULL;
    }
    const int placeholders = core_paramstyle(style, jobq_queue_driver(self->queue->queue));
    if (placeholders < 0 || !set_result(self, result)) {
        return NULL;
    }
    self->used_store = true;
    JOB_CALL(self, /* always_lock */ true, rc,
             jobq_job_done_statement(self->job, placeholders, &statement));
    return core_check(self->state, rc) ? core_statement_make(statement) : NULL;
}

static PyObject *job_fingerprint(core_job *self, PyObject *Py_UNUSED(args))
{
    if (!core_job_check_not_ended(self)) {
        return NULL;
    }
    const char *digest = jobq_job_fingerprint(self->job);
    return digest ? PyUnicode_FromString(digest) : core_raise_last(self->state);
}

/* ---- flows ----------------------------------------------------------------------------------- */

static PyObject *job_result_of(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"key", NULL};
    PyObject *key_object = Py_None, *owner, *value = NULL;
    jobq_flow_result result = {0};
    const char *key;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O:result_of", keys, &key_object) ||
        !require_active(self, "result_of") || !(owner = core_member_key(key_object, &key))) {
        return NULL;
    }
    self->used_store = true;
    /* Another thread's call would overwrite the result, so the lock is held until it is decoded. */
    if (begin_call(self, /* lock */ true)) {
        JOB_CALL(self, /* always_lock */ false, rc, jobq_job_result_of(self->job, key, &result));
        value = core_flow_result_make(self->state, rc, &result);
        core_queue_unlock(self->queue);
    }
    Py_DECREF(owner);
    return value;
}

static void add_items(core_job *self, PyObject *items, jobq_message **messages, size_t count)
{
    int rc = 0;
    for (size_t i = 0; i < count; i++) {
        if (!(messages[i] = jobq_message_new())) {
            core_raise_last(self->state);
            return;
        }
        if (!core_member_fill(self->state, messages[i], PyTuple_GetItem(items, (Py_ssize_t)i))) {
            return;
        }
    }
    PyObject *get_view = self->queue->current_view;
    PyObject *found = get_view ? PyObject_CallNoArgs(get_view) : Py_NewRef(Py_None);
    core_queue *view = (core_queue *)found;
    self->used_store = true;
    if (found == Py_None) {
        JOB_CALL(self, /* always_lock */ true, rc,
                 jobq_job_add_members(self->job, messages, count));
    } else if (found && core_queue_lock(view)) {
        JOB_CALL(self, /* always_lock */ false, rc,
                 jobq_view_add_members(view->queue, self->job, messages, count));
        core_queue_unlock(view);
    }
    Py_XDECREF(found);
    core_check(self->state, rc);
}

static PyObject *job_add_members(core_job *self, PyObject *jobs)
{
    if (PyUnicode_Check(jobs)) { /* it would be taken for a sequence of one-letter names */
        core_reject_type("jobs", jobs, "an iterable of jobs");
        return NULL;
    }
    PyObject *items = require_active(self, "add_members") ? PySequence_Tuple(jobs) : NULL;
    if (!items) {
        return NULL;
    }
    const size_t count = (size_t)PyTuple_Size(items);
    jobq_message **messages = PyMem_Calloc(count + 1, sizeof(jobq_message *));
    if (messages) {
        add_items(self, items, messages, count);
    } else {
        PyErr_NoMemory();
    }
    for (size_t i = 0; messages && i < count; i++) {
        jobq_message_free(messages[i]);
    }
    PyMem_Free(messages);
    Py_DECREF(items);
    return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}

/* ---- cleanups, leases and cancellation ------------------------------------------------------- */

static PyObject *job_defer(core_job *self, PyObject *callable)
{
    if (!core_job_check_not_ended(self)) {
        return NULL;
    }
    if (self->kind != CORE_JOB_HANDLER) {
        return PyErr_Format(PyExc_RuntimeError, "defer() is only available in a handler");
    }
    if (!PyCallable_Check(callable)) {
        return PyErr_Format(PyExc_TypeError, "defer(): cleanup must be callable");
    }
    if ((!self->cleanups && !(self->cleanups = PyList_New(0))) ||
        PyList_Append(self->cleanups, callable) < 0) {
        return NULL;
    }
    return Py_NewRef(callable);
}

static PyObject *job_extend(core_job *self, PyObject *Py_UNUSED(args))
{
    int rc = 0;
    JOB_CALL(self, /* always_lock */ false, rc, jobq_job_extend(self->job));
    return core_none_or_raise(self->state, rc);
}

static PyObject *job_keep_alive(core_job *self, PyObject *Py_UNUSED(args))
{
    int rc = 0;
    JOB_CALL(self, /* always_lock */ false, rc, jobq_job_keep_alive(self->job));
    return core_none_or_raise(self->state, rc);
}

/* Returns 1, 0, or -1 after raising. May query the store, unless this is a pool's child process. */
static int poll_cancelled(core_job *self)
{
    bool cancelled = false;
    JOB_CALL(self, /* always_lock */ false, cancelled, jobq_job_is_cancelled(self->job));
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

static PyObject *job_checkpoint(core_job *self, PyObject *Py_UNUSED(args))
{
    const int cancelled = poll_cancelled(self);
    if (cancelled) {
        return cancelled < 0                 ? NULL
               : jobq_job_is_lost(self->job) ? core_raise_lease_lost(self->state)
                                             : core_raise_cancelled(self->state);
    }
    const int kind = self->concurrent ? jobq_job_interrupted(self->job) : JOBQ_INTERRUPT_NONE;
    if (kind != JOBQ_INTERRUPT_NONE) {
        self->interrupt = kind;
        return core_raise_interrupt(self->state, kind, self->job);
    }
    if (self->state->job == self->job && self->state->protected_depth &&
        !core_interrupt_deliver(self->state)) {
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

/* Makes the outcome final. A later release(), fail() or delete() from a listener or cleanup then
 * raises instead of being silently ignored. */
static PyObject *job_freeze_outcome(core_job *self, PyObject *outcome)
{
    const long value = PyLong_AsLong(outcome);
    if (PyErr_Occurred()) {
        return NULL;
    }
    self->has_outcome = true;
    self->outcome = (jobq_outcome)value;
    Py_RETURN_NONE;
}

/* Removes and returns the most recently deferred cleanup, or None. */
static PyObject *job_pop_cleanup(core_job *self, PyObject *Py_UNUSED(args))
{
    const Py_ssize_t n = self->cleanups ? PyList_Size(self->cleanups) : 0;
    if (n == 0) {
        Py_RETURN_NONE;
    }
    PyObject *last = Py_NewRef(PyList_GetItem(self->cleanups, n - 1));
    if (PyList_SetSlice(self->cleanups, n - 1, n, NULL) < 0) {
        Py_CLEAR(last);
    }
    return last;
}

/* ---- the method table ------------------------------------------------------------------------ */

PyMethodDef core_job_methods[] = {
    {"release", METHOD(job_release), KEYWORDS,
     "release($self, /, delay=0, *, error=None)\n--\n\n"
     "Returns the job to the queue after `delay` (seconds or a timedelta) without using a try.\n\n"
     "With `error`, an exception, the attempt has failed instead: it uses a try, and the\n"
     "exception becomes the job's last error.\n\n"
     "In a handler, release(), fail() and delete() take effect when the handler ends. For a\n"
     "job from Queue.reserve() they take effect at once and can raise LeaseLost. A second\n"
     "call to any of them raises RuntimeError."},
    {"fail", METHOD(job_fail), KEYWORDS,
     "fail($self, /, reason)\n--\n\n"
     "Marks the job as dead without retrying it. reason is a string or an exception."},
    {"delete", METHOD(job_delete), METH_NOARGS,
     "delete($self, /)\n--\n\n"
     "Marks the job as done, even if the handler raises afterwards."},
    {"done", METHOD(job_done), KEYWORDS,
     "done($self, /, result=None)\n--\n\n"
     "Completes a job obtained from Queue.reserve().\n\n"
     "The result is stored if track or keep_done is set. If it cannot be serialized,\n"
     "PayloadError is raised and the job stays reserved. Raises LeaseLost if this attempt no\n"
     "longer owns the job."},
    {"retry", METHOD(job_retry), KEYWORDS,
     "retry($self, /, delay=None, error=None)\n--\n\n"
     "Records a failed attempt of a job obtained from Queue.reserve(). If the job has tries\n"
     "left, it is retried after `delay` seconds, which defaults to the backoff. `error` is\n"
     "the exception to record. Raises LeaseLost if this attempt no longer owns the job."},
    {"defer", METHOD(job_defer), METH_O,
     "defer($self, cleanup, /)\n--\n\n"
     "Runs cleanup() after the handler returns or raises. Cleanups run in reverse order and\n"
     "may be async. One that raises fails the attempt. Returns `cleanup`."},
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
    {"checkpoint", METHOD(job_checkpoint), METH_NOARGS,
     "checkpoint($self, /)\n--\n\n"
     "Raises LeaseLost if the lease was lost, JobTimeout after the timeout, and JobStop if the\n"
     "job was cancelled or the worker cannot wait for it. Call it regularly in long loops."},
    {"age", METHOD(job_age), METH_NOARGS,
     "age($self, /)\n--\n\n"
     "Returns the seconds since the job was first pushed, by the store's clock."},
    {"remaining", METHOD(job_remaining), METH_NOARGS,
     "remaining($self, /)\n--\n\n"
     "Returns the seconds until the timeout, or None if the job has no timeout."},
    {"progress", METHOD(job_progress), KEYWORDS,
     "progress($self, /, percent, note=None)\n--\n\n"
     "Reports progress (0 to 100) and a note of up to 1024 bytes, which Queue.find()\n"
     "returns. A worker stores the latest value about once a second. For a job from\n"
     "Queue.reserve(), this can raise LeaseLost."},
    {"execute_fenced", METHOD(job_execute_fenced), METH_O,
     "execute_fenced($self, statement, /)\n--\n\n"
     "Executes [SQL or script, parameters] atomically with a check that this attempt still\n"
     "owns the job. If it does not, raises LeaseLost and executes nothing.\n\n"
     "Returns the first column of the first row, or else the number of rows changed.\n"
     "Parameters can be None, bool, int, float, str or bytes."},
    {"done_statement", METHOD(job_done_statement), KEYWORDS,
     "done_statement($self, /, paramstyle=None, result=None)\n--\n\n"
     "Returns the (SQL, parameters) that complete this job inside your own transaction\n"
     "(PostgreSQL, MariaDB, SQLite). The statement fails if the lease was lost. After the\n"
     "commit, return from the handler as usual.\n\n"
     "See Queue.push_statement() for paramstyle. `result` is stored if track or keep_done is\n"
     "set; the handler's return value is ignored."},
    {"result_of", METHOD(job_result_of), KEYWORDS,
     "result_of($self, /, key=None)\n--\n\n"
     "Reads the result of another member of this job's flow from the store. `key` is the\n"
     "member's key in graph(), or its position in chain() or batch(). In a chain, None means\n"
     "the previous member, or the last member if this job is a callback.\n\n"
     "Raises NotFound if the member does not exist or is not done, and PayloadError if its\n"
     "result could not be stored."},
    {"add_members", METHOD(job_add_members), METH_O,
     "add_members($self, jobs, /)\n--\n\n"
     "Adds independent members to this job's flow, which does not finish before they do. The\n"
     "items are as in Queue.batch(), and their default queue is this job's queue. As with\n"
     "push(), a job that is attempted again adds them again."},
    {"fingerprint", METHOD(job_fingerprint), METH_NOARGS,
     "fingerprint($self, /)\n--\n\n"
     "Returns the hexadecimal SHA-256 of the name, version and payload, without the id."},
    {"is_suspended", METHOD(core_job_is_suspended), METH_NOARGS,
     "is_suspended($self, /)\n--\n\n"
     "Returns whether a step has suspended the job, which overrides any other outcome. Call\n"
     "release() on such a job if it came from Queue.reserve()."},
    {"_step_begin", METHOD(core_job_step_begin), METH_VARARGS, NULL},
    {"_step_checkpoint", METHOD(core_job_step_checkpoint), METH_VARARGS, NULL},
    {"_step_done", METHOD(core_job_step_done), METH_VARARGS, NULL},
    {"_step_failed", METHOD(core_job_step_failed), METH_VARARGS, NULL},
    {"_sleep", METHOD(core_job_sleep), METH_VARARGS, NULL},
    {"_wait_for", METHOD(core_job_wait_for), METH_VARARGS, NULL},
    {"_call", METHOD(core_job_call), METH_VARARGS, NULL},
    {"_set_result", METHOD(job_set_result), METH_VARARGS, NULL},
    {"_set_error", METHOD(job_set_error), METH_O, NULL},
    {"_resolve_outcome", METHOD(job_resolve_outcome), METH_O, NULL},
    {"_set_cooperative", METHOD(job_set_cooperative), METH_NOARGS, NULL},
    {"_freeze_outcome", METHOD(job_freeze_outcome), METH_O, NULL},
    {"_pop_cleanup", METHOD(job_pop_cleanup), METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};
