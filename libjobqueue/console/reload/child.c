/* SPDX-License-Identifier: MIT
 *
 * `work --reload` runs the worker as a child process and restarts it when a source file changes.
 * This file spawns that child, and lets it report the files it has loaded to its parent.
 */
#include <errno.h>
#include <fcntl.h>
#include <jobqueue/sys/console.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "console/reload/reload.h"
#include "util/fd.h"
#include "util/launch.h"
#include "util/platform.h"
#include "worker/common/spawn.h"
#include "worker/master/master.h"

static const char reload_env[] = "JOBQUEUE_RELOAD"; /* set to FD:PARENT_PID */

/* ---- in the child ---------------------------------------------------------------------------- */

static int parent_fd = -1;
static jobq__fd_identity parent_fd_identity;

/* Requests SIGTERM when the parent dies, and raises it if the parent has died already. */
static void exit_with_parent(long parent)
{
    jobq__os_signal_on_parent_exit(SIGTERM);
    if (getppid() != (pid_t)parent)
        raise(SIGTERM);
}

bool jobq__reload_is_child(void)
{
    const char *value = getenv(reload_env);
    long fd, parent;
    char *end;

    if (jobq__successor_pool(NULL)) { /* its supervisor is the child */
        unsetenv(reload_env);
        return true;
    }
    if (!value)
        return parent_fd >= 0 || jobq_worker_is_spawned();
    fd = strtol(value, &end, 10);
    parent = *end == ':' ? strtol(end + 1, &end, 10) : 0;
    unsetenv(reload_env);
    if (*end != '\0' || fd <= STDERR_FILENO || parent < 1 ||
        !jobq__fd_identify((int)fd, &parent_fd_identity) ||
        fcntl((int)fd, F_SETFD, FD_CLOEXEC) != 0)
        return false;
    exit_with_parent(parent);
    parent_fd = (int)fd;
    return true;
}

bool jobq_console_reloads(void)
{
    return parent_fd >= 0;
}

/* Writes of up to PIPE_BUF bytes are atomic. If the pipe is full, waits up to one second. */
static void send_line(const char *line, size_t n)
{
    enum { TIMEOUT_MS = 1000 };
    struct pollfd wait = {parent_fd, POLLOUT, 0};
    ssize_t wrote = write(parent_fd, line, n);

    if (wrote < 0 && errno == EAGAIN && poll(&wait, 1, TIMEOUT_MS) == 1)
        wrote = write(parent_fd, line, n);
    if (wrote < 0 && errno != EAGAIN && errno != EINTR)
        parent_fd = -1;
}

/* Sends the path of a loaded file to the parent. The application may have closed the pipe and
 * opened another file under the same descriptor number, so nothing is written unless the descriptor
 * still refers to the pipe. */
void jobq_console_loaded(const char *path, size_t n)
{
    char line[PIPE_BUF];

    if (parent_fd < 0 || n == 0 || n >= sizeof(line) || memchr(path, '\n', n) ||
        !jobq__fd_is(parent_fd, &parent_fd_identity))
        return;
    memcpy(line, path, n);
    line[n] = '\n';
    send_line(line, n + 1);
}

/* ---- in the parent --------------------------------------------------------------------------- */

pid_t jobq__reload_spawn(int pipe_fd)
{
    char variable[64];
    const jobq__spawn_request request = {jobq__launch_directory(), variable, pipe_fd, SIGTERM};

    snprintf(variable, sizeof(variable), "%s=%d:%ld", reload_env, pipe_fd, (long)getpid());
    return jobq__spawn_worker(&request);
}
