/* SPDX-License-Identifier: MIT
 *
 * Queue.push() and the chunks of push_many(). A message is filled with the GIL, and sent without.
 */
#include "queue.h"

#include <jobqueue/sys/bulk.h>

/* Returns an empty message. The cached one is taken out of the Queue while it is in use, so that a
 * push in another thread creates its own. */
static jobq_message *acquire_message(core_queue *self)
{
    jobq_message *message = self->message;
    self->message = NULL;
    if (message) {
        jobq_message_reset(message);
        return message;
    }
    message = jobq_message_new();
    if (!message) {
        core_raise_last(self->state);
    }
    return message;
}

static void release_message(core_queue *self, jobq_message *message)
{
    if (self->message) {
        jobq_message_free(message);
    } else {
        self->message = message;
    }
}

static bool fire_pushed(core_queue *self, const jobq_message *message, PyObject *name)
{
    PyObject *unused = PyObject_CallFunction(self->on_pushed, "sOs", jobq_message_id(message), name,
                                             jobq_message_queue(message, self->queue));
    Py_XDECREF(unused);
    return unused != NULL;
}

/* ---- single push ----------------------------------------------------------------------------- */

/* Sets *value from the keyword argument `key`, if there is one. Raises and returns false if *value
 * was already passed by position. */
static bool read_keyword(PyObject *kwargs, const char *key, PyObject **value)
{
    PyObject *found = kwargs ? PyDict_GetItemString(kwargs, key) : NULL;
    if (found && *value) {
        PyErr_Format(PyExc_TypeError, "push() got multiple values for argument '%s'", key);
        return false;
    }
    *value = found ? found : *value;
    return true;
}

static bool read_arguments(PyObject *args, PyObject *kwargs, PyObject **name, PyObject **payload)
{
    if (!PyArg_ParseTuple(args, "|OO:push", name, payload) || !read_keyword(kwargs, "name", name) ||
        !read_keyword(kwargs, "payload", payload)) {
        return false;
    }
    if (!*name) {
        PyErr_SetString(PyExc_TypeError, "push() missing required argument 'name'");
    }
    return *name != NULL;
}

static PyObject *send_message(core_queue *self, jobq_message *message, PyObject *name)
{
    int rc = 0;
    CORE_CALL(self, rc, jobq_queue_push(self->queue, message));
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    if (rc == JOBQ_PUSH_STORED && self->on_pushed && !fire_pushed(self, message, name)) {
        return NULL;
    }
    return PyUnicode_FromString(jobq_message_id(message));
}

PyObject *core_queue_push(core_queue *self, PyObject *args, PyObject *options)
{
    PyObject *name = NULL, *payload = NULL, *id = NULL;
    if (!read_arguments(args, options, &name, &payload) || !core_queue_check_may_push(self)) {
        return NULL;
    }
    jobq_message *message = acquire_message(self);
    if (!message) {
        return NULL;
    }

    if (core_message_fill(self->state, message, name, payload, options, /* from_kwargs */ true) &&
        core_message_add_trace(self->state, message)) {
        id = send_message(self, message, name);
    }
    release_message(self, message);
    return id;
}

/* ---- push_many() ----------------------------------------------------------------------------- */

/* The jobs that push_many() passes in one call, and their results. An item is (name,), (name,
 * payload) or (name, payload, {option: value}). Large payloads can fill `bulk` early, so a chunk
 * may be sent in several parts. */
typedef struct {
    core_queue *queue;
    PyObject *items, *results; /* lists of the same length */
    jobq_bulk *bulk;           /* the unsent messages, each with the index of its item */
} push_chunk;

static bool report_result(push_chunk *chunk, int64_t i, const jobq_message *message)
{
    core_queue *queue = chunk->queue;
    const int rc = jobq_message_result(message);
    PyObject *result = rc >= 0 ? PyUnicode_FromString(jobq_message_id(message))
                               : core_error_make(queue->state, jobq_message_error(message));
    if (!result || PyList_SetItem(chunk->results, i, result) < 0) {
        return false;
    }
    if (!queue->on_pushed || rc != JOBQ_PUSH_STORED) {
        return true;
    }
    PyObject *name = PyTuple_GetItem(PyList_GetItem(chunk->items, i), 0);
    return name && fire_pushed(queue, message, name);
}

static bool report_results(push_chunk *chunk)
{
    const jobq_message *message;
    int64_t i;
    bool ok = true;
    while (ok && (message = jobq_bulk_result(chunk->bulk, &i))) {
        ok = report_result(chunk, i, message);
    }
    return ok;
}

/* Raises the store's error. Some of the chunk's first `count` jobs may have been stored before, so
 * the exception has their results in the attribute _chunk_results. */
static void raise_store_failure(push_chunk *chunk, Py_ssize_t count)
{
    PyObject *failure = core_error_make(chunk->queue->state, NULL);
    PyObject *results = failure && PyErr_CheckSignals() == 0 && report_results(chunk)
                            ? PyList_GetSlice(chunk->results, 0, count)
                            : NULL;
    if (results && PyObject_SetAttrString(failure, "_chunk_results", results) == 0) {
        core_raise(Py_NewRef(failure));
    }
    Py_XDECREF(results);
    Py_XDECREF(failure);
}

/* Pushes the collected messages and stores their results. They belong to the chunk's first `count`
 * items. Raises only if the whole call fails. */
static bool send_pending(push_chunk *chunk, Py_ssize_t count)
{
    int rc = 0;
    CORE_CALL(chunk->queue, rc, jobq_bulk_send(chunk->bulk, chunk->queue->queue));
    if (PyErr_Occurred()) { /* such as the exception of a view's connection */
        return false;
    }
    if (rc < 0) {
        raise_store_failure(chunk, count);
        return false;
    }
    return report_results(chunk);
}

/* Adds the i-th item to the unsent messages. Returns false only if the whole call must fail. */
static bool add_and_send_if_full(push_chunk *chunk, Py_ssize_t i)
{
    jobq_message *message = jobq_bulk_next(chunk->bulk);
    if (core_message_fill_item(chunk->queue->state, message, PyList_GetItem(chunk->items, i))) {
        const bool is_full = jobq_bulk_add(chunk->bulk, i);
        return is_full ? send_pending(chunk, i + 1) : true;
    }
    /* The exception becomes the item's result, except for KeyboardInterrupt and the like. */
    if (!PyErr_ExceptionMatches(PyExc_Exception) || PyErr_ExceptionMatches(PyExc_MemoryError)) {
        return false;
    }
    return PyList_SetItem(chunk->results, i, core_exception_take()) == 0;
}

/* _push_chunk(list of tuples): returns each job's id, or the exception that push() raises. */
PyObject *core_queue_push_chunk(core_queue *self, PyObject *items)
{
    const Py_ssize_t total = PyList_Size(items);
    if (total < 0 || !core_queue_check_may_push(self)) {
        return NULL;
    }
    push_chunk chunk = {
        .queue = self, .items = items, .results = PyList_New(total), .bulk = jobq_bulk_new()};
    bool ok = chunk.results && chunk.bulk;
    if (!ok) {
        PyErr_NoMemory();
    }

    for (Py_ssize_t i = 0; ok && i < total; i++) {
        ok = add_and_send_if_full(&chunk, i);
    }
    if (!ok || !send_pending(&chunk, total)) {
        Py_CLEAR(chunk.results);
    }
    jobq_bulk_free(chunk.bulk);
    return chunk.results;
}
