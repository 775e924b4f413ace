/* SPDX-License-Identifier: MIT
 *
 * Internal declarations of the extension module, which uses the limited API of Python 3.11. error.c
 * converts library errors to exceptions, and guard.c calls handlers.
 *
 * Unless stated otherwise, a function that fails returns NULL or false with an exception set.
 */
#ifndef JOBQUEUE_PYTHON_CORE_H
#define JOBQUEUE_PYTHON_CORE_H

#ifndef Py_LIMITED_API
#define Py_LIMITED_API 0x030b0000
#endif
#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jobqueue/jobqueue.h>

/* Python objects that the C code uses. The table in module.c lists their modules. */
typedef enum {
    CORE_QUEUE_ERROR,
    CORE_STORE_ERROR,
    CORE_OUTCOME_UNKNOWN,
    CORE_DUPLICATE_JOB,
    CORE_LEASE_LOST,
    CORE_PAYLOAD_ERROR,
    CORE_NOT_FOUND,
    CORE_QUEUE_FULL,
    CORE_GUARD_FAILED,
    CORE_JOB_DEAD,
    CORE_WAIT_TIMEOUT,
    CORE_JOB_TIMEOUT,
    CORE_JOB_STOP,
    CORE_STATE,
    CORE_JOB_INFO,
    CORE_STATS,
    CORE_RECORD_FAULT, /* exception -> (class, message, where, trace) */
    CORE_LEAVE_FORK,   /* ends a process that a handler forked */
    CORE_DATETIME,
    CORE_TIMEDELTA,
    CORE_UTC,
    CORE_EPOCH,
    CORE_ENUM,
    CORE_GETSIGNAL,
    CORE_IMPORTS
} core_import;

typedef struct core_queue core_queue;

typedef struct {
    PyObject *imports[CORE_IMPORTS];
    PyTypeObject *queue_type, *worker_type, *job_type;
    core_queue *queues;  /* list of all Queue objects */
    jobq_reader *reader; /* reused for decoding */
    bool running;        /* only one worker may run per process */
    /* Interrupt state. `job` is the job that can be interrupted, `armed` the nesting depth of
     * protected calls, and `interrupt` the JOBQ_INTERRUPT_* received. If `cancel` is set, it is
     * called instead of raising, to cancel an asyncio task. */
    jobq_job *job;
    core_queue *handle; /* inline mode: the queue to lock when checking `job`; borrowed */
    unsigned armed;
    int interrupt;
    PyObject *cancel;
} core_state;

core_state *core_state_of(PyObject *module);
core_state *core_state_of_type(PyTypeObject *type);
#define core_get(state, which) ((state)->imports[which])

/* ---- objects --------------------------------------------------------------------------------- */

struct core_queue {
    PyObject_HEAD core_state *state;
    PyObject *module; /* keeps `state` alive */
    jobq_queue *queue;
    core_queue *next, **link;
    jobq_message *message;       /* reused by the next push; NULL while in use */
    PyThread_type_lock lock;     /* library handles are not thread-safe */
    uint64_t generation;         /* fork generation in which the lock was created */
    _Atomic unsigned long owner; /* the thread that holds the lock, or 0 */
    unsigned depth;              /* recursion depth; the output callable can re-enter */
    jobq_worker *sleeper;        /* idle inline worker to wake after the handle is used */
    PyObject *on_pushed;         /* callable (id, name, queue), or NULL */
};

typedef struct {
    PyObject_HEAD core_state *state;
    PyObject *module;
    jobq_worker *worker;
    /* A private clone of the application's Queue, so that other threads cannot interfere with the
     * worker. A memory store cannot be cloned, so its Queue is shared. */
    core_queue *queue;
    core_queue *app_queue;       /* the Queue passed to the constructor */
    PyThreadState *saved_thread; /* set while the master runs without the GIL */
    PyObject *line;              /* output callable, or NULL */
    PyObject *job;               /* the Job of the last step, or NULL */
    bool in_pool;                /* this process is a child in a pool */
    bool starting;               /* the worker is initializing and must not be accessed */
    bool stop_wanted;            /* stop() was called while `starting` */
    bool finishing;              /* the state that stop() uses is being freed */
} core_worker;

/* A HANDLER job is settled by the worker after its handler ends. A RESERVED job comes from
 * Queue.reserve() and is settled immediately by its methods. An EVENT job is read-only. */
typedef enum { CORE_HANDLER, CORE_RESERVED, CORE_EVENT } core_job_kind;

enum { CORE_JOB_NUMBERS = 8 };

