/* SPDX-License-Identifier: MIT
 *
 * File descriptor helpers: wakeup pipes, polling and identity checks.
 */
#include "util/os/fd.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/os/platform.h"

/* If stdin, stdout or stderr was closed at startup, a pipe must not take its number. */
static int move_above_stdio(int *fd)
{
    int higher;

    if (*fd > STDERR_FILENO)
        return 0;
    higher = fcntl(*fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (higher < 0)
        return -1;
    close(*fd);
    *fd = higher;
    return 0;
}

int jobq__fd_pipe(int fds_out[2])
{
    int saved_errno;

    if (jobq__os_pipe(fds_out) != 0)
        return -1;
    if (move_above_stdio(&fds_out[0]) == 0 && move_above_stdio(&fds_out[1]) == 0)
        return 0;
    saved_errno = errno;
    close(fds_out[0]);
    close(fds_out[1]);
    errno = saved_errno;
    return -1;
}

void jobq__fd_wake(int fd)
{
    ssize_t n = write(fd, "", 1);

    (void)n; /* a full pipe means that a wakeup is already pending */
}

void jobq__fd_drain(int fd)
{
    char bytes[256];

    while (read(fd, bytes, sizeof(bytes)) == (ssize_t)sizeof(bytes))
        ;
}

int jobq__fd_wait(int fd, int64_t timeout_ms)
{
    enum { MAX_WAIT_MS = 3600000 };
    struct pollfd p = {.fd = fd, .events = POLLIN};
    int n;

    if (timeout_ms > MAX_WAIT_MS)
        timeout_ms = MAX_WAIT_MS;
    n = poll(&p, fd >= 0 ? 1 : 0, timeout_ms < 0 ? -1 : (int)timeout_ms);
    return n > 0 ? 1 : n;
}

bool jobq__is_directory(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

bool jobq__fd_identify(int fd, jobq__fd_identity *out)
{
    struct stat st;

    if (fstat(fd, &st) != 0)
        return false;
    out->device = (uint64_t)st.st_dev;
    out->inode = (uint64_t)st.st_ino;
    return true;
}

bool jobq__fd_is(int fd, const jobq__fd_identity *identity)
{
    jobq__fd_identity current;

    return jobq__fd_identify(fd, &current) && current.device == identity->device &&
           current.inode == identity->inode;
}
