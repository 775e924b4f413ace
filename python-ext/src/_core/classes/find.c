/* SPDX-License-Identifier: MIT
 *
 * Queue.counters(), find() and wait().
 */
#include "core.h"

#include <time.h>

/* ---- inspecting ------------------------------------------------------------------------------ */

static int64_t counter(const void *queue, size_t i, const char **name)
{
    return jobq_queue_counter(queue, i, name);
}

PyObject *core_queue_counters(core_queue *self, PyObject *unused)
{
    (void)unused;
    return core_queue_check_initialized(self) ? core_counters(counter, self->queue) : NULL;
}

PyObject *core_queue_find(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"id", NULL};
    core_str_arg id = {.name = "id"};
    jobq_info *info = NULL;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&:find", keys, core_str_arg_read, &id)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_find(self->queue, id.p, id.n, &info));
    if (PyErr_Occurred() || (rc < 0 && rc != JOBQ_ENOTFOUND)) {
        return PyErr_Occurred() ? NULL : core_raise_last(self->state);
    }
    if (rc == JOBQ_ENOTFOUND) {
        Py_RETURN_NONE;
    }
    PyObject *made = core_info_make(self->state, info);
    jobq_info_free(info);
    return made;
}

/* ---- waiting --------------------------------------------------------------------------------- */

static int64_t now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* A signal whose handler raises nothing does not end the wait. */
static int wait_through_signals(core_queue *self, const char *id, size_t n, int64_t timeout_ms,
                                jobq_info **info_out)
{
    const int64_t end = now_ms() + timeout_ms;
    for (;;) {
        const int64_t left = end - now_ms();
        int rc = 0;
        CORE_CALL(self, rc, jobq_queue_wait(self->queue, id, n, left > 0 ? left : 0, info_out));
        if (PyErr_Occurred() || rc != JOBQ_EINTR || PyErr_CheckSignals() < 0) {
            return rc;
        }
    }
}

/* Raises JobDead with the job's JobInfo and reason attached. */
static PyObject *raise_dead(core_queue *self, const jobq_info *info)
{
    PyObject *exception = core_error_make(self->state, NULL);
    PyObject *made = exception && info ? core_info_make(self->state, info) : NULL;
    PyObject *reason =
        made ? core_text_or_none(jobq_info_text(info, JOBQ_INFO_REASON, NULL)) : NULL;
    if (exception && (!info || (reason && PyObject_SetAttrString(exception, "info", made) == 0 &&
                                PyObject_SetAttrString(exception, "reason", reason) == 0))) {
        PyErr_SetObject((PyObject *)Py_TYPE(exception), exception);
    }
    Py_XDECREF(exception);
    Py_XDECREF(made);
    Py_XDECREF(reason);
    return NULL;
}

static PyObject *raise_unknown(core_queue *self, PyObject *id)
{
    PyObject *exception = core_error_make(self->state, NULL);
    PyObject *ids = exception ? Py_BuildValue("[O]", id) : NULL;
    if (ids && PyObject_SetAttrString(exception, "ids", ids) == 0) {
        PyErr_SetObject((PyObject *)Py_TYPE(exception), exception);
    }
    Py_XDECREF(ids);
    Py_XDECREF(exception);
    return NULL;
}

/* Returns the result. Raises PayloadError if it could not be stored or decoded. */
static PyObject *result_of(core_queue *self, const jobq_info *info)
{
    size_t n;
    int format;
    const char *result_error = NULL;
    const void *body = jobq_info_result(info, &n, &format, &result_error);
    if (body) {
        return core_decode(self->state, format, body, n, NULL);
    }
    if (!result_error) {
        Py_RETURN_NONE;
    }
    PyObject *message = core_text_or_none(result_error), *path = PyUnicode_FromString("result");
    if (message && path) {
        core_raise_payload(self->state, path, message);
    }
    Py_XDECREF(message);
    Py_XDECREF(path);
    return NULL;
}

PyObject *core_queue_wait(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"id", "timeout", NULL};
    PyObject *id, *timeout, *result = NULL;
    int64_t timeout_ms;
    jobq_info *info = NULL;
    Py_ssize_t n;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "OO:wait", keys, &id, &timeout) ||
        !core_seconds(timeout, "timeout", &timeout_ms) || !core_text(id, "id")) {
        return NULL;
    }
    const char *text = PyUnicode_AsUTF8AndSize(id, &n);
    const int rc = wait_through_signals(self, text, (size_t)n, timeout_ms, &info);
    if (PyErr_Occurred()) {
        /* Propagate the exception. */
    } else if (rc >= 0) {
        result = result_of(self, info);
    } else if (rc == JOBQ_EDEAD) {
        raise_dead(self, info);
    } else if (rc == JOBQ_ENOTFOUND) {
        raise_unknown(self, id);
    } else {
        core_raise_last(self->state);
    }
    jobq_info_free(info);
    return result;
}
