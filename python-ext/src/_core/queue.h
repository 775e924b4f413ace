/* SPDX-License-Identifier: MIT
 *
 * The native part of jobqueue.Queue: the library's handle, and the lock that makes it thread-safe.
 */
#ifndef JOBQUEUE_PYTHON_QUEUE_H
#define JOBQUEUE_PYTHON_QUEUE_H

#include "core.h"

/* ---- the lock -------------------------------------------------------------------------------- */

/* A recursive lock that starts zeroed. A waiting thread releases the GIL. */
typedef struct {
    PyThread_type_lock mutex;
    int64_t fork_generation;     /* detects a fork, after which a new mutex is needed */
    _Atomic unsigned long owner; /* the thread that holds the lock, or 0 */
    unsigned depth;              /* recursion depth; a worker's log callback can re-enter */
    jobq_worker *idle_worker;    /* woken on release, or NULL; see core_queue_unlock_idle */
} core_lock;

bool core_lock_init(core_lock *self); /* optional: the first acquisition also does this */
bool core_lock_acquire(core_lock *self);
bool core_lock_try_acquire(core_lock *self); /* false without an exception if the lock is held */
void core_lock_release(core_lock *self);

/* ---- the Queue object ------------------------------------------------------------------------ */

struct core_queue {
    PyObject ob_base;
    core_state *state;
    jobq_queue *queue;
    core_lock lock;        /* library handles are not thread-safe */
    jobq_message *message; /* a buffer for the next job to push; NULL while in use */

    /* The list of all Queues, state->queues. `link` is the address of the pointer to this one. */
    core_queue *next, **link;

    /* Callbacks, set by the package's Python code: */
    PyObject *on_pushed; /* fires job.pushed, given (id, name, queue[, info]); or NULL */
    /* NULL, or a callable that returns a view if the application has a transaction open, and
     * otherwise None. Job.add_members() uses it to add jobs to a batch inside that transaction. */
    PyObject *get_current_view;
    /* NULL, or the function that receives each list of deleted jobs. */
    PyObject *deletion_listener;

    /* Set only in a view (view.c): */
    core_queue *parent; /* the Queue on which using() was called */
    PyObject *execute;  /* runs an SQL statement on the application's connection */
};

static inline bool core_queue_check_initialized(core_queue *self)
{
    if (!self->queue) {
        PyErr_Format(PyExc_RuntimeError, "Queue.__init__() was not called");
        return false;
    }
    return true;
}

/* Like core_queue_check_initialized(), but also keeps a test that uses JobTester from pushing to a
 * real store. */
bool core_queue_check_may_push(core_queue *self);
/* Creates an object without a handle. */
core_queue *core_queue_alloc(core_state *state, PyTypeObject *type);
/* Creates another handle for the same store. Fails for a memory store. */
core_queue *core_queue_clone(core_queue *self);
/* Closes the connection of every Queue, so that no child inherits one. They reopen on next use. */
void core_queues_disconnect(core_state *state);
/* Empties state->queues. At exit, the garbage collector may free the module before its Queues. */
void core_queues_detach(core_state *state);

/* ---- using the handle ------------------------------------------------------------------------ */

/* Locks the handle, which for a view is its parent's. */
bool core_queue_lock(core_queue *self);
void core_queue_unlock(core_queue *self);
/* A worker that runs jobs in this process holds the lock while it fetches them. It calls these two
 * before and after waiting, so that other threads can push. A thread that uses the handle in
 * between wakes the worker, because there may be a new job. */
void core_queue_unlock_idle(core_queue *self, jobq_worker *idle_worker);
void core_queue_relock(core_queue *self);

/* Runs a library call with the handle locked and the GIL released. If locking fails, an exception
 * is set instead. */
#define CORE_RUN(queue, call)         \
    do {                              \
        if (core_queue_lock(queue)) { \
            WITHOUT_GIL(call);        \
            core_queue_unlock(queue); \
        }                             \
    } while (0)
/* The same for a call that returns a value. If locking fails, `result` is unchanged. */
#define CORE_CALL(queue, result, call) CORE_RUN(queue, result = (call))

/* ---- building messages ----------------------------------------------------------------------- */

/* Sets the name, payload and options of a message. `payload` and `options` may be NULL.
 * `from_kwargs` says that `options` holds all keyword arguments of push(), so its keys "name" and
 * "payload" are skipped. */
bool core_message_fill(core_state *state, jobq_message *message, PyObject *name, PyObject *payload,
                       PyObject *options, bool from_kwargs);
/* Adds the current distributed trace to the job's context, from CORE_PROPAGATORS. */
bool core_message_add_trace(core_state *state, jobq_message *message);
/* Fills a message from an item: a name, a task without arguments, or a tuple (name, payload,
 * options). The caller need not check that creating `message` succeeded: if it is NULL, this raises
 * the library's last error. */
bool core_message_fill_item(core_state *state, jobq_message *message, PyObject *item);
/* Returns a NULL-terminated array with a message for each such item of a tuple. */
jobq_message **core_messages_new(core_state *state, PyObject *items);
void core_messages_free(jobq_message **messages); /* accepts NULL */

/* ---- Python methods of Queue, which their definitions describe ------------------------------- */

PyObject *core_queue_push(core_queue *self, PyObject *args, PyObject *options);
PyObject *core_queue_push_chunk(core_queue *self, PyObject *items);
PyObject *core_queue_signal(core_queue *self, PyObject *args);
PyObject *core_queue_schedule(core_queue *self, PyObject *args);
PyObject *core_queue_store_flow(core_queue *self, PyObject *args);
PyObject *core_queue_view(core_queue *self, PyObject *args);
PyObject *core_queue_join_with(core_queue *self, PyObject *callable);
PyObject *core_queue_uses_database(core_queue *self, PyObject *dsn);
PyObject *core_queue_set_deletion_listener(core_queue *self, PyObject *listener);
PyObject *core_queue_administer(core_queue *self, PyObject *args);

/* Functions of the module. */
PyObject *core_validate_task(PyObject *module, PyObject *args);
PyObject *core_derive(PyObject *module, PyObject *args);
PyObject *core_preview_schedule(PyObject *module, PyObject *args);

#endif
