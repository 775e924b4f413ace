/* SPDX-License-Identifier: MIT
 *
 * Helpers that build Python strings, lists and dicts from library data.
 */
#include "core.h"

PyObject *core_str(const char *p, size_t n)
{
    return PyUnicode_DecodeUTF8(p, (Py_ssize_t)n, "replace");
}

PyObject *core_str_or_none(const char *string)
{
    return string ? core_str(string, strlen(string)) : Py_NewRef(Py_None);
}

bool core_dict_set(PyObject *dict, const char *key, PyObject *value)
{
    const bool ok = dict && value && PyDict_SetItemString(dict, key, value) == 0;
    Py_XDECREF(value);
    return ok;
}

void core_list_add(PyObject **list, PyObject *value)
{
    if (!value || PyList_Append(*list, value) < 0) {
        Py_CLEAR(*list);
    }
    Py_XDECREF(value);
}

void core_replace(PyObject **slot, PyObject *value)
{
    PyObject *previous = *slot;
    *slot = value == Py_None ? NULL : Py_NewRef(value);
    Py_XDECREF(previous);
}

PyObject *core_counters_make(core_counter_entry next, const void *source)
{
    PyObject *dict = PyDict_New();
    for (size_t i = 0; dict; i++) {
        const char *name = NULL;
        const int64_t value = next(source, i, &name);
        if (!name) {
            break;
        }
        if (!core_dict_set(dict, name, PyLong_FromLongLong(value))) {
            Py_CLEAR(dict);
        }
    }
    return dict;
}
