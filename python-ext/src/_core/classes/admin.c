/* SPDX-License-Identifier: MIT
 *
 * Runs the library's administrative operations (see jobqueue/sys/admin.h) for the methods in
 * jobqueue/_admin.py.
 */
#include "classes/queue.h"
#include "codec/codec.h"

typedef struct {
    jobq_argument arguments[JOBQ_MAX_ARGUMENTS];
    core_names ids;     /* owned */
    jobq_conf *options; /* owned */
} call;

static bool read_argument(core_state *state, call *c, const jobq_parameter *p, PyObject *value,
                          jobq_argument *out)
{
    core_int_arg integer = {.name = p->name};
    out->is_set = true;
    switch (p->type) {
    case JOBQ_ARGUMENT_IDS:
        core_names_read(&c->ids, value, p->name);
        out->ids = c->ids.names;
        out->id_count = c->ids.count;
        return !PyErr_Occurred();
    case JOBQ_ARGUMENT_BOOL:
        out->integer = value == Py_True;
        return PyBool_Check(value) || core_reject_type(p->name, value, "True or False");
    case JOBQ_ARGUMENT_INT:
    case JOBQ_ARGUMENT_EXACT_INT:
        core_int_arg_read(value, &integer);
        out->integer = integer.value;
        return !PyErr_Occurred();
    case JOBQ_ARGUMENT_DURATION:
        return core_read_duration(value, p->name, &out->integer);
    case JOBQ_ARGUMENT_OPTIONS:
        out->options = c->options = core_conf_make(state, JOBQ_SCOPE_LIMIT, value);
        return out->options != NULL;
    default:
        out->string = core_read_cstring(value, p->name);
        out->length = out->string ? strlen(out->string) : 0;
        return out->string != NULL;
    }
}

/* Raises the last error with the attributes in the document, and frees that. */
static PyObject *raise_with_attributes(core_state *state, jobq_document *document)
{
    PyObject *exception = core_error_make(state, NULL), *name, *value;
    Py_ssize_t position = 0;
    if (!exception) {
        jobq_document_free(document);
        return NULL;
    }
    PyObject *attributes = core_document_read(state, document);
    while (attributes && !PyErr_Occurred() && PyDict_Next(attributes, &position, &name, &value)) {
        PyObject_SetAttr(exception, name, value);
    }
    Py_XDECREF(attributes);
    if (PyErr_Occurred()) {
        Py_CLEAR(exception);
    }
    return core_raise(exception);
}

static PyObject *run(core_queue *self, const jobq_operation *operation, const call *c)
{
    jobq_document *document = NULL;
    int rc = 0;
    CORE_CALL(self, rc, jobq_operation_run(operation, self->queue, c->arguments, &document));
    if (rc < 0 && document) {
        return raise_with_attributes(self->state, document);
    }
    return core_check(self->state, rc) ? core_document_read(self->state, document) : NULL;
}

/* Queue._administer(name, *arguments) takes every argument of the operation. */
PyObject *core_queue_administer(core_queue *self, PyObject *args)
{
    PyObject *name = PyTuple_GetItem(args, 0);
    const char *text = name ? core_read_cstring(name, "name") : NULL;
    const jobq_operation *operation = text ? jobq_operation_find(text) : NULL;
    const jobq_parameter *p;
    call c = {0};
    bool ok = true;
    if (!operation) {
        return text ? PyErr_Format(PyExc_ValueError, "unknown operation \"%s\"", text) : NULL;
    }
    for (size_t i = 0; ok && (p = jobq_operation_parameter(operation, i)) != NULL; i++) {
        PyObject *value = PyTuple_GetItem(args, (Py_ssize_t)i + 1);
        ok = value && ((p->is_nullable && value == Py_None) ||
                       read_argument(self->state, &c, p, value, &c.arguments[i]));
    }
    PyObject *result = ok ? run(self, operation, &c) : NULL;
    core_names_free(&c.ids);
    jobq_conf_free(c.options);
    return result;
}
