/* SPDX-License-Identifier: MIT
 *
 * Helpers for the methods of Job that run steps.
 */
#include "classes/step_call.h"

#include "classes/job_methods.h"
#include "codec/codec.h"

static PyObject *decode_or_none(core_state *state, jobq_step_value value)
{
    return value.body ? core_decode(state, value.format, value.body, value.n, NULL)
                      : Py_NewRef(Py_None);
}

/* Returns the fields of the Python class Outcome. Only a function or an undo that is about to run
 * gets an idempotency key. */
PyObject *core_step_make_tuple(core_job *self, const jobq_step *step)
{
    char key[JOBQ_STEP_KEY_SIZE] = "";
    const bool is_about_to_run = step->state == JOBQ_STEP_RUNNING || step->state == JOBQ_STEP_UNDO;
    if (is_about_to_run && !step->child_id &&
        !core_check(self->state, jobq_job_step_key(self->job, step, key))) {
        return NULL;
    }

    PyObject *value = decode_or_none(self->state, step->value);
    PyObject *result = value ? decode_or_none(self->state, step->result) : NULL;
    if (!result) {
        Py_XDECREF(value);
        return NULL;
    }

    return Py_BuildValue("(snONNNNNNsON)", jobq_step_state_name(step->state),
                         (Py_ssize_t)step->handle, step->value.body ? Py_True : Py_False, value,
                         core_str_or_none(step->error_class), core_str_or_none(step->error_message),
                         core_str_or_none(step->error_where), core_str_or_none(step->error_trace),
                         core_str_or_none(step->child_id), key,
                         step->result.body ? Py_True : Py_False, result);
}

/* Takes self->lock, which the caller must release. That serializes the steps of a job, and keeps
 * the worker from ending it while another thread reads a step, which points into the job's memory.
 * Raises and returns false, without the lock, if the job has ended or is that of an event. */
bool core_job_lock(core_job *self)
{
    if (self->kind == CORE_JOB_EVENT) {
        PyErr_Format(PyExc_RuntimeError, "the job of an event is read-only and cannot run steps");
        return false;
    }
    self->used_store = true;
    if (!core_job_begin_call(self, /* lock */ true)) {
        return false;
    }
    jobq_job_allow_overlapping_steps(self->job); /* in threads and asyncio tasks */
    return true;
}
