/* SPDX-License-Identifier: MIT
 *
 * Queue._set_eraser(), with which a framework's adapter takes part in an erasure.
 */
#include "classes/queue.h"

#include <jobqueue/sys/admin.h>

/* Clears the current exception. */
static void describe_exception(char problem[JOBQ_SKIP_REASON_SIZE])
{
    PyObject *type, *exception, *traceback;
    PyErr_Fetch(&type, &exception, &traceback);
    PyObject *message = PyObject_Repr(exception ? exception : type);
    const char *text = message ? PyUnicode_AsUTF8AndSize(message, NULL) : NULL;
    PyOS_snprintf(problem, JOBQ_SKIP_REASON_SIZE, "the framework's results may remain: %s",
                  text ? text : "unknown error");
    PyErr_Clear();
    Py_XDECREF(message);
    Py_XDECREF(type);
    Py_XDECREF(exception);
    Py_XDECREF(traceback);
}

/* Counts nothing, because each record belongs to a job that has been counted. */
static int64_t erase(void *callable, const jobq_filter *Py_UNUSED(filter), const jobq_slice *ids,
                     size_t id_count, bool dry_run, char problem[JOBQ_SKIP_REASON_SIZE])
{
    if (dry_run) {
        return 0;
    }
    const PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < id_count; i++) {
        core_list_add(&list, PyUnicode_FromStringAndSize(ids[i].p, (Py_ssize_t)ids[i].n));
    }
    PyObject *result = PyObject_CallFunction(callable, "(N)", list);
    if (!result) {
        describe_exception(problem);
    }
    Py_XDECREF(result);
    PyGILState_Release(gil);
    return 0;
}

/* Queue._set_eraser(framework, erase), where erase() takes the list of the erased jobs' ids. Call
 * it before other threads use the Queue. */
PyObject *core_queue_set_eraser(core_queue *self, PyObject *args)
{
    const char *framework;
    PyObject *callable;
    if (!core_queue_check_initialized(self) ||
        !PyArg_ParseTuple(args, "sO:_set_eraser", &framework, &callable)) {
        return NULL;
    }
    jobq_queue_set_eraser(
        self->queue, &(jobq_eraser){.framework = framework, .erase = erase, .user_data = callable});
    core_replace(&self->eraser, args);
    Py_RETURN_NONE;
}
