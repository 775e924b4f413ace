/* SPDX-License-Identifier: MIT
 *
 * The master's handle on the dispatcher, which it replaces if it dies or misses its watchdog
 * deadline. All times are monotonic.
 */
#ifndef JOBQ_WORKER_MASTER_DISPATCHER_PROCESS_H
#define JOBQ_WORKER_MASTER_DISPATCHER_PROCESS_H

#include "worker/log/capture.h"

/* The caller sets the first four fields, and the others start at 0. */
typedef struct {
    jobq_worker *worker;
    jobq__control_block *control_block;
    jobq__logger *logger;
    jobq__capture *capture;

    pid_t pid;   /* 0 = no process */
    bool killed; /* it was sent SIGKILL */
    int64_t forked_ms, restart_at_ms;
    int failed_starts;           /* consecutive processes that died without a sign of life */
    int64_t watchdog_resumes_ms; /* until then, it never counts as hung */
} jobq__dispatcher_process;

/* Starts the process. Returns 0 or JOBQ_EIO in the master, and never returns in the new process. */
int jobq__dispatcher_fork(jobq__dispatcher_process *dispatcher, int64_t now_ms);
/* If the process has exited, clears `pid` and sets restart_at_ms. Returns false if it has failed at
 * startup so often that the worker must give up. */
bool jobq__dispatcher_reap(jobq__dispatcher_process *dispatcher, int64_t now_ms);
/* Starts the next process once restart_at_ms is reached. Call this only while `pid` is 0. */
void jobq__dispatcher_restart_if_due(jobq__dispatcher_process *dispatcher, int64_t now_ms);

/* These send SIGKILL, at most once per process. */
void jobq__dispatcher_kill(jobq__dispatcher_process *dispatcher);
void jobq__dispatcher_kill_if_hung(jobq__dispatcher_process *dispatcher, int64_t now_ms);
/* Keeps the process from counting as hung for the next ten seconds. */
void jobq__dispatcher_suspend_watchdog(jobq__dispatcher_process *dispatcher, int64_t now_ms);

#endif
