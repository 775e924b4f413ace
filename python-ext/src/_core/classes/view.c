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

/* Passes a statement's result to the library. `values` is a flat list with the columns of all rows,
 * each as bytes or None. Returns false after raising. */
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
    return count >= 0; /* -1 if `values` is not a list */
}

/* Runs a statement on the application's connection and adds its result to `rows`. If it fails, this
 * returns false and leaves the exception set, so that the push raises it.
 *
 * If the library recovers from such a failure, it calls this function with `statement` NULL to
 * discard the exception. KeyboardInterrupt and the like are kept, and the result is then false. */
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

    /* This statement may clean up after a failed one, whose exception must be kept. */
    PyErr_Fetch(&type, &value, &traceback);
    /* The statement may wait for another thread's transaction, and that thread may need the lock to
     * push before it commits. */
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

/* Queue._view(execute, placeholders, connection_id, in_transaction) creates a view, which only one
 * thread may use. `placeholders` is the parameter style of the database client. `connection_id`
 * lets the library check only once that a connection leads to the store's database. */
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

/* Queue._join_with(callable) registers a callable that returns the view of the caller's open
 * transaction, or None. Job.add_members() pushes through that view. */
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
