/* SPDX-License-Identifier: MIT
 *
 * Lets the dispatcher notice that the master has died.
 */
#ifndef JOBQ_WORKER_DISPATCHER_MASTER_MONITOR_H
#define JOBQ_WORKER_DISPATCHER_MASTER_MONITOR_H

#include "worker/scheduler/state.h"

typedef struct {
    pid_t pid;            /* of the master */
    const int *log_pipes; /* carry the dispatcher's log to the master */
    int64_t check_at_ms;  /* when jobq__master_monitor_check is due */
    bool died;
    int64_t exit_at_ms; /* if it has died: when the dispatcher must exit */
} jobq__master_monitor;

jobq__master_monitor jobq__master_monitor_start(pid_t pid, const int *log_pipes, int64_t now_ms);

/* Stops the worker if the master has died. From then on, the check is always due, and watches the
 * children in the master's place. */
void jobq__master_monitor_check(jobq__master_monitor *master, jobq__scheduler *scheduler);

#endif
