/* SPDX-License-Identifier: MIT
 *
 * The native parts of the Queue methods for flows (chains, batches and graphs of jobs). queue.py
 * documents chain(), batch() and graph().
 */
#include "classes/flows.h"

#include "classes/job.h"
#include "codec/codec.h"

enum { MAX_LIST = 1000 };

/* ---- creating -------------------------------------------------------------------------------- */

static bool fill_from_tuple(core_state *state, jobq_message *message, PyObject *item)
{
    PyObject *name, *payload = NULL, *options = NULL;
    if (!PyTuple_Check(item)) {
        return core_reject_type("job", item, "a name, a task or (name, payload, {option: value})");
    }
    return PyArg_ParseTuple(item, "O|OO!;job: expected a tuple (name, payload, {option: value})",
                            &name, &payload, &PyDict_Type, &options) &&
           core_message_fill(state, message, name, payload, options, /* from_kwargs */ false);
}

bool core_member_fill(core_state *state, jobq_message *message, PyObject *item)
{
    if (PyUnicode_Check(item)) {
        return core_message_fill(state, message, item, NULL, NULL, /* from_kwargs */ false);
    }
    if (PyTuple_Check(item) || !PyObject_HasAttrString(item, "message")) {
        return fill_from_tuple(state, message, item);
    }
    PyObject *tuple = PyObject_CallMethod(item, "message", NULL); /* a task without arguments */
    const bool ok = tuple && fill_from_tuple(state, message, tuple);
    Py_XDECREF(tuple);
    return ok;
}

typedef struct {
    core_queue *queue;
    int kind;
    jobq_flow *flow;
    jobq_message *message;
} builder;

static bool set_callbacks(builder *b, PyObject *const *callbacks)
{
    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++) {
        if (callbacks[which] == Py_None) {
            continue;
        }
        jobq_message *message = jobq_flow_callback(b->flow, (jobq_flow_callback_kind)which);
        if (!message) {
            core_raise_last(b->queue->state);
        }
        if (!message || !core_member_fill(b->queue->state, message, callbacks[which])) {
            return false;
        }
    }
    return true;
}

/* A member of a graph is the tuple (job, key, list of the keys of its dependencies). */
static bool add_member(builder *b, PyObject *member)
{
    PyObject *job = member, *key_object = NULL, *after_list = NULL;
    const char *key = NULL;
    core_names after = {0};
    int rc = 0;
    if (b->kind == JOBQ_FLOW_GRAPH &&
        !(PyArg_ParseTuple(member, "OOO", &job, &key_object, &after_list) &&
          (key = core_read_cstring(key_object, "key")) &&
          core_names_read(&after, after_list, "after"))) {
        return false;
    }
    jobq_message_reset(b->message);
    if (core_member_fill(b->queue->state, b->message, job)) {
        CORE_CALL(b->queue, rc, jobq_flow_add(b->flow, b->message, key, after.names, after.count));
    }
    const bool ok = core_check(b->queue->state, rc);
    core_names_free(&after);
    return ok;
}

/* Fires job.pushed for the members that have been stored since the last call. */
static void fire_stored(builder *b)
{
    jobq_info *member;
    while (!PyErr_Occurred() && (member = jobq_flow_next_stored(b->flow))) {
        PyObject *info = core_info_make(b->queue->state, member);
        if (info) {
            Py_XDECREF(PyObject_CallFunction(b->queue->on_pushed, "sssO",
                                             jobq_info_text(member, JOBQ_INFO_ID, NULL),
                                             jobq_info_text(member, JOBQ_INFO_NAME, NULL),
                                             jobq_info_text(member, JOBQ_INFO_QUEUE, NULL), info));
        }
        Py_XDECREF(info);
        jobq_info_free(member);
    }
}

/* The handle is locked for one member at a time, because the iterator may run any code. */
static PyObject *store_members(builder *b, PyObject *members)
{
    PyObject *iterator = PyObject_GetIter(members), *member;
    int rc = 0;
    while (iterator && !PyErr_Occurred() && (member = PyIter_Next(iterator))) {
        add_member(b, member);
        Py_DECREF(member);
        fire_stored(b);
    }
    Py_XDECREF(iterator);
    if (!PyErr_Occurred()) {
        CORE_CALL(b->queue, rc, jobq_flow_commit(b->flow));
    }
    if (core_check(b->queue->state, rc)) {
        fire_stored(b);
    }
    return PyErr_Occurred() ? NULL : PyUnicode_FromString(jobq_flow_id(b->flow));
}

static int free_flow(builder *b)
{
    jobq_flow_free(b->flow);
    return 0;
}

/* Freeing an incomplete flow uses the store, so it needs the lock. */
static void end_flow(builder *b)
{
    PyObject *type, *value, *traceback;
    int rc = -1;
    PyErr_Fetch(&type, &value, &traceback);
    CORE_CALL(b->queue, rc, free_flow(b));
    if (rc == 0 || type) {
        PyErr_Restore(type, value, traceback);
    }
    jobq_message_free(b->message);
}

/* Queue._store_flow(kind, members, (then, catch, finally), options, id, dry_run): returns the
 * flow's id. `id` is None, or the result of a dry run. */
