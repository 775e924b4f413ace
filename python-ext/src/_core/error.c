/* SPDX-License-Identifier: MIT
 *
 * Converts library errors to exceptions. Usage errors become ValueError or TypeError. All others
 * become a QueueError whose error_code is the library's name for the error.
 */
#include "classes/queue.h"
#include "core.h"

#include <jobqueue/sys/array.h>

/* Codes that are not listed become a plain QueueError. */
static const struct {
    int code;
    core_import class;
    const char *attribute; /* the attribute that receives jobq_error_subject() */
} error_classes[] = {
    {JOBQ_ECONNECT, CORE_STORE_ERROR, NULL},     {JOBQ_EIO, CORE_STORE_ERROR, NULL},
    {JOBQ_ETIMEOUT, CORE_STORE_ERROR, NULL},     {JOBQ_EBUSY, CORE_STORE_ERROR, NULL},
    {JOBQ_EPROTO, CORE_STORE_ERROR, NULL},       {JOBQ_EINTR, CORE_STORE_ERROR, NULL},
    {JOBQ_EUNKNOWN, CORE_OUTCOME_UNKNOWN, "id"}, {JOBQ_EEXISTS, CORE_DUPLICATE_JOB, "id"},
    {JOBQ_ELEASE, CORE_LEASE_LOST, NULL},        {JOBQ_EPAYLOAD, CORE_PAYLOAD_ERROR, "path"},
    {JOBQ_ELIMIT, CORE_PAYLOAD_ERROR, "path"},   {JOBQ_ENOTFOUND, CORE_NOT_FOUND, NULL},
    {JOBQ_EFULL, CORE_QUEUE_FULL, "queue"},      {JOBQ_EGUARD, CORE_GUARD_FAILED, NULL},
    {JOBQ_EDEAD, CORE_JOB_DEAD, "id"},           {JOBQ_EPENDING, CORE_WAIT_TIMEOUT, "id"},
};

static PyObject *class_of(core_state *state, const jobq_error *err, const char **attribute_out)
{
    const int code = jobq_error_code(err);
    *attribute_out = NULL;
    if (code == JOBQ_EINVAL) { /* includes errors found by the store, such as invalid guard SQL */
        return PyExc_ValueError;
    }
    if (code == JOBQ_ECONF) {
        /* An error from a driver (wrong password, newer schema) is not a usage error. */
        return *jobq_error_driver(err) ? core_imported(state, CORE_STORE_ERROR) : PyExc_ValueError;
    }
    if (code == JOBQ_ENOMEM) {
        return PyExc_MemoryError;
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(error_classes); i++) {
        if (error_classes[i].code == code) {
            *attribute_out = error_classes[i].attribute;
            return core_imported(state, error_classes[i].class);
        }
    }
    return core_imported(state, CORE_QUEUE_ERROR);
}

/* Steals the reference to `message`. */
static PyObject *make_exception(PyObject *class, PyObject *message)
{
    return message ? PyObject_CallFunction(class, "N", message) : NULL;
}

static bool set_error_attributes(PyObject *exception, const jobq_error *err, const char *attribute)
{
    const char *subject = jobq_error_subject(err);
    const int code = jobq_error_code(err);
    if (attribute && strcmp(attribute, "path") == 0 && !*subject) {
        subject = "payload";
    }
    return core_attribute_set(exception, "error_code",
                              PyUnicode_FromString(jobq_error_name(code))) &&
           core_attribute_set(exception, "_retryable",
                              PyBool_FromLong(jobq_error_is_retryable(err))) &&
           (!attribute || core_attribute_set(exception, attribute, core_str_or_none(subject))) &&
           (code != JOBQ_EFULL ||
            core_attribute_set(exception, "capacity", PyLong_FromLongLong(jobq_error_native(err))));
}

PyObject *core_error_make(core_state *state, const jobq_error *err)
{
    const char *attribute;
    err = err ? err : jobq_error_last();
    PyObject *class = class_of(state, err, &attribute);
    PyObject *exception = make_exception(class, core_str_or_none(jobq_error_message(err)));
    const bool builtin = class == PyExc_ValueError || class == PyExc_MemoryError;
    if (exception && !builtin && !set_error_attributes(exception, err, attribute)) {
        Py_CLEAR(exception);
    }
    return exception;
}

PyObject *core_raise(PyObject *exception)
{
    if (exception) {
        PyErr_SetObject((PyObject *)Py_TYPE(exception), exception);
        Py_DECREF(exception);
    }
    return NULL;
}

