/* SPDX-License-Identifier: MIT
 *
 * The operations that differ between operating systems. platform_linux.c implements them with Linux
 * system calls, platform_posix.c is the fallback for other systems, and platform_libc.c covers the
 * differences between C libraries. Defining JOBQ_FORCE_POSIX selects the fallback on Linux, for
 * tests. "Fallback:" marks the guarantees that it cannot keep; see also process.h.
 *
 * Unless noted, a function that returns int returns -1 with errno on failure. New descriptors are
 * close-on-exec. The fallback sets that flag in a second step, so a program that another thread
 * starts at that moment can inherit the descriptor.
 */
#ifndef JOBQ_UTIL_PLATFORM_H
#define JOBQ_UTIL_PLATFORM_H

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <time.h>

#if defined(__linux__) && !defined(JOBQ_FORCE_POSIX)
#define JOBQ__LINUX 1
#else
#define JOBQ__LINUX 0
#endif

/* The library uses Linux's names. These are their equivalents on other systems. */
#ifdef __APPLE__
#include <crt_externs.h>
#include <libkern/OSByteOrder.h>
#define htobe64 OSSwapHostToBigInt64
#define environ (*_NSGetEnviron())
#define st_mtim st_mtimespec
#define TCP_KEEPIDLE TCP_KEEPALIVE
#elif defined(__linux__)
#include <endian.h>
#else
#include <sys/endian.h>
extern char **environ;
#endif
#ifndef __linux__
#define MADV_REMOVE MADV_DONTNEED /* only a hint: the shared pages may stay allocated */
#endif
#ifdef __FreeBSD__
#define MAP_NORESERVE 0
#endif

/* ---- descriptors ----------------------------------------------------------------------------- */

/* Creates a non-blocking pipe. */
int jobq__os_pipe(int fds_out[2]);
/* Creates a non-blocking socket. */
int jobq__os_socket(int family, int type);
/* Creates a pair of connected, blocking stream sockets. */
int jobq__os_socket_pair(int fds_out[2]);
/* Like dup2(), but `to` becomes close-on-exec. */
int jobq__os_replace_fd(int from, int to);
/* Closes the descriptors from `first` to `last`, inclusive. */
void jobq__os_close_range(unsigned first, unsigned last);
/* Like poll(). A negative timeout counts as 0. Fallback: rounds up to milliseconds. */
int jobq__os_poll_us(struct pollfd *fds, nfds_t n, int64_t timeout_us);

/* ---- files ----------------------------------------------------------------------------------- */

/* Creates a file without a name, in memory. Fallback: in TMPDIR or /tmp. */
int jobq__os_anonymous_file(void);
/* Writes a file's data to the disk. */
int jobq__os_sync_data(int fd);
/* Gives an empty file this size and allocates its blocks. Fallback: fails with ENOTSUP. */
int jobq__os_allocate(int fd, int64_t size);
/* Gets the type of a path's file system as a Linux magic number (statfs(2)).
 * Fallback: recognizes only NFS and SMB, on macOS and FreeBSD. Other types are 0. */
int jobq__os_file_system_type(const char *path, uint32_t *type_out);

#ifndef F_OFD_SETLK
#define F_OFD_SETLK (-1) /* fcntl() then fails with EINVAL */
#define F_OFD_GETLK (-1)
#endif
/* Whether the system has open file description locks. Linux and macOS do, but FreeBSD does not. */
#define JOBQ__HAS_FD_LOCKS (F_OFD_SETLK != -1)

/* ---- time and randomness --------------------------------------------------------------------- */

/* The time since boot, including system suspend. Fallback: suspend may be excluded. */
#if JOBQ__LINUX
#define JOBQ__CLOCK_BOOT CLOCK_BOOTTIME
#else
#define JOBQ__CLOCK_BOOT CLOCK_MONOTONIC
#endif
/* Gets a UUID string that changes at each boot, or an empty string.
 * Fallback: available only on macOS and FreeBSD. */
