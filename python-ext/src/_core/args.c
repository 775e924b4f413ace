/* SPDX-License-Identifier: MIT
 *
 * Validates and converts the arguments of methods, with error messages that name the argument.
 */
#include "core.h"

#include <limits.h>

bool core_reject_type(const char *name, PyObject *value, const char *expected)
{
    PyObject *type = PyType_GetName(Py_TYPE(value));
    if (type) {
        PyErr_Format(PyExc_TypeError, "%s: expected %s, got %U", name, expected, type);
        Py_DECREF(type);
    }
    return false;
}

const char *core_read_utf8(PyObject *value, const char *name, size_t *n_out)
{
    Py_ssize_t n = 0;
    if (!PyUnicode_Check(value)) {
        core_reject_type(name, value, "a string");
        return NULL;
    }
    const char *p = PyUnicode_AsUTF8AndSize(value, &n);
    if (!p) {
        PyErr_Format(PyExc_ValueError, "%s: the string contains a lone surrogate", name);
    }
    *n_out = (size_t)n;
    return p;
}

const char *core_read_cstring(PyObject *value, const char *name)
{
    size_t n;
    const char *p = core_read_utf8(value, name, &n);
    if (p && strlen(p) != n) {
        PyErr_Format(PyExc_ValueError, "%s: the string contains a NUL byte", name);
        return NULL;
    }
    return p;
}

bool core_read_duration(PyObject *value, const char *name, int64_t *ms_out)
{
    /* Anything but a number must have total_seconds(), as a timedelta does. */
    const bool is_number = !PyBool_Check(value) && (PyLong_Check(value) || PyFloat_Check(value));
    PyObject *number =
        is_number ? Py_NewRef(value) : PyObject_CallMethod(value, "total_seconds", NULL);
    /* If the conversion fails, the result is -1, which the range check below rejects. */
    const double seconds = number ? PyFloat_AsDouble(number) : -1;
    PyErr_Clear(); /* the errors below name the argument */
    if (!number) {
        return core_reject_type(name, value, "a number of seconds");
    }
    Py_DECREF(number);
    if (jobq_seconds_to_ms(seconds, name, ms_out) < 0) {
        PyErr_SetString(PyExc_ValueError, jobq_error_message(jobq_error_last()));
        return false;
    }
    return true;
}

int core_str_arg_read(PyObject *value, void *arg)
{
    core_str_arg *out = arg;
    if (out->optional && value == Py_None) {
        return 1;
    }
    out->p = core_read_cstring(value, out->name);
    out->n = out->p ? strlen(out->p) : 0;
    return out->p != NULL;
}

int core_int_arg_read(PyObject *value, void *arg)
{
    core_int_arg *out = arg;
    int overflow = 0;
    if (PyBool_Check(value) || !PyIndex_Check(value)) {
        return core_reject_type(out->name, value, "an integer");
    }
    out->value = PyLong_AsLongLongAndOverflow(value, &overflow);
    if (overflow) { /* saturate; callers check the range */
        out->value = overflow > 0 ? LLONG_MAX : LLONG_MIN;
    }
    return !PyErr_Occurred();
}

/* ---- lists of queue names or job ids --------------------------------------------------------- */

static PyObject *split_names(PyObject *string)
{
    PyObject *comma = PyUnicode_FromString(",");
    PyObject *parts = comma ? PyUnicode_Split(string, comma, -1) : NULL;
    Py_XDECREF(comma);
    for (Py_ssize_t i = 0; parts && i < PyList_Size(parts); i++) {
        PyObject *trimmed = PyObject_CallMethod(PyList_GetItem(parts, i), "strip", "s", " ");
        if (!trimmed || PyList_SetItem(parts, i, trimmed) < 0) {
            Py_CLEAR(parts);
        }
    }
    return parts;
}

bool core_strings_read(core_names *names, PyObject *list, const char *name)
{
    const size_t n = list ? (size_t)PyList_Size(list) : 0;
    *names = (core_names){.list = list, .names = PyMem_Calloc(n + 1, sizeof(char *)), .count = n};
    if (!names->names) {
        PyErr_NoMemory();
    }
    for (size_t i = 0; names->names && i < n && !PyErr_Occurred(); i++) {
        names->names[i] = core_read_cstring(PyList_GetItem(list, (Py_ssize_t)i), name);
    }
    if (!list || PyErr_Occurred()) {
        core_names_free(names);
        return false;
    }
    return true;
}

bool core_names_read(core_names *names, PyObject *value, const char *name)
{
    *names = (core_names){0};
    if (!value || value == Py_None) {
        return core_strings_read(names, PyList_New(0), name);
    }
    const bool is_iterable = PyType_GetSlot(Py_TYPE(value), Py_tp_iter) || PySequence_Check(value);
    if (!is_iterable) {
        return core_reject_type(name, value, "a string or an iterable of strings");
    }
    return core_strings_read(
        names, PyUnicode_Check(value) ? split_names(value) : PySequence_List(value), name);
}

void core_names_free(core_names *names)
{
    PyMem_Free(names->names);
    Py_XDECREF(names->list);
    memset(names, 0, sizeof(*names));
}
