/* SPDX-License-Identifier: MIT
 *
 * Implements platform.h with Linux system calls.
 */
#include <jobqueue/sys/array.h>

#include "util/os/platform.h"

#if JOBQ__LINUX

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#ifndef sigev_notify_thread_id
#define sigev_notify_thread_id _sigev_un._tid /* older headers lack the name */
#endif

enum { OLD_KERNEL_FDS = 4096 }; /* closed one by one where close_range is missing */

static struct timespec timespec_of_ms(int64_t ms)
{
    return (struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
}

/* ---- descriptors ----------------------------------------------------------------------------- */

int jobq__os_pipe(int fds_out[2])
{
    return pipe2(fds_out, O_CLOEXEC | O_NONBLOCK);
}

int jobq__os_socket(int family, int type)
{
    return socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

int jobq__os_socket_pair(int fds_out[2])
{
    return socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds_out);
}

int jobq__os_replace_fd(int from, int to)
{
    return dup3(from, to, O_CLOEXEC);
}

void jobq__os_close_range(unsigned first, unsigned last)
{
    if (first > last || syscall(SYS_close_range, first, last, 0) == 0)
        return;
    for (unsigned fd = first; fd <= last && fd < OLD_KERNEL_FDS; fd++)
        close((int)fd);
}

int jobq__os_poll_us(struct pollfd *fds, nfds_t n, int64_t timeout_us)
{
    struct timespec timeout = {0};

    if (timeout_us > 0) {
        timeout.tv_sec = timeout_us / 1000000;
        timeout.tv_nsec = timeout_us % 1000000 * 1000;
    }
    return ppoll(fds, n, &timeout, NULL);
}

/* ---- files ----------------------------------------------------------------------------------- */

int jobq__os_anonymous_file(void)
{
    return memfd_create("jobqueue", MFD_CLOEXEC);
}

int jobq__os_sync_data(int fd)
{
    return fdatasync(fd);
}

int jobq__os_allocate(int fd, int64_t size)
{
    const int error = posix_fallocate(fd, 0, (off_t)size);

    errno = error;
    return error ? -1 : 0;
}

int jobq__os_file_system_type(const char *path, uint32_t *type_out)
{
    struct statfs fs;

    if (statfs(path, &fs) != 0)
        return -1;
    *type_out = (uint32_t)fs.f_type;
    return 0;
}

/* ---- time and randomness --------------------------------------------------------------------- */

void jobq__os_boot_id(char out[37])
{
    jobq__read_file("/proc/sys/kernel/random/boot_id", out, 37);
}

ssize_t jobq__os_random(void *p, size_t n)
{
    return getrandom(p, n, 0);
}

bool jobq__os_timer_create(jobq__os_timer *timer, int signal_number)
{
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = signal_number};

    event.sigev_notify_thread_id = jobq__os_thread_id();
    return timer_create(CLOCK_MONOTONIC, &event, &timer->id) == 0;
}

void jobq__os_timer_set(jobq__os_timer *timer, int64_t delay_ms, int64_t repeat_ms)
{
    struct itimerspec spec = {0};

    if (delay_ms >= 0)
        spec = (struct itimerspec){.it_value = timespec_of_ms(delay_ms),
                                   .it_interval = timespec_of_ms(repeat_ms)};
    if (delay_ms == 0)
        spec.it_value.tv_nsec = 1; /* 0 would cancel */
    timer_settime(timer->id, 0, &spec, NULL);
}

void jobq__os_timer_delete(jobq__os_timer *timer)
{
    timer_delete(timer->id);
}

/* ---- signals and waiting --------------------------------------------------------------------- */

int jobq__os_signal_fd(const sigset_t *set)
{
    return signalfd(-1, set, SFD_CLOEXEC | SFD_NONBLOCK);
}

int jobq__os_signal_wait(const sigset_t *set, int64_t timeout_ms)
{
    const struct timespec timeout = timespec_of_ms(timeout_ms);

    return sigtimedwait(set, NULL, &timeout);
}

void jobq__os_word_wait(_Atomic uint32_t *word, uint32_t seen, int64_t timeout_ms)
{
    const struct timespec limit = timespec_of_ms(timeout_ms);

    syscall(SYS_futex, word, FUTEX_WAIT, seen, timeout_ms < 0 ? NULL : &limit, NULL, 0);
}

void jobq__os_word_wake(_Atomic uint32_t *word)
{
    syscall(SYS_futex, word, FUTEX_WAKE, 1, NULL, NULL, 0);
}

/* ---- processes ------------------------------------------------------------------------------- */

void jobq__os_kill_on_parent_exit(void)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
}

static bool watch_fd(int epoll, int fd)
{
    struct epoll_event event = {.events = EPOLLIN};

    return fd >= 0 && epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* The pidfd stays open, because closing it would remove it from the epoll set. */
int jobq__os_readable_or_exit_fd(int fd, pid_t pid)
{
    const int epoll = epoll_create1(EPOLL_CLOEXEC);
    const int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);

    if (epoll >= 0 && watch_fd(epoll, pidfd) && watch_fd(epoll, fd))
        return epoll;
    if (epoll >= 0)
        close(epoll);
    if (pidfd >= 0)
        close(pidfd);
    return -1;
}

int jobq__os_thread_id(void)
{
    return (int)syscall(SYS_gettid);
}

/* Returns the number that follows `key`, or 0 if the key is absent. */
static int64_t find_number(const char *text, const char *key)
{
    const char *p = strstr(text, key);

    return p ? strtoll(p + strlen(key), NULL, 10) : 0;
}

int64_t jobq__os_private_kb(void)
{
    static const char *const keys[] = {
        "\nPrivate_Clean:", "\nPrivate_Dirty:", "\nPrivate_Hugetlb:"};
    char text[4096];
    int64_t sum = 0;

    jobq__read_file("/proc/self/smaps_rollup", text, sizeof(text));
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(keys); i++)
        sum += find_number(text, keys[i]);
    return sum;
}

static int64_t read_resident_kb(const char *statm_path)
{
    char text[128];

    jobq__read_file(statm_path, text, sizeof(text));
    return find_number(text, " ") * (sysconf(_SC_PAGESIZE) / 1024); /* the second field */
}

int64_t jobq__os_resident_kb(void)
{
    return read_resident_kb("/proc/self/statm");
}

int64_t jobq__os_resident_kb_of(pid_t pid)
{
    char path[32];

    snprintf(path, sizeof(path), "/proc/%d/statm", (int)pid);
    return read_resident_kb(path);
}

#endif
