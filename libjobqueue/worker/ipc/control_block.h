/* SPDX-License-Identifier: MIT
 *
 * The state that all processes of a worker share: shutdown, pause, readiness and counters.
 */
#ifndef JOBQ_WORKER_IPC_CONTROL_BLOCK_H
#define JOBQ_WORKER_IPC_CONTROL_BLOCK_H

#include <jobqueue/sys/binding.h>

#include "core/queue.h"
#include "worker/ipc/ring.h"

enum { JOBQ__STOP_SIGNAL_LIMIT = 16 }; /* POSIX numbers HUP, INT, QUIT and TERM below this */

/* ---- stopping and pausing -------------------------------------------------------------------- */

enum {
    JOBQ__SHUTDOWN_NONE,
    JOBQ__SHUTDOWN_DRAIN /* running jobs finish */,
    JOBQ__SHUTDOWN_HARD /* running jobs are interrupted, then killed */
};

/* The causes of a pause of the whole worker. */
enum {
    JOBQ__PAUSED_BY_SIGNAL = 1,   /* from SIGUSR2 until SIGCONT */
    JOBQ__PAUSED_FOR_RECYCLE = 2, /* the pool is about to be recycled */
    JOBQ__PAUSED_FOR_LOG = 4,     /* the log's reader is behind */
    JOBQ__PAUSED_SUSPENDED = 8    /* the master is suspended, as by Ctrl-Z */
};

/* Why a worker stops, with the message for its log. The first reason that is set is kept. */
#define JOBQ__STOP_LIST(X)                                                     \
    X(NONE, "")                                                                \
    X(SIGNAL, "shutdown requested")                                            \
    X(COMMAND, "stopped by an operator")                                       \
    X(RESTART, "restart requested")                                            \
    X(MAX_JOBS, "ran %lld job%s")                                              \
    X(MAX_TIME, "max_time reached after %lld s")                               \
    X(RECYCLE, "the pool is being recycled")                                   \
    X(MEMORY, "memory limit exceeded (grew by %lld MB)")                       \
    X(EMPTY, "the queues are empty")                                           \
    X(ONCE, "ran one job")                                                     \
    X(STORE_FAILURES, "%lld consecutive store failure%s")                      \
    X(BAD_CONFIGURATION, "the store is misconfigured")                         \
    X(INTERRUPTED, "a job was interrupted, so this process must be restarted") \
    X(CONNECTION, "a database connection is no longer usable")                 \
    X(CLEANUP, "a deferred cleanup failed")                                    \
    X(EXITED, "a handler called exit")                                         \
    X(RETIRED, "this process can run no more jobs")                            \
    X(LISTENER, "a listener keeps failing")                                    \
    X(CANNOT_START, "no job could start for %lld s")                           \
    X(NO_CHILD, "children keep failing at startup")
#define JOBQ__STOP_ENUM(name, format) JOBQ__STOP_##name,
enum { JOBQ__STOP_LIST(JOBQ__STOP_ENUM) JOBQ__STOPS };

/* ---- restart requests ------------------------------------------------------------------------ */

/* An operator restarts workers by incrementing counters in the store, which the workers poll. A
 * "restart mark" is a snapshot of those counters. For example, a worker that started at generation
 * 7 restarts when it reads 8. Both values are JOBQ__RESTART_MARK_UNKNOWN until they have been read.
 * This type is a jobq_restart_mark in shared memory. */
typedef struct {
    jobq__atomic_i64 generation;      /* counts the requests to restart all workers */
    jobq__atomic_i64 control_version; /* also counts restarts of selected workers, and pauses */
} jobq__shared_mark;
enum { JOBQ__RESTART_MARK_UNKNOWN = -1 };

static inline void jobq__shared_mark_set(jobq__shared_mark *shared, jobq_restart_mark mark)
{
    atomic_store(&shared->generation, mark.generation);
    atomic_store(&shared->control_version, mark.control_version);
}

static inline jobq_restart_mark jobq__shared_mark_get(const jobq__shared_mark *shared)
{
    return (jobq_restart_mark){atomic_load(&shared->generation),
                               atomic_load(&shared->control_version)};
}

/* ---- the control block ----------------------------------------------------------------------- */

