/* SPDX-License-Identifier: MIT
 *
 * Runs application code so that a timeout or a forced stop can interrupt it. An interrupt raises
 * JobTimeout or JobStop in the handler, or cancels its asyncio task.
 *
 * The library's signal handler marks SIGURG as pending in the interpreter. The interpreter then
 * calls core_interrupt() between two bytecodes or from an interrupted blocking call. That function
 * raises only inside core_worker_call(), so it cannot hit the worker loop or a different job.
 */
#include "classes/worker.h"

#include <unistd.h>

/* Returns the running job's pending JOBQ_INTERRUPT_*, which the library reports only once, or -1
 * after raising. In a worker without child processes this may query the store, so `job_queue` is
 * set there and must be locked. */
static int take_pending_interrupt(core_state *state)
{
    core_queue *queue = state->job_queue;
    if (!state->job) {
        return JOBQ_INTERRUPT_NONE;
    }
    if (queue && !core_queue_lock(queue)) {
        return -1;
    }
    const int kind = jobq_job_interrupted(state->job);
    if (queue) {
        core_queue_unlock(queue);
    }
    return kind;
}

/* Passes a pending interrupt on to the handler: calls the cancel callback if there is one, and
 * otherwise raises. Returns false if an exception is now set. */
bool core_interrupt_deliver(core_state *state)
{
    const int kind = take_pending_interrupt(state);
    if (kind < 0) {
        return false;
    }
    if (kind == JOBQ_INTERRUPT_NONE) {
        return true;
    }
    state->interrupt = kind;
    PyObject *result = state->cancel ? PyObject_CallNoArgs(state->cancel)
                                     : core_raise_interrupt(state, kind, state->job);
    Py_XDECREF(result);
    return result != NULL;
}

/* The Python signal handler for SIGURG: (number, frame) -> None. */
PyObject *core_interrupt(PyObject *module, PyObject *Py_UNUSED(args))
{
    core_state *state = core_state_of(module);
    if (state->interruptible_depth && !core_interrupt_deliver(state)) {
        return NULL;
    }
    Py_RETURN_NONE;
}

/* Calls a Python function in the ordinary way, but has the signature of a PyCFunction. */
static PyObject *call_with(PyObject *function, PyObject *argument)
{
    return PyObject_CallFunctionObjArgs(function, argument, NULL);
}

/* has_signal_handlers(signal, handler, signal, handler, ...) returns whether each signal still has
 * that Python handler, so that the worker can restore those that a job has changed. This checks
 * about 60 signals for every job, so it calls the C function behind getsignal() directly where that
 * is possible. */
PyObject *core_has_signal_handlers(PyObject *module, PyObject *const *args, Py_ssize_t count)
{
    PyObject *getsignal = core_imported(core_state_of(module), CORE_GETSIGNAL);
    const bool is_direct =
        PyCFunction_CheckExact(getsignal) && PyCFunction_GetFlags(getsignal) == METH_O;
    const PyCFunction function = is_direct ? PyCFunction_GetFunction(getsignal) : call_with;
    PyObject *self = is_direct ? PyCFunction_GetSelf(getsignal) : getsignal;
    for (Py_ssize_t i = 1; i < count; i += 2) {
        PyObject *signal_number = args[i - 1], *expected = args[i];
        PyObject *current = function(self, signal_number);
        if (current != expected) {
            Py_XDECREF(current);
            return PyErr_Occurred() ? NULL : Py_NewRef(Py_False);
        }
        Py_DECREF(current);
    }
    Py_RETURN_TRUE;
}

/* Exits a process that the application forked, so that it cannot continue as a worker. */
static PyObject *exit_forked_process(core_state *state, PyObject *exception)
{
    PyObject *unused = PyObject_CallFunctionObjArgs(core_imported(state, CORE_EXIT_FORK),
                                                    exception ? exception : Py_None, NULL);
    Py_XDECREF(unused);
    _exit(1); /* reached only if the Python helper failed to exit */
}

/* call(function, args) runs application code and lets interrupts raise in it. Returns (True,
 * result) or (False, exception). If an interrupt is already pending and raises, the function is not
 * called. */
PyObject *core_worker_call(core_worker *self, PyObject *const *args, Py_ssize_t count)
{
    core_state *state = self->state;
    PyObject *result = NULL;
    if (count != 2) {
        return PyErr_Format(PyExc_TypeError, "call() takes 2 arguments, got %zd", count);
    }

    const int64_t generation = jobq_fork_generation();
    state->interruptible_depth++;
    if (core_interrupt_deliver(state)) {
        result = PyObject_CallObject(args[0], args[1]);
    }

    state->interruptible_depth--;
    PyObject *exception = result ? NULL : core_exception_take();
    if (jobq_fork_generation() != generation) { /* the function has forked, and this is the copy */
        exit_forked_process(state, exception);
    }

    PyObject *value = result ? result : exception;
    PyObject *pair = value ? PyTuple_Pack(2, result ? Py_True : Py_False, value) : NULL;
    Py_XDECREF(value);
    return pair;
}

/* Sets a callable that an interrupt calls instead of raising. None removes it. */
PyObject *core_worker_set_cancel_callback(core_worker *self, PyObject *callable)
{
    core_replace(&self->state->cancel, callable);
    Py_RETURN_NONE;
}

/* Returns the exception for an interrupt without leaving it raised, or None if there is no
 * interrupt. */
static PyObject *interrupt_exception(core_state *state, int kind, jobq_job *job)
{
    if (!job || kind == JOBQ_INTERRUPT_NONE) {
        Py_RETURN_NONE;
    }
    core_raise_interrupt(state, kind, job);
    return core_exception_take();
}

/* Returns the JOBQ_INTERRUPT_* that the current job has received, or 0, and its exception. */
PyObject *core_worker_received_interrupt(core_worker *self, PyObject *Py_UNUSED(args))
{
    core_state *state = self->state;
    return Py_BuildValue("(iN)", state->interrupt,
                         interrupt_exception(state, state->interrupt, state->job));
}

/* poll_interrupt(job): for a job run with async_concurrency, returns the exception for its pending
 * interrupt, or None. Each interrupt is returned only once. */
PyObject *core_worker_poll_interrupt(core_worker *self, PyObject *args)
{
    core_job *job;
    if (!PyArg_ParseTuple(args, "O!:poll_interrupt", self->state->job_type, &job) ||
        !core_job_check_not_ended(job)) {
        return NULL;
    }
    const int kind = jobq_job_interrupted(job->job);
    if (kind != JOBQ_INTERRUPT_NONE) {
        job->interrupt = kind;
    }
    return interrupt_exception(self->state, kind, job->job);
}
