/* SPDX-License-Identifier: MIT
 *
 * The native part of jobqueue.Queue: a handle (the library's connection to the store) and the lock
 * that makes it thread-safe. An inline worker, which runs jobs in the calling process, also takes
 * that lock.
 */
#ifndef JOBQUEUE_PYTHON_QUEUE_H
#define JOBQUEUE_PYTHON_QUEUE_H

#include "core.h"

struct core_queue {
    PyObject_HEAD core_state *state;
    jobq_queue *queue;
    core_queue *next, **link;    /* position in state->queues */
    jobq_message *message;       /* reused by the next push; NULL while in use */
    PyThread_type_lock lock;     /* library handles are not thread-safe */
    uint64_t fork_generation;    /* core_fork_generation() when the lock was created */
    _Atomic unsigned long owner; /* the thread that holds the lock, or 0 */
    unsigned depth;              /* recursion depth; a worker's log callback can re-enter */
    jobq_worker *idle_worker;    /* inline worker to wake after the handle is used, or NULL */
    PyObject *on_pushed;         /* callable (id, name, queue[, info]), or NULL */
    /* A callable that returns the view of the caller's open transaction or None, or NULL. It is
     * used by Job.add_members(). */
    PyObject *current_view;
    /* Set in a view (view.c): */
    core_queue *parent;
    PyObject *execute;
};

PyTypeObject *core_queue_type(PyObject *module);
/* Raises and returns false if the constructor was not called. */
bool core_queue_check_initialized(core_queue *self);
/* A recursive lock on the handle. A waiting thread releases the GIL. */
bool core_queue_lock(core_queue *self);
void core_queue_unlock(core_queue *self);
/* Release and reacquire the lock while an inline worker is idle. A thread that uses the handle in
 * between wakes that worker. */
void core_queue_unlock_idle(core_queue *self, jobq_worker *idle_worker);
void core_queue_relock(core_queue *self);
/* Creates an object without a handle. */
core_queue *core_queue_alloc(core_state *state);
/* Creates another handle for the same store. Fails for a memory store. */
core_queue *core_queue_clone(core_queue *self);
/* Closes the connection of every Queue, so that no child inherits one. They reopen on next use. */
void core_queues_disconnect(core_state *state);

/* Runs a library call with the handle locked and the GIL released. If locking fails, an exception
 * is set and `result` is unchanged. */
#define CORE_CALL(queue, result, call)                     \
    do {                                                   \
        if (core_queue_lock(queue)) {                      \
            Py_BEGIN_ALLOW_THREADS result = (call);        \
            Py_END_ALLOW_THREADS core_queue_unlock(queue); \
        }                                                  \
    } while (0)

/* If `from_kwargs` is set, the keys "name" and "payload" in `options` are skipped. */
bool core_message_fill(core_state *state, jobq_message *message, PyObject *name, PyObject *payload,
                       PyObject *options, bool from_kwargs);
/* validate_task(name, push_options, handler_options): raises if any of them is invalid. */
PyObject *core_validate_task(PyObject *module, PyObject *args);

/* The methods of Queue. They are documented in queue_doc.h. */
PyObject *core_queue_reserve(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_stats(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_all_stats(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_queues(core_queue *self, PyObject *unused);
PyObject *core_queue_wait(core_queue *self, PyObject *args);
PyObject *core_queue_set_capacity(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_limit(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_remove_limit(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_limits(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_find(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_push(core_queue *self, PyObject *args, PyObject *options);
PyObject *core_queue_push_statement(core_queue *self, PyObject *args, PyObject *options);
PyObject *core_queue_view(core_queue *self, PyObject *args);
PyObject *core_queue_join_with(core_queue *self, PyObject *callable);
PyObject *core_queue_uses_database(core_queue *self, PyObject *dsn);
PyObject *core_queue_push_chunk(core_queue *self, PyObject *items);
PyObject *core_queue_jobs(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_dead(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_retry(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_forget(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_pause(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_resume(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_restart_workers(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_restart_mark(core_queue *self, PyObject *unused);
PyObject *core_queue_cancel(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_clear(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_prune(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_dashboard(core_queue *self, PyObject *args);
PyObject *core_queue_workers(core_queue *self, PyObject *unused);
PyObject *core_queue_doctor(core_queue *self, PyObject *args, PyObject *kwargs);

#endif
