/* SPDX-License-Identifier: MIT
 *
 * Queue.find(), and the native part of Queue.wait().
 */
#include "classes/flows.h"
#include "classes/job.h"
#include "codec/codec.h"

#include <time.h>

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
    if (rc == JOBQ_ENOTFOUND) {
        Py_RETURN_NONE;
    }
    PyObject *result = core_check(self->state, rc) ? core_info_make(self->state, info) : NULL;
    jobq_info_free(info);
    return result;
}

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Resumes the wait after a signal, unless the signal's Python handler raises an exception. */
static int wait_through_signals(core_queue *self, const char *id, size_t n, int64_t timeout_ms,
                                jobq_info **info_out, jobq_flow_status *flow_out)
{
    const int64_t deadline = now_ms() + timeout_ms;
    for (;;) {
        const int64_t left = deadline - now_ms(), remaining = left > 0 ? left : 0;
        int rc = 0;
        CORE_CALL(self, rc,
                  flow_out ? jobq_queue_wait_flow(self->queue, id, n, remaining, flow_out)
                           : jobq_queue_wait(self->queue, id, n, remaining, info_out));
        if (PyErr_Occurred() || rc != JOBQ_EINTR || PyErr_CheckSignals() < 0) {
            return rc;
        }
    }
}

/* Raises JobDead. `info` is NULL for a flow. */
static void raise_dead(core_queue *self, const jobq_info *info, const char *reason)
{
    PyObject *exception = core_error_make(self->state, NULL);
    if (exception &&
        !((!info || core_attribute_set(exception, "info", core_info_make(self->state, info))) &&
          core_attribute_set(exception, "reason", core_str_or_none(reason)))) {
        Py_CLEAR(exception);
    }
    core_raise(exception);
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
    return core_raise_payload(self->state, PyUnicode_FromString("result"),
                              core_str_or_none(result_error));
}

/* Queue._wait(id, timeout): waits until the job has finished and returns its result. */
PyObject *core_queue_wait(core_queue *self, PyObject *args)
{
    core_str_arg id = {.name = "id"};
    PyObject *timeout, *result = NULL;
    int64_t timeout_ms;
    jobq_info *info = NULL;
    if (!PyArg_ParseTuple(args, "O&O:wait", core_str_arg_read, &id, &timeout) ||
        !core_read_duration(timeout, "timeout", &timeout_ms)) {
        return NULL;
    }
    jobq_flow_status flow = {0};
    const int rc = wait_through_signals(self, id.p, id.n, timeout_ms, &info,
                                        jobq_id_is_flow(id.p, id.n) ? &flow : NULL);
    if (rc == JOBQ_EDEAD) {
        raise_dead(self, info,
                   info ? jobq_info_text(info, JOBQ_INFO_REASON, NULL)
                        : jobq_flow_state_name(flow.state));
    } else if (rc == JOBQ_ENOTFOUND) {
        PyObject *message = core_str_or_none(jobq_error_message(jobq_error_last()));
        core_raise_not_found(self->state, Py_BuildValue("[s]", id.p), message);
    } else if (core_check(self->state, rc)) {
        result = info ? result_of(self, info) : core_flow_info_make(self->state, &flow);
    }
    jobq_info_free(info);
    return result;
}