/* A pending signal takes precedence, so that Ctrl-C is not reported as a store error. */
PyObject *core_raise_last(core_state *state)
{
    PyObject *exception = core_error_make(state, NULL);
    if (exception && PyErr_CheckSignals() < 0) {
        Py_CLEAR(exception);
    }
    return core_raise(exception);
}

bool core_check(core_state *state, int64_t rc)
{
    if (PyErr_Occurred()) {
        return false;
    }
    if (rc < 0) {
        core_raise_last(state);
    }
    return rc >= 0;
}

PyObject *core_none_or_raise(core_state *state, int64_t rc)
{
    return core_check(state, rc) ? Py_NewRef(Py_None) : NULL;
}

/* ---- errors that the binding detects itself -------------------------------------------------- */

/* Steals the reference to `message`. */
static PyObject *make_with_code(core_state *state, core_import class, const char *error_code,
                                PyObject *message)
{
    PyObject *exception = make_exception(core_imported(state, class), message);
    if (exception &&
        !core_attribute_set(exception, "error_code", PyUnicode_FromString(error_code))) {
        Py_CLEAR(exception);
    }
    return exception;
}

/* Steals the references to `exception` and `value`. */
static PyObject *raise_with_attribute(PyObject *exception, const char *name, PyObject *value)
{
    if (!exception) {
        Py_XDECREF(value);
    } else if (!core_attribute_set(exception, name, value)) {
        Py_CLEAR(exception);
    }
    return core_raise(exception);
}

PyObject *core_raise_payload(core_state *state, PyObject *path, PyObject *message)
{
    return raise_with_attribute(
        make_with_code(state, CORE_PAYLOAD_ERROR, jobq_error_name(JOBQ_EPAYLOAD), message), "path",
        path);
}

PyObject *core_raise_not_found(core_state *state, PyObject *ids, PyObject *message)
{
    return raise_with_attribute(
        make_with_code(state, CORE_NOT_FOUND, jobq_error_name(JOBQ_ENOTFOUND), message), "ids",
        ids);
}

static PyObject *raise_message(core_state *state, core_import class, const char *error_code,
                               const char *message)
{
    return core_raise(make_with_code(state, class, error_code, PyUnicode_FromString(message)));
}

static PyObject *raise_job_stop(core_state *state, jobq_job *job)
{
    /* With processes=0 the check may query the store, so other threads must not use the handle. */
    core_queue *queue = state->job_queue;
    if (queue && !core_queue_lock(queue)) {
        return NULL;
    }
    const bool cancelled = jobq_job_is_cancelled(job);
    if (queue) {
        core_queue_unlock(queue);
    }
    return cancelled ? core_raise_cancelled(state)
                     : raise_message(state, CORE_JOB_STOP, "stopped",
                                     "the worker is stopping and cannot wait for the job");
}

PyObject *core_raise_interrupt(core_state *state, int kind, jobq_job *job)
{
    if (kind != JOBQ_INTERRUPT_TIMEOUT) {
        return raise_job_stop(state, job);
    }
    const double timeout = (double)jobq_job_get(job, JOBQ_JOB_TIMEOUT_MS) / 1000.0;
    /* snprintf() would use the locale's decimal separator. */
    char *seconds = PyOS_double_to_string(timeout, 'g', 6, 0, NULL);
    PyObject *message =
        seconds ? PyUnicode_FromFormat("the job exceeded its timeout of %s s", seconds) : NULL;
    PyMem_Free(seconds);
    return core_raise(make_with_code(state, CORE_JOB_TIMEOUT, "timed_out", message));
}

PyObject *core_raise_lease_lost(core_state *state)
{
    return raise_message(state, CORE_LEASE_LOST, jobq_error_name(JOBQ_ELEASE),
                         "the job's lease was lost, so its outcome cannot be stored");
}

PyObject *core_raise_cancelled(core_state *state)
{
    return raise_message(state, CORE_JOB_STOP, "cancelled", "the job was cancelled");
}

PyObject *core_exception_take(void)
{
    PyObject *type, *value, *trace;
    PyErr_Fetch(&type, &value, &trace);
    PyErr_NormalizeException(&type, &value, &trace);
    if (trace && value) {
        PyException_SetTraceback(value, trace);
    }
    Py_XDECREF(type);
    Py_XDECREF(trace);
    return value ? value : PyErr_NoMemory();
}
