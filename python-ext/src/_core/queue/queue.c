/* SPDX-License-Identifier: MIT
 *
 * Creates and clones Queue objects, and keeps the list of all of them.
 */
#include "queue.h"
#include "codec/codec.h"

core_queue *core_queue_alloc(core_state *state, PyTypeObject *type)
{
    allocfunc alloc = (allocfunc)PyType_GetSlot(type, Py_tp_alloc);
    core_queue *self = (core_queue *)alloc(type, 0);
    if (!self) {
        return NULL;
    }

    self->state = state;
    if (!core_lock_init(&self->lock)) {
        Py_DECREF(self);
        return NULL;
    }

    self->next = self->state->queues;
    self->link = &self->state->queues;
    if (self->next) {
        self->next->link = &self->next;
    }
    self->state->queues = self;
    return self;
}

core_queue *core_queue_clone(core_queue *self)
{
    if (!core_queue_check_initialized(self)) {
        return NULL;
    }
    core_queue *copy = core_queue_alloc(self->state, self->state->queue_type);
    if (!copy) {
        return NULL;
    }

    copy->get_current_view = Py_XNewRef(self->get_current_view);
    if (jobq_queue_clone(self->queue, &copy->queue) < 0) {
        core_raise_last(self->state);
        Py_DECREF(copy);
        return NULL;
    }
    if (self->deletion_listener) {
        Py_XDECREF(core_queue_set_deletion_listener(copy, self->deletion_listener));
    }
    return copy;
}

bool core_queue_check_may_push(core_queue *self)
{
    if (!core_queue_check_initialized(self)) {
        return false;
    }
    if (self->state->testers && strcmp(jobq_queue_driver(self->queue), "memory") != 0) {
        PyErr_Format(PyExc_RuntimeError,
                     "cannot push to %R while a JobTester uses another Queue; give the tester a "
                     "Worker of this Queue (in pytest, override the fixture job_worker)",
                     self->parent ? self->parent : self);
        return false;
    }
    return true;
}

void core_queues_detach(core_state *state)
{
    for (core_queue *queue = state->queues; queue; queue = queue->next) {
        queue->link = NULL;
    }
    state->queues = NULL;
}

/* Skips a Queue that another thread is using, because that thread may be waiting for a job
 * indefinitely. Leaving it connected is safe: a child opens its own connection instead of using the
 * inherited one. */
void core_queues_disconnect(core_state *state)
{
    for (core_queue *queue = state->queues; queue; queue = queue->next) {
        const bool has_connection = queue->queue && !queue->parent &&
                                    strcmp(jobq_queue_driver(queue->queue), "memory") != 0;
        if (has_connection && PyThread_acquire_lock(queue->lock.mutex, NOWAIT_LOCK)) {
            jobq_queue_disconnect(queue->queue);
            PyThread_release_lock(queue->lock.mutex);
        }
    }
}

/* ---- passing deleted jobs to a framework's adapter ------------------------------------------- */

static void move_exception_to_problem(char problem[JOBQ_SKIP_REASON_SIZE])
{
    PyObject *type, *exception, *traceback;
    PyErr_Fetch(&type, &exception, &traceback);
    PyObject *message = exception ? PyObject_Str(exception) : NULL;
    const char *text = message ? PyUnicode_AsUTF8AndSize(message, NULL) : NULL;
    PyOS_snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%s",
                  text && *text ? text : "the framework's cleanup was interrupted");
    PyErr_Clear();
    Py_XDECREF(message);
    Py_XDECREF(type);
    Py_XDECREF(exception);
    Py_XDECREF(traceback);
}

static void call_listener(void *user_data, const jobq_info *const *jobs, size_t count,
                          char problem[JOBQ_SKIP_REASON_SIZE])
{
    const core_queue *self = user_data;
    const PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < count; i++) {
        core_list_add(&list, core_info_make(self->state, jobs[i]));
    }
    PyObject *result = list ? PyObject_CallFunction(self->deletion_listener, "(N)", list) : NULL;
    if (!result) {
        move_exception_to_problem(problem);
    }
    Py_XDECREF(result);
    PyGILState_Release(gil);
}

/* Queue._set_deletion_listener(listener or None). The lock waits for another thread's deletion. */
PyObject *core_queue_set_deletion_listener(core_queue *self, PyObject *listener)
{
    if (!core_queue_lock(self)) {
        return NULL;
    }
    jobq_queue_set_deletion_listener(self->queue, listener == Py_None ? NULL : call_listener, self);
    core_replace(&self->deletion_listener, listener);
    core_queue_unlock(self);
    Py_RETURN_NONE;
}
