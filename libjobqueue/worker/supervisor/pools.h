/* SPDX-License-Identifier: MIT
 *
 * Decides whether a process runs a worker itself, or becomes the supervisor that starts and
 * restarts worker processes (supervisor.h).
 */
#ifndef JOBQ_WORKER_SUPERVISOR_POOLS_H
#define JOBQ_WORKER_SUPERVISOR_POOLS_H

#include <jobqueue/sys/pools.h>

/* Call this before a worker starts. A supervisor may have started this process for a named pool,
 * while the new code has only a single worker. Returns an error code, or:
 * - JOBQ_POOLS_SELECTED: run the worker in this process.
 * - JOBQ_POOLS_ENDED: nothing is left to do, so exit with *code_out. */
int jobq__pools_check_assigned(int *code_out);
/* Whether this process runs under --reload, so that a supervisor watches its source files. */
bool jobq__pools_is_reload_mode(void);
/* Whether this process runs one of the application's named pools. */
bool jobq__pools_runs_named_pool(void);

#endif
