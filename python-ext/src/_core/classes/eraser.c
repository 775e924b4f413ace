/* SPDX-License-Identifier: MIT
 *
 * Lets a framework's adapter take part in an erasure, which deletes all jobs that match a filter,
 * such as those of one customer. The library cannot reach the framework's own data, so it calls two
 * methods of the adapter's "eraser" object (see jobq_eraser in jobqueue/sys/admin.h):
 *
 *     erase(ids)           deletes the framework's results of these jobs; a dry run passes no ids
 *     list_embedded(info)  returns the jobs inside another job's payload, such as the rest of a
 *                          chain, as a tuple of (name, payload, options)
 *
 * The library calls back without the GIL. A callback reports a failure by writing to `problem`.
 */
#include "classes/queue.h"

#include <jobqueue/sys/admin.h>

#include "codec/codec.h"

/* Writes "EFFECT: repr(exception)" to `problem`, and clears the current exception. */
static void move_exception_to_problem(const char *effect, char problem[JOBQ_SKIP_REASON_SIZE])
{
    PyObject *type, *exception, *traceback;
    PyErr_Fetch(&type, &exception, &traceback);
    PyObject *message = PyObject_Repr(exception ? exception : type);
    const char *text = message ? PyUnicode_AsUTF8AndSize(message, NULL) : NULL;
    PyOS_snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%s: %s", effect, text ? text : "unknown error");
    PyErr_Clear();
    Py_XDECREF(message);
    Py_XDECREF(type);
    Py_XDECREF(exception);
    Py_XDECREF(traceback);
}

/* Writes the problem that the eraser's erase() reported, if any, and releases `result`. That is
 * None on success, a string that says what remains, or NULL after an exception. */
static void copy_problem(PyObject *result, char problem[JOBQ_SKIP_REASON_SIZE])
{
    if (result != Py_None) {
        const char *text = result ? PyUnicode_AsUTF8AndSize(result, NULL) : NULL;
        if (text) {
            PyOS_snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%s", text);
        } else {
            move_exception_to_problem("the framework's results may remain", problem);
        }
    }
    Py_XDECREF(result);
}

/* Returns the adapter's eraser object, from the Queue's tuple (framework, eraser). */
static PyObject *eraser_of(const core_queue *self)
{
    return PyTuple_GetItem(self->eraser, 1);
}

/* Has the adapter delete its results of the jobs `ids`. The library adds the return value to its
 * count of erased jobs. It is always 0, because these jobs have been counted already. */
static int64_t erase(void *self, const jobq_filter *filter, const jobq_slice *ids, size_t id_count,
                     bool dry_run, char problem[JOBQ_SKIP_REASON_SIZE])
{
    (void)filter;
    const PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && !dry_run && i < id_count; i++) {
        core_list_add(&list, PyUnicode_FromStringAndSize(ids[i].p, (Py_ssize_t)ids[i].n));
    }
    copy_problem(PyObject_CallMethod(eraser_of(self), "erase", "(N)", list), problem);
    PyGILState_Release(gil);
    return 0;
}

/* Asks the adapter for the jobs inside the payload of `job`, and adds them to `out`. */
static void list_embedded(void *user_data, const jobq_info *job, jobq_embedded_jobs *out,
                          char problem[JOBQ_SKIP_REASON_SIZE])
{
    const core_queue *self = user_data;
    const PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *info = core_info_make(self->state, job);
    PyObject *items =
        info ? PyObject_CallMethod(eraser_of(self), "list_embedded", "(N)", info) : NULL;
    jobq_message **messages = items ? core_messages_new(self->state, items) : NULL;
    if (!messages) {
        move_exception_to_problem("cannot read the later jobs inside others", problem);
    }
    for (size_t i = 0; messages && messages[i]; i++) {
        jobq_embedded_jobs_add(out, messages[i]);
    }
    core_messages_free(messages);
    Py_XDECREF(items);
    PyGILState_Release(gil);
}

/* Queue._set_eraser(framework, eraser). Call it before other threads use the Queue. */
PyObject *core_queue_set_eraser(core_queue *self, PyObject *args)
{
    jobq_eraser hooks = {.erase = erase, .list_embedded = list_embedded, .user_data = self};
    PyObject *eraser;
    if (!core_queue_check_initialized(self) ||
        !PyArg_ParseTuple(args, "sO:_set_eraser", &hooks.framework, &eraser)) {
        return NULL;
    }
    jobq_queue_set_eraser(self->queue, &hooks);
    core_replace(&self->eraser, args); /* keeps the eraser and the string hooks.framework alive */
    Py_RETURN_NONE;
}
