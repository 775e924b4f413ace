/* SPDX-License-Identifier: MIT
 *
 * The native methods of a Job that is a member of a flow.
 */
#include "classes/job_methods.h"
#include "codec/codec.h"

#include <jobqueue/sys/view.h>

/* _result_of(key or None) */
PyObject *core_job_result_of(core_job *self, PyObject *key_object)
{
    core_str_arg key = {.name = "key", .optional = true};
    jobq_flow_result result = {0};
    int rc = 0;
    /* `result` will point into a buffer that another thread's call would overwrite. So the lock is
     * taken here already, and held until the result is decoded. */
    if (!core_str_arg_read(key_object, &key) || !core_job_require_active(self, "result_of") ||
        !core_job_begin_call(self, /* lock */ true)) {
        return NULL;
    }
    self->used_store = true;
    CALL_LOCKED(self, rc, jobq_job_result_of(self->job, key.p, &result));
    PyObject *value = core_check(self->state, rc)
                          ? core_decode(self->state, result.format, result.body, result.n, NULL)
                          : NULL;
    core_lock_release(self->lock);
    return value;
}

/* _add_members(tuple of jobs) adds jobs to this job's flow. If the handler has a transaction open
 * on the store's database, they are added in that transaction. */
PyObject *core_job_add_members(core_job *self, PyObject *items)
{
    const size_t count = (size_t)PyTuple_Size(items);
    jobq_message **messages =
        core_job_require_active(self, "add_members") ? core_messages_new(self->state, items) : NULL;
    if (!messages) {
        return NULL;
    }

    PyObject *get_view = self->queue->get_current_view;
    PyObject *view_or_none = get_view ? PyObject_CallNoArgs(get_view) : Py_NewRef(Py_None);
    core_queue *view = (core_queue *)view_or_none;
    int rc = 0;
    self->used_store = true;
    if (view_or_none == Py_None) {
        CALL_LOCKED(self, rc, jobq_job_add_members(self->job, messages, count));
    } else if (view_or_none && core_queue_lock(view)) {
        CALL_LOCKED(self, rc, jobq_view_add_members(view->queue, self->job, messages, count));
        core_queue_unlock(view);
    }

    PyObject *none = core_none_or_raise(self->state, rc);
    Py_XDECREF(view_or_none);
    core_messages_free(messages);
    return none;
}
