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

PyObject *core_str_bytes(PyObject *value)
{
    PyObject *string = PyUnicode_Check(value) ? Py_NewRef(value) : PyObject_Str(value);
    PyObject *bytes =
        string ? PyUnicode_AsEncodedString(string, "utf-8", "backslashreplace") : NULL;
    Py_XDECREF(string);
    return bytes;
}

bool core_dict_set(PyObject *dict, const char *key, PyObject *value)
{
    const bool ok = dict && value && PyDict_SetItemString(dict, key, value) == 0;
    Py_XDECREF(value);
    return ok;
}

bool core_attribute_set(PyObject *object, const char *name, PyObject *value)
{
    const bool ok = value && PyObject_SetAttrString(object, name, value) == 0;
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

PyObject *core_context_make(core_context_entry next, const void *source)
{
    const char *key, *value;
    size_t key_n, value_n;
    PyObject *context = PyDict_New();
    for (size_t i = 0; context && next(source, i, &key, &key_n, &value, &value_n); i++) {
        PyObject *key_object = core_str(key, key_n);
        PyObject *value_object = core_str(value, value_n);
        if (!key_object || !value_object || PyDict_SetItem(context, key_object, value_object) < 0) {
            Py_CLEAR(context);
        }
        Py_XDECREF(key_object);
        Py_XDECREF(value_object);
    }
    return context;
}
