/* SPDX-License-Identifier: MIT
 *
 * Runs application code so that a timeout or a hard stop can interrupt it. Such a call, made
 * through core_worker_call(), is a protected call.
 *
 * The library's signal handler marks SIGURG as pending in the interpreter. The interpreter then
 * calls core_interrupt() between two bytecodes or from an interrupted blocking call. That function
 * raises only inside core_worker_call(), so it cannot hit the worker loop or a different job.
 */
#include "classes/worker.h"

#include <signal.h>
#include <unistd.h>

/* Returns JOBQ_INTERRUPT_*, or -1 after raising. With processes=0 this may query the store. */
static int poll_interrupt(core_state *state)
{
    core_queue *queue = state->job_queue;
    if (!state->job || (queue && !core_queue_lock(queue))) {
        return state->job ? -1 : JOBQ_INTERRUPT_NONE;
    }
    const int kind = jobq_job_interrupted(state->job);
    if (queue) {
        core_queue_unlock(queue);
    }
    return kind;
}

bool core_interrupt_deliver(core_state *state)
{
    const int kind = poll_interrupt(state);
    if (kind <= JOBQ_INTERRUPT_NONE) {
        return kind == JOBQ_INTERRUPT_NONE;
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
    if (state->protected_depth && !core_interrupt_deliver(state)) {
        return NULL;
    }
    Py_RETURN_NONE;
}

/* Returns the current SIGURG handler. The worker checks it before each job. */
PyObject *core_interrupt_handler(PyObject *module, PyObject *Py_UNUSED(args))
{
    return PyObject_CallFunction(core_imported(core_state_of(module), CORE_GETSIGNAL), "i", SIGURG);
}

/* has_signal_handlers(signals, handlers): whether each signal still has that Python handler. This
 * checks about 60 signals twice per job, so it calls getsignal() without the interpreter's help. */
PyObject *core_has_signal_handlers(PyObject *module, PyObject *args)
{
    PyObject *getsignal = core_imported(core_state_of(module), CORE_GETSIGNAL), *signals, *handlers;
    if (!PyArg_ParseTuple(args, "O!O!", &PyList_Type, &signals, &PyList_Type, &handlers)) {
        return NULL;
    }
    const bool is_direct =
        PyCFunction_CheckExact(getsignal) && PyCFunction_GetFlags(getsignal) == METH_O;
    const PyCFunction function = is_direct ? PyCFunction_GetFunction(getsignal) : NULL;
    PyObject *self = is_direct ? PyCFunction_GetSelf(getsignal) : NULL;
    const Py_ssize_t count = PyList_Size(signals);
    bool same = count == PyList_Size(handlers);
    for (Py_ssize_t i = 0; same && i < count; i++) {
        PyObject *number = PyList_GetItem(signals, i);
        PyObject *current = function ? function(self, number)
                                     : PyObject_CallFunctionObjArgs(getsignal, number, NULL);
        if (!current) {
            return NULL;
        }
        same = current == PyList_GetItem(handlers, i);
        Py_DECREF(current);
    }
    return PyBool_FromLong(same);
}

/* Exits a process that the application forked, so that it cannot continue as a worker. */
static PyObject *exit_forked_process(core_state *state, PyObject *exception)
{
    PyObject *unused = PyObject_CallFunctionObjArgs(core_imported(state, CORE_EXIT_FORK),
                                                    exception ? exception : Py_None, NULL);
    Py_XDECREF(unused);
    _exit(1);
}

/* call(function, args) -> (True, result) or (False, exception) */
PyObject *core_worker_call(core_worker *self, PyObject *args)
{
    core_state *state = self->state;
    PyObject *function, *positional, *result = NULL;
    if (!PyArg_ParseTuple(args, "OO!:call", &function, &PyTuple_Type, &positional)) {
        return NULL;
    }
    const int64_t generation = jobq_fork_generation();
    state->protected_depth++;
    if (core_interrupt_deliver(state)) {
        result = PyObject_Call(function, positional, NULL);
    }
    state->protected_depth--;
    PyObject *exception = result ? NULL : core_exception_take();
    if (jobq_fork_generation() != generation) {
        exit_forked_process(state, exception);
    }
    if (result) {
        return Py_BuildValue("(ON)", Py_True, result);
    }
    return Py_BuildValue("(ON)", Py_False, exception);
}

/* Sets a callable that an interrupt calls instead of raising. None removes it. */
PyObject *core_worker_set_cancel_callback(core_worker *self, PyObject *callable)
{
    core_replace(&self->state->cancel, callable);
    Py_RETURN_NONE;
}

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
