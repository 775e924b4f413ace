/* SPDX-License-Identifier: MIT
 *
 * `work --reload` runs the worker as a child process and restarts it when a source file changes.
 * This file spawns that child, and lets it report the files it has loaded to its parent.
 */
#include <errno.h>
#include <fcntl.h>
#include <jobqueue/console.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "console/reload/reload.h"
#include "util/alloc.h"
#include "util/fd.h"
#include "util/platform.h"
#include "util/process.h"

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

/* The child runs in a background process group, so it must not read from the terminal. */
static int set_files(posix_spawn_file_actions_t *actions, int pipe_fd)
{
    int rc = posix_spawn_file_actions_adddup2(actions, pipe_fd, pipe_fd); /* survives the exec */

    if (rc == 0 && isatty(STDIN_FILENO) == 1)
        rc = posix_spawn_file_actions_addopen(actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    return rc;
}

/* With a separate process group, terminal signals reach only the parent, which forwards them.
 * Otherwise the child would receive each one twice. */
static int set_attributes(posix_spawnattr_t *attr)
{
    sigset_t none;

    sigemptyset(&none);
    posix_spawnattr_setpgroup(attr, 0);
    posix_spawnattr_setsigmask(attr, &none);
    return posix_spawnattr_setflags(attr, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
}

static int spawn(char *const *argv, int pipe_fd, pid_t *pid_out)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    char path[PATH_MAX];
    int rc = posix_spawn_file_actions_init(&actions);

    if (rc)
        return rc;
    rc = posix_spawnattr_init(&attr);
    if (rc == 0) {
        rc = set_files(&actions, pipe_fd);
        rc = rc ? rc : set_attributes(&attr);
        rc = rc ? rc
                : posix_spawn(pid_out, jobq__process_executable(path, sizeof(path)), &actions,
                              &attr, argv, environ);
        posix_spawnattr_destroy(&attr);
    }
    posix_spawn_file_actions_destroy(&actions);
    return rc;
}

pid_t jobq__reload_spawn(int pipe_fd)
{
    char value[64];
    pid_t pid = -1;
    char **argv = jobq__process_arguments();
    int rc = ENOENT; /* if /proc is not mounted */

    snprintf(value, sizeof(value), "%d:%ld", pipe_fd, (long)getpid());
    if (argv)
        rc = setenv(reload_env, value, 1) == 0 ? spawn(argv, pipe_fd, &pid) : errno;
    unsetenv(reload_env);
    jobq__free(argv);
    errno = rc;
    return rc == 0 ? pid : -1;
}