typedef struct {
    PyObject_HEAD core_state *state;
    PyObject *module;
    jobq_job *job; /* NULL once it has ended */
    core_job_kind kind;
    bool decided;    /* release, fail or delete was called */
    bool lost;       /* RESERVED: the lease was lost */
    bool needs_lock; /* its calls access the store (RESERVED or inline) */
    bool used_store; /* HANDLER: it used the queue's handle; see settle() in run.c */
    bool concurrent; /* HANDLER: see core_worker_let_go() */
    int interrupt;   /* the JOBQ_INTERRUPT_* that a concurrent job received */
    jobq_outcome decision;
    int64_t delay_ms, enqueued_at_ms;
    int64_t numbers[CORE_JOB_NUMBERS];
    PyObject *id, *name, *queue_name, *payload, *context;
    PyObject *defers;  /* list of callables, or NULL */
    core_queue *queue; /* the Queue that the job belongs to */
} core_job;

/* Raises and returns false if the constructor was not called. */
bool core_queue_check_initialized(core_queue *queue);
/* A recursive lock on the handle. A waiting thread releases the GIL. */
bool core_queue_lock(core_queue *queue);
void core_queue_unlock(core_queue *queue);
/* Release and reacquire the lock while an inline worker is idle. A thread that uses the handle in
 * between wakes `sleeper`. */
void core_queue_unlock_idle(core_queue *queue, jobq_worker *sleeper);
void core_queue_relock(core_queue *queue);
/* Creates another handle for the same store. Fails for a memory store. */
core_queue *core_queue_clone(core_queue *queue);
/* Closes the connection of every Queue, so that no child inherits one. They reopen on next use. */
void core_queues_disconnect(core_state *state);

/* Runs a library call with the handle locked and the GIL released. */
#define CORE_CALL(queue, result, call)                     \
    do {                                                   \
        if (core_queue_lock(queue)) {                      \
            Py_BEGIN_ALLOW_THREADS result = (call);        \
            Py_END_ALLOW_THREADS core_queue_unlock(queue); \
        }                                                  \
    } while (0)

/* CORE_CALL for a job. Locks the handle if `always` or job->needs_lock is set. Raises if the job
 * has ended. */
#define CORE_JOB_CALL(job, always, result, call)                               \
    do {                                                                       \
        const bool locked_ = (always) || (job)->needs_lock;                    \
        if (core_job_enter(job, locked_)) {                                    \
            Py_BEGIN_ALLOW_THREADS result = (call);                            \
            Py_END_ALLOW_THREADS if (locked_) core_queue_unlock((job)->queue); \
        }                                                                      \
    } while (0)

PyTypeObject *core_queue_type(PyObject *module);
PyTypeObject *core_worker_type(PyObject *module);
PyTypeObject *core_job_type(PyObject *module);

/* Creates a Job and steals `payload`. The object owns `job` only if `kind` is RESERVED. */
PyObject *core_job_make(core_queue *queue, jobq_job *job, core_job_kind kind, PyObject *payload);
/* Invalidates the object after its job has ended. User code may still hold a reference. */
void core_job_detach(core_job *job);
PyObject *core_info_make(core_state *state, const jobq_info *info);
PyObject *core_state_make(core_state *state, jobq_state value);

/* ---- error.c --------------------------------------------------------------------------------- */

/* Creates the exception for `err`, or for the last error if `err` is NULL. Usage errors become
 * ValueError. */
PyObject *core_error_make(core_state *state, const jobq_error *err);
/* Each raises and returns NULL. */
PyObject *core_raise_last(core_state *state);
PyObject *core_raise_usage(const char *fmt, ...);
PyObject *core_raise_type(const char *fmt, ...);
PyObject *core_raise_logic(const char *fmt, ...);
PyObject *core_raise_payload(core_state *state, PyObject *path, PyObject *message);
PyObject *core_raise_not_found(core_state *state, PyObject *ids, PyObject *message);
PyObject *core_raise_interrupt(core_state *state, int kind, jobq_job *job);
PyObject *core_raise_lease_lost(core_state *state);
PyObject *core_raise_cancelled(core_state *state);
/* Clears and returns the current exception as the result of one item in a batch. Returns NULL and
 * leaves the exception set if it must propagate (KeyboardInterrupt, MemoryError). */
PyObject *core_error_take(void);
/* Clears and returns the current exception, with its traceback attached. */
PyObject *core_exception_take(void);

/* ---- conf.c ---------------------------------------------------------------------------------- */