PyObject *core_queue_store_flow(core_queue *self, PyObject *args)
{
    PyObject *members, *callbacks[JOBQ_FLOW_CALLBACKS], *options, *id = NULL;
    builder b = {.queue = self};
    const char *given_id;
    int is_dry_run;
    if (!PyArg_ParseTuple(args, "iO(OOO)O!zp", &b.kind, &members, &callbacks[JOBQ_FLOW_THEN],
                          &callbacks[JOBQ_FLOW_CATCH], &callbacks[JOBQ_FLOW_FINALLY], &PyDict_Type,
                          &options, &given_id, &is_dry_run) ||
        !core_queue_check_initialized(self)) {
        return NULL;
    }
    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_FLOW, options);
    if (!conf) {
        return NULL;
    }
    if (!(b.message = jobq_message_new()) ||
        jobq_flow_new(self->queue, (jobq_flow_kind)b.kind, conf, &b.flow) < 0 ||
        (given_id && jobq_flow_set_id(b.flow, given_id) < 0)) {
        core_raise_last(self->state);
    } else if (set_callbacks(&b, callbacks)) {
        if (is_dry_run) {
            jobq_flow_set_dry_run(b.flow);
        } else if (self->on_pushed) {
            jobq_flow_track_members(b.flow);
        }
        id = store_members(&b, members);
    }
    jobq_conf_free(conf);
    end_flow(&b);
    if (PyErr_Occurred()) {
        Py_CLEAR(id);
    }
    return id;
}

/* ---- reading --------------------------------------------------------------------------------- */

PyObject *core_flow_info_make(core_state *state, const jobq_flow_status *status)
{
    core_record record;
    jobq_flow_fields(status, core_record_begin(&record, state));
    return core_record_to_object(&record, CORE_FLOW_INFO);
}

PyObject *core_queue_find_flow(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"id", NULL};
    core_str_arg id = {.name = "id"};
    jobq_flow_status status = {0};
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&:find_flow", keys, core_str_arg_read, &id)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_find_flow(self->queue, id.p, id.n, &status));
    if (rc == JOBQ_ENOTFOUND) {
        Py_RETURN_NONE;
    }
    return core_check(self->state, rc) ? core_flow_info_make(self->state, &status) : NULL;
}

PyObject *core_queue_flows(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "limit", "after", NULL};
    const char *name = NULL, *after = NULL;
    core_int_arg limit = {.name = "limit", .value = 50};
    int count = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|zO&z:flows", keys, &name, core_int_arg_read,
                                     &limit, &after)) {
        return NULL;
    }
    /* The library rejects a limit that is out of range. */
    const size_t n = (size_t)limit.value;
    jobq_flow_status *statuses = PyMem_Calloc(n > MAX_LIST ? 1 : n + 1, sizeof(*statuses));
    if (!statuses) {
        return PyErr_NoMemory();
    }
    CORE_CALL(self, count, jobq_queue_flows(self->queue, name, after, n, statuses));
    PyObject *list = core_check(self->state, count) ? PyList_New(0) : NULL;
    for (int i = 0; list && i < count; i++) {
        core_list_add(&list, core_flow_info_make(self->state, &statuses[i]));
    }
    PyMem_Free(statuses);
    return list;
}

PyObject *core_queue_flow_members(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"id", "state", "limit", "after", NULL};
    core_str_arg id = {.name = "id"};
    core_int_arg limit = {.name = "limit", .value = 50}, after = {.name = "after", .value = -1};
    PyObject *after_object = Py_None;
    const char *state = NULL;
    const jobq_flow_member *member;
    jobq_flow_members *members = NULL;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&|zO&O:flow_members", keys, core_str_arg_read,
                                     &id, &state, core_int_arg_read, &limit, &after_object) ||
        (after_object != Py_None && !core_int_arg_read(after_object, &after))) {
        return NULL;
    }
    CORE_CALL(self, rc,
              jobq_queue_flow_members(self->queue, id.p, id.n, state, after.value,
                                      (size_t)limit.value, &members));
    PyObject *list = core_check(self->state, rc) ? PyList_New(0) : NULL;
    for (size_t i = 0; list && (member = jobq_flow_members_get(members, i)) != NULL; i++) {
        core_record record;
        jobq_flow_member_fields(member, core_record_begin(&record, self->state));
        core_list_add(&list, record.dict);
    }
    jobq_flow_members_free(members);
    return list;
}

PyObject *core_member_key(PyObject *key, const char **string_out)
{
    *string_out = NULL;
    if (key == Py_None) {
        return Py_NewRef(key);
    }
    PyObject *owner = PyLong_CheckExact(key) ? PyObject_Str(key) : Py_NewRef(key);
    if (owner && !(*string_out = core_read_cstring(owner, "key"))) {
        Py_CLEAR(owner);
    }
    return owner;
}

PyObject *core_flow_result_make(core_state *state, int rc, const jobq_flow_result *result)
{
    return core_check(state, rc) ? core_decode(state, result->format, result->body, result->n, NULL)
                                 : NULL;
}

PyObject *core_queue_flow_result(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"id", "key", NULL};
    core_str_arg id = {.name = "id"};
    PyObject *key_object = Py_None, *owner, *value = NULL;
    jobq_flow_result result = {0};
    const char *key;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&|O:flow_result", keys, core_str_arg_read, &id,
                                     &key_object) ||
        !(owner = core_member_key(key_object, &key))) {
        return NULL;
    }
    /* The result is borrowed from the handle, which therefore stays locked until it is decoded. */
    if (core_queue_lock(self)) {
        CORE_CALL(self, rc, jobq_queue_flow_result(self->queue, id.p, id.n, key, &result));
        value = core_flow_result_make(self->state, rc, &result);
        core_queue_unlock(self);
    }
    Py_DECREF(owner);
    return value;
}
