/* SPDX-License-Identifier: MIT
 *
 * File descriptor helpers: wakeup pipes, polling and identity checks.
 */
#ifndef JOBQ_UTIL_FD_H
#define JOBQ_UTIL_FD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Creates a non-blocking, close-on-exec pipe with descriptors above 2. Returns 0 or -1 (errno). */
int jobq__fd_pipe(int fds_out[2]);
/* Writes one byte to a wakeup pipe, ignoring errors. */
void jobq__fd_wake(int fd);
/* Discards the pending bytes of a wakeup pipe. */
void jobq__fd_drain(int fd);
/* Returns 1 if readable, 0 on timeout, or -1 with errno set (including EINTR). A negative timeout
 * waits indefinitely; others are capped at one hour. */
int jobq__fd_wait(int fd, int64_t timeout_ms);
bool jobq__is_directory(const char *path);
/* Identifies an open file, to detect that a handler closed a descriptor and reused its number. */
typedef struct {
    uint64_t device, inode;
} jobq__fd_identity;
bool jobq__fd_identify(int fd, jobq__fd_identity *out);
bool jobq__fd_is(int fd, const jobq__fd_identity *identity);

#endif
