/* SPDX-License-Identifier: MIT
 *
 * Queue.push(), push_statement() and the chunks of push_many(). Each job is described by a
 * jobq_message, which is filled while holding the GIL (message.c) and sent without it. Each Queue
 * caches one message for reuse.
 */
#include "classes/queue.h"
#include "codec/codec.h"

static jobq_message *acquire_message(core_queue *self)
{
    jobq_message *message = self->message;
    self->message = NULL;
    if (message) {
        jobq_message_reset(message);
    } else if (!(message = jobq_message_new())) {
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

/* Sets *value from a keyword argument, unless it was also passed by position. */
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

/* Reads `name` and `payload`, which may be positional or keyword arguments. */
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

PyObject *core_queue_push(core_queue *self, PyObject *args, PyObject *options)
{
    PyObject *name = NULL, *payload = NULL, *id = NULL;
    jobq_message *message;
    int rc = 0;
    if (!read_arguments(args, options, &name, &payload) || !core_queue_check_initialized(self) ||
        !(message = acquire_message(self))) {
        return NULL;
    }
    if (core_message_fill(self->state, message, name, payload, options, /* from_kwargs */ true)) {
        CORE_CALL(self, rc, jobq_queue_push(self->queue, message));
        /* A positive result means that the job already existed, so job.pushed is not fired. */
        if (core_check(self->state, rc) &&
            (rc != JOBQ_PUSH_STORED || !self->on_pushed || fire_pushed(self, message, name))) {
            id = PyUnicode_FromString(jobq_message_id(message));
        }
    }
    release_message(self, message);
    return id;
}

/* ---- in the caller's transaction ------------------------------------------------------------- */

/* Copies the options without "paramstyle", which is returned in *style_out as a borrowed
 * reference. */
static bool split_paramstyle(PyObject *options, PyObject **copy_out, PyObject **style_out)
{
    *style_out = options ? PyDict_GetItemString(options, "paramstyle") : NULL;
    *copy_out = options ? PyDict_Copy(options) : PyDict_New();
    return *copy_out && (!*style_out || PyDict_DelItemString(*copy_out, "paramstyle") == 0);
}

static PyObject *make_statement(core_queue *self, jobq_message *message, int placeholders)
{
    const jobq_statement *statement = NULL;
    int rc = 0;
    CORE_CALL(self, rc, jobq_queue_push_statement(self->queue, message, placeholders, &statement));
    return core_check(self->state, rc) ? core_statement_make(statement) : NULL;
}

PyObject *core_queue_push_statement(core_queue *self, PyObject *args, PyObject *options)
{
    PyObject *name = NULL, *payload = NULL, *style, *push_options = NULL, *result = NULL;
    jobq_message *message = NULL;
    if (!read_arguments(args, options, &name, &payload) || !core_queue_check_initialized(self)) {
        return NULL;
    }
    if (split_paramstyle(options, &push_options, &style)) {
        const int placeholders = core_paramstyle(style, jobq_queue_driver(self->queue));
        message = placeholders < 0 ? NULL : acquire_message(self);
        if (message && core_message_fill(self->state, message, name, payload, push_options,
                                         /* from_kwargs */ true)) {
            result = make_statement(self, message, placeholders);
        }
    }
    if (message) {
        release_message(self, message);
    }
    Py_XDECREF(push_options);
    return result;
}

/* ---- push_many() ----------------------------------------------------------------------------- */

/* One item is (name,), (name, payload) or (name, payload, {option: value}). */
typedef struct {
    jobq_message *message; /* NULL if the item was rejected with `error` */
    PyObject *error;
} chunk_entry;

typedef struct {
    core_queue *queue;
    PyObject *items; /* a list */
    chunk_entry *entries;
    jobq_message **send_buffer;            /* the messages that send_pending() pushes */
    Py_ssize_t first_unsent, count, total; /* `count` of `total` entries are filled */
    size_t bytes;                          /* payload size of the unsent entries */
} push_chunk;

static bool fill_item(core_queue *self, jobq_message *message, PyObject *item)
{
    PyObject *name, *payload = NULL, *options = NULL;
    if (!PyArg_ParseTuple(item,
                          "O|OO!;push_many(): expected a tuple (name, payload, {option: value})",
                          &name, &payload, &PyDict_Type, &options)) {
        return false;
    }
    return core_message_fill(self->state, message, name, payload, options, /* from_kwargs */ false);
}

static bool add_item(push_chunk *chunk, PyObject *item)
{
    const void *body;
    size_t n = 0;
    chunk_entry *entry = &chunk->entries[chunk->count];
    jobq_message *message = acquire_message(chunk->queue);
    if (!message) {
        return false;
    }
    if (!fill_item(chunk->queue, message, item)) {
        release_message(chunk->queue, message);
        /* KeyboardInterrupt and MemoryError abort the whole call. */
        if (PyErr_ExceptionMatches(PyExc_Exception) && !PyErr_ExceptionMatches(PyExc_MemoryError)) {
            entry->error = core_exception_take();
        }
        chunk->count++;
        return entry->error != NULL;
    }
    if (jobq_writer_finish(jobq_message_payload(message), &body, &n) < 0) {
        n = 1; /* no payload was written; nil takes one byte */
    }
    entry->message = message;
    chunk->bytes += n;
    chunk->count++;
    return true;
}

/* Pushes the entries added since `first_unsent`. Raises only if the whole batch fails. */
static bool send_pending(push_chunk *chunk)
{
    size_t n = 0;
    int rc = 0;
    for (Py_ssize_t i = chunk->first_unsent; i < chunk->count; i++) {
        if (chunk->entries[i].message) {
            chunk->send_buffer[n++] = chunk->entries[i].message;
        }
    }
    chunk->first_unsent = chunk->count;
    chunk->bytes = 0;
    if (n == 0) {
        return true;
    }
    CORE_CALL(chunk->queue, rc, jobq_queue_push_many(chunk->queue->queue, chunk->send_buffer, n));
    return core_check(chunk->queue->state, rc);
}

static bool push_items(push_chunk *chunk)
{
    for (Py_ssize_t i = 0; i < chunk->total; i++) {
        if (!add_item(chunk, PyList_GetItem(chunk->items, i)) ||
            (chunk->bytes >= JOBQ_PUSH_CHUNK_BYTES && !send_pending(chunk))) {
            return false;
        }
    }
    return send_pending(chunk);
}

static PyObject *result_of(push_chunk *chunk, chunk_entry *entry)
{
    if (!entry->message) {
        return Py_NewRef(entry->error);
    }
    if (jobq_message_result(entry->message) >= 0) {
        return PyUnicode_FromString(jobq_message_id(entry->message));
    }
    return core_error_make(chunk->queue->state, jobq_message_error(entry->message));
}

static PyObject *results_of(push_chunk *chunk)
{
    PyObject *results = PyList_New(0);
    for (Py_ssize_t i = 0; results && i < chunk->total; i++) {
        chunk_entry *entry = &chunk->entries[i];
        core_list_add(&results, result_of(chunk, entry));
        if (results && chunk->queue->on_pushed && entry->message &&
            jobq_message_result(entry->message) == 0) {
            PyObject *name = PyTuple_GetItem(PyList_GetItem(chunk->items, i), 0);
            if (!name || !fire_pushed(chunk->queue, entry->message, name)) {
                Py_CLEAR(results);
            }
        }
    }
    return results;
}

static void free_chunk(push_chunk *chunk)
{
    for (Py_ssize_t i = 0; chunk->entries && i < chunk->total; i++) {
        if (chunk->entries[i].message) {
            release_message(chunk->queue, chunk->entries[i].message);
        }
        Py_XDECREF(chunk->entries[i].error);
    }
    PyMem_Free(chunk->entries);
    PyMem_Free(chunk->send_buffer);
}

/* _push_chunk(list of tuples): returns each job's id, or the exception that push() raises. */
PyObject *core_queue_push_chunk(core_queue *self, PyObject *items)
{
    push_chunk chunk = {.queue = self, .items = items};
    if (!core_queue_check_initialized(self) || (chunk.total = PyList_Size(items)) < 0) {
        return NULL;
    }
    chunk.entries = PyMem_Calloc((size_t)chunk.total + 1, sizeof(*chunk.entries));
    chunk.send_buffer = PyMem_Calloc((size_t)chunk.total + 1, sizeof(jobq_message *));
    PyObject *results = NULL;
    if (!chunk.entries || !chunk.send_buffer) {
        PyErr_NoMemory();
    } else if (push_items(&chunk)) {
        results = results_of(&chunk);
    }
    free_chunk(&chunk);
    return results;
}