typedef struct {
    /* Stopping and pausing, written by any process. */

    jobq__atomic_u32 stop; /* JOBQ__SHUTDOWN_*; it only increases */
    /* 1 if a signal, an operator or stop() asked for the stop, and 0 at a limit such as max_jobs.
     * With 1, the option `drain` applies, the worker does not wait forever for the store, and no
     * new worker takes over. */
    jobq__atomic_u32 stop_requested;
    jobq__atomic_u32 stop_signals[JOBQ__STOP_SIGNAL_LIMIT]; /* how often each has arrived */
    jobq__atomic_u32 forced_by_signal; /* 1 = a second signal has caused a hard stop */

    jobq__atomic_u32 stop_reason;    /* JOBQ__STOP_* */
    jobq__atomic_i64 stop_number;    /* replaces %lld in the reason's message */
    jobq__atomic_u32 paused;         /* JOBQ__PAUSED_* flags */
    jobq__atomic_u32 should_recycle; /* 1 = recycle the pool as soon as it has no jobs */

    /* The worker's life cycle, written by the dispatcher. */

    jobq__shared_mark restart_mark; /* from the worker's start; later requests restart it */
    jobq__atomic_u32 ready;         /* serving: connected, not draining, not paused */
    jobq__atomic_u32 registered;    /* the worker has registered in the store */
    /* Describes the paused queues, for the message of JOBQ__STOP_EMPTY. It is written before
     * stop_reason. */
    char stop_detail[384];
    jobq__atomic_u32 dispatcher_done; /* all outcomes are stored or given up; children may exit */
    _Atomic int32_t exit_code;        /* the first non-zero code is kept */
    /* The master kills the dispatcher as hung after this monotonic time. The dispatcher extends it
     * before blocking calls. */
    jobq__atomic_i64 watchdog_deadline_ms;
    /* Other processes need to wake the dispatcher only while this is set. */
    jobq__atomic_u32 dispatcher_sleeping;

    /* Jobs and children, written by the dispatcher. */

    jobq__atomic_u32 assigned_jobs; /* the number of jobs currently handed to children */
    /* The number of children that the master maintains. Only autoscaling changes it. */
    jobq__atomic_u32 pool_size;
    /* 1 asks the master for an extra child, to run event listeners while all others are busy. */
    jobq__atomic_u32 spare_children;
    /* The same for a stopping pool (dispatcher/drain.h). The master clears it after one fork. */
    jobq__atomic_u32 needs_event_child;
    jobq__atomic_u32 retiring_children; /* master: those that have not exited yet */
    jobq__atomic_i64 next_delivery; /* the serial number for the next job that goes to a child */
    jobq__atomic_i64 counters[JOBQ__COUNTERS]; /* statistics, indexed by JOBQ__COUNT_* */
    jobq__atomic_i64 jobs_run;                 /* how many handlers have run, for max_jobs */
    jobq__atomic_i64 continuations;            /* those of them whose job had been suspended */

    /* Written by the children. */

    jobq__atomic_u32 child_started; /* at least one child has completed its startup */

    /* Written by any process while the application cannot start jobs, for example because its
     * database is down (loop_events.h). */
    struct {
        jobq__atomic_i64 since_ms;   /* when the outage began, or 0 without an outage */
        jobq__atomic_i64 min_end_ms; /* a success before this time does not end the outage */
        jobq__atomic_u32 unlogged;   /* `cause` is complete and has yet to be logged */
        char cause[512];
    } app_outage;

    /* Written by the master. */

    /* Set in a restart, when a new worker takes over while this one finishes its jobs. This one
     * must then leave the file for readiness probes (ready_file) alone. */
    jobq__atomic_u32 handover_begun;
    jobq__atomic_u32 dispatcher_starts; /* above 1 if the dispatcher had to be restarted */
    /* When the master's loop last ran, on the monotonic clock. It reveals a hung master. */
    jobq__atomic_i64 master_alive_ms;
    /* Set while the master sleeps for longer than its usual tick. A child that needs its attention,
     * for example to enforce a job's timeout, clears this and wakes the master. */
    jobq__atomic_u32 master_sleeping;

    /* Set when the worker starts. */

    char worker_id[JOBQ__WORKER_ID_SIZE];
    uint32_t slot_count;
} jobq__control_block;

/* ---- functions for stopping ------------------------------------------------------------------ */

/* Requests a shutdown at a JOBQ__SHUTDOWN_* level. `number` is shown in the message of the
 * JOBQ__STOP_* reason. Returns true if this call raised the level. */
bool jobq__control_block_stop(jobq__control_block *control_block, uint32_t level, uint32_t reason,
                              int64_t number);
/* Applies a stop signal, and returns whether it is the first. That one drains. With `may_force`, a
 * later TERM or INT interrupts the running handlers. */
bool jobq__control_block_stop_by_signal(jobq__control_block *control_block, int signal_number,
                                        bool may_force);
/* Begins or ends the pause with a JOBQ__PAUSED_* cause. Returns whether that is a change. */
bool jobq__control_block_set_paused(jobq__control_block *control_block, uint32_t cause,
                                    bool paused);
/* Begins to recycle the pool: it starts no more jobs, and exits when the running ones have
 * ended. */
void jobq__control_block_begin_recycle(jobq__control_block *control_block);
/* Sets the exit code of a worker that has interrupted a job. */
void jobq__control_block_set_interrupted(jobq__control_block *control_block);
/* Does nothing if an exit code has been set already. */
void jobq__control_block_set_exit_code(jobq__control_block *control_block, int32_t code);
/* Formats a JOBQ__STOP_* reason, for example "ran 12 jobs". */
void jobq__control_block_describe_stop(const jobq__control_block *control_block, uint32_t reason,
                                       char *out, size_t size);
/* The same for the reason that has been set. */
void jobq__control_block_stop_message(const jobq__control_block *control_block, char *out,
                                      size_t size);

#endif