void jobq__os_boot_id(char out[37]);
/* Gets up to `n` (at most 256) random bytes from the kernel and returns their number. */
ssize_t jobq__os_random(void *p, size_t n);

/* Sends a signal to the thread that created the timer. Fallback: a helper thread checks the time
 * every 10 ms. The struct must not move. */
typedef struct {
#if JOBQ__LINUX
    timer_t id;
#else
    pthread_t helper, target; /* the helper sends the signal to the target */
    pid_t owner;              /* the process in which the helper runs */
    int signal_number;
    _Atomic int64_t due_ms, repeat_ms; /* due_ms is INT64_MAX while the timer is not set */
    _Atomic bool stopping;
#endif
} jobq__os_timer;

bool jobq__os_timer_create(jobq__os_timer *timer, int signal_number);
/* Fires after `delay_ms` and then every `repeat_ms`. A negative delay cancels. Safe in signal
 * handlers and in other threads. */
void jobq__os_timer_set(jobq__os_timer *timer, int64_t delay_ms, int64_t repeat_ms);
void jobq__os_timer_delete(jobq__os_timer *timer);

/* ---- signals and waiting --------------------------------------------------------------------- */

/* Returns a descriptor that is readable while one of the blocked signals in `set` is pending.
 * Fallback: fails with ENOTSUP, and the caller notices the signal after its next timeout. */
int jobq__os_signal_fd(const sigset_t *set);
/* Consumes and returns one of the blocked signals in `set`. Fails with EAGAIN on timeout. */
int jobq__os_signal_wait(const sigset_t *set, int64_t timeout_ms);

/* Sleeps while a word in shared memory equals `seen`, until a signal arrives or the timeout
 * (negative: none) has passed. Fallback: polls, so waking can take 10 ms. */
void jobq__os_word_wait(_Atomic uint32_t *word, uint32_t seen, int64_t timeout_ms);
/* Wakes one process that waits for the word. Change the word first. */
void jobq__os_word_wake(_Atomic uint32_t *word);

/* ---- processes ------------------------------------------------------------------------------- */

/* Kills this process when its parent exits. The caller must then check that the parent has not
 * exited already. Fallback: a helper thread checks every 50 ms, and does not survive exec. It kills
 * the whole process group if this process leads it. */
void jobq__os_kill_on_parent_exit(void);
/* Returns a descriptor that is readable when `fd` is readable or the process has exited.
 * Fallback: fails with ENOTSUP, and the caller must poll. */
int jobq__os_readable_or_exit_fd(int fd, pid_t pid);
/* The id that jobq__process_each_thread reports for this thread. Fallback: 0. */
int jobq__os_thread_id(void);
/* Returns the memory that no other process shares. This takes milliseconds in a large process.
 * Fallback: the growth of the peak resident size since the fork. */
int64_t jobq__os_private_kb(void);
/* Returns the resident memory. Fallback: the peak resident size. */
int64_t jobq__os_resident_kb(void);
/* Returns the resident memory of another process, or 0 if it has exited. Fallback: 0. */
int64_t jobq__os_resident_kb_of(pid_t pid);

/* ---- C library ------------------------------------------------------------------------------- */

/* Registers an exit handler; every call must pass the same one. Only glibc passes the exit status
 * to it. Elsewhere it receives JOBQ__EXIT_STATUS_UNKNOWN. */
enum { JOBQ__EXIT_STATUS_UNKNOWN = INT32_MIN };
bool jobq__os_on_exit(void (*handler)(int status));

bool jobq__os_stdout_is_unbuffered(void);
/* Reads the start of a file as a string, which is empty on error. */
void jobq__read_file(const char *path, char *out, size_t size);
/* Like memchr(), but finds the last occurrence. */
void *jobq__memrchr(const void *p, int byte, size_t n);

/* A condition variable whose deadline is a time of CLOCK_MONOTONIC. The wait returns an errno. */
void jobq__os_cond_init(pthread_cond_t *cond);
int jobq__os_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until);

#endif
