/* SPDX-License-Identifier: MIT
 *
 * Sends a worker's log to a file descriptor or a Python callable.
 */
#include "classes/worker.h"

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
