/* SPDX-License-Identifier: MIT
 *
 * Passes deleted jobs to a function of a framework's adapter (see jobq_deletion_listener).
 */
#include "classes/queue.h"

#include <jobqueue/sys/admin.h>

#include "codec/codec.h"

static void move_exception_to_problem(char problem[JOBQ_SKIP_REASON_SIZE])
{
    PyObject *type, *exception, *traceback;
    PyErr_Fetch(&type, &exception, &traceback);
    PyObject *message = exception ? PyObject_Str(exception) : NULL;
    const char *text = message ? PyUnicode_AsUTF8AndSize(message, NULL) : NULL;
    PyOS_snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%s",
                  text && *text ? text : "the framework's cleanup was interrupted");
    PyErr_Clear();
    Py_XDECREF(message);
    Py_XDECREF(type);
    Py_XDECREF(exception);
    Py_XDECREF(traceback);
}

static void call_listener(void *user_data, const jobq_info *const *jobs, size_t count,
                          char problem[JOBQ_SKIP_REASON_SIZE])
{
    const core_queue *self = user_data;
    const PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < count; i++) {
        core_list_add(&list, core_info_make(self->state, jobs[i]));
    }
    PyObject *result = list ? PyObject_CallFunction(self->deletion_listener, "(N)", list) : NULL;
    if (!result) {
        move_exception_to_problem(problem);
    }
    Py_XDECREF(result);
    PyGILState_Release(gil);
}

/* Queue._set_deletion_listener(listener or None). The lock waits for another thread's deletion. */
PyObject *core_queue_set_deletion_listener(core_queue *self, PyObject *listener)
{
    if (!core_queue_lock(self)) {
        return NULL;
    }
    jobq_queue_set_deletion_listener(self->queue, listener == Py_None ? NULL : call_listener, self);
    core_replace(&self->deletion_listener, listener);
    core_queue_unlock(self);
    Py_RETURN_NONE;
}
