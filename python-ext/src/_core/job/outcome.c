/* SPDX-License-Identifier: MIT
 *
 * The private methods of Job with which the package's Python code records how an attempt has ended:
 *
 *     in the application      the package calls
 *     return 42               _set_result(42, convert)
 *     raise ValueError("x")   _decide(describe(error))
 *     job.release(30)         _set_outcome(OUTCOME_RELEASED, 30)
 *
 * In a handler, these calls only change the Job in memory. The worker settles the job afterwards. A
 * job from Queue.reserve() (CORE_JOB_RESERVED) has no worker, so _set_outcome() settles it at once.
 */
#include "codec/codec.h"
#include "job/methods.h"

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

/* The names end with an empty one, and need no GIL. */
static bool is_instance(void *class_names, const char *wanted)
{
    for (const char *name = class_names; *name; name += strlen(name) + 1) {
        if (strcmp(name, wanted) == 0) {
            return true;
        }
    }
    return false;
}

static int read_text(PyObject *bytes, void *slice_out)
{
    char *p;
    Py_ssize_t n;
    if (PyBytes_AsStringAndSize(bytes, &p, &n) < 0) {
        return 0;
    }
    *(jobq_slice *)slice_out = (jobq_slice){n ? p : NULL, (size_t)n};
    return 1;
}

int core_exception_read(PyObject *description, void *exception_out)
{
    jobq_exception *out = exception_out;
    PyObject *class_names;
    long long retry_after_ms;
    if (!PyArg_ParseTuple(description, "ILS(O&O&O&O&)", &out->traits, &retry_after_ms, &class_names,
                          read_text, &out->class_name, read_text, &out->message, read_text,
                          &out->where, read_text, &out->trace)) {
        return 0;
    }
    if (!out->message.p) {
        out->message.p = ""; /* an empty message is not an unknown one */
    }
    out->retry_after_ms = retry_after_ms;
    out->is_instance = is_instance;
    out->object = PyBytes_AsString(class_names);
    return 1;
}

/* exception_effects(description, job) returns (is retryable, gives up, fails its step). `job` may
 * also be an object that only imitates a Job. */
PyObject *core_exception_effects(PyObject *module, PyObject *args)
{
    jobq_exception exception;
    PyObject *object;
    if (!PyArg_ParseTuple(args, "O&O", core_exception_read, &exception, &object)) {
        return NULL;
    }
    const bool is_job = PyObject_TypeCheck(object, (PyTypeObject *)core_state_of(module)->job_type);
    const jobq_job *job = is_job ? ((core_job *)object)->job : NULL;
    return Py_BuildValue("(NNN)", PyBool_FromLong(jobq_exception_is_retryable(&exception, job)),
                         PyBool_FromLong(jobq_exception_gives_up(&exception, job)),
                         PyBool_FromLong(jobq_exception_fails_step(&exception, job)));
}

/* Takes the result of the library's call that sets `outcome`. */
static PyObject *note_outcome(core_job *self, jobq_outcome outcome, int rc)
{
    self->lease_lost = rc == JOBQ_ELEASE;
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    self->has_outcome = true;
    self->decision.outcome = outcome;
    Py_RETURN_NONE;
}

/* _set_outcome(outcome[, delay or None[, result[, description of an error]]]) */
PyObject *core_job_set_outcome(core_job *self, PyObject *args)
{
    PyObject *delay = Py_None, *result = Py_None;
    jobq_exception error = {0};
    int64_t delay_ms = -1; /* none was given */
    int outcome, rc = 0;
    if (!PyArg_ParseTuple(args, "i|OOO&", &outcome, &delay, &result, core_exception_read, &error) ||
        (delay != Py_None && !core_read_duration(delay, "delay", &delay_ms)) ||
        !core_job_check_not_ended(self) || !set_result(self, result)) {
        return NULL;
    }
    JOB_CALL(self, self->needs_lock || self->has_steps, rc,
             jobq_attempt_set_outcome(self->job, (jobq_outcome)outcome, delay_ms, &error));
    return note_outcome(self, (jobq_outcome)outcome, rc);
}

/* _fail(undo) follows _set_error(). */
PyObject *core_job_fail(core_job *self, PyObject *undo)
{
    int rc = 0;
    JOB_CALL(self, self->needs_lock || self->has_steps, rc,
             jobq_attempt_fail(self->job, NULL, undo == Py_True));
    return note_outcome(self, JOBQ_OUTCOME_FAILED_BY_HANDLER, rc);
}

/* _decide(description of the handler's exception, or None) fills self->decision, and returns its
 * REPORT_*. In place of REPORT_LAST_ERROR, it raises that error. */
PyObject *core_job_decide(core_job *self, PyObject *description)
{
    jobq_exception exception;
    const bool has_raised = description != Py_None;
    const bool may_use_store = self->has_steps || (has_raised && self->needs_lock);
    if ((has_raised && !core_exception_read(description, &exception)) ||
        !core_job_begin_call(self, may_use_store)) {
        return NULL;
    }
    if (may_use_store) {
        WITHOUT_GIL(
            jobq_attempt_decide(self->job, has_raised ? &exception : NULL, &self->decision));
        core_lock_release(self->lock);
    } else {
        jobq_attempt_decide(self->job, has_raised ? &exception : NULL, &self->decision);
    }
    self->has_outcome = true;
    if (self->decision.report == JOBQ_REPORT_LAST_ERROR) {
        return core_none_or_raise(self->state, jobq_error_code(jobq_error_last()));
    }
    return PyLong_FromLong(self->decision.report);
}

PyObject *core_job_apply_rollback(core_job *self, PyObject *Py_UNUSED(unused))
{
    return PyBool_FromLong(jobq_decision_apply_rollback(&self->decision));
}

PyObject *core_job_apply_cleanup_failure(core_job *self, PyObject *Py_UNUSED(unused))
{
    jobq_decision_apply_cleanup_failure(&self->decision);
    Py_RETURN_NONE;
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
    self->used_store = true;
    CALL_LOCKED(self, rc, jobq_job_done_statement(self->job, placeholders, &statement));
    return core_check(self->state, rc) ? core_statement_make(statement) : NULL;
}
