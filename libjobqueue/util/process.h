/* SPDX-License-Identifier: MIT
 *
 * Information about the current process, read from /proc/self, and its helper threads.
 *
 * The fallback for other systems (platform.h) finds descriptors below 65536 only. It finds no
 * threads and no title, and it cannot separate file positions. It reports the
 * state S for every process that exists, except Z for an exited child.
 */
#ifndef JOBQ_UTIL_PROCESS_H
#define JOBQ_UTIL_PROCESS_H

#include <pthread.h>
#include <stddef.h>

/* Called with a descriptor or a thread id. A result other than 0 ends the iteration. */
typedef int (*jobq__process_visitor)(void *user_data, int id);
/* These return the visitor's last result, and visit nothing if /proc is not mounted. */
int jobq__process_each_fd(jobq__process_visitor visit, void *user_data);
int jobq__process_each_thread(jobq__process_visitor visit, void *user_data);
int jobq__process_thread_count(void);
/* The state letter of any process or thread, such as R or Z, or 0 if it does not exist. */
char jobq__process_state(int id);

/* After a fork: reopens the regular files that are open for reading only, at the same position.
 * Inherited descriptors share one position, so a read in one process would move it for all. */
void jobq__process_unshare_file_positions(void);

/* The writable memory that `ps` shows: NUL-separated arguments. Its size is 0 if unknown. */
char *jobq__process_title(size_t *size_out);
/* The executable's path (stored in `path`), or "/proc/self/exe" if the file has been replaced. */
const char *jobq__process_executable(char *path, size_t size);

/* Like pthread_create. The thread blocks all Unix signals, so that they reach the application's
 * threads. */
int jobq__thread_start(pthread_t *thread_out, void *(*run)(void *), void *argument);

#endif