/* Set options, and fail on an invalid name or value. None keeps the default. */
bool core_conf_set(core_state *state, jobq_conf *conf, const char *name, PyObject *value);
bool core_conf_named(core_state *state, jobq_conf *conf, PyObject *name, PyObject *value);
bool core_conf_all(core_state *state, jobq_conf *conf, PyObject *options);
/* judge(name, push_options, handler_options): validates a task's name and options. */
PyObject *core_validate_task(PyObject *module, PyObject *args);
/* Converts seconds or a timedelta to milliseconds. Rejects negative values and NaN. */
bool core_seconds(PyObject *value, const char *what, int64_t *ms_out);
/* Raises TypeError("NAME: WHAT, TYPE given") and returns false. */
bool core_reject_type(const char *name, PyObject *value, const char *what);
/* Exposes core_reject_type() to Python as refuse_type(name, value, what). */
PyObject *core_reject_argument(PyObject *module, PyObject *args);
/* Converters for the "O&" format. `name` identifies the argument in errors. A flag accepts only
 * True and False, not truthy values such as "no". */
typedef struct {
    const char *name;
    bool value;
} core_flag;
int core_flag_read(PyObject *value, void *flag);
/* A string argument, validated by core_text(). If it is optional, None leaves `p` NULL. */
typedef struct {
    const char *name;
    bool optional;
    const char *p;
    size_t n;
} core_str_arg;
int core_str_arg_read(PyObject *value, void *word);
typedef struct {
    const char *name;
    long long value;
} core_int_arg;
int core_int_arg_read(PyObject *value, void *integer);
/* Returns the UTF-8 of a str, borrowed from the object. Rejects NUL bytes. */
const char *core_text(PyObject *value, const char *what);

typedef struct {
    const char **names;
    PyObject *list; /* owns the strings */
    size_t count;
} core_names;
/* Reads a comma-separated string or an iterable of strings. NULL or None gives an empty list. */
bool core_names_read(core_names *names, PyObject *value, const char *what);
void core_names_free(core_names *names);

/* ---- statement.c ----------------------------------------------------------------------------- */

/* A statement from the application. Its strings are borrowed from `text` and `values`. */
typedef struct {
    jobq_statement statement;
    jobq_param *params;
    PyObject *text, *values;
} core_statement;
/* Reads "SQL" or [SQL or script, parameters]. There is nothing to free after a failure. */
bool core_statement_read(core_statement *out, PyObject *value, const char *what);
void core_statement_free(core_statement *statement);
PyObject *core_param_make(const jobq_param *param);
/* (text, (parameter, ...)) */
PyObject *core_statement_make(const jobq_statement *statement);
/* Returns JOBQ_PLACEHOLDER_*, or -1 after raising. */
int core_paramstyle(PyObject *style, const char *driver);

/* ---- message.c ------------------------------------------------------------------------------- */

/* If `parameters` is set, the keys "name" and "payload" in `options` are skipped. */
bool core_message_fill(core_state *state, jobq_message *m, PyObject *name, PyObject *payload,
                       PyObject *options, bool parameters);

/* ---- value_write.c, value_read.c ------------------------------------------------------------- */

/* Serializes a value. Raises PayloadError with the path, from `root`, of an unsupported value. */
bool core_encode(core_state *state, jobq_writer *w, PyObject *value, const char *root);
/* On failure, the optional *problem_out is true if the payload itself is invalid. */
PyObject *core_decode(core_state *state, int format, const void *p, size_t n, bool *problem_out);
/* Reads a datetime as Unix time. Fails if it is naive or out of range. */
bool core_time_read(core_state *state, PyObject *value, int64_t *seconds_out,
                    uint32_t *microseconds_out);
bool core_is_datetime(core_state *state, PyObject *value);
PyObject *core_time_make(core_state *state, int64_t seconds, uint32_t microseconds);
PyObject *core_time_from_ms(core_state *state, int64_t ms); /* 0 = None */

/* ---- look.c, push.c, dead.c, health.c, control.c: methods of Queue --------------------------- */

