/* SPDX-License-Identifier: MIT
 *
 * The master process, which forks and monitors the dispatcher and the children.
 */
#ifndef JOBQ_WORKER_MASTER_MASTER_H
#define JOBQ_WORKER_MASTER_MASTER_H

#include <pthread.h>

#include "worker/application/worker_state.h"
#include "worker/log/capture.h"
#include "worker/master/dispatcher_process.h"
#include "worker/process/readiness.h"
#include "worker/supervisor/supervisor.h"
#include "worker/supervisor/watch.h"

/* The longest sleep of the main loop while jobs are running, and while none are. */
enum { JOBQ__TICK_MS = 50, JOBQ__IDLE_TICK_MS = 1000 };

/* The master's record of the process in one slot. */
typedef struct {
    pid_t pid; /* 0 = no process */
    int64_t forked_ms;
    int64_t kill_at_ms; /* when to send SIGKILL after asking it for a stack trace, or 0 */
    bool seen_started;  /* the master has noticed that it completed its startup */
    bool killed;        /* the master has sent it a fatal signal */
} jobq__child_process;

/* All times are monotonic. */
typedef struct {
    /* The pool's processes: */
    jobq__dispatcher_process dispatcher;
    jobq__child_process *children; /* one per slot */
    bool any_child_started;        /* some child has completed its startup, now or earlier */

    /* Set up before the first fork: */
    jobq_worker *worker;
    jobq__shared *shared;
    jobq__control_block *control_block;
    jobq__logger *logger;
    jobq__capture *capture;
    jobq__release release;
    jobq__notifier notifier; /* for systemd */
    /* The file from which children without `preload` map the shared memory; negative if none. */
    int spawn_fd;
    char no_preload_reason[256]; /* why preload=auto turned preloading off, or empty */

    /* The main loop (master.c): */
    int64_t now_ms;      /* when this iteration began */
    int64_t wake_ms;     /* the next iteration begins no later than this */
    int64_t timer_at_ms; /* when the binding's callback master_timer is due; INT64_MAX = never */

    /* Stopping (shutdown.c and signal_actions.c): */
    int64_t stopping_since_ms; /* when the shutdown timeout began to run; 0 = not yet */
    int64_t exit_requested_ms; /* when all children were told to exit; 0 = not yet */
    int64_t log_backed_up_ms;  /* when the log's reader was last seen to be behind */
    bool has_logged_end;       /* only the log's reader is still awaited */
    /* How often each stop signal has arrived directly, and through the supervisor. */
    uint32_t direct_stop_signals[JOBQ__STOP_SIGNAL_LIMIT];
    uint32_t relayed_stop_signals[JOBQ__STOP_SIGNAL_LIMIT];

    /* Logging the jobs that delay an exit (status.c): */
    struct {
        uint32_t reason;   /* JOBQ__STOP_* */
        int64_t log_at_ms; /* INT64_MAX = they have been logged */
    } waiting;

    /* Delaying forks while children keep dying (children.c): */
    struct {
        int failed_starts;    /* consecutive children that died during startup */
        int64_t delay_ms;     /* after the latest of those */
        unsigned early_exits; /* consecutive children that started but died before a job */
        int64_t until_ms;     /* no child is forked before then */
    } backoff;

    /* Whether there is a supervisor, and the latest report to it (JOBQ__REPORT_*): */
    bool supervised;
    int reported_flags;
    int64_t reported_ms;

    /* The worker that takes the jobs in a rolling restart: */
    struct {
        int64_t start_at_ms; /* 0 = no restart was requested */
        bool has_checked_ports;
        jobq__supervisor *supervisor; /* NULL until then, and if there is one above this master */
        bool is_active;               /* it is running, or will be started again */
    } successor;

    /* Picking up newly deployed code (recycle.c): */
    struct {
        jobq__watch_list sources; /* the files that this process has loaded */
        bool source_changed;
        bool may_stop_preloading; /* the option preload was `auto` */
        int64_t poll_at_ms;       /* the next check for changed code */
        int64_t too_old_at_ms;    /* when the pool reaches recycle_time; 0 = not set yet */
    } recycle;
} jobq__master;

