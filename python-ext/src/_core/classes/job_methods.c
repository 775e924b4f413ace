/* SPDX-License-Identifier: MIT
 *
 * Job methods that set the outcome. In a handler, release(), fail() and delete() only record it.
 * After Queue.reserve() they settle the job immediately.
 */
#include "core.h"

core_job *core_job_check_attached(core_job *self)
{
    if (!self->job) {
        core_raise_logic("the job has ended");
        return NULL;
    }
    return self;
}

bool core_job_enter(core_job *self, bool locked)
{
    if (locked && !core_queue_lock(self->queue)) {
        return false;
    }
    if (core_job_check_attached(self)) { /* it may have ended while we waited for the handle */
        return true;
    }
    if (locked) {
        core_queue_unlock(self->queue);
    }
    return false;
}

/* Raises and returns false unless the job's outcome can still be set. */
static bool require_undecided(core_job *self, const char *method)
{
    if (!core_job_check_attached(self)) {
        return false;
    }
    if (self->kind == CORE_EVENT) {
        core_raise_logic("%s(): a job of an event cannot be settled", method);
        return false;
    }
    if (self->lost) {
        core_raise_lease_lost(self->state);
        return false;
    }
    if (self->decided) {
        core_raise_logic("%s(): the job's end is decided already (%s)", method,
                         jobq_outcome_name(self->decision));
        return false;
    }
    return true;
}

static PyObject *set_outcome(core_job *self, jobq_outcome outcome, int64_t delay_ms)
{
    int rc = 0;
    if (self->kind == CORE_RESERVED) {
        rc = JOBQ_ENOMEM;
        CORE_JOB_CALL(self, true, rc, jobq_job_settle(self->job, outcome, delay_ms));
    } else {
        jobq_job_record_outcome(self->job, outcome, delay_ms);
    }
    if (PyErr_Occurred()) {
        return NULL;
    }
    if (rc < 0) {
        self->lost = jobq_error_code(jobq_error_last()) == JOBQ_ELEASE;
        return core_raise_last(self->state);
    }
    self->decided = true;
    self->decision = outcome;
    self->delay_ms = delay_ms;
    Py_RETURN_NONE;
}

PyObject *core_job_release(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *names[] = {"delay", NULL};
    PyObject *delay = NULL;
    int64_t ms = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O:release", names, &delay) ||
        (delay && !core_seconds(delay, "delay", &ms)) || !require_undecided(self, "release")) {
        return NULL;
    }
    return set_outcome(self, JOBQ_OUTCOME_RELEASED, ms);
}

/* Records an exception or a plain message as the job's error. */
static bool record_error(core_job *self, PyObject *error)
{
    const char *part[4] = {NULL, NULL, NULL, NULL};
    Py_ssize_t n[4] = {0, 0, 0, 0};
    PyObject *record;
    if (PyUnicode_Check(error)) {
        record = Py_BuildValue("(sOss)", "", error, "", "");
    } else {
        record =
            PyObject_CallFunctionObjArgs(core_get(self->state, CORE_RECORD_FAULT), error, NULL);
    }
    if (!record) {
        return false;
    }
    for (Py_ssize_t i = 0; i < 4; i++) {
        PyObject *text = PyTuple_GetItem(record, i);
        PyObject *bytes =
            text ? PyUnicode_AsEncodedString(text, "utf-8", "backslashreplace") : NULL;
        if (!bytes || PyTuple_SetItem(record, i, bytes) < 0) {
            Py_DECREF(record);
            return false;
        }
        part[i] = PyBytes_AsString(bytes);
        n[i] = PyBytes_Size(bytes);
    }
    jobq_job_set_error(self->job, n[0] ? part[0] : NULL, (size_t)n[0], part[1], (size_t)n[1],
                       n[2] ? part[2] : NULL, (size_t)n[2], n[3] ? part[3] : NULL, (size_t)n[3]);
    Py_DECREF(record);
    return true;
}

