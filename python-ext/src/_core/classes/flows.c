/* SPDX-License-Identifier: MIT
 *
 * The native parts of the Queue methods for flows (chains, batches and graphs of jobs). queue.py
 * documents chain(), batch() and graph().
 */
#include "classes/job.h"
#include "codec/codec.h"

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
        if (!core_member_fill(b->queue->state, message, callbacks[which])) {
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

/* Freeing an incomplete flow uses the store, so it needs the lock. */
static void end_flow(builder *b)
{
    PyObject *type, *value, *traceback;
    int rc = -1;
    PyErr_Fetch(&type, &value, &traceback);
    CORE_CALL(b->queue, rc, (jobq_flow_free(b->flow), 0));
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
        !core_queue_check_may_push(self)) {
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
