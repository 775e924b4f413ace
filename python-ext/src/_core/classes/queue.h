/* SPDX-License-Identifier: MIT
 *
 * The native part of jobqueue.Queue: a handle (the library's connection to the store) and the lock
 * that makes it thread-safe. An inline worker, which runs jobs in the calling process, also takes
 * that lock.
 *
 * A view is a Queue from Queue.using(), which pushes through the application's database connection.
 * The GIL is Python's global interpreter lock.
 */
#ifndef JOBQUEUE_PYTHON_QUEUE_H
#define JOBQUEUE_PYTHON_QUEUE_H

#include "core.h"

/* A recursive lock that starts zeroed. A waiting thread releases the GIL. */
typedef struct {
    PyThread_type_lock mutex;
    int64_t fork_generation;     /* jobq_fork_generation() when the mutex was created */
    _Atomic unsigned long owner; /* the thread that holds the lock, or 0 */
    unsigned depth;              /* recursion depth; a worker's log callback can re-enter */
    jobq_worker *idle_worker;    /* inline worker to wake on release, or NULL */
} core_lock;

bool core_lock_acquire(core_lock *self); /* returns false after raising */
void core_lock_release(core_lock *self);

struct core_queue {
    PyObject ob_base; /* the header of every Python object */
    core_state *state;
    jobq_queue *queue;
    /* The list state->queues. `link` is the address of the pointer that points to this Queue. */
    core_queue *next, **link;
    jobq_message *message; /* reused by the next push; NULL while in use */
    core_lock lock;        /* library handles are not thread-safe */
    PyObject *on_pushed;   /* fires job.pushed, given (id, name, queue[, info]); or NULL */
    /* NULL, or a callable for Job.add_members(). It returns a view if the caller has a transaction
     * open, and otherwise None. */
    PyObject *current_view;
    PyObject *eraser; /* NULL, or (framework name, object that erases its data); see eraser.c */
    /* Set only in a view (view.c): */
    core_queue *parent; /* the Queue on which using() was called */
    PyObject *execute;  /* runs an SQL statement on that connection */
};

/* Raises and returns false if the constructor was not called. */
bool core_queue_check_initialized(core_queue *self);
/* Like core_queue_check_initialized(), but also keeps a test that uses JobTester from pushing to a
 * real store. */
bool core_queue_check_may_push(core_queue *self);
/* Locks the handle, which for a view is its parent's. */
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
/* Empties state->queues. At exit, the garbage collector may free the module before its Queues. */
void core_queues_detach(core_state *state);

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

/* Sets the name, payload and options of a job to push. `payload` and `options` may be NULL. If
 * `from_kwargs` is set, the keys "name" and "payload" in `options` are skipped. */
bool core_message_fill(core_state *state, jobq_message *message, PyObject *name, PyObject *payload,
                       PyObject *options, bool from_kwargs);
/* Adds the current trace to the context; see PROPAGATORS in jobqueue/_tracing.py. */
bool core_message_add_trace(core_state *state, jobq_message *message);
/* Fills a message from a name, a task without arguments, or a tuple (name, payload, options). If
 * `message` is NULL, raises the error of the library call that should have returned it. */
bool core_message_fill_item(core_state *state, jobq_message *message, PyObject *item);
/* Returns a NULL-terminated array with a message for each such item of a tuple. */
jobq_message **core_messages_new(core_state *state, PyObject *items);
void core_messages_free(jobq_message **messages); /* accepts NULL */
/* validate_task(name, push_options, handler_options): raises if any of them is invalid. */
PyObject *core_validate_task(PyObject *module, PyObject *args);

/* The methods of Queue. The public ones are documented in queue_doc.h. */
PyObject *core_queue_reserve(core_queue *self, PyObject *args);
PyObject *core_queue_push(core_queue *self, PyObject *args, PyObject *options);
PyObject *core_queue_store_flow(core_queue *self, PyObject *args);
PyObject *core_queue_view(core_queue *self, PyObject *args);
PyObject *core_queue_join_with(core_queue *self, PyObject *callable);
PyObject *core_queue_uses_database(core_queue *self, PyObject *dsn);
PyObject *core_queue_push_chunk(core_queue *self, PyObject *items);
PyObject *core_queue_set_eraser(core_queue *self, PyObject *args);
PyObject *core_queue_administer(core_queue *self, PyObject *args);
PyObject *core_queue_dashboard(core_queue *self, PyObject *args);

#endif
