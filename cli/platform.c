/* SPDX-License-Identifier: MIT
 *
 * The program's Linux system calls and their POSIX fallbacks. The program uses only the library's
 * public interface, so it cannot share libjobqueue/util/os/platform.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "exec.h"

#if defined(__linux__) && !defined(JOBQ_FORCE_POSIX)

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

const bool os_can_kill_on_parent_exit = true;

int os_pipe(int fds_out[2], int flags)
{
    return pipe2(fds_out, O_CLOEXEC | flags);
}

int os_anonymous_file(void)
{
    return memfd_create("payload", MFD_CLOEXEC);
}

int os_process_fd(pid_t pid)
{
    return (int)syscall(SYS_pidfd_open, pid, 0);
}

void os_kill_on_parent_exit(void)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
}

#else

const bool os_can_kill_on_parent_exit = false;

int os_pipe(int fds_out[2], int flags)
{
    if (pipe(fds_out) != 0)
        return -1;
    for (int i = 0; i < 2; i++) {
        fcntl(fds_out[i], F_SETFD, FD_CLOEXEC);
        fcntl(fds_out[i], F_SETFL, flags);
    }
    return 0;
}

int os_anonymous_file(void)
{
    FILE *file = tmpfile();
    int fd;

    if (!file)
        return -1;
    fd = fcntl(fileno(file), F_DUPFD_CLOEXEC, 0);
    fclose(file);
    return fd;
}

int os_process_fd(pid_t pid)
{
    (void)pid;
    errno = ENOTSUP;
    return -1;
}

void os_kill_on_parent_exit(void)
{
}

#endif