/* A master that runs in a thread, while the thread that started it acts as the child in slot 0. */
struct jobq__master_thread {
    pthread_t id;
    jobq__master master;
    jobq_worker dispatcher_worker; /* a shallow copy without the child's state, for later forks */
    atomic_bool has_child_finished;
};

/* Runs the pool. Returns JOBQ_ROLE_CHILD in a new child, and JOBQ_ROLE_MASTER after shutdown. With
 * the option master_thread, it returns JOBQ_ROLE_CHILD at once. */
int jobq__master_run(jobq_worker *worker, int *code_out);
/* Ends this process's part as a child, waits for the master thread, and returns the exit code. */
int jobq__master_join_thread(jobq_worker *worker);

/* Makes the loop's next iteration start no later than at_ms. */
static inline void jobq__master_wake_by(jobq__master *master, int64_t at_ms)
{
    if (at_ms < master->wake_ms)
        master->wake_ms = at_ms;
}
static inline jobq__slot *jobq__master_slot(const jobq__master *master, uint32_t i)
{
    return jobq__slot_at(master->shared, i);
}

/* pool.c */
void jobq__master_wake_dispatcher(const jobq__master *master);
/* Begins or escalates a shutdown. `level` is a JOBQ__SHUTDOWN_*, and `reason` a JOBQ__STOP_*. */
void jobq__master_stop(jobq__master *master, uint32_t level, uint32_t reason);
/* Like jobq__control_block_set_paused, and wakes the other processes. */
bool jobq__master_set_paused(jobq__master *master, uint32_t cause, bool paused);
void jobq__master_kill_child(jobq__master *master, uint32_t i);
bool jobq__master_has_children(const jobq__master *master);
uint32_t jobq__master_count_running(const jobq__master *master); /* jobs, in all children */
bool jobq__master_has_jobs(const jobq__master *master);

/* children.c */
/* Forks the missing children. Returns JOBQ_ROLE_CHILD in each, and JOBQ_ROLE_MASTER here. */
int jobq__master_fork_children(jobq__master *master);
/* If child i is near the age recycle_time, marks it so that its replacement is forked. */
void jobq__master_replace_if_old(jobq__master *master, uint32_t i);
void jobq__master_reap(jobq__master *master);

/* recycle.c: ends the pool at its job or time limit, so that the next one runs the current code */
void jobq__master_recycle_init(jobq__master *master); /* before preload=auto is resolved */
void jobq__master_recycle_free(jobq__master *master);
void jobq__master_recycle_tick(jobq__master *master);
/* Returns whether a child may be forked now. If the master's code may be outdated, this turns
 * preloading off or begins a restart of the worker. */
bool jobq__master_recycle_before_fork(jobq__master *master);

/* restart.c */
/* Starts and monitors the new code, if no supervisor has started this master. */
void jobq__master_supervise_successor(jobq__master *master);
/* Stops this pool in favour of the one that the supervisor starts next. */
void jobq__master_stop_for_restart(jobq__master *master);
/* Stops after a restart request, and reports the pool's state to the supervisor. */
void jobq__master_sync_with_supervisor(jobq__master *master);

/* timeout.c: interrupts or kills the overdue jobs of child i, or all of its jobs if `hard_stop`.
 * Also enforces max_memory. */
void jobq__master_enforce_timeouts(jobq__master *master, uint32_t i, bool hard_stop);

/* signal_actions.c */
void jobq__master_handle_signals(jobq__master *master);

/* status.c */
void jobq__master_log_status(const jobq__master *master);
/* Names the running jobs once, if they delay a restart or the exit at a limit. */
void jobq__master_log_awaited_jobs(jobq__master *master);

/* shutdown.c */
void jobq__master_enforce_drain_timeout(jobq__master *master);
/* Asks the children to exit once all job outcomes are stored, and kills the slow ones. */
void jobq__master_supervise_exit(jobq__master *master);

#endif
