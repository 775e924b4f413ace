/* SPDX-License-Identifier: MIT
 *
 * The methods with which a long job renews its lease, and finds out whether it should stop.
 */
#include "classes/job_methods.h"
#include "classes/worker.h"

PyObject *core_job_extend(core_job *self, PyObject *Py_UNUSED(args))
{
    int rc = 0;
    CALL_LOCKED_UNLESS_CHILD(self, rc, jobq_job_extend(self->job));
    return core_none_or_raise(self->state, rc);
}

PyObject *core_job_keep_alive(core_job *self, PyObject *Py_UNUSED(args))
{
    int rc = 0;
    CALL_LOCKED_UNLESS_CHILD(self, rc, jobq_job_keep_alive(self->job));
    return core_none_or_raise(self->state, rc);
}

/* Returns 1 if the job was cancelled or its lease was lost, 0 if not, or -1 after raising. May
 * query the store, unless this is a worker's child process. */
static int poll_cancelled(core_job *self)
{
    bool cancelled = false;
    CALL_LOCKED_UNLESS_CHILD(self, cancelled, jobq_job_is_cancelled(self->job));
    return PyErr_Occurred() ? -1 : cancelled;
}

PyObject *core_job_is_cancelled(core_job *self, PyObject *Py_UNUSED(args))
{
    const int cancelled = poll_cancelled(self);
    return cancelled < 0 ? NULL : PyBool_FromLong(cancelled);
}

PyObject *core_job_is_stopping(core_job *self, PyObject *Py_UNUSED(args))
{
    return core_job_check_not_ended(self) ? PyBool_FromLong(jobq_job_is_stopping(self->job)) : NULL;
}

PyObject *core_job_raise_if_interrupted(core_job *self, PyObject *Py_UNUSED(args))
{
    const int cancelled = poll_cancelled(self);
    if (cancelled < 0) {
        return NULL;
    }
    if (cancelled) {
        const char *code = jobq_job_is_lost(self->job) ? "lease_lost" : "cancelled";
        return core_raise(
            PyObject_CallFunction(core_imported(self->state, CORE_INTERRUPTION), "s", code));
    }

    /* A job that runs as one of several asyncio tasks keeps track of its own interrupt. */
    const int kind = self->concurrent ? jobq_job_interrupted(self->job) : JOBQ_INTERRUPT_NONE;
    if (kind != JOBQ_INTERRUPT_NONE) {
        self->interrupt = kind;
        return core_raise_interrupt(self->state, kind, self->job);
    }

    /* Other jobs run one at a time, so their interrupt is kept in the module's state. It applies to
     * this job only while its handler is running. */
    const bool is_in_handler =
        self->state->job == self->job && self->state->interruptible_depth > 0;
    if (is_in_handler && !core_interrupt_deliver(self->state)) {
        return NULL;
    }
    Py_RETURN_NONE;
}

/* Declares that the job stopped cleanly after its interrupt, so its process can be reused. */
PyObject *core_job_set_cooperative(core_job *self, PyObject *Py_UNUSED(args))
{
    jobq_job_set_cooperative(self->job);
    Py_RETURN_NONE;
}
