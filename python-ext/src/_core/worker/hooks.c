/* SPDX-License-Identifier: MIT
 *
 * The callbacks of the library's worker: forks, timeouts, idle time and log lines.
 *
 * The master holds the GIL only around forks and callbacks, so that the application's other threads
 * keep running.
 */
#include "worker.h"

#include <signal.h>

/* Sets a callable that only the master calls: once before the first fork, and then from its loop.
 * It returns the seconds until the next call. None removes it. */
PyObject *core_worker_set_master_timer(core_worker *self, PyObject *callable)
{
    core_replace(&self->timer, callable);
    Py_RETURN_NONE;
}

/* Calls the timer's callable. Returns the milliseconds until the next call, or -1 if there is no
 * timer. */
static int64_t run_master_timer(void *user_data)
{
    core_worker *self = user_data;
    if (!self->timer) {
        return -1;
    }
    PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *result = PyObject_CallNoArgs(self->timer);
    double seconds = result ? PyFloat_AsDouble(result) : 0;
    if (PyErr_Occurred()) {
        PyErr_WriteUnraisable(self->timer);
        seconds = 1; /* the exception has been printed; try again in a second */
    }
    Py_XDECREF(result);
    if (!jobq_worker_has_master_thread(self->worker)) {
        core_queues_disconnect(self->state); /* a child must not inherit open connections */
    }
    PyGILState_Release(gil);
    return (int64_t)(seconds * 1000) + 1; /* rounds up, so that the call is never early */
}

/* Runs before the first fork. If the application has a database connection open, which children
 * must not share, writes the name of its library (such as "psycopg") to `client`. The worker then
 * refuses to start, or lets each child load the application itself. */
static void prepare_pool(void *user_data, char *client, size_t size)
{
    core_worker *self = user_data;
    run_master_timer(self); /* first, because it may open a connection */
    PyEval_RestoreThread(self->saved_thread);
    PyObject *module = PyImport_ImportModule("jobqueue._worker.process");
    PyObject *result = module ? PyObject_CallMethod(module, "prepare_pool", NULL) : NULL;
    const char *name = result ? PyUnicode_AsUTF8AndSize(result, NULL) : NULL;
    if (name) {
        PyOS_snprintf(client, size, "%s", name);
    } else {
        PyErr_WriteUnraisable(module);
    }
    Py_XDECREF(result);
    Py_XDECREF(module);
    self->saved_thread = PyEval_SaveThread();
}

/* These three do what os.fork() does around a fork. The GIL is held across it. */
static void before_fork(void *user_data)
{
    core_worker *self = user_data;
    PyEval_RestoreThread(self->saved_thread);
    /* The master stays in jobq_worker_start() until the pool ends, so startup ends here. */
    core_worker_finish_startup(self);
    PyOS_BeforeFork();
}

static void after_fork_parent(void *user_data)
{
    core_worker *self = user_data;
    PyOS_AfterFork_Parent();
    self->saved_thread = PyEval_SaveThread();
}

static void after_fork_child(void *user_data)
{
    core_worker *self = user_data;
    PyOS_AfterFork_Child();
    self->saved_thread = NULL; /* the child keeps the GIL */
}

/* Called in a signal handler when the running job has timed out or must stop. It makes the
 * interpreter run its handler for SIGURG (interrupt.c) in the main thread, which raises in the
 * job. */
static void interrupt(void *user_data)
{
    (void)user_data;
    PyErr_SetInterruptEx(SIGURG);
}

static void idle_enter(void *user_data)
{
    core_worker *self = user_data;
    if (!self->is_child) {
        core_queue_unlock_idle(self->queue, self->worker);
    }
}

static void idle_leave(void *user_data)
{
    core_worker *self = user_data;
    if (!self->is_child) {
        core_queue_relock(self->queue);
    }
}

bool core_worker_install_hooks(core_worker *self)
{
    const jobq_worker_hooks hooks = {
        .size = sizeof(hooks),
        .user_data = self,
        .prepare_pool = prepare_pool,
        .before_fork = before_fork,
        .after_fork_parent = after_fork_parent,
        .after_fork_child = after_fork_child,
        .interrupt = interrupt,
        .trace = core_trace_write,
        .idle_enter = idle_enter,
        .idle_leave = idle_leave,
        .master_timer = run_master_timer,
    };
    return core_check(self->state, jobq_worker_set_hooks(self->worker, &hooks));
}

/* ---- the worker's log ------------------------------------------------------------------------ */

/* Called by the library without the GIL. */
static void deliver_line(void *user_data, const char *string, size_t n)
{
    core_worker *self = user_data;
    PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *line = core_str(string, n);
    PyObject *unused = line ? PyObject_CallFunctionObjArgs(self->output, line, NULL) : NULL;
    if (!unused) {
        PyErr_WriteUnraisable(self->output);
    }
    Py_XDECREF(line);
    Py_XDECREF(unused);
    PyGILState_Release(gil);
}

/* Sets the output to a descriptor or a callable for each line. None restores the configured
 * output. */
PyObject *core_worker_set_output(core_worker *self, PyObject *value)
{
    int rc;
    if (PyLong_Check(value)) {
        rc = jobq_worker_set_output_fd(self->worker, (int)PyLong_AsLong(value));
    } else if (value == Py_None) {
        rc = jobq_worker_set_output_fd(self->worker, -1);
        Py_CLEAR(self->output);
    } else {
        core_replace(&self->output, value);
        rc = jobq_worker_set_output_line(self->worker, deliver_line, self, NULL);
    }
    return core_none_or_raise(self->state, rc);
}
