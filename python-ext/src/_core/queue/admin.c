/* SPDX-License-Identifier: MIT
 *
 * Implements all administrative methods of Queue, such as stats() and pause(), with one function.
 *
 * Queue._administer(name, *arguments) converts the arguments by the library's table of operations
 * (jobqueue/sys/admin.h).
 */
#include "codec/codec.h"
#include "queue.h"

/* The converted arguments of one call, and the memory that they point to. An operation has at most
 * one list of ids and one set of options. */
typedef struct {
    jobq_argument arguments[JOBQ_MAX_ARGUMENTS];
    core_names ids;     /* owned */
    jobq_conf *options; /* owned */
} operation_call;

static bool read_age(core_state *state, PyObject *value, const char *name, jobq_argument *out)
{
    jobq_token token;
    out->is_time = core_is_datetime(state, value);
    if (!out->is_time) {
        return core_read_duration(value, name, &out->integer);
    }
    if (!core_time_read_argument(state, value, name, &token)) {
        return false;
    }
    out->integer = token.as.time.seconds * 1000 + token.as.time.nanoseconds / 1000000;
    return true;
}

static bool read_argument(core_state *state, operation_call *call, const jobq_parameter *parameter,
                          PyObject *value, jobq_argument *out)
{
    core_int_arg integer = {.name = parameter->name};
    out->is_set = true;
    switch (parameter->type) {
    case JOBQ_ARGUMENT_IDS:
        core_names_read(&call->ids, value, parameter->name);
        out->ids = call->ids.names;
        out->id_count = call->ids.count;
        return !PyErr_Occurred();
    case JOBQ_ARGUMENT_BOOL:
        out->integer = value == Py_True;
        return PyBool_Check(value) || core_reject_type(parameter->name, value, "True or False");
    case JOBQ_ARGUMENT_INT:
    case JOBQ_ARGUMENT_EXACT_INT:
        core_int_arg_read(value, &integer);
        out->integer = integer.value;
        return !PyErr_Occurred();
    case JOBQ_ARGUMENT_DURATION:
        return core_read_duration(value, parameter->name, &out->integer);
    case JOBQ_ARGUMENT_AGE:
        return read_age(state, value, parameter->name, out);
    case JOBQ_ARGUMENT_TIME: /* like an age, but a timedelta is no time */
        return PyLong_Check(value) || PyFloat_Check(value) || core_is_datetime(state, value)
                   ? read_age(state, value, parameter->name, out)
                   : core_reject_type(parameter->name, value, "a datetime or a Unix time");
    case JOBQ_ARGUMENT_OPTIONS: /* always those of a concurrency or rate limit */
        call->options = core_conf_make(state, JOBQ_SCOPE_LIMIT, value);
        out->options = call->options;
        return out->options != NULL;
    default: /* all other types are strings */
        out->string = core_read_cstring(value, parameter->name);
        out->length = out->string ? strlen(out->string) : 0;
        return out->string != NULL;
    }
}

/* Raises the library's last error. A failed operation's document is a map of details, such as
 * `ids`, which become attributes of the exception. Frees the document. */
static PyObject *raise_with_attributes(core_state *state, jobq_document *document)
{
    PyObject *exception = core_error_make(state, NULL), *name, *value;
    Py_ssize_t position = 0;
    if (!exception) {
        jobq_document_free(document);
        return NULL;
    }
    PyObject *attributes = core_document_consume(state, document);
    while (attributes && !PyErr_Occurred() && PyDict_Next(attributes, &position, &name, &value)) {
        PyObject_SetAttr(exception, name, value);
    }
    Py_XDECREF(attributes);
    if (PyErr_Occurred()) {
        Py_CLEAR(exception);
    }
    return core_raise(exception);
}

static PyObject *run_operation(core_queue *self, const jobq_operation *operation,
                               const operation_call *call)
{
    jobq_document *document = NULL;
    int rc = 0;
    CORE_CALL(self, rc, jobq_operation_run(operation, self->queue, call->arguments, &document));
    if (rc < 0 && document) {
        return raise_with_attributes(self->state, document);
    }
    return core_check(self->state, rc) ? core_document_consume(self->state, document) : NULL;
}

/* `args` has the operation's name, followed by a value for every parameter. */
static bool read_arguments(core_state *state, const jobq_operation *operation, PyObject *args,
                           operation_call *call)
{
    for (size_t i = 0; jobq_operation_parameter(operation, i); i++) {
        const jobq_parameter *parameter = jobq_operation_parameter(operation, i);
        PyObject *value = PyTuple_GetItem(args, (Py_ssize_t)i + 1);
        if (parameter->is_nullable && value == Py_None) {
            continue;
        }
        if (!value || !read_argument(state, call, parameter, value, &call->arguments[i])) {
            return false;
        }
    }
    return true;
}

PyObject *core_queue_administer(core_queue *self, PyObject *args)
{
    PyObject *first = PyTuple_GetItem(args, 0);
    const char *name = first ? core_read_cstring(first, "name") : NULL;
    if (!name) {
        return NULL;
    }
    const jobq_operation *operation = jobq_operation_find(name);
    if (!operation) {
        return PyErr_Format(PyExc_ValueError, "unknown operation \"%s\"", name);
    }

    operation_call call = {0};
    const bool is_valid = read_arguments(self->state, operation, args, &call);
    PyObject *result = is_valid ? run_operation(self, operation, &call) : NULL;
    core_names_free(&call.ids);
    jobq_conf_free(call.options);
    return result;
}
