/* SPDX-License-Identifier: MIT
 *
 * Native views, which push through a Python callable (see jobqueue/_view.py), and _uses_database().
 * A native view is a Queue object that supports only the push methods. It shares its parent's lock.
 */
#include "classes/queue.h"
#include "codec/codec.h"

#include <jobqueue/sys/view.h>

/* `values` is a list of bytes and None. */
static bool add_values(jobq_rows *rows, PyObject *values)
{
    const Py_ssize_t count = PyList_Size(values);
    for (Py_ssize_t i = 0; i < count; i++) {
        PyObject *value = PyList_GetItem(values, i);
        char *p = NULL;
        Py_ssize_t n = 0;
        if (value != Py_None && PyBytes_AsStringAndSize(value, &p, &n) < 0) {
            return false;
        }
        jobq_rows_add(rows, p, (size_t)n);
    }
    return count >= 0;
}

/* The statement may wait for a transaction in another thread, which must be able to push before it
 * commits. The lock is therefore released. An exception that is already set is kept. */
static bool execute(void *user_data, const jobq_statement *statement, jobq_rows *rows)
{
    core_queue *view = user_data;
    const PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *type, *value, *traceback;
    if (!statement) {
        const bool may_discard = PyErr_ExceptionMatches(PyExc_Exception);
        if (may_discard) {
            PyErr_Clear();
        }
        PyGILState_Release(gil);
        return may_discard;
    }
    PyErr_Fetch(&type, &value, &traceback);
    core_queue_unlock(view);
    PyObject *arguments = core_statement_make(statement);
    PyObject *values = arguments ? PyObject_CallObject(view->execute, arguments) : NULL;
    bool ok = values && add_values(rows, values);
    Py_XDECREF(values);
    Py_XDECREF(arguments);
    ok = core_queue_lock(view) && ok;
    if (type) {
        PyErr_Restore(type, value, traceback);
    }
    PyGILState_Release(gil);
    return ok;
}

/* Queue._view(execute, placeholders, connection_id, in_transaction). Use it in one thread. */
PyObject *core_queue_view(core_queue *self, PyObject *args)
{
    PyObject *callable;
    unsigned long long id;
    int placeholders, in_transaction;
    if (!PyArg_ParseTuple(args, "OiKp", &callable, &placeholders, &id, &in_transaction) ||
        !core_queue_check_initialized(self)) {
        return NULL;
    }
    core_queue *view = core_queue_alloc(self->state);
    if (!view) {
        return NULL;
    }
    view->parent = (core_queue *)Py_NewRef((PyObject *)self);
    view->execute = Py_NewRef(callable);
    view->on_pushed = Py_XNewRef(self->on_pushed);
    if (jobq_view_new(self->queue, placeholders, execute, view, id, &view->queue) < 0) {
        core_raise_last(self->state);
        Py_DECREF((PyObject *)view);
        return NULL;
    }
    jobq_view_set_in_transaction(view->queue, in_transaction);
    return (PyObject *)view;
}

PyObject *core_queue_join_with(core_queue *self, PyObject *callable)
{
    core_replace(&self->current_view, callable);
    Py_RETURN_NONE;
}

PyObject *core_queue_uses_database(core_queue *self, PyObject *dsn)
{
    const char *text = core_queue_check_initialized(self) ? core_read_cstring(dsn, "dsn") : NULL;
    const int rc = text ? jobq_queue_uses_database(self->queue, text) : 0;
    return core_check(self->state, rc) ? PyBool_FromLong(rc) : NULL;
}
