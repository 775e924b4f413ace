/* SPDX-License-Identifier: MIT
 *
 * Helpers for the methods of Job that run steps. A step is a named part of a handler whose outcome
 * is stored, and its undo is a function that reverses it.
 *
 * Such a method locks the job, calls the C library without the GIL, converts the resulting step for
 * jobqueue/steps.py, and unlocks the job (STEP_CALL in step_call.h). The lock is a mutex, needed
 * because a handler's threads may share the Job, and the step points into the job's memory.
 *
 * Python receives the step as a tuple of these fields:
 *
 *     state                 a name, such as "running"
 *     handle                identifies a running step in later calls
 *     has a value, value    the step's outcome, or its last checkpoint
 *     error (four fields)   class, message, location and trace
 *     child id              for a step that runs another job
 *     idempotency key       for the application to pass to an external service
 *     has a result, result  only for an undo: what the step's function had returned
 */
#include "classes/step_call.h"

#include "classes/job_methods.h"
#include "codec/codec.h"

static PyObject *decode_or_none(core_state *state, jobq_step_value value)
{
    return value.body ? core_decode(state, value.format, value.body, value.n, NULL)
                      : Py_NewRef(Py_None);
}

/* Returns the tuple that is described above. Only a function or an undo that is about to run gets
 * an idempotency key. */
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

/* Takes self->lock, which the caller must release. Raises and returns false, without the lock, if
 * the job has ended or is the read-only Job that an event listener receives. */
bool core_job_lock(core_job *self)
{
    if (self->kind == CORE_JOB_EVENT) {
        PyErr_Format(PyExc_RuntimeError, "the job of an event is read-only and cannot run steps");
        return false;
    }
    self->used_store = true; /* makes the worker wait for the lock before it ends the job */
    if (!core_job_begin_call(self, /* lock */ true)) {
        return false;
    }
    jobq_job_allow_overlapping_steps(self->job); /* in threads and asyncio tasks */
    return true;
}
