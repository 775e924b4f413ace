/* SPDX-License-Identifier: MIT
 *
 * Runs the library's command line for jobqueue/console.py.
 *
 * The library runs without the GIL, so each callback takes it first.
 */
#include "worker.h"

#include <jobqueue/sys/console.h>

typedef struct {
    core_state *state;
    /* load(value of --app, dsn) -> a native Worker that it keeps alive, or an exit code */
    PyObject *load;
    PyObject *work;    /* work(dsn, queues, option overrides) -> exit code */
    core_queue *queue; /* the Queue of a worker that the application passed in, or NULL */
    PyThreadState *saved_thread;
} console_call;

/* Ends a callback: releases the Python callable's result and the GIL. Returns the result if it is
 * an exit code, 0 for any other object, and JOBQ_ECALLBACK if the callable raised. */
static int leave_callback(console_call *call, PyObject *result)
{
    int code = JOBQ_ECALLBACK;
    if (result) {
        code = PyLong_Check(result) ? (int)PyLong_AsLong(result) : 0;
    }
    Py_XDECREF(result);
    call->saved_thread = PyEval_SaveThread();
    return code;
}

static int load(void *user_data, const char *app_option, const char *dsn, jobq_worker **worker_out)
{
    console_call *call = user_data;
    PyEval_RestoreThread(call->saved_thread);
    PyObject *result = PyObject_CallFunction(call->load, "sz", app_option, dsn);
    const bool is_worker = result && !PyLong_Check(result);
    if (is_worker) {
        *worker_out = ((core_worker *)result)->worker;
    }
    return leave_callback(call, result);
}

static int work(void *user_data, const char *Py_UNUSED(app_option), const char *dsn,
                const char *const *queues, size_t count, const jobq_conf *overrides)
{
    console_call *call = user_data;
    PyEval_RestoreThread(call->saved_thread);
    int rc = 0;
    /* The library has applied the command line's DSN to the worker's own connection. Apply it to
     * the application's Queue too. */
    if (dsn && call->queue) {
        CORE_CALL(call->queue, rc, jobq_queue_select(call->queue->queue, dsn));
    }
    PyObject *list = core_check(call->state, rc) ? PyList_New(0) : NULL;
    for (size_t i = 0; list && i < count; i++) {
        core_list_add(&list, core_str_or_none(queues[i]));
    }
    /* core_worker_start() receives the capsule. */
    PyObject *capsule = PyCapsule_New((void *)overrides, CORE_CONF_CAPSULE, NULL);
    return leave_callback(call, PyObject_CallFunction(call->work, "zNN", dsn, list, capsule));
}

/* console(argv, worker, load, work, runtime, limits_per_child) runs a command and returns its exit
 * code. `worker` is the application's native Worker, or None if --app names it. `runtime` is a line
 * for --version. With `limits_per_child`, --max-jobs and --max-time apply to each child process. */
PyObject *core_console(PyObject *module, PyObject *args)
{
    core_state *state = core_state_of(module);
    PyObject *list, *worker;
    console_call call = {.state = state};
    jobq_console console = {
        .size = sizeof(console), .user_data = &call, .load = load, .work = work};
    core_names argv;
    int limits_per_child;
    if (!PyArg_ParseTuple(args, "OOOOsp:console", &list, &worker, &call.load, &call.work,
                          &console.runtime, &limits_per_child) ||
        !core_strings_read(&argv, PySequence_List(list), "argv")) {
        return NULL;
    }
    if (PyObject_TypeCheck(worker, state->worker_type)) {
        console.ready_worker = ((core_worker *)worker)->worker;
        call.queue = ((core_worker *)worker)->app_queue;
    } else {
        console.source_option = "app";
        console.source_placeholder = "MODULE:ATTR";
        console.source_help =
            "the Worker or Celery application to run, for example shop.jobs:worker";
    }

    console.limits_per_child = limits_per_child;
    console.program = argv.count > 0 && *argv.names[0] ? argv.names[0] : "jobqueue";
    jobq_mask_process_title(); /* hides DSN passwords from `ps` */
    call.saved_thread = PyEval_SaveThread();
    const int code = jobq_console_main(&console, (int)argv.count, (char *const *)argv.names);
    PyEval_RestoreThread(call.saved_thread);
    core_names_free(&argv);
    return PyErr_Occurred() ? NULL : PyLong_FromLong(code);
}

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
