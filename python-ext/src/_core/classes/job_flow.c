/* SPDX-License-Identifier: MIT
 *
 * The native methods of a Job that is a member of a flow (a chain, batch or graph): reading another
 * member's result, and adding members.
 *
 * CALL_LOCKED(self, rc, call) runs `rc = call` under the job's lock, because threads may share a
 * Job. Setting `used_store` makes the worker wait for that lock before it ends the job.
 */
#include "classes/job_methods.h"
#include "codec/codec.h"

#include <jobqueue/sys/view.h>

/* _result_of(key or None) returns the result of another job in this job's flow (its chain, batch or
 * graph). None means the previous job of a chain. */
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
 * on the store's database, they are added in that transaction, through a view: a Queue that uses
 * the application's connection. */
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
