/* SPDX-License-Identifier: MIT
 *
 * Protected calls: runs application code so that a timeout or hard stop can interrupt it.
 *
 * The library's signal handler marks SIGURG as pending in the interpreter. The interpreter then
 * calls core_interrupt() between two bytecodes or from an interrupted blocking call. That function
 * raises only inside core_protected_call(), so it cannot hit the worker loop or a different job.
 */
#include "core.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>

/* Incremented in each forked child. Detecting forks with getpid() would cost six system calls per
 * job. */
static uint64_t generation;

static void count_fork(void)
{
    generation++;
}

void core_fork_startup(void)
{
    static bool done;
    if (!done) {
        done = true;
        pthread_atfork(NULL, NULL, count_fork);
    }
}

uint64_t core_fork_generation(void)
{
    return generation;
}

/* Returns JOBQ_INTERRUPT_*, or -1 after raising. In inline mode this may query the store. */
static int poll_interrupt(core_state *state)
{
    core_queue *handle = state->handle;
    if (!state->job || (handle && !core_queue_lock(handle))) {
        return state->job ? -1 : JOBQ_INTERRUPT_NONE;
    }
    const int kind = jobq_job_interrupted(state->job);
    if (handle) {
        core_queue_unlock(handle);
    }
    return kind;
}

int core_interrupt_take(core_state *state)
{
    const int kind = poll_interrupt(state);
    if (kind <= JOBQ_INTERRUPT_NONE) {
        return kind < 0 ? -1 : 0;
    }
    state->interrupt = kind;
    if (state->cancel) {
        PyObject *unused = PyObject_CallFunctionObjArgs(state->cancel, NULL);
        Py_XDECREF(unused);
        return unused ? 0 : -1;
    }
    core_raise_interrupt(state, kind, state->job);
    return -1;
}

/* The Python signal handler for SIGURG: (number, frame) -> None. */
PyObject *core_interrupt(PyObject *module, PyObject *args)
{
    core_state *state = core_state_of(module);
    (void)args;
    if (state->armed && core_interrupt_take(state) < 0) {
        return NULL;
    }
    Py_RETURN_NONE;
}

/* Returns the current SIGURG handler. The worker checks it before each job. */
PyObject *core_interrupt_handler(PyObject *module, PyObject *unused)
{
    (void)unused;
    return PyObject_CallFunction(core_get(core_state_of(module), CORE_GETSIGNAL), "i", SIGURG);
}

/* Exits a process that the application forked, so that it cannot continue as a worker. */
static PyObject *exit_forked_process(core_state *state, PyObject *exception)
{
    PyObject *unused = PyObject_CallFunctionObjArgs(core_get(state, CORE_LEAVE_FORK),
                                                    exception ? exception : Py_None, NULL);
    Py_XDECREF(unused);
    _exit(1);
}

/* call(function, args, kwargs) -> (True, result) or (False, exception) */
PyObject *core_protected_call(core_worker *self, PyObject *args)
{
    core_state *state = self->state;
    PyObject *function, *positional, *kwargs = NULL, *result = NULL;
    if (!PyArg_ParseTuple(args, "OO!|O:call", &function, &PyTuple_Type, &positional, &kwargs)) {
        return NULL;
    }
    const uint64_t start_generation = generation;
    state->armed++;
    if (core_interrupt_take(state) == 0) {
        result = PyObject_Call(function, positional, kwargs == Py_None ? NULL : kwargs);
    }
    state->armed--;
    PyObject *exception = result ? NULL : core_exception_take();
    if (generation != start_generation) {
        exit_forked_process(state, exception);
    }
    if (result) {
        return Py_BuildValue("(ON)", Py_True, result);
    }
    return exception ? Py_BuildValue("(ON)", Py_False, exception) : PyErr_NoMemory();
}

/* Sets a callable that an interrupt calls instead of raising. None removes it. */
PyObject *core_set_cancel_callback(core_worker *self, PyObject *callable)
{
    PyObject *before = self->state->cancel;
    self->state->cancel = callable == Py_None ? NULL : Py_NewRef(callable);
    Py_XDECREF(before);
    Py_RETURN_NONE;
}
