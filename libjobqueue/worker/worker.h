/* SPDX-License-Identifier: MIT
 *
 * The process-local state of a worker, and the internal interfaces between its modules.
 */
#ifndef JOBQ_WORKER_WORKER_H
#define JOBQ_WORKER_WORKER_H

#include <jobqueue/worker.h>
#include <sys/types.h>

#include <jobqueue/inspect.h>

#include "core/job/job.h"
#include "core/queue.h"
#include "worker/common/stdio_guard.h"
#include "worker/ipc/shm.h"

typedef struct {
    char *name; /* NUL-terminated */
    size_t name_n;
    int32_t version;
    jobq_conf *conf; /* handler options */
} jobq__handler;

enum { JOBQ__SINK_OPTION, JOBQ__SINK_FD, JOBQ__SINK_LINE };

typedef struct {
    int kind, fd; /* SINK_OPTION uses the `output` option; fd is a duplicate */
    jobq_line_function line;
    void *payload;
    void (*destroy)(void *payload);
} jobq__sink;

/* State of the `looping` and `idle` events (common/loop_events.c). */
typedef struct {
    bool wants_looping, wants_idle; /* the event has a listener */
    bool fresh;                     /* `looping` was emitted since the last job or sleep */
    bool vetoed;
    bool idle_emitted; /* since the last job */
    int64_t at_ms;
} jobq__loop;

struct jobq_worker {
    jobq_queue *queue;
    jobq_conf *conf;     /* constructor's options */
    jobq_conf *run_conf; /* effective options: `conf` with run()'s overrides */
    jobq__handler *handlers;
    size_t handler_count;
    bool expects_resolved_options;
    jobq_conf *resolved_conf; /* options of the handler that the resolver found last, or NULL */
    bool has_resolver, runs_hooks; /* runs_hooks: the binding handles JOBQ_STEP_HOOK */
    uint32_t listened;             /* bit i: jobq_event_list(i) has a listener */
    bool abandoned_transaction;    /* see jobq_worker_abandon_transaction */
    bool interrupted;              /* see jobq_worker_is_interrupted */
    jobq__loop loop;
    jobq_info *dead; /* the dead job whose failure hook is running */
    jobq_worker_hooks hooks;
    jobq__sink sink;
    bool sink_overridden; /* run() was given an `output` option */
    char **queues;        /* being served */
    size_t queue_count;
    jobq__shared shared; /* inline mode uses only the control block */
    int role;            /* JOBQ_ROLE_* once started, -1 before */
    uint32_t slot;       /* child: its slot number */
    jobq_job job;        /* child and inline: the current job */
    int64_t started_mono_ms;
    int64_t generation;        /* restart counter at creation; -1 = unknown */
    int64_t stamp;             /* fork generation of the owning process */
    pid_t master_pid;          /* pool mode only */
    struct jobq__inline *inl;  /* inline.c */
    struct jobq__child *child; /* child/child.c */
    char *ready_file;          /* absolute, NULL = none */
    jobq__stdio_guard stdio;   /* child and inline */
    bool stdio_flushed;        /* no C stream held unwritten data of the master at the last fork */
    char stop_text[512];
    int64_t counted[JOBQ__COUNTERS]; /* totals of previous runs */
    char id[JOBQ__WORKER_ID_SIZE];   /* copied into the control block at startup */
};

/* worker.c and common/handlers.c */
/* Returns the handler's index, or -1. */
int jobq__worker_find_handler(const jobq_worker *worker, jobq_slice name, int32_t version);
/* Likewise, but a job from a failure-hook queue matches any version of the name. */
int jobq__worker_find_for(const jobq_worker *worker, jobq_slice queue, jobq_slice name,
                          int32_t version);
const jobq_conf *jobq__worker_handler_conf(const jobq_worker *worker, int index); /* NULL for -1 */
/* The number of concurrent jobs per child for one handler (1 for NULL), and the maximum over all
 * registered handlers. */
