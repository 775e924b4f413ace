/* SPDX-License-Identifier: MIT
 *
 * Runs application code so that a timeout or a forced stop can interrupt it. An interrupt raises
 * JobTimeout or JobStop in the handler, or cancels its asyncio task.
 *
 * The library's signal handler marks SIGURG as pending in the interpreter. The interpreter then
 * calls core_interrupt() between two bytecodes or from an interrupted blocking call. That function
 * raises only inside core_worker_call(), so it cannot hit the worker loop or a different job.
 *
 * A signal handler gets no context, so the worker loop keeps the running job in the module's state,
 * as state->job.
 */
#include "worker.h"

#include <unistd.h>

/* ---- delivering an interrupt ----------------------------------------------------------------- */

/* Returns the running job's pending JOBQ_INTERRUPT_*, which the library reports only once, or -1
 * after raising.
 *
 * In an inline worker, the check may query the store, so state->job_queue is locked. */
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

/* Passes a pending interrupt on to the job's handler. An async handler is cancelled through the
 * callback state->cancel. In any other handler, the interrupt is raised. Returns false if an
 * exception is now set. */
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

/* ---- calling application code ---------------------------------------------------------------- */

/* Exits a process that the application forked, so that it cannot continue as a worker. */
static void exit_forked_process(core_state *state, PyObject *exception)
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

    PyObject *function = args[0], *arguments = args[1];
    const int64_t generation = jobq_fork_generation();
    state->interruptible_depth++;
    if (core_interrupt_deliver(state)) {
        result = PyObject_CallObject(function, arguments);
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

/* ---- asking about interrupts ----------------------------------------------------------------- */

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

/* poll_interrupt(job): returns the exception for the job's pending interrupt, or None. Each
 * interrupt is returned only once. With async_concurrency, one process runs several jobs at a time,
 * so the worker polls each job instead of relying on state->job. */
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

/* ---- noticing that a job has replaced a signal handler --------------------------------------- */

/* A callable with one argument, prepared for many calls of the form call(self, argument). */
typedef struct {
    PyCFunction call;
    PyObject *self;
} prepared_call;

static PyObject *call_through_interpreter(PyObject *callable, PyObject *argument)
{
    return PyObject_CallFunctionObjArgs(callable, argument, NULL);
}

/* If the callable is implemented in C, calling its C function saves the interpreter's overhead. */
static prepared_call prepare_call(PyObject *callable)
{
    if (PyCFunction_CheckExact(callable) && PyCFunction_GetFlags(callable) == METH_O) {
        return (prepared_call){PyCFunction_GetFunction(callable), PyCFunction_GetSelf(callable)};
    }
    return (prepared_call){call_through_interpreter, callable};
}

/* has_signal_handlers(signal, handler, signal, handler, ...) returns whether each signal still has
 * that Python handler. A job that replaced the handler of SIGURG, for example, would disable the
 * interrupts of later jobs, so the worker restores changed handlers. This must be fast, because it
 * checks about 60 signals for every job. */
PyObject *core_has_signal_handlers(PyObject *module, PyObject *const *args, Py_ssize_t count)
{
    const prepared_call getsignal =
        prepare_call(core_imported(core_state_of(module), CORE_GETSIGNAL));
    for (Py_ssize_t i = 0; i + 1 < count; i += 2) {
        PyObject *signal_number = args[i], *expected = args[i + 1];
        PyObject *current = getsignal.call(getsignal.self, signal_number);
        if (current != expected) {
            Py_XDECREF(current);
            return PyErr_Occurred() ? NULL : Py_NewRef(Py_False);
        }
        Py_DECREF(current);
    }
    Py_RETURN_TRUE;
}
