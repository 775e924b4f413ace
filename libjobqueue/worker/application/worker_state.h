/* SPDX-License-Identifier: MIT
 *
 * The process-local state of a worker. After a fork, each process has its own copy.
 */
#ifndef JOBQ_WORKER_APPLICATION_WORKER_STATE_H
#define JOBQ_WORKER_APPLICATION_WORKER_STATE_H

#include <jobqueue/inspect.h>
#include <sys/types.h>

#include "core/job/job.h"
#include "core/queue.h"
#include "util/os/fork.h"
#include "util/os/platform.h"
#include "util/os/stdio_guard.h"
#include "worker/application/loop_events.h"
#include "worker/ipc/shm.h"

typedef struct {
    char *name; /* NUL-terminated */
    size_t name_n;
    int32_t version;
    jobq_conf *conf;

    /* From jobq_worker_describe_handler, for notes in the log. The strings may be NULL. */
    char *queue, *group;
    bool track, has_cost;
    /* A job that lacks the option has had its note. */
    bool has_noted_group, has_noted_track, has_noted_cost;
} jobq__handler;

/* A log destination that was set through the API. With NONE, the `output` option applies. */
enum { JOBQ__SINK_NONE, JOBQ__SINK_FD, JOBQ__SINK_CALLBACK };

typedef struct {
    int kind, fd; /* JOBQ__SINK_*; fd is a duplicate that the worker owns */
    jobq_line_function line;
    void *user_data;
    void (*destroy)(void *user_data);
} jobq__sink;

struct jobq_worker {
    /* ---- set before the worker starts ---- */

    /* What the application has configured. */
    jobq_queue *queue;   /* the connection to the store, not a single named queue; borrowed */
    jobq_conf *conf;     /* the options given to the constructor */
    jobq_conf *run_conf; /* effective options: `conf` with run()'s overrides */
    jobq__handler *handlers;
    size_t handler_count;
    uint32_t listened_events; /* bit i: the event named jobq_event_list(i) has a listener */
    jobq__buf schedules;      /* an array of jobq__schedule */
    jobq__arena schedule_strings;
    jobq__declared_limits limits; /* each run adds them to those of `queue` */

    /* What jobq_worker_end_test returns to. */
    struct {
        size_t handler_count, schedules_size;
        bool has_resolver;
    } before_test;

    char **queues;
    size_t queue_count;
    bool queues_given; /* otherwise it serves the default queue */

    jobq__sink sink;
    bool sink_overridden;    /* run() was given an `output` option */
    bool uses_framework_log; /* see jobq_worker_use_framework_log */

    /* What the binding provides. */
    jobq_worker_hooks callbacks; /* tell the binding about forks, signals and waits */
    bool runs_failure_hooks;     /* it can run failure hooks */
    bool has_resolver;
    bool has_own_forced_stop;      /* see jobq_worker_take_over_forced_stop */
    bool expects_resolved_options; /* the resolver's handlers have options of their own */

    /* ---- used during a call of run() ---- */

    /* Which of the worker's processes this is. */
    int role;                          /* JOBQ_ROLE_* once started, -1 before */
    struct jobq__inline *inline_state; /* set while an inline worker runs */
    struct jobq__child *child;         /* set in a child process */
    uint32_t slot;                     /* child: the index of its slot */
    int64_t fork_generation;           /* see jobq__worker_is_forked */

    /* Set while this process is both the master and its only child. */
    struct jobq__master_thread *master_thread;

    /* The worker as a whole. */
    jobq__shared shared;
    pid_t master_pid;     /* pool mode only */
    bool postpones_forks; /* see jobq_worker_postpone_forks */
    int64_t started_mono_ms;
    jobq_restart_mark restart_mark; /* lets it ignore restart requests from before its start */
    char *ready_file;               /* absolute path of the file for readiness probes, or NULL */

    /* Only in a process that runs handlers: a child or an inline worker. */
    jobq_job job;
    jobq_conf *resolved_conf; /* options of the handler that the resolver found last, or NULL */
    jobq_info *dead_job;      /* the job whose failure hook is running, or NULL */
    jobq__loop loop;
    bool abandoned_connection; /* a database connection of the application is unusable */
    bool interrupted;          /* a job was interrupted, so this process must be replaced */
    jobq__stdio_guard stdio;
    /* The master flushed all C streams before the last fork. The child can thus flush them when it
     * exits, without repeating the master's output. */
    bool stdio_flushed;
    bool has_alarm;
    jobq__os_timer alarm; /* see jobq_worker_set_alarm */

    /* ---- what the application can ask, also after run() has returned ---- */

    char stop_message[512];                    /* why it has stopped */
    int64_t previous_counters[JOBQ__COUNTERS]; /* statistics of earlier calls of run() */
    char id[JOBQ__WORKER_ID_SIZE];             /* its id in the store */
};

/* Whether the calling process is a fork of the one that owns this copy of the worker. */
static inline bool jobq__worker_is_forked(const jobq_worker *worker)
{
    return worker->fork_generation != jobq__fork_generation();
}

/* Whether this process is running the worker's jobs. */
static inline bool jobq__worker_is_running(const jobq_worker *worker)
{
    return worker->role == JOBQ_ROLE_CHILD || worker->inline_state;
}

#endif
