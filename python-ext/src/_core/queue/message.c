/* SPDX-License-Identifier: MIT
 *
 * Fills a jobq_message with the name, payload, options, context and guard of a job.
 */
#include "codec/codec.h"
#include "queue.h"

static bool set_name(core_state *state, jobq_message *message, PyObject *name)
{
    size_t n;
    const char *p = core_read_utf8(name, "name", &n);
    return p && core_check(state, jobq_message_set_name(message, p, n));
}

static bool add_context_entry(core_state *state, jobq_message *message, PyObject *key,
                              PyObject *value)
{
    size_t key_n, value_n;
    const char *key_p = core_read_utf8(key, "context key", &key_n);
    const char *value_p = key_p ? core_read_utf8(value, "context value", &value_n) : NULL;
    return value_p &&
           core_check(state, jobq_message_add_context(message, key_p, key_n, value_p, value_n));
}

static bool set_context(core_state *state, jobq_message *message, PyObject *context)
{
    Py_ssize_t position = 0;
    PyObject *key, *value;
    if (context == Py_None) {
        return true;
    }
    if (!PyDict_Check(context)) {
        return core_reject_type("context", context, "a dict of strings");
    }
    while (PyDict_Next(context, &position, &key, &value)) {
        if (!add_context_entry(state, message, key, value)) {
            return false;
        }
    }
    return true;
}

bool core_message_add_trace(core_state *state, jobq_message *message)
{
    Py_ssize_t position = 0;
    PyObject *name, *propagator;
    while (PyDict_Next(core_imported(state, CORE_PROPAGATORS), &position, &name, &propagator)) {
        PyObject *module = PyDict_GetItem(PyImport_GetModuleDict(), name);
        if (!module) {
            continue;
        }
        PyObject *entries = PyObject_CallFunctionObjArgs(propagator, module, NULL);
        const bool added = entries && set_context(state, message, entries);
        Py_XDECREF(entries);
        if (!added && !PyErr_ExceptionMatches(PyExc_ValueError)) {
            return false;
        }
        /* A ValueError means that the caller has set these keys itself, or that the context is
         * full. The job is then pushed without this trace. */
        PyErr_Clear();
    }
    return true;
}

static bool set_guard(core_state *state, jobq_message *message, PyObject *value)
{
    if (value == Py_None) {
        return true;
    }
    PyObject *guard = core_encode_bytes(state, value, "guard");
    if (!guard) {
        return false;
    }
    const int rc = jobq_message_set_guard(message, JOBQ_FORMAT_MSGPACK, PyBytes_AsString(guard),
                                          (size_t)PyBytes_Size(guard));
    Py_DECREF(guard);
    return core_check(state, rc);
}

static bool equals_ascii(PyObject *name, const char *ascii)
{
    return PyUnicode_Check(name) && PyUnicode_CompareWithASCIIString(name, ascii) == 0;
}

/* `guard` and `context` have their own setters, because they are not in the library's option
 * table. */
static bool set_option(core_state *state, jobq_message *message, PyObject *name, PyObject *value)
{
    if (equals_ascii(name, "context")) {
        return set_context(state, message, value);
    }
    if (equals_ascii(name, "guard")) {
        return set_guard(state, message, value);
    }
    return core_conf_set(state, jobq_message_options(message), name, value);
}

static bool is_name_or_payload(PyObject *name)
{
    return equals_ascii(name, "name") || equals_ascii(name, "payload");
}

static bool set_options(core_state *state, jobq_message *message, PyObject *options,
                        bool from_kwargs)
{
    Py_ssize_t position = 0;
    PyObject *name, *value;
    while (options && PyDict_Next(options, &position, &name, &value)) {
        if (from_kwargs && is_name_or_payload(name)) {
            continue;
        }
        if (!set_option(state, message, name, value)) {
            return false;
        }
    }
    return true;
}

/* A push by name takes no other option from the task, but without this one it would show a value
 * that the application has marked. */