PyObject *core_job_set_error(core_job *self, PyObject *error)
{
    if (!core_job_check_attached(self) || !record_error(self, error)) {
        return NULL;
    }
    Py_RETURN_NONE;
}

static bool is_error(PyObject *value)
{
    return PyExceptionInstance_Check(value);
}

PyObject *core_job_fail(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *names[] = {"reason", NULL};
    PyObject *reason;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O:fail", names, &reason)) {
        return NULL;
    }
    if (!PyUnicode_Check(reason) && !is_error(reason)) {
        return core_raise_type("fail(): reason must be a string or an exception");
    }
    if (!require_undecided(self, "fail") || !record_error(self, reason)) {
        return NULL;
    }
    return set_outcome(self, JOBQ_OUTCOME_FAILED_BY_HANDLER, -1);
}

PyObject *core_job_delete(core_job *self, PyObject *unused)
{
    (void)unused;
    return require_undecided(self, "delete") ? set_outcome(self, JOBQ_OUTCOME_DONE, -1) : NULL;
}

static bool require_reserved(core_job *self, const char *method)
{
    if (!require_undecided(self, method)) {
        return false;
    }
    if (self->kind != CORE_RESERVED) {
        core_raise_logic("%s() is for jobs of Queue.reserve(); a handler returns, raises, or calls "
                         "release(), fail() or delete()",
                         method);
        return false;
    }
    return true;
}

PyObject *core_job_done(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *names[] = {"result", NULL};
    PyObject *result = Py_None;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O:done", names, &result) ||
        !require_reserved(self, "done") || !core_job_keep_result(self, result)) {
        return NULL;
    }
    return set_outcome(self, JOBQ_OUTCOME_DONE, -1);
}

PyObject *core_job_retry(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *names[] = {"delay", "error", NULL};
    PyObject *delay = Py_None, *error = Py_None;
    int64_t ms = -1;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|OO:retry", names, &delay, &error) ||
        (delay != Py_None && !core_seconds(delay, "delay", &ms))) {
        return NULL;
    }
    if (error != Py_None && !is_error(error)) {
        return core_raise_type("retry(): error must be an exception or None");
    }
    if (!require_reserved(self, "retry") || (error != Py_None && !record_error(self, error))) {
        return NULL;
    }
    return set_outcome(self, JOBQ_OUTCOME_FAILED, ms);
}

/* ---- progress and statements ----------------------------------------------------------------- */

/* Returns NULL after raising if the job has ended or is the read-only job of an event. */
static core_job *require_active(core_job *self, const char *method)
{
    if (!core_job_check_attached(self)) {
        return NULL;
    }
    if (self->kind == CORE_EVENT) {
        core_raise_logic("%s(): the job of an event is only to be looked at", method);
        return NULL;
    }
    if (self->kind == CORE_RESERVED && self->decided) {
        core_raise_logic("%s(): the job has ended", method);
        return NULL;
    }
    return self;
}

static PyObject *none_or_raise(core_job *self, int rc)
{
    if (PyErr_Occurred() || rc < 0) {
        return PyErr_Occurred() ? NULL : core_raise_last(self->state);
    }
    Py_RETURN_NONE;
}

PyObject *core_job_progress(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *names[] = {"percent", "note", NULL};
    PyObject *percent;
    PyObject *text = Py_None;
    const char *note = NULL;
    Py_ssize_t n = 0;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O|O:progress", names, &percent, &text)) {
        return NULL;
    }
    if (text != Py_None && !PyUnicode_Check(text)) {
        return core_raise_type("progress(): note must be a string or None");
    }
    if (text != Py_None && !(note = PyUnicode_AsUTF8AndSize(text, &n))) {
        return NULL;
    }
    if (PyBool_Check(percent) || (!PyLong_Check(percent) && !PyFloat_Check(percent))) {
        return core_raise_type("progress(): percent must be a number from 0 to 100");
    }
    const double value = PyFloat_AsDouble(percent);
    if (PyErr_Occurred() || !require_active(self, "progress")) {
        return NULL;
    }
    CORE_JOB_CALL(self, false, rc, jobq_job_progress(self->job, value, note, (size_t)n));
    return none_or_raise(self, rc);
}

