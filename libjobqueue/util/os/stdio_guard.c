/* SPDX-License-Identifier: MIT
 *
 * A duplicate's identity is checked before each use, because a job may have closed it too, and its
 * number may have been reused.
 */
#include "util/os/stdio_guard.h"

#include <fcntl.h>
#include <unistd.h>

void jobq__stdio_guard_init(jobq__stdio_guard *guard)
{
    for (int i = 0; i < 2; i++)
        guard->copies[i] = jobq__fd_identify(STDOUT_FILENO + i, &guard->identities[i])
                               ? fcntl(STDOUT_FILENO + i, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)
                               : -1;
}

void jobq__stdio_guard_free(const jobq__stdio_guard *guard)
{
    for (int i = 0; i < 2; i++)
        if (guard->copies[i] >= 0 && jobq__fd_is(guard->copies[i], &guard->identities[i]))
            close(guard->copies[i]);
}

bool jobq__stdio_guard_restore(const jobq__stdio_guard *guard)
{
    bool unchanged = true;

    for (int i = 0; i < 2; i++) {
        const int fd = STDOUT_FILENO + i;

        if (guard->copies[i] < 0 || jobq__fd_is(fd, &guard->identities[i]))
            continue;
        unchanged = false;
        if (fcntl(fd, F_GETFD) < 0 && jobq__fd_is(guard->copies[i], &guard->identities[i]))
            dup2(guard->copies[i], fd);
    }
    return unchanged;
}
