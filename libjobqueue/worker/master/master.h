/* SPDX-License-Identifier: MIT
 *
 * Private state of the master, the process that supervises a pool. It has no store connection and
 * runs no handlers: the dispatcher process and the children do that. Each child occupies one slot
 * of the shared memory (ipc/shm.h).
 */
#ifndef JOBQ_WORKER_MASTER_MASTER_H
#define JOBQ_WORKER_MASTER_MASTER_H

#include "worker/common/sd_notify.h"
#include "worker/log/capture.h"
#include "worker/pools/release.h"
#include "worker/pools/watch.h"

enum { JOBQ__TICK_MS = 50, JOBQ__IDLE_TICK_MS = 1000 };

/* The master's record of the process in one slot. */
typedef struct {
    pid_t pid; /* 0 = no process */
    int64_t forked_ms;
    int64_t kill_at_ms; /* the end of its time to record a stack trace, or 0 */
    bool seen_started, killed;
} jobq__child_process;

typedef struct {
    jobq_worker *worker;
    jobq__shared *shared;
    jobq__control_block *control_block;
    jobq__logger *logger;
    jobq__capture *capture;
    jobq__notifier notifier;
    jobq__child_process *children; /* one per slot */
    int64_t now_ms;                /* of this round */
    int64_t wake_ms;               /* latest start of the next round */
    int spawn_fd;           /* the shared memory file for preload=false, otherwise negative */
    char spawn_reason[256]; /* why preload=auto turned preloading off, or empty */
    /* Counted apart, because a service manager may signal the supervisor and every master. */
    int stop_signals, passed_stop_signals;
    int64_t stopping_since_ms, exit_requested_ms; /* 0 = not yet */
    bool had_child;                               /* a child has completed its startup */
    /* Consecutive children that died during startup. */
    int failed_starts;
    unsigned early_exits; /* consecutive children that started but died before a job */
    int64_t fork_at_ms, fork_backoff_ms;
    char last_death[512];
    /* dispatcher */
    pid_t dispatcher;
    bool dispatcher_killed;
    int64_t dispatcher_forked_ms, dispatcher_at_ms; /* dispatcher_at_ms: when to restart it */
    int64_t first_watchdog_ms; /* it counts as hung if it has not reported by then */
    /* consecutive deaths before the first watchdog update */
    int dispatcher_failures;
    int64_t watchdog_resumes_ms; /* no watchdog until then, as the master was suspended */
    /* supervisor (pools/supervisor.h) */
    bool supervised;
    int reported_flags;
    int64_t reported_ms;
    int64_t timer_at_ms; /* when the binding's master_timer is due */
    /* recycle.c */
    struct {
        jobq__release release;
        jobq__watch_list sources; /* the files that this process has loaded */
        bool source_changed, may_stop_preloading;
        int64_t poll_at_ms, limit_at_ms;
    } recycle;
} jobq__master;

/* Runs the pool. Returns JOBQ_ROLE_CHILD in a new child, and JOBQ_ROLE_MASTER after shutdown. */
int jobq__master_run(jobq_worker *worker, int *code_out);

/* Makes the next round start no later than at_ms. */
static inline void jobq__master_wake_by(jobq__master *master, int64_t at_ms)
{
    if (at_ms < master->wake_ms)
        master->wake_ms = at_ms;
}
static inline jobq__slot *jobq__master_slot(const jobq__master *master, uint32_t i)
{
    return jobq__slot_at(master->shared, i);
}
void jobq__master_wake_dispatcher(const jobq__master *master);
/* Raises the shutdown level and wakes the dispatcher. */
void jobq__master_stop(jobq__master *master, uint32_t level, uint32_t reason);

/* reap.c */
void jobq__master_reap(jobq__master *master);
/* Records a failed fork or a child that died during startup. */
void jobq__master_record_failed_start(jobq__master *master);
void jobq__master_check_dispatcher(jobq__master *master); /* kills it if it hangs */

/* recycle.c */
void jobq__master_recycle_init(jobq__master *master); /* before preload=auto is resolved */
void jobq__master_recycle_free(jobq__master *master);
void jobq__master_recycle_tick(jobq__master *master);
/* Returns whether a child may start now. Turns preloading off if it must load the application. */
bool jobq__master_recycle_before_fork(jobq__master *master);

/* restart.c */
/* Whether this pool stops because new code takes over. */
bool jobq__master_is_replaced(const jobq__master *master);
/* Stops this pool in favour of the one that the supervisor starts next. */
void jobq__master_stop_for_restart(jobq__master *master);
/* Stops after a restart request, and reports the pool's state to the supervisor. */
void jobq__master_report(jobq__master *master);

/* timeout.c: interrupts or kills the overdue jobs of child i, or all of its jobs if `hard_stop`.
 * Also enforces max_memory. */
void jobq__master_enforce_timeouts(jobq__master *master, uint32_t i, bool hard_stop);

/* supervise.c */
void jobq__master_handle_signals(jobq__master *master);
/* Begins or ends the pause with a JOBQ__PAUSED_* cause. Returns whether that is a change. */
bool jobq__master_set_paused(jobq__master *master, uint32_t cause, bool paused);
void jobq__master_enforce_limits(jobq__master *master); /* timeouts, drain and recycle_time */
/* Asks the children to exit once all job outcomes are stored, and kills the slow ones. */
void jobq__master_supervise_exit(jobq__master *master);
void jobq__master_kill_child(jobq__master *master, uint32_t i);

#endif