PyObject *core_job_execute_fenced(core_job *self, PyObject *value)
{
    core_statement statement;
    jobq_param found = {.type = JOBQ_PARAM_NULL};
    int rc = 0;
    if (!require_active(self, "execute_fenced") || !core_statement_read(&statement, value, "execute_fenced")) {
        return NULL;
    }
    self->used_store = true;
    CORE_JOB_CALL(self, true, rc, jobq_job_execute_fenced(self->job, &statement.statement, &found));
    core_statement_free(&statement);
    PyObject *none = none_or_raise(self, rc);
    Py_XDECREF(none);
    return none ? core_param_make(&found) : NULL;
}

PyObject *core_job_done_statement(core_job *self, PyObject *args, PyObject *kwargs)
{
    static char *names[] = {"paramstyle", "result", NULL};
    PyObject *style = NULL, *result = Py_None;
    const jobq_statement *statement = NULL;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|OO:done_statement", names, &style, &result) ||
        !require_active(self, "done_statement")) {
        return NULL;
    }
    const int placeholders = core_paramstyle(style, jobq_queue_driver(self->queue->queue));
    if (placeholders < 0 || !core_job_keep_result(self, result)) {
        return NULL;
    }
    self->used_store = true;
    CORE_JOB_CALL(self, true, rc, jobq_job_done_statement(self->job, placeholders, &statement));
    PyObject *none = none_or_raise(self, rc);
    Py_XDECREF(none);
    return none ? core_statement_make(statement) : NULL;
}

PyObject *core_job_fingerprint(core_job *self, PyObject *unused)
{
    (void)unused;
    if (!core_job_check_attached(self)) {
        return NULL;
    }
    const char *text = jobq_job_fingerprint(self->job);
    return text ? PyUnicode_FromString(text) : core_raise_last(self->state);
}

/* ---- results --------------------------------------------------------------------------------- */

bool core_job_keep_result(core_job *self, PyObject *value)
{
    const void *p;
    size_t n;
    if (value == Py_None || !jobq_job_is_kept(self->job)) {
        return true;
    }
    jobq_writer *w = jobq_writer_new((size_t)64 << 20);
    if (!w) {
        core_raise_last(self->state);
        return false;
    }
    bool good = core_encode(self->state, w, value, "result");
    if (good && (jobq_writer_finish(w, &p, &n) < 0 ||
                 jobq_job_set_result(self->job, JOBQ_FORMAT_MSGPACK, p, n) < 0)) {
        core_raise_last(self->state);
        good = false;
    }
    jobq_writer_free(w);
    return good;
}

static void record_result_error(core_job *self, PyObject *error)
{
    PyObject *text = PyObject_Str(error);
    PyObject *bytes = text ? PyUnicode_AsEncodedString(text, "utf-8", "backslashreplace") : NULL;
    PyErr_Clear();
    jobq_job_set_result_error(self->job, bytes ? PyBytes_AsString(bytes) : "",
                              bytes ? (size_t)PyBytes_Size(bytes) : 0);
    Py_XDECREF(text);
    Py_XDECREF(bytes);
}

/* Records a handler's return value. Returns None, or the exception if the value cannot be stored.
 * The job is still done in that case, and readers of the result get the error. */
PyObject *core_job_take_result(core_job *self, PyObject *value)
{
    if (!core_job_check_attached(self)) {
        return NULL;
    }
    if (core_job_keep_result(self, value)) {
        Py_RETURN_NONE;
    }
    PyObject *error = core_exception_take();
    if (!error) {
        return PyErr_NoMemory();
    }
    record_result_error(self, error);
    return error;
}
