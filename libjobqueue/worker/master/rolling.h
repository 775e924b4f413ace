/* SPDX-License-Identifier: MIT
 *
 * The rolling restart (rule L4). The first master, which the service manager knows, starts each
 * *successor* as its subprocess: a new worker from the same command line, with a pool of its own.
 * The newest successor is the *current* one. After its own pool has ended, the first master only
 * looks after the successors. They start none themselves, so that no chain of processes grows.
 *
 * Each successor shares a socket pair with the first master. It receives signal numbers as bytes,
 * because a real signal could kill an application that is still loading. It sends reports. After
 * writing, either side wakes the other with SIGCHLD. The two may be different versions of the
 * library, so these formats must not change.
 */
#ifndef JOBQ_WORKER_MASTER_ROLLING_H
#define JOBQ_WORKER_MASTER_ROLLING_H

#include "worker/master/master.h"

/* The value is "SOCKET FIRST_MASTER_PID GENERATION CONTROL_VERSION POOL". POOL is empty unless
 * the parent is a supervisor of pools (pools/supervisor.h), which acts as the first master. */
#define JOBQ__SUCCESSOR_VARIABLE "JOBQUEUE_SUCCESSOR"

enum {
    JOBQ__REPORT_STARTED = 1,    /* it reads the socket, and may take jobs */
    JOBQ__REPORT_REGISTERED = 2, /* it has reached the store */
    JOBQ__REPORT_REPLACED = 4,   /* it takes no more jobs, and needs a successor */
    JOBQ__REPORT_STOPPED = 8,    /* by a signal or jobq_worker_stop */
    JOBQ__REPORT_ROLLING = 16,   /* it has the option rolling_restart */
    JOBQ__REPORT_FINITE = 32,    /* it has an option to stop when it runs out of jobs */
    JOBQ__REPORT_HAD_CHILD = 64, /* one of its children has started */
    JOBQ__REPORT_POOLS = 128     /* not a report: a jobq__pool_list follows */
};
/* Sent on each change, and once a second as a sign of life. */
typedef struct {
    int64_t flags;
    jobq_restart_mark seen;
} jobq__report;

/* ---- successor.c: in every master ------------------------------------------------------------ */

/* Joins the first master if this process is a successor. Call it before the first fork. */
int jobq__successor_join(jobq__master *master);
/* Whether this pool stops because new code takes over. */
bool jobq__master_is_replaced(const jobq__master *master);
/* Stops this pool in favour of a successor. */
void jobq__master_step_down(jobq__master *master);
/* Steps down after a restart request, and returns the pool's state. A successor reports it. */
jobq__report jobq__master_report(jobq__master *master);
/* Returns the next signal that the first master has passed on, or 0. */
int jobq__successor_next_signal(const jobq__master *master);

/* ---- rolling.c: in the first master ---------------------------------------------------------- */

/* Sets master->rolling. The other functions require it. */
int jobq__rolling_new(jobq__master *master);
void jobq__rolling_free(jobq__rolling *rolling);
/* Starts and reaps successors. `own` is the state of the first master's pool. */
void jobq__rolling_tick(jobq__master *master, const jobq__report *own);
/* Passes a signal on to the successors. */
void jobq__rolling_signal(jobq__master *master, int signal_number);
/* Records that the first master's own pool has ended with this exit code. */
void jobq__rolling_pool_ended(jobq__master *master, int code);
/* Returns true, and sets the worker's exit code, once no pool is running or about to start. */
bool jobq__rolling_is_finished(const jobq__master *master, int *code_out);
bool jobq__rolling_has_pid(const jobq__rolling *rolling, pid_t pid);
/* Adds the successors' state to that of the first master's pool. */
void jobq__rolling_describe(const jobq__master *master, jobq__service_state *state);

#endif
