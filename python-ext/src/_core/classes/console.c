/* SPDX-License-Identifier: MIT
 *
 * Runs the library's command line and forwards its `work` command to jobqueue/console.py, which
 * loads the application.
 */
#include "classes/worker.h"

#include <jobqueue/sys/console.h>

typedef struct {
    core_state *state;
    PyObject *work;    /* work(value of --app, dsn, queues, option overrides) -> exit code */
    core_queue *queue; /* the Queue of a worker that the application passed in, or NULL */
    PyThreadState *saved_thread;
} console_call;

/* Requires the GIL. Returns the exit code, or -1 after raising. */
static int call_work(const console_call *call, const char *app_option, const char *dsn,
                     const char *const *queues, size_t count, const jobq_conf *overrides)
{
    int code = -1;
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < count; i++) {
        core_list_add(&list, core_str_or_none(queues[i]));
    }
    PyObject *capsule = PyCapsule_New((void *)overrides, CORE_CONF_CAPSULE, NULL);
    PyObject *result =
        list && capsule ? PyObject_CallFunction(call->work, "zzOO", app_option, dsn, list, capsule)
                        : NULL;
    if (result) {
        code = (int)PyLong_AsLong(result);
    }
    Py_XDECREF(result);
    Py_XDECREF(list);
    Py_XDECREF(capsule);
    return PyErr_Occurred() ? -1 : code;
}

static int work(void *user_data, const char *app_option, const char *dsn, const char *const *queues,
                size_t count, const jobq_conf *overrides)
{
    console_call *call = user_data;
    PyEval_RestoreThread(call->saved_thread);
    int rc = 0;
    /* The library has applied the command line's DSN to the worker's own connection. Apply it to
     * the application's Queue too. */
    if (dsn && call->queue) {
        CORE_CALL(call->queue, rc, jobq_queue_select(call->queue->queue, dsn));
    }
    const int code = core_check(call->state, rc)
                         ? call_work(call, app_option, dsn, queues, count, overrides)
                         : -1;
    call->saved_thread = PyEval_SaveThread();
    return code < 0 ? JOBQ_ECALLBACK : code;
}

/* Builds an argv array whose strings are borrowed from the list. */
static char **read_argv(PyObject *list, int *argc_out)
{
    const Py_ssize_t n = PyList_Size(list);
    char **argv = PyMem_Calloc((size_t)n + 1, sizeof(*argv));
    for (Py_ssize_t i = 0; argv && i < n; i++) {
        argv[i] = (char *)core_read_cstring(PyList_GetItem(list, i), "argv");
        if (!argv[i]) {
            PyMem_Free(argv);
            return NULL;
        }
    }
    *argc_out = (int)n;
    return argv;
}

static bool set_worker(core_state *state, PyObject *worker, jobq_console *console)
{
    if (worker == Py_None) {
        console->source_option = "app";
        console->source_help =
            "MODULE:ATTR: the jobqueue.Worker to run, for example shop.jobs:worker";
        return true;
    }
    if (PyObject_IsInstance(worker, (PyObject *)state->worker_type) != 1) {
        return core_reject_type("worker", worker, "a jobqueue.Worker");
    }
    console->ready_worker = ((core_worker *)worker)->worker;
    return true;
}

/* console(argv, native Worker or None, work callback, runtime description, limits_per_child)
 * -> exit code */
PyObject *core_console(PyObject *module, PyObject *args)
{
    core_state *state = core_state_of(module);
    PyObject *list, *worker;
    console_call call = {.state = state};
    jobq_console console = {.size = sizeof(console), .user_data = &call, .work = work};
    int argc = 0, limits_per_child, code;
    if (!PyArg_ParseTuple(args, "O!OOsp:console", &PyList_Type, &list, &worker, &call.work,
                          &console.runtime, &limits_per_child) ||
        !set_worker(state, worker, &console)) {
        return NULL;
    }
    console.limits_per_child = limits_per_child;
    call.queue = worker == Py_None ? NULL : ((core_worker *)worker)->app_queue;
    char **argv = read_argv(list, &argc);
    if (!argv) {
        return PyErr_Occurred() ? NULL : PyErr_NoMemory();
    }
    jobq_mask_process_title();
    console.program = argc > 0 && *argv[0] ? argv[0] : "jobqueue";
    call.saved_thread = PyEval_SaveThread();
    code = jobq_console_main(&console, argc, argv);
    PyEval_RestoreThread(call.saved_thread);
    PyMem_Free(argv);
    return PyErr_Occurred() ? NULL : PyLong_FromLong(code);
}

/* Returns whether the process runs under `work --reload` and should report its source files. */
PyObject *core_console_reloads(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(args))
{
    return PyBool_FromLong(jobq_console_reloads());
}

PyObject *core_console_watch_file(PyObject *Py_UNUSED(module), PyObject *path)
{
    Py_ssize_t n;
    const char *p = PyUnicode_AsUTF8AndSize(path, &n);
    if (!p) {
        return NULL;
    }
    jobq_console_loaded(p, (size_t)n);
    Py_RETURN_NONE;
}