static bool set_declared_sensitive(core_state *state, jobq_message *message, PyObject *name,
                                   PyObject *options)
{
    PyObject *by_version = PyDict_GetItem(core_imported(state, CORE_SENSITIVE), name);
    if (!by_version || (options && PyDict_GetItemString(options, "sensitive"))) {
        return true;
    }
    PyObject *given = options ? PyDict_GetItemString(options, "version") : NULL;
    PyObject *version = given && given != Py_None ? Py_NewRef(given) : PyLong_FromLong(1);
    PyObject *names = version ? Py_XNewRef(PyDict_GetItem(by_version, version)) : NULL;
    PyObject *option = names ? PyUnicode_FromString("sensitive") : NULL;
    if (option) {
        core_conf_set(state, jobq_message_options(message), option, names);
    }
    Py_XDECREF(option);
    Py_XDECREF(names);
    Py_XDECREF(version);
    return !PyErr_Occurred();
}

bool core_message_fill(core_state *state, jobq_message *message, PyObject *name, PyObject *payload,
                       PyObject *options, bool from_kwargs)
{
    if (!set_name(state, message, name)) {
        return false;
    }
    if (payload && payload != Py_None) {
        jobq_writer *writer = jobq_message_payload(message);
        if (!writer) {
            core_raise_last(state);
            return false;
        }
        if (!core_encode(state, writer, payload, "payload")) {
            return false;
        }
    }
    return set_options(state, message, options, from_kwargs) &&
           set_declared_sensitive(state, message, name, options);
}

static bool fill_from_tuple(core_state *state, jobq_message *message, PyObject *item)
{
    PyObject *name, *payload = NULL, *options = NULL;
    if (!PyTuple_Check(item)) {
        return core_reject_type("job", item, "a name, a task or (name, payload, {option: value})");
    }
    return PyArg_ParseTuple(item, "O|OO!;job: expected a tuple (name, payload, {option: value})",
                            &name, &payload, &PyDict_Type, &options) &&
           core_message_fill(state, message, name, payload, options, /* from_kwargs */ false) &&
           core_message_add_trace(state, message);
}

bool core_message_fill_item(core_state *state, jobq_message *message, PyObject *item)
{
    if (!message) {
        core_raise_last(state);
        return false;
    }
    if (PyUnicode_Check(item)) {
        return core_message_fill(state, message, item, NULL, NULL, /* from_kwargs */ false) &&
               core_message_add_trace(state, message);
    }
    const bool is_task = !PyTuple_Check(item) && PyObject_HasAttrString(item, "message");
    if (!is_task) {
        return fill_from_tuple(state, message, item);
    }
    PyObject *tuple = PyObject_CallMethod(item, "message", NULL);
    const bool ok = tuple && fill_from_tuple(state, message, tuple);
    Py_XDECREF(tuple);
    return ok;
}

jobq_message **core_messages_new(core_state *state, PyObject *items)
{
    jobq_message **messages = PyMem_Calloc((size_t)PyTuple_Size(items) + 1, sizeof(jobq_message *));
    if (!messages) {
        PyErr_NoMemory();
    }
    for (Py_ssize_t i = 0; messages && i < PyTuple_Size(items); i++) {
        messages[i] = jobq_message_new();
        if (!core_message_fill_item(state, messages[i], PyTuple_GetItem(items, i))) {
            core_messages_free(messages);
            return NULL;
        }
    }
    return messages;
}

void core_messages_free(jobq_message **messages)
{
    for (size_t i = 0; messages && messages[i]; i++) {
        jobq_message_free(messages[i]);
    }
    PyMem_Free(messages);
}

/* validate_task(name, push_options, handler_options) raises if an argument of @task is invalid. It
 * builds a message and the handler's options only to check them, and discards both. */
PyObject *core_validate_task(PyObject *module, PyObject *args)
{
    core_state *state = core_state_of(module);
    PyObject *name, *push_options, *handler_options;
    if (!PyArg_ParseTuple(args, "OO!O!:validate_task", &name, &PyDict_Type, &push_options,
                          &PyDict_Type, &handler_options)) {
        return NULL;
    }
    jobq_message *message = jobq_message_new();
    if (!message) {
        return core_raise_last(state);
    }
    if (core_message_fill(state, message, name, NULL, push_options, /* from_kwargs */ false)) {
        jobq_conf_free(core_conf_make(state, JOBQ_SCOPE_HANDLER, handler_options));
    }
    jobq_message_free(message);
    return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}
