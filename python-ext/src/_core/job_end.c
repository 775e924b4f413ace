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
