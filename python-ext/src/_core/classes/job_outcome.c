/* SPDX-License-Identifier: MIT
 *
 * The private methods of Job with which the package's Python code records how an attempt has ended:
 *
 *     in the application      the package calls
 *     return 42               _set_result(42, convert)
 *     raise ValueError("x")   _set_error(b"ValueError", b"x", location, trace)
 *     job.release(30)         _set_outcome(OUTCOME_RELEASED, 30, None)
 *
 * In a handler, these calls only change the Job in memory. After the handler has ended, the worker
 * settles the job, which means that it writes the outcome to the store. A job from Queue.reserve()
 * (CORE_JOB_RESERVED) has no worker, so _set_outcome() settles it at once.
 *
 * Threads may share a Job, so CALL_LOCKED(self, rc, call) runs `rc = call` under the job's lock.
 */
#include "classes/job_methods.h"
#include "codec/codec.h"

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

/* Catches and returns the pending exception, and records its text in place of the job's result. */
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

/* _set_result(value, convert): records a handler's return value, or convert(value) if `convert`
 * is given. Returns None, or the exception if the value cannot be stored. The job is still done in
 * that case, and readers of the result get the error. */
PyObject *core_job_set_result(core_job *self, PyObject *args)
{
    PyObject *value, *convert;
    if (!PyArg_ParseTuple(args, "OO:_set_result", &value, &convert) ||
        !core_job_check_not_ended(self)) {
        return NULL;
    }

    const bool needs_conversion = convert != Py_None && jobq_job_is_kept(self->job);
    PyObject *result =
        needs_conversion ? PyObject_CallFunctionObjArgs(convert, value, NULL) : Py_NewRef(value);
    const bool ok = result && set_result(self, result);
    Py_XDECREF(result);
    if (ok) {
        Py_RETURN_NONE;
    }
    return store_exception_as_result(self);
}

/* _set_outcome(outcome, delay or None, result) */
PyObject *core_job_set_outcome(core_job *self, PyObject *args)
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
PyObject *core_job_set_error(core_job *self, PyObject *args)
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

/* Returns the outcome to record instead of `value`. A handler that caught JobTimeout or JobStop has
 * not finished its work, so its job counts as timed out or stopped. */
PyObject *core_job_resolve_outcome(core_job *self, PyObject *value)
{
    const long outcome = PyLong_AsLong(value);
    if (PyErr_Occurred() || !core_job_check_not_ended(self)) {
        return NULL;
    }
    return PyLong_FromLong(jobq_job_resolve_outcome(self->job, (jobq_outcome)outcome));
}

/* _done_statement(JOBQ_PLACEHOLDER_*, result) returns the (SQL, parameters) with which the
 * application completes the job inside its own transaction. */
PyObject *core_job_done_statement(core_job *self, PyObject *args)
{
    PyObject *result;
    const jobq_statement *statement = NULL;
    int placeholders, rc = 0;
    if (!PyArg_ParseTuple(args, "iO", &placeholders, &result) ||
        !core_job_require_active(self, "done_statement") || !set_result(self, result)) {
        return NULL;
    }
    self->used_store = true; /* the worker must wait for the lock before it settles the job */
    CALL_LOCKED(self, rc, jobq_job_done_statement(self->job, placeholders, &statement));
    return core_check(self->state, rc) ? core_statement_make(statement) : NULL;
}
