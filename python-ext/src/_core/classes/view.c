/* SPDX-License-Identifier: MIT
 *
 * The native part of Queue.using(connection), which returns a view: a Queue whose pushes run on the
 * application's own database connection, and so commit or roll back with its transaction.
 *
 * The library builds the SQL and passes each statement to execute(), which has a callable of
 * jobqueue/_view.py run it. A native view supports only the push methods. It shares the lock of its
 * parent, the Queue on which using() was called.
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
    if (!statement) { /* the library has recovered from the failure of an earlier statement */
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
    if (!core_queue_lock(view)) {
        ok = false;
    }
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

/* Queue._join_with(callable). The callable returns the view of the caller's open transaction, or
 * None. Job.add_members() pushes through that view. */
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
