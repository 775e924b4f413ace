/* SPDX-License-Identifier: MIT
 *
 * The native part of jobqueue.Worker. The worker's loop is in jobqueue/worker.py, and is roughly:
 *
 *     start()
 *     until the worker stops:
 *         next()      waits for a job to run or an event to fire
 *         call()      runs the job's handler
 *         settle()    records the job's outcome
 *     finish()
 *
 * In a pool, child processes run this loop, and the master process supervises them.
 *
 * A function that returns a PyObject is called from Python: core_worker_next is the method next(),
 * and core_console is the module's function console(). The definitions describe the arguments.
 */
#ifndef JOBQUEUE_PYTHON_WORKER_H
#define JOBQUEUE_PYTHON_WORKER_H

#include "classes/job.h"

typedef struct {
    PyObject ob_base;    /* the header of every Python object */
    core_state *state;   /* the extension module's state */
    PyObject *module;    /* keeps `state` alive */
    jobq_worker *worker; /* the C library's worker */
    /* A private clone of the application's Queue, so that other threads cannot interfere with the
     * worker. A memory store cannot be cloned, so its Queue is shared. */
    core_queue *queue;
    core_queue *app_queue;       /* the Queue passed to the constructor */
    PyThreadState *saved_thread; /* set while the master has released Python's global lock */
    PyObject *output;            /* callable that receives each log line, or NULL */
    PyObject *timer;             /* callable that the master runs periodically, or NULL */
    PyObject *job;               /* the Job that next() has just returned, or NULL */
    bool is_child;               /* this process is a child in a pool */
    bool starting;               /* the worker is initializing and must not be accessed */
    bool stop_requested;         /* stop() was called while `starting` */
    bool restart_requested;      /* likewise for restart() */
    bool finishing;              /* finish() has begun, so stop() and restart() do nothing */
} core_worker;

/* ---- callbacks (worker/hooks.c, worker/output.c) --------------------------------------------- */

/* Registers the callbacks that the C library needs, for example around a fork. Returns false after
 * raising an exception. */
bool core_worker_install_hooks(core_worker *self);
/* Sends the worker's log to a file descriptor or a callable. */
PyObject *core_worker_set_output(core_worker *self, PyObject *value);
/* Sets `timer`, which returns the seconds until its next call. */
PyObject *core_worker_set_master_timer(core_worker *self, PyObject *callable);

/* ---- starting and stopping (worker/start.c) -------------------------------------------------- */

/* Starts the worker. Returns this process's role, such as child, and an exit code. */
PyObject *core_worker_start(core_worker *self, PyObject *args);
/* Any thread may call these two to request a graceful stop or a restart. */
PyObject *core_worker_stop(core_worker *self, PyObject *unused);
PyObject *core_worker_restart(core_worker *self, PyObject *unused);
/* Clears `starting`, and passes on the requests that were made meanwhile. */
void core_worker_finish_startup(core_worker *self);

/* ---- the loop (worker/run.c) ----------------------------------------------------------------- */

/* Both return what to do next. If there is nothing, next() blocks, and poll() says to wait. */
PyObject *core_worker_next(core_worker *self, PyObject *unused);
PyObject *core_worker_poll(core_worker *self, PyObject *unused);
/* Keeps the current Job valid after further calls of next(), so that async jobs can overlap. */
PyObject *core_worker_mark_concurrent(core_worker *self, PyObject *unused);
/* Records a job's outcome, and invalidates its Job. */
PyObject *core_worker_settle(core_worker *self, PyObject *args);
/* Ends the run and returns the exit code. In a child, it exits the process instead. */
PyObject *core_worker_finish(core_worker *self, PyObject *unused);

/* ---- interrupts: timeouts and forced stops of a job (worker/interrupt.c) --------------------- */

/* Passes a pending interrupt on to the job's handler. Returns false after raising an exception,
 * normally JobTimeout or JobStop. */
bool core_interrupt_deliver(core_state *state);
/* The Python handler of SIGURG, the signal that announces an interrupt. */
PyObject *core_interrupt(PyObject *module, PyObject *args);
/* Whether the given signals still have the given handlers, which a job may have replaced. */
PyObject *core_has_signal_handlers(PyObject *module, PyObject *const *args, Py_ssize_t count);
/* Calls application code, and lets interrupts raise their exception in it. */
PyObject *core_worker_call(core_worker *self, PyObject *const *args, Py_ssize_t count);
/* Sets a callable that an interrupt calls instead of raising, to cancel an async handler. */
PyObject *core_worker_set_cancel_callback(core_worker *self, PyObject *callable);
/* Returns the interrupt that the current job has already received, if any, and its exception. */
PyObject *core_worker_received_interrupt(core_worker *self, PyObject *unused);
/* For overlapping async jobs: returns the exception for a given job's new interrupt, or None. */
PyObject *core_worker_poll_interrupt(core_worker *self, PyObject *args);

/* ---- showing where a job is stuck (worker/trace.c) ------------------------------------------- */

/* Sets the signal that makes faulthandler dump the stack, and the descriptor to read it from. */
PyObject *core_worker_set_trace_source(core_worker *self, PyObject *args);
/* The C library calls this to get the current Python stack trace. */
void core_trace_write(jobq_trace *out);

/* ---- several pools under one supervisor (pools.c) -------------------------------------------- */

/* Raises an exception if a pool's name, queues or options are invalid. */
PyObject *core_check_pool(PyObject *module, PyObject *args);
/* Starts a process for each pool, in which it returns the pool to run. In the supervisor, it
 * returns the exit code once all pools have ended. */
PyObject *core_start_pools(PyObject *module, PyObject *list);
/* Applies a pool's options on top of the worker's own. */
PyObject *core_worker_configure(core_worker *self, PyObject *options);

/* ---- the command line (console.c) ------------------------------------------------------------ */

/* Runs a `jobqueue` command and returns its exit code. */
PyObject *core_console(PyObject *module, PyObject *args);
/* Whether this process runs under `work --reload`. */
PyObject *core_console_reloads(PyObject *module, PyObject *unused);
/* Adds a source file to those whose changes restart the worker under `work --reload`. */
PyObject *core_console_watch_file(PyObject *module, PyObject *path);
/* Name of the capsule (a Python object that wraps a C pointer) that passes command-line options to
 * Worker.start(). */
#define CORE_CONF_CAPSULE "jobqueue.conf"

#endif
