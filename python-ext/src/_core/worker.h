/* SPDX-License-Identifier: MIT
 *
 * The native part of jobqueue.Worker. A function that returns a PyObject is called from Python, and
 * its definition describes it.
 */
#ifndef JOBQUEUE_PYTHON_WORKER_H
#define JOBQUEUE_PYTHON_WORKER_H

#include "job.h"

typedef struct {
    PyObject ob_base;
    core_state *state;
    PyObject *module; /* keeps `state` alive */
    jobq_worker *worker;
    /* A private clone of the application's Queue, so that other threads cannot interfere with the
     * worker. A memory store cannot be cloned, so its Queue is shared. */
    core_queue *queue;
    core_queue *app_queue;       /* the Queue passed to the constructor */
    PyThreadState *saved_thread; /* set while the master has released the GIL */
    PyObject *output;            /* callable that receives each log line, or NULL */
    PyObject *timer;             /* callable that the master runs periodically, or NULL */
    PyObject *job;               /* the Job that next() has just returned, or NULL */
    bool is_child;
    bool starting;          /* the worker is initializing and must not be accessed */
    bool stop_requested;    /* stop() was called while `starting` */
    bool restart_requested; /* likewise for restart() */
    bool finishing;         /* finish() has begun, so stop() and restart() do nothing */
} core_worker;

/* ---- callbacks (worker/hooks.c) -------------------------------------------------------------- */

bool core_worker_install_hooks(core_worker *self);
PyObject *core_worker_set_output(core_worker *self, PyObject *value);
PyObject *core_worker_set_master_timer(core_worker *self, PyObject *callable);

/* ---- starting and stopping (worker/run.c) ---------------------------------------------------- */

PyObject *core_worker_start(core_worker *self, PyObject *args);
PyObject *core_worker_stop(core_worker *self, PyObject *unused);
PyObject *core_worker_restart(core_worker *self, PyObject *unused);
void core_worker_finish_startup(core_worker *self);

/* ---- the loop (worker/run.c) ----------------------------------------------------------------- */

PyObject *core_worker_next(core_worker *self, PyObject *unused);
PyObject *core_worker_poll(core_worker *self, PyObject *unused);
PyObject *core_worker_mark_concurrent(core_worker *self, PyObject *unused);
PyObject *core_worker_settle(core_worker *self, PyObject *args);
PyObject *core_worker_finish(core_worker *self, PyObject *unused);

/* ---- interrupts: timeouts and forced stops of a job (worker/interrupt.c) --------------------- */

bool core_interrupt_deliver(core_state *state);
PyObject *core_interrupt(PyObject *module, PyObject *args);
PyObject *core_has_signal_handlers(PyObject *module, PyObject *const *args, Py_ssize_t count);
PyObject *core_worker_call(core_worker *self, PyObject *const *args, Py_ssize_t count);
PyObject *core_worker_set_cancel_callback(core_worker *self, PyObject *callable);
PyObject *core_worker_received_interrupt(core_worker *self, PyObject *unused);
PyObject *core_worker_poll_interrupt(core_worker *self, PyObject *args);

/* ---- showing where a job is stuck (worker/trace.c) ------------------------------------------- */

PyObject *core_worker_set_trace_source(core_worker *self, PyObject *args);
void core_trace_write(jobq_trace *out);

/* ---- declared schedules (queue/schedules.c) -------------------------------------------------- */

PyObject *core_worker_schedule(core_worker *self, PyObject *args);
PyObject *core_worker_store_schedules(core_worker *self, PyObject *unused);

/* ---- several pools under one supervisor (pools.c) -------------------------------------------- */

PyObject *core_check_pool(PyObject *module, PyObject *args);
PyObject *core_start_pools(PyObject *module, PyObject *list);
PyObject *core_worker_configure(core_worker *self, PyObject *options);

/* ---- the command line (console.c) ------------------------------------------------------------ */

PyObject *core_console(PyObject *module, PyObject *args);
PyObject *core_console_reloads(PyObject *module, PyObject *unused);
PyObject *core_console_watch_file(PyObject *module, PyObject *path);
/* Name of the capsule that passes command-line options to Worker.start(). */
#define CORE_CONF_CAPSULE "jobqueue.conf"

#endif
