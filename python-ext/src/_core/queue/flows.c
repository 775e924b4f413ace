/* SPDX-License-Identifier: MIT
 *
 * Stores a flow for Queue.chain(), batch() and graph().
 */
#include "codec/codec.h"
#include "job.h"

typedef struct {
    core_queue *queue;
    int kind; /* a jobq_flow_kind */
    jobq_flow *flow;
    jobq_message *message; /* reused for each member */
} flow_builder;

/* Each of the three `callbacks` is a job or None. */
static bool set_callbacks(flow_builder *builder, PyObject *const *callbacks)
{
    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++) {
        if (callbacks[which] == Py_None) {
            continue;
        }
        jobq_message *message = jobq_flow_callback(builder->flow, (jobq_flow_callback_kind)which);
        if (!core_message_fill_item(builder->queue->state, message, callbacks[which])) {
            return false;
        }
    }
    return true;
}

/* Adds one member, or raises. In a chain or batch, `member` is the job. In a graph, it is the tuple
 * (job, key, list of the keys of its dependencies). */
static void add_member(flow_builder *builder, PyObject *member)
{
    PyObject *job = member, *key_object = NULL, *after_list = NULL;
    const char *key = NULL;
    core_names after = {0};
    int rc = 0;
    if (builder->kind == JOBQ_FLOW_GRAPH) {
        if (!PyArg_ParseTuple(member, "OOO", &job, &key_object, &after_list)) {
            return;
        }
        key = core_read_cstring(key_object, "key");
        if (!key || !core_names_read(&after, after_list, "after")) {
            return;
        }
    }

    jobq_message_reset(builder->message);
    if (core_message_fill_item(builder->queue->state, builder->message, job)) {
        CORE_CALL(builder->queue, rc,
                  jobq_flow_add(builder->flow, builder->message, key, after.names, after.count));
    }
    core_check(builder->queue->state, rc);
    core_names_free(&after);
}

/* Fires job.pushed for the members that have been stored since the last call. The library stores a
 * large batch in chunks while members are still being added. */
static void fire_pushed_events(flow_builder *builder)
{
    jobq_info *member;
    while (!PyErr_Occurred() && (member = jobq_flow_next_stored(builder->flow))) {
        PyObject *info = core_info_make(builder->queue->state, member);
        if (info) {
            Py_XDECREF(PyObject_CallFunction(builder->queue->on_pushed, "sssO",
                                             jobq_info_text(member, JOBQ_INFO_ID, NULL),
                                             jobq_info_text(member, JOBQ_INFO_NAME, NULL),
                                             jobq_info_text(member, JOBQ_INFO_QUEUE, NULL), info));
        }
        Py_XDECREF(info);
        jobq_info_free(member);
    }
}

/* Returns the flow's id, or NULL after the first exception. The Queue is locked for one member at a
 * time, because the iterator may run any code. */
static PyObject *add_members_and_commit(flow_builder *builder, PyObject *members)
{
    PyObject *iterator = PyObject_GetIter(members), *member;
    int rc = 0;
    while (iterator && !PyErr_Occurred() && (member = PyIter_Next(iterator))) {
        add_member(builder, member);
        Py_DECREF(member);
        fire_pushed_events(builder);
    }
    Py_XDECREF(iterator);
    if (!PyErr_Occurred()) {
        CORE_CALL(builder->queue, rc, jobq_flow_commit(builder->flow));
    }
    if (core_check(builder->queue->state, rc)) {
        fire_pushed_events(builder);
    }
    return PyErr_Occurred() ? NULL : PyUnicode_FromString(jobq_flow_id(builder->flow));
}

/* Frees the flow and the message. If only a part of the flow was stored, freeing it cancels that
 * part in the store, so the Queue must be locked. A pending exception is kept. */
static void free_builder(flow_builder *builder)
{
    PyObject *type, *value, *traceback;
    PyErr_Fetch(&type, &value, &traceback);
    CORE_RUN(builder->queue, jobq_flow_free(builder->flow));
    if (type) {
        PyErr_Restore(type, value, traceback);
    }
    jobq_message_free(builder->message);
}

/* Queue._store_flow(kind, members, (then, catch, finally), options, id, dry_run): returns the
 * flow's id. A dry run only validates the flow and chooses its id, so that it can be stored under
 * that `id` after the application's transaction has committed. */
PyObject *core_queue_store_flow(core_queue *self, PyObject *args)
{
    PyObject *members, *callbacks[JOBQ_FLOW_CALLBACKS], *options, *id = NULL;
    flow_builder builder = {.queue = self};
    const char *given_id;
    int is_dry_run;
    if (!PyArg_ParseTuple(args, "iO(OOO)O!zp", &builder.kind, &members, &callbacks[JOBQ_FLOW_THEN],
                          &callbacks[JOBQ_FLOW_CATCH], &callbacks[JOBQ_FLOW_FINALLY], &PyDict_Type,
                          &options, &given_id, &is_dry_run) ||
        !core_queue_check_may_push(self)) {
        return NULL;
    }

    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_FLOW, options);
    if (!conf) {
        return NULL;
    }
    builder.message = jobq_message_new();
    if (!builder.message ||
        jobq_flow_new(self->queue, (jobq_flow_kind)builder.kind, conf, &builder.flow) < 0 ||
        (given_id && jobq_flow_set_id(builder.flow, given_id) < 0)) {
        core_raise_last(self->state);
    } else if (set_callbacks(&builder, callbacks)) {
        if (is_dry_run) {
            jobq_flow_set_dry_run(builder.flow);
        } else if (self->on_pushed) {
            jobq_flow_track_members(builder.flow);
        }
        id = add_members_and_commit(&builder, members);
    }

    jobq_conf_free(conf);
    free_builder(&builder);
    if (PyErr_Occurred()) {
        Py_CLEAR(id);
    }
    return id;
}
