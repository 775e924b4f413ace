/* SPDX-License-Identifier: MIT
 *
 * Finds and kills the processes that a job started.
 *
 * Process groups and parent ids are not enough: a worker without children (processes=0) shares its
 * group with the application, and a subprocess can start a new session and outlive its parent.
 * Cgroups need privileges. The worker therefore stores a tag in its soft RLIMIT_LOCKS before each
 * job. Linux has not enforced that limit since 2.4.25, but every descendant inherits it across
 * fork, exec and setsid, and prlimit(2) can read it.
 *
 * Nothing is found on 32-bit systems, without /proc, or when the hard limit has been lowered.
 * Processes of other users are not found either.
 */
#ifndef JOBQ_WORKER_COMMON_SUBPROCESS_H
#define JOBQ_WORKER_COMMON_SUBPROCESS_H

#include <stdbool.h>
#include <stdint.h>

/* Tags the processes that the caller starts from now on, and returns the tag: `previous` + 1, or
 * the start of a new random sequence if `previous` is 0. */
uint64_t jobq__subprocess_tag(uint64_t previous);
/* Stops tagging new processes. */
void jobq__subprocess_untag(void);

/* Whether a process other than the caller is running with a tag from `first` to `last`. */
bool jobq__subprocess_exists(uint64_t first, uint64_t last);
/* Sends SIGKILL to those processes and waits briefly for them to exit. Does not reap them. */
void jobq__subprocess_kill(uint64_t first, uint64_t last);

/* False for a zombie and for a process that does not exist. */
bool jobq__process_is_running(int32_t pid);

#endif