PyObject *core_queue_reserve(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_stats(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_all_stats(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_queues(core_queue *self, PyObject *unused);
PyObject *core_queue_counters(core_queue *self, PyObject *unused);
PyObject *core_queue_wait(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_set_capacity(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_find(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_push(core_queue *self, PyObject *args, PyObject *options);
PyObject *core_queue_push_statement(core_queue *self, PyObject *args, PyObject *options);
PyObject *core_queue_push_chunk(core_queue *self, PyObject *items);
PyObject *core_queue_jobs(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_dead(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_retry(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_forget(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_flush(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_pause(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_resume(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_restart_workers(core_queue *self, PyObject *unused);
PyObject *core_queue_generation(core_queue *self, PyObject *unused);
PyObject *core_queue_cancel(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_clear(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_prune(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_workers(core_queue *self, PyObject *unused);
PyObject *core_queue_doctor(core_queue *self, PyObject *args, PyObject *kwargs);

/* ---- job_end.c, job_work.c: methods of Job --------------------------------------------------- */

/* Raises RuntimeError and returns NULL if the job has ended. */
core_job *core_job_check_attached(core_job *self);
/* Locks the handle if `locked` is set, then checks that the job has not ended. */
bool core_job_enter(core_job *self, bool locked);
PyObject *core_job_release(core_job *self, PyObject *args, PyObject *kwargs);
PyObject *core_job_set_error(core_job *self, PyObject *error);
PyObject *core_job_fail(core_job *self, PyObject *args, PyObject *kwargs);
PyObject *core_job_delete(core_job *self, PyObject *unused);
PyObject *core_job_done(core_job *self, PyObject *args, PyObject *kwargs);
PyObject *core_job_retry(core_job *self, PyObject *args, PyObject *kwargs);
PyObject *core_job_progress(core_job *self, PyObject *args, PyObject *kwargs);
PyObject *core_job_execute_fenced(core_job *self, PyObject *statement);
PyObject *core_job_done_statement(core_job *self, PyObject *args, PyObject *kwargs);
PyObject *core_job_fingerprint(core_job *self, PyObject *unused);
PyObject *core_job_take_result(core_job *self, PyObject *value);
/* Sets the job's result. Does nothing if the job is not retained after completion. */
bool core_job_keep_result(core_job *self, PyObject *value);

/* ---- guard.c --------------------------------------------------------------------------------- */

/* The fork generation increases in each child, which lets objects detect a fork. */
void core_fork_startup(void);
uint64_t core_fork_generation(void);
/* Delivers a pending interrupt. Returns 0, or -1 after raising JobTimeout or JobStop. */
int core_interrupt_take(core_state *state);
PyObject *core_interrupt(PyObject *module, PyObject *args);
PyObject *core_interrupt_handler(PyObject *module, PyObject *unused);
PyObject *core_protected_call(core_worker *self, PyObject *args);
PyObject *core_set_cancel_callback(core_worker *self, PyObject *callable);

/* ---- run.c: methods of Worker ---------------------------------------------------------------- */

bool core_run_hooks(core_worker *self);
PyObject *core_worker_start(core_worker *self, PyObject *args);
PyObject *core_worker_next(core_worker *self, PyObject *unused);
PyObject *core_worker_poll(core_worker *self, PyObject *unused);
PyObject *core_worker_fd(core_worker *self, PyObject *unused);
PyObject *core_worker_let_go(core_worker *self, PyObject *unused);
PyObject *core_worker_settle_job(core_worker *self, PyObject *args);
PyObject *core_worker_interrupted_job(core_worker *self, PyObject *job);
PyObject *core_worker_settle(core_worker *self, PyObject *args);
PyObject *core_worker_begin_exit(core_worker *self, PyObject *unused);
PyObject *core_worker_is_spawned(core_worker *self, PyObject *unused);
PyObject *core_worker_finish(core_worker *self, PyObject *unused);
PyObject *core_worker_output(core_worker *self, PyObject *value);

/* ---- helpers and console --------------------------------------------------------------------- */

/* Adds a string to a dict. NULL becomes None. */
bool core_add_text(PyObject *dict, const char *key, const char *text);
bool core_add(PyObject *dict, const char *key, PyObject *value); /* steals `value`; fails if NULL */
PyObject *core_text_or_none(const char *text);
/* The pairs of a context as a dict. */
typedef bool (*core_pair)(const void *of, size_t i, const char **key, size_t *key_n,
                          const char **value, size_t *value_n);
PyObject *core_context(core_pair next, const void *of);
typedef int64_t (*core_counter)(const void *of, size_t i, const char **name);
PyObject *core_counters(core_counter next, const void *of);
PyObject *core_console(PyObject *module, PyObject *args);
PyObject *core_console_reloads(PyObject *module, PyObject *unused);
PyObject *core_console_loaded(PyObject *module, PyObject *path);

/* Name of the capsule that passes command-line options to Worker.start(). */
#define CORE_CONF_CAPSULE "jobqueue.conf"

#endif
