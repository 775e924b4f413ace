/* SPDX-License-Identifier: MIT
 *
 * The native part of jobqueue.Worker. jobqueue/worker.py asks it for one step (a job to run or an
 * event to fire) at a time. In a pool, the master process supervises the children, which run the
 * jobs. An interrupt is a timeout or a forced stop of a running job.
 */
#ifndef JOBQUEUE_PYTHON_WORKER_H
#define JOBQUEUE_PYTHON_WORKER_H

#include "classes/job.h"

typedef struct {
    PyObject ob_base; /* the header of every Python object */
    core_state *state;
    PyObject *module; /* keeps `state` alive */
    jobq_worker *worker;
    /* A private clone of the application's Queue, so that other threads cannot interfere with the
     * worker. A memory store cannot be cloned, so its Queue is shared. */
    core_queue *queue;
    core_queue *app_queue;       /* the Queue passed to the constructor */
    PyThreadState *saved_thread; /* set while the master has released Python's global lock */
    PyObject *output;            /* callable that receives each log line, or NULL */
    PyObject *timer;             /* callable that the master runs periodically, or NULL */
    PyObject *job;               /* the Job of the last step, or NULL */
    bool is_child;               /* this process is a child in a pool */
    bool starting;               /* the worker is initializing and must not be accessed */
    bool stop_requested;         /* stop() was called while `starting` */
    bool restart_requested;      /* likewise for restart() */
    bool finishing;              /* finish() has begun, so stop() and restart() do nothing */
} core_worker;

/* worker/run.c */
bool core_worker_install_hooks(core_worker *self);
PyObject *core_worker_set_output(core_worker *self, PyObject *value);
PyObject *core_worker_set_master_timer(core_worker *self, PyObject *callable);
PyObject *core_worker_start(core_worker *self, PyObject *args);
PyObject *core_worker_next(core_worker *self, PyObject *unused);
PyObject *core_worker_poll(core_worker *self, PyObject *unused);
PyObject *core_worker_mark_concurrent(core_worker *self, PyObject *unused);
PyObject *core_worker_settle(core_worker *self, PyObject *args);
PyObject *core_worker_finish(core_worker *self, PyObject *unused);

/* worker/interrupt.c */
/* Delivers a pending interrupt. Returns false after raising JobTimeout or JobStop. */
bool core_interrupt_deliver(core_state *state);
PyObject *core_interrupt(PyObject *module, PyObject *args);
PyObject *core_has_signal_handlers(PyObject *module, PyObject *const *args, Py_ssize_t count);
PyObject *core_worker_call(core_worker *self, PyObject *const *args, Py_ssize_t count);
PyObject *core_worker_set_cancel_callback(core_worker *self, PyObject *callable);
PyObject *core_worker_received_interrupt(core_worker *self, PyObject *unused);
PyObject *core_worker_poll_interrupt(core_worker *self, PyObject *args);

/* worker/trace.c */
PyObject *core_worker_set_trace_source(core_worker *self, PyObject *args);
void core_trace_write(jobq_trace *out); /* the library's `trace` hook */

/* pools.c */
PyObject *core_check_pool(PyObject *module, PyObject *args);
PyObject *core_start_pools(PyObject *module, PyObject *list);
PyObject *core_worker_configure(core_worker *self, PyObject *options);

/* console.c */
PyObject *core_console(PyObject *module, PyObject *args);
PyObject *core_console_reloads(PyObject *module, PyObject *unused);
PyObject *core_console_watch_file(PyObject *module, PyObject *path);
/* Name of the capsule (a Python object that wraps a C pointer) that passes command-line options to
 * Worker.start(). */
#define CORE_CONF_CAPSULE "jobqueue.conf"

#endif
