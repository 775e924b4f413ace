/* SPDX-License-Identifier: MIT
 *
 * Describes how a process has ended.
 */
#ifndef JOBQ_WORKER_MASTER_WAIT_STATUS_H
#define JOBQ_WORKER_MASTER_WAIT_STATUS_H

#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

/* `status` comes from waitpid(). */
static inline void jobq__wait_status_describe(int status, char *out, size_t size)
{
    if (WIFSIGNALED(status))
        snprintf(out, size, "killed by signal %d (%s)", WTERMSIG(status),
                 strsignal(WTERMSIG(status)));
    else
        snprintf(out, size, "exit status %d", WEXITSTATUS(status));
}

#endif
