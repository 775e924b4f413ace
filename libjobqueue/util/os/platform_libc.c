/* SPDX-License-Identifier: MIT
 *
 * The part of platform.h that depends on the C library instead of the kernel.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#ifdef __linux__
#include <stdio_ext.h>
#endif

#include "util/os/platform.h"

static void (*exit_handler)(int status);

#if defined(__GLIBC__) && JOBQ__LINUX
static void call_exit_handler(int status, void *user_data)
{
    (void)user_data;
    exit_handler(status);
}

bool jobq__os_on_exit(void (*handler)(int status))
{
    exit_handler = handler;
    return on_exit(call_exit_handler, NULL) == 0;
}
#else
static void call_exit_handler(void)
{
    exit_handler(JOBQ__EXIT_STATUS_UNKNOWN);
}

bool jobq__os_on_exit(void (*handler)(int status))
{
    exit_handler = handler;
    return atexit(call_exit_handler) == 0;
}
#endif

bool jobq__os_stdout_is_unbuffered(void)
{
#if defined(__GLIBC__)
    return __fbufsize(stdout) == 1; /* glibc gives an unbuffered stream a one-byte buffer */
#elif defined(__linux__)
    return __fbufsize(stdout) == 0;
#elif defined(__SNBF) /* macOS and the BSDs */
    return (stdout->_flags & __SNBF) != 0;
#else
    return false;
#endif
}

void jobq__read_file(const char *path, char *out, size_t size)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t n = fd < 0 ? 0 : read(fd, out, size - 1);

    if (fd >= 0)
        close(fd);
    out[n > 0 ? n : 0] = '\0';
}

void *jobq__memrchr(const void *p, int byte, size_t n)
{
#if JOBQ__LINUX
    return memrchr(p, byte, n);
#else
    const unsigned char *bytes = p;

    while (n-- > 0)
        if (bytes[n] == (unsigned char)byte)
            return (void *)(bytes + n);
    return NULL;
#endif
}

#ifdef __APPLE__
/* macOS cannot make a condition variable use the monotonic clock, so the wait converts its deadline
 * to a relative timeout. */
void jobq__os_cond_init(pthread_cond_t *cond)
{
    pthread_cond_init(cond, NULL);
}

int jobq__os_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    enum { NS_PER_S = 1000000000 };
    struct timespec now;
    int64_t ns;

    clock_gettime(CLOCK_MONOTONIC, &now);
    ns = (int64_t)(until->tv_sec - now.tv_sec) * NS_PER_S + until->tv_nsec - now.tv_nsec;
    ns = ns > 0 ? ns : 1;
    return pthread_cond_timedwait_relative_np(cond, mutex,
                                              &(struct timespec){ns / NS_PER_S, ns % NS_PER_S});
}
#else
void jobq__os_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t monotonic;

    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &monotonic);
    pthread_condattr_destroy(&monotonic);
}

int jobq__os_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    return pthread_cond_timedwait(cond, mutex, until);
}
#endif