uint16_t jobq__handler_concurrency(const jobq_conf *conf);
uint32_t jobq__worker_max_concurrency(const jobq_worker *worker);
/* Turns a failure into JOBQ_OUTCOME_NOT_RETRYABLE if its class is listed in dont_retry. */
jobq_outcome jobq__worker_adjust_outcome(const jobq_worker *worker, const jobq_job *job,
                                         jobq_outcome outcome);
/* Whether the job's interruption makes this process unfit for further jobs. The tags are those of
 * the processes that the job may have started. */
bool jobq__worker_needs_restart(const jobq_job *job, uint64_t first_tag, uint64_t last_tag);
/* Append "NAME@VERSION\n" per handler, or "QUEUE\n" per queue, for the worker's record. */
void jobq__worker_names(const jobq_worker *worker, jobq__buf *out);
void jobq__worker_queues(const jobq_worker *worker, jobq__buf *out);
/* Formats the stop reason, for example "ran 12 jobs". */
void jobq__worker_stop_text(const jobq__control_block *control_block, char *out, size_t size);

/* Sets the options, queues and id for a new run, and frees the state of the previous one. */
int jobq__worker_prepare(jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *over);

/* common/loop_events.c. The functions with event_out return JOBQ_STEP_EVENT, or 0 if no event is
 * due. */
void jobq__loop_listen(jobq_worker *worker, const char *event);
int jobq__loop_before_job(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                          jobq_event **event_out);
int jobq__loop_by_time(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                       jobq_event **event_out);
int jobq__loop_idle(jobq_worker *worker, jobq_event *event, jobq_event **event_out);
void jobq__loop_begun(jobq_worker *worker); /* call when a job starts */
/* Limits wait_ms to the time until the next `looping` event. */
int64_t jobq__loop_wait_ms(const jobq_worker *worker, int64_t now_ms, int64_t wait_ms);

/* common/hook_run.c */
/* Loads the current hook's dead job and returns JOBQ_STEP_HOOK. If that fails, settles the hook job
 * and returns 0. */
int jobq__hook_open(jobq_worker *worker);
void jobq__hook_close(jobq_worker *worker); /* frees the dead job */

/* log/sink.c */
void jobq__sink_clear(jobq_worker *worker);
bool jobq__sink_in_force(const jobq_worker *worker);

/* common/readiness.c */
/* Call before a run. Returns JOBQ_EINVAL if ready_file cannot be created. */
int jobq__ready_begin(jobq_worker *worker);
bool jobq__ready_set(jobq_worker *worker, bool ready); /* returns whether it changed */

/* Runs the pool. Returns JOBQ_ROLE_CHILD in a new child, and JOBQ_ROLE_MASTER after shutdown. */
int jobq__master_run(jobq_worker *worker, int *code_out);

/* Runs the dispatcher until all jobs are settled. With `again` it recovers the jobs of a previous
 * dispatcher. `relay` holds the log pipes to the master (see jobq__pipes). */
_Noreturn void jobq__dispatcher_main(jobq_worker *worker, bool again, const int relay[4]);

/* child/child.c */
/* Right after the fork. With a spawn_fd >= 0 (preload=false) it executes the command line. */
void jobq__child_begin(jobq_worker *worker, uint32_t slot, int spawn_fd);
/* In the program executed that way. Returns JOBQ_ROLE_CHILD or an error code. */
int jobq__child_join(jobq_worker *worker);
/* If `wait` is false, returns JOBQ_STEP_WAIT instead of sleeping. */
int jobq__child_next(jobq_worker *worker, bool wait, jobq_job **job_out, jobq_event **event_out);
int jobq__child_fd(const jobq_worker *worker);
_Noreturn void jobq__child_finish(jobq_worker *worker);
void jobq__child_retire(jobq_worker *worker, const char *text, size_t n);

/* inline.c */
int jobq__inline_begin(jobq_worker *worker, bool silent);
int jobq__inline_next(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out);
int jobq__inline_finish(jobq_worker *worker);
int jobq__inline_restart_error(const jobq_worker *worker); /* sets and returns JOBQ_ERESTART */
void jobq__inline_fatal(jobq_worker *worker, const char *text, size_t n);
void jobq__inline_stop(jobq_worker *worker); /* call after raising the shutdown level */

