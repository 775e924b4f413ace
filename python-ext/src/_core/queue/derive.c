/* SPDX-License-Identifier: MIT
 *
 * Lets the library derive the unique key, group and tags of a task's call.
 */
#include "queue.h"

#include <jobqueue/sys/derive.h>

/* Returns an array of the tuple's strings, which it borrows. Free it with PyMem_Free. */
static const char **read_templates(PyObject *tuple)
{
    const char **templates = PyMem_Calloc((size_t)PyTuple_Size(tuple) + 1, sizeof(*templates));
    if (!templates) {
        PyErr_NoMemory();
    }
    for (Py_ssize_t i = 0; templates && i < PyTuple_Size(tuple); i++) {
        templates[i] = core_read_cstring(PyTuple_GetItem(tuple, i), "tags");
        if (!templates[i]) {
            PyMem_Free(templates);
            return NULL;
        }
    }
    return templates;
}

static PyObject *make_result(const jobq_derived *derived)
{
    PyObject *tags = PyList_New(0);
    for (size_t i = 0; tags && i < derived->tag_count; i++) {
        core_list_add(&tags, PyUnicode_FromString(derived->tags[i]));
    }
    return Py_BuildValue("zzN", derived->unique, derived->group, tags);
}

/* derive(name, arguments, options, unique, is_unique_by_all, group, tags) returns (unique, group,
 * tags). Of the `options`, only `sensitive` matters. The rest is a jobq_declaration. */
PyObject *core_derive(PyObject *module, PyObject *args)
{
    core_state *state = core_state_of(module);
    jobq_declaration declaration = {.allows_omitted = true}; /* as with **kwargs */
    jobq_derived derived;
    PyObject *name, *arguments, *options, *tags, *result = NULL;
    int is_unique_by_all;
    if (!PyArg_ParseTuple(args, "OO!O!zpzO!:derive", &name, &PyDict_Type, &arguments, &PyDict_Type,
                          &options, &declaration.unique, &is_unique_by_all, &declaration.group,
                          &PyTuple_Type, &tags)) {
        return NULL;
    }
    const char **templates = read_templates(tags);
    if (!templates) {
        return NULL;
    }
    declaration.is_unique_by_all = is_unique_by_all;
    declaration.tags = templates;
    declaration.tag_count = (size_t)PyTuple_Size(tags);

    jobq_message *message = jobq_message_new();
    if (!message) {
        core_raise_last(state);
    } else if (core_message_fill(state, message, name, arguments, options,
                                 /* from_kwargs */ false) &&
               core_check(state, jobq_message_derive(message, &declaration, &derived))) {
        result = make_result(&derived);
    }
    jobq_message_free(message);
    PyMem_Free(templates);
    return result;
}
