/* SPDX-License-Identifier: MIT
 *
 * Decides what the supervisor does when a pool's process has exited or could not be started.
 */
#ifndef JOBQ_WORKER_POOLS_EXIT_POLICY_H
#define JOBQ_WORKER_POOLS_EXIT_POLICY_H

#include "worker/pools/pool_table.h"

typedef struct {
    jobq__logger *logger;
    int64_t now_ms;
    bool is_reload_mode;   /* --reload */
    bool is_first_process; /* the command has started at most one process so far */
    bool has_processes;    /* other processes are still running */
} jobq__exit_context;

/* What the exit means for the whole command. */
typedef struct {
    bool stop_all_pools;
    int exit_code; /* with which the command should eventually exit */
} jobq__exit_decision;

/* Call this when the pool's process has exited with `code`. Sets when the pool starts again, if at
 * all, and logs the exit if it is a failure. */
jobq__exit_decision jobq__pool_exited(const jobq__exit_context *context, jobq__pool *pool,
                                      const jobq__pool_process *process, int code);
/* The same for a known failure, such as a process that could not be started. Logs `cause`. */
jobq__exit_decision jobq__pool_failed(const jobq__exit_context *context, jobq__pool *pool,
                                      const char *cause, int code);

#endif
