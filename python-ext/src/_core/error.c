/* SPDX-License-Identifier: MIT
 *
 * Raises exceptions. jobqueue/errors.py creates them from the library's errors.
 */
#include "queue.h"

PyObject *core_error_make(core_state *state, const jobq_error *err)
{
    err = err ? err : jobq_error_last();
    return PyObject_CallFunction(
        core_imported(state, CORE_MAKE_ERROR), "sNNLNs", jobq_error_name(jobq_error_code(err)),
        core_str_or_none(jobq_error_message(err)), core_str_or_none(jobq_error_subject(err)),
        (long long)jobq_error_native(err), PyBool_FromLong(jobq_error_is_retryable(err)),
        jobq_error_driver(err));
}

PyObject *core_raise(PyObject *exception)
{
    if (exception) {
        PyErr_SetObject((PyObject *)Py_TYPE(exception), exception);
        Py_DECREF(exception);
    }
    return NULL;
}

/* A pending Unix signal takes precedence, so that Ctrl-C is not reported as a store error. */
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

PyObject *core_raise_interrupt(core_state *state, int kind, jobq_job *job)
{
    /* For a stop, jobq_job_is_cancelled() tells a cancellation from a shutdown. In an inline worker
     * it may query the store, so `job_queue` is set there and must be locked. */
    core_queue *queue_to_lock = kind == JOBQ_INTERRUPT_STOP ? state->job_queue : NULL;
    if (queue_to_lock && !core_queue_lock(queue_to_lock)) {
        return NULL;
    }
    const char *code = "timed_out";
    if (kind != JOBQ_INTERRUPT_TIMEOUT) {
        code = jobq_job_is_cancelled(job) ? "cancelled" : "stopped";
    }
    if (queue_to_lock) {
        core_queue_unlock(queue_to_lock);
    }
    return core_raise(PyObject_CallFunction(core_imported(state, CORE_INTERRUPTION), "sL", code,
                                            (long long)jobq_job_get(job, JOBQ_JOB_TIMEOUT_MS)));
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
