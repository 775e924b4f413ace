/* SPDX-License-Identifier: MIT
 *
 * Private state of the master process. The master has no store connection and runs no handlers.
 */
#ifndef JOBQ_WORKER_MASTER_MASTER_H
#define JOBQ_WORKER_MASTER_MASTER_H

#include "worker/common/sd_notify.h"
#include "worker/log/capture.h"
#include "worker/worker.h"

enum { JOBQ__TICK_MS = 50, JOBQ__IDLE_TICK_MS = 1000 };

/* The master's record of the process in one slot. */
typedef struct {
    pid_t pid; /* 0 = no process */
    int64_t forked_ms;
    bool seen_started, killed;
} jobq__child_process;

typedef struct {
    jobq_worker *worker;
    jobq__shared *shared;
    jobq__control_block *control_block;
    jobq__logger *logger;
    jobq__capture *collector;
    jobq__notifier notifier;
    jobq__child_process *children; /* one per slot */
    int64_t now_ms;                /* of this round */
    int64_t wake_ms;               /* latest start of the next round */
    int spawn_fd; /* the shared memory file with preload=false, otherwise negative */
    int stop_signals;
    int64_t stopping_since_ms, leaving_since_ms; /* 0 = not yet */
    /* Consecutive children that died during startup. */
    int start_deaths;
    unsigned short_lives; /* consecutive children that started but died before a job */
    int64_t fork_at_ms, fork_backoff_ms;
    char last_death[512];
    /* dispatcher */
    pid_t dispatcher;
    bool dispatcher_killed;
    int64_t dispatcher_forked_ms, dispatcher_at_ms; /* dispatcher_at_ms: when to restart it */
    int64_t first_watchdog_ms;                      /* the watchdog deadline set at the fork */
    /* consecutive deaths before the first watchdog update */
    int dispatcher_failures;
    int64_t trust_from_ms; /* after the master was suspended, the watchdog is off until then */
} jobq__master;

static inline void jobq__master_wake_by(jobq__master *m, int64_t at_ms)
{
    if (at_ms < m->wake_ms)
        m->wake_ms = at_ms;
}
static inline jobq__slot *jobq__master_slot(const jobq__master *m, uint32_t i)
{
    return jobq__slot_at(m->shared, i);
}
void jobq__master_wake_dispatcher(const jobq__master *m);
/* Raises the shutdown level and wakes the dispatcher. */
void jobq__master_stop(jobq__master *m, uint32_t level, uint32_t reason);
void jobq__master_fail(jobq__master *m, int code); /* sets the exit code if unset */
bool jobq__master_has_children(const jobq__master *m);

/* reap.c */
void jobq__master_reap(jobq__master *m);
/* Records a failed fork or a child that died during startup. */
void jobq__master_record_failed_start(jobq__master *m);
void jobq__master_check_dispatcher(jobq__master *m); /* kills it if it hangs */

/* supervise.c */
void jobq__master_take_signals(jobq__master *m);
void jobq__master_watch(jobq__master *m); /* time limits, drain, hard stop */
/* Asks the children to exit once all jobs are settled, and kills those that take too long. */
void jobq__master_supervise_exit(jobq__master *m);
void jobq__master_kill_child(jobq__master *m, uint32_t i);

#endif
