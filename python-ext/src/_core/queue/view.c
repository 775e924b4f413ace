/* SPDX-License-Identifier: MIT
 *
 * The native part of Queue.using(). The library builds the SQL of a push, and the Python callable
 * view->execute runs each statement on the application's connection.
 *
 * A view supports only the push methods, and uses the lock of its parent.
 */
#include "codec/codec.h"
#include "queue.h"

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

/* Returns the server's error number from the exception that is set, or 0. The clients of MySQL make
 * it the first argument, as does Django. SQLAlchemy has the client's exception in `orig`. */
static long read_error_number(void)
{
    PyObject *type, *value, *traceback;
    PyErr_Fetch(&type, &value, &traceback);
    PyErr_NormalizeException(&type, &value, &traceback);
    PyObject *original = PyObject_GetAttrString(value, "orig");
    PyErr_Clear();
    PyObject *args = PyObject_GetAttrString(original ? original : value, "args");
    PyObject *first = args ? PySequence_GetItem(args, 0) : NULL;
    const long number = first && PyLong_Check(first) ? PyLong_AsLong(first) : 0;
    Py_XDECREF(first);
    Py_XDECREF(args);
    Py_XDECREF(original);
    PyErr_Restore(type, value, traceback);
    return number;
}

/* Runs a statement on the application's connection and adds its result to `rows`. On failure it
 * returns false and leaves the exception set, so that the push raises it. */
static bool run_statement(core_queue *view, const jobq_statement *statement, jobq_rows *rows)
{
    /* After a statement has raised, the library may send another one to clean up. The first
     * exception is set aside meanwhile, because the application needs to see that one. */
    PyObject *type, *value, *traceback;
    PyErr_Fetch(&type, &value, &traceback);

    /* Keeping the Queue's lock could deadlock: this statement may wait for a row that another
     * thread's transaction has locked, while that thread waits for the Queue in order to push. */
    core_queue_unlock(view);
    PyObject *arguments = core_statement_make(statement);
    PyObject *values = arguments ? PyObject_CallObject(view->execute, arguments) : NULL;
    bool ok = values && add_values(rows, values);
    if (!ok) {
        jobq_rows_set_error_number(rows, read_error_number());
    }
    Py_XDECREF(values);
    Py_XDECREF(arguments);
    if (!core_queue_lock(view)) {
        ok = false;
    }
    if (type) {
        PyErr_Restore(type, value, traceback);
    }
    return ok;
}

/* Clears the exception of a failed statement and returns true. KeyboardInterrupt and the like must
 * reach the application, so they stay set, and the result is false. */
static bool discard_exception(void)
{
    if (!PyErr_ExceptionMatches(PyExc_Exception)) {
        return false;
    }
    PyErr_Clear();
    return true;
}

/* The library's callback. A NULL `statement` means that the library can recover from the failure of
 * the previous statement, so the push should not raise its exception. */
static bool execute(void *view, const jobq_statement *statement, jobq_rows *rows)
{
    const PyGILState_STATE gil = PyGILState_Ensure();
    const bool ok = statement ? run_statement(view, statement, rows) : discard_exception();
    PyGILState_Release(gil);
    return ok;
}

/* Queue._view(execute, placeholders, connection_id, in_transaction, is_derived) creates a view,
 * which only one thread may use. `placeholders` is the parameter style of the database client.
 * jobqueue/sys/view.h describes the other arguments. */
PyObject *core_queue_view(core_queue *self, PyObject *args)
{
    PyObject *callable;
    unsigned long long id;
    int placeholders, in_transaction, is_derived;
    if (!PyArg_ParseTuple(args, "OiKpp", &callable, &placeholders, &id, &in_transaction,
                          &is_derived) ||
        !core_queue_check_initialized(self)) {
        return NULL;
    }

    core_queue *view = core_queue_alloc(self->state, self->state->queue_type);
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
    jobq_view_set_derived(view->queue, is_derived);
    return (PyObject *)view;
}

PyObject *core_queue_join_with(core_queue *self, PyObject *callable)
{
    core_replace(&self->get_current_view, callable);
    Py_RETURN_NONE;
}

PyObject *core_queue_uses_database(core_queue *self, PyObject *dsn)
{
    const char *text = core_queue_check_initialized(self) ? core_read_cstring(dsn, "dsn") : NULL;
    const int rc = text ? jobq_queue_uses_database(self->queue, text) : 0;
    return core_check(self->state, rc) ? PyBool_FromLong(rc) : NULL;
}