/* common/signals.c */
int jobq__signals_install(bool pool); /* remembers the old handlers */
void jobq__signals_restore(void);
/* In a child: installs no-op handlers, and calls `interrupt` on SIGURG. */
void jobq__signals_child(void (*interrupt)(void *payload), void *payload);
/* Inline, after install: calls `interrupt` on SIGURG and on stop signals. */
void jobq__signals_inline(void (*interrupt)(void *payload), void *payload);
void jobq__signals_rearm(void);      /* before a job, in a child and inline */
void jobq__signals_dispatcher(void); /* ignores the signals that the master handles */
int jobq__signals_fd(void);          /* readable when a signal is pending */
/* Returns the next pending signal, or 0. */
int jobq__signals_next(void);
/* Inline: makes the signal descriptor readable. Thread-safe. */
void jobq__signals_wake(void);

/* log/logger.c. Writing a log message never blocks. */
typedef struct jobq__logger jobq__logger;
int jobq__logger_new(const jobq_worker *worker, jobq__logger **out);
void jobq__logger_free(jobq__logger *o);
void jobq__logger_tick(jobq__logger *o, int64_t mono_ms); /* summary lines, buffered output */
void jobq__logger_starting(jobq__logger *o);              /* "Worker ID watching ..." */
void jobq__logger_processing(jobq__logger *o, const jobq__delivery *h);
/* Warns about queues from the command line that the store does not list. Connects to the store. */
void jobq__logger_check_queues(jobq__logger *o);
/* Logs a settled attempt. duration_ms is -1 if it never ran, `job_error` may be NULL, and `status` is
 * the settlement's result code. */
void jobq__logger_ended(jobq__logger *o, const jobq__delivery *h, jobq_outcome outcome,
                        const jobq__disposition *disposition, int64_t duration_ms,
                        const jobq__job_error *job_error, int status);
/* In the dispatcher: routes the log through the master, or stops doing so after the master died. */
void jobq__logger_relay(jobq__logger *o, const int relay[4]);
void jobq__logger_unrelay(jobq__logger *o, const int relay[4]);
/* Logs that a queue was paused or resumed. */
void jobq__logger_paused(jobq__logger *o, bool paused, jobq_slice queue);
/* stderr: "error: ..." */
void jobq__logger_error(jobq__logger *o, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Like jobq__logger_error, followed by the class, message and stack trace of `job_error`. */
void jobq__logger_exception(jobq__logger *o, const jobq__job_error *job_error, const char *fmt, ...)
    JOBQ_PRINTF(3, 4);
/* stderr: "warning: ..." */
void jobq__logger_warning(jobq__logger *o, const char *fmt, ...) JOBQ_PRINTF(2, 3);
void jobq__logger_note(jobq__logger *o, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Acknowledges the first stop signal, unless no job is running. */
void jobq__logger_draining(jobq__logger *o, uint32_t running);
void jobq__logger_stopping(jobq__logger *o, const char *reason, int64_t jobs_run, int code);

/* common/event.c */
struct jobq_event {
    const char *name;
    jobq_job *job;
    jobq_slice queue; /* NUL-terminated; absent: none */
    jobq__arena arena;
    struct {
        const char *key, *text;
        double number;
        bool is_number;
    } data[8];
    size_t data_count;
};
void jobq__event_write(jobq__buf *out, const jobq__delivery *h, jobq_outcome outcome,
                       const jobq__disposition *disposition, int64_t duration_ms,
                       const jobq__job_error *job_error); /* data part only */
/* An event field. Its value is `number` if `text` is NULL. */
typedef struct {
    const char *key, *text;
    double number;
} jobq__event_field;
void jobq__event_write_data(jobq__buf *out, const jobq__event_field *data, size_t n);
bool jobq__event_read(jobq_event *event, const char *name, size_t name_n, const void *data,
                      size_t data_n);

#endif
