/* SPDX-License-Identifier: MIT
 *
 * Opens and locks the SQLite driver's files, which a second copy of SQLite in this process may also
 * lock, with POSIX record locks.
 *
 * POSIX locks belong to the process: they do not exclude another library in the same process, and
 * closing any descriptor of the file releases all of them. This module therefore uses open file
 * description locks, which conflict with POSIX locks even within a process. It also does not close
 * a released descriptor while the file is locked, but keeps it for reuse.
 *
 * The functions are thread-safe, but must not run concurrently with fork().
 */
#ifndef JOBQ_UTIL_LOCK_FD_H
#define JOBQ_UTIL_LOCK_FD_H

#include <stdbool.h>
#include <sys/types.h>

/* Installs the fork handler. Call once, before the first jobq__lock_fd_open. */
void jobq__lock_fd_init(void);
/* Like open(). The descriptor is close-on-exec and greater than 2. */
int jobq__lock_fd_open(const char *path, int flags, mode_t mode);
/* Releases the descriptor and its locks. */
void jobq__lock_fd_release(int fd);
/* Whether `fd` was released and is still open. Forked children close such descriptors. */
bool jobq__lock_fd_is_idle(int fd);
/* Sets F_RDLCK, F_WRLCK or F_UNLCK without waiting. A length of 0 extends to the end of the file.
 * Returns 0, or -1 with errno. */
int jobq__lock_fd_set(int fd, int type, off_t start, off_t length);
/* Returns the type of a lock that another owner has in the range, F_UNLCK, or -1 with errno. */
int jobq__lock_fd_test(int fd, off_t start, off_t length);

#endif
