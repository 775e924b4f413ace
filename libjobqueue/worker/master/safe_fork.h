/* SPDX-License-Identifier: MIT
 *
 * Forks a process that has loaded the application.
 */
#ifndef JOBQ_WORKER_MASTER_SAFE_FORK_H
#define JOBQ_WORKER_MASTER_SAFE_FORK_H

#include "worker/common/worker_state.h"

/* Returns as fork() does. The new process has all signals blocked, and must unblock them after
 * installing its own handlers. */
pid_t jobq__safe_fork(jobq_worker *worker);

#endif
