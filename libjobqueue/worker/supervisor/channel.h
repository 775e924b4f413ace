/* SPDX-License-Identifier: MIT
 *
 * The channel between the supervisor and a worker process. It is a socket pair, which an
 * environment variable names. The functions here are the worker's side.
 *
 * The supervisor sends signal numbers as bytes, because a real signal could kill an application
 * that is still loading. The process sends these lines:
 *
 *     file PATH       it has loaded this file (work --reload)
 *     pools NAME...   the pools in the configuration that it has read
 *     report FLAGS    its state
 *
 * After writing, either side wakes the other with SIGCHLD. The two may be different versions of the
 * library, so these formats must not change.
 */
#ifndef JOBQ_WORKER_SUPERVISOR_CHANNEL_H
#define JOBQ_WORKER_SUPERVISOR_CHANNEL_H

#include "worker/application/worker_state.h"

/* The value is "SOCKET SUPERVISOR_PID INSTANCE POOL". INSTANCE is the part of the worker id that
 * stays the same when the pool is restarted. */
#define JOBQ__CHANNEL_VARIABLE "JOBQUEUE_SUPERVISOR"
/* Stands for a single worker in place of a pool's name. It is not a valid name. */
#define JOBQ__UNNAMED_POOL "*"

enum { JOBQ__POOLS_MAX = 64, JOBQ__POOL_NAME_SIZE = 65, JOBQ__CHANNEL_LINE_SIZE = 8192 };

/* A worker reports each change of these flags, and once a second as a sign of life. */
enum {
    JOBQ__REPORT_STARTED = 1,  /* it handles signals, and may take jobs */
    JOBQ__REPORT_WORKING = 2,  /* it has reached the store and started a child */
    JOBQ__REPORT_REPLACED = 4, /* it takes no more jobs, because of a restart request */
    JOBQ__REPORT_ROLLING = 8,  /* its successor may start before it has exited */
    JOBQ__REPORT_FINITE = 16,  /* do not restart it: it ends by design, or an operator stopped it */
    JOBQ__REPORT_INLINE = 32,  /* it has no children, reports only once and needs real signals */
    JOBQ__REPORT_NO_STORE = 64, /* it stops because its store calls keep failing */
    JOBQ__REPORT_BUSY = 128     /* it has running jobs */
};

/* Opens the channel, and returns the pool that the supervisor has started this process for. Returns
 * NULL if no supervisor has started it. May be called repeatedly. */
const char *jobq__channel_open(void);
/* Makes this process use INSTANCE in its worker ids, if a supervisor has started it. */
void jobq__channel_adopt_instance(void);
/* Sends "KEYWORD TEXT", from any process of the worker. Returns 0 or JOBQ_EIO. */
int jobq__channel_send(const char *keyword, const char *text, size_t n);
/* Sends the first report. Call it before the worker forks or takes a job. */
int jobq__channel_join(const jobq_worker *worker);
/* Sends a report without blocking, and returns whether it was sent. `flags` are added to those that
 * follow from the worker's options. */
bool jobq__channel_report(const jobq_worker *worker, int flags);
/* Call it after the worker has ended. If an operator has stopped the worker, this tells the
 * supervisor not to start it again. */
void jobq__channel_leave(const jobq_worker *worker);
/* Returns the next signal that the supervisor has passed on, or 0. */
int jobq__channel_next_signal(void);

#endif
