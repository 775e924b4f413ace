/* SPDX-License-Identifier: MIT
 *
 * Inspects the current process: its file descriptors, threads and command line. A worker needs this
 * mainly to fork safely after the application has opened files or started threads.
 *
 * On Linux, the information comes from /proc. platform_posix.c implements a subset for other
 * systems, as noted at each function.
 */
#ifndef JOBQ_UTIL_PROCESS_H
#define JOBQ_UTIL_PROCESS_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* The callback of the jobq__process_each_* functions. `id` is a descriptor or a thread id. A result
 * other than 0 ends the iteration, and the function returns it. If Linux has no /proc mounted,
 * nothing is visited. */
typedef int (*jobq__process_visitor)(void *user_data, int id);

/* ---- file descriptors ------------------------------------------------------------------------ */

/* Visits each open descriptor. Outside Linux, it finds only those below 65536. */
int jobq__process_each_fd(jobq__process_visitor visit, void *user_data);
/* Call this after a fork. Parent and child share the position of an inherited file, so a read in
 * one would move it for both. This reopens the read-only regular files at the same position.
 * Outside Linux, it does nothing. */
void jobq__process_unshare_file_positions(void);

/* ---- threads --------------------------------------------------------------------------------- */

/* These visit and count the process's threads. Outside Linux, they find none. */
int jobq__process_each_thread(jobq__process_visitor visit, void *user_data);
int jobq__process_thread_count(void);
/* Returns the state of any process or thread as `ps` shows it, such as R (running), S (sleeping) or
 * Z (zombie), or 0 if it does not exist. Outside Linux, an exited child is Z and all others are
 * S. */
char jobq__process_state(int id);
/* Whether the process exists and has not exited. */
static inline bool jobq__process_is_running(int pid)
{
    const char state = jobq__process_state(pid);

    return state && state != 'Z' && state != 'X';
}
/* Like pthread_create. The thread blocks all Unix signals, so that they reach the application's
 * threads. */
int jobq__thread_start(pthread_t *thread_out, void *(*run)(void *), void *argument);

/* ---- the command line ------------------------------------------------------------------------ */

/* Returns the memory with the NUL-separated arguments that `ps` shows, so that a password in them
 * can be overwritten. *size_out is 0 if it cannot be found, as is the case outside Linux. */
char *jobq__process_title(size_t *size_out);
/* Returns a path with which to start this program again: the executable's, which it writes to
 * `path`, or "/proc/self/exe" if that file has been deleted or replaced. */
const char *jobq__process_executable(char *path, size_t size);

/* Returns the pid of a child that has exited, without reaping it, or 0. */
pid_t jobq__process_exited_child(void);

#endif
