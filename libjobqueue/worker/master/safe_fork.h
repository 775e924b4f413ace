/* SPDX-License-Identifier: MIT
 *
 * Forks a process that has loaded the application, and describes how the new one has ended.
 */
#ifndef JOBQ_WORKER_MASTER_SAFE_FORK_H
#define JOBQ_WORKER_MASTER_SAFE_FORK_H

#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "worker/application/worker_state.h"

/* Returns as fork() does. The new process has all signals blocked, and must unblock them after
 * installing its own handlers. */
pid_t jobq__safe_fork(jobq_worker *worker);

/* `status` comes from waitpid(). */
static inline void jobq__wait_status_describe(int status, char *out, size_t size)
{
    if (WIFSIGNALED(status))
        snprintf(out, size, "killed by signal %d (%s)", WTERMSIG(status),
                 strsignal(WTERMSIG(status)));
    else
        snprintf(out, size, "exit status %d", WEXITSTATUS(status));
}

/* Waits until every other thread is blocked or has ended, for at most 250 ms. */
void jobq__wait_for_threads(void);

#endif
