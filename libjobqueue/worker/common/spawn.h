/* SPDX-License-Identifier: MIT
 *
 * Executes the worker's command line again.
 */
#ifndef JOBQ_WORKER_COMMON_SPAWN_H
#define JOBQ_WORKER_COMMON_SPAWN_H

#include "worker/common/worker_state.h"

/* Starts a new worker as a subprocess in its own process group. It gets the command, environment
 * and descriptors that this process was started with (util/launch.h), and default signal handling.
 * `variable` ("NAME=value") is added to its environment, and `fd` stays open. On Linux it is killed
 * if this process dies. Returns its pid, or -1 after setting the error. */
pid_t jobq__spawn_worker(const char *directory, char *variable, int fd);

/* The other functions implement the option preload=false: each child loads the application itself.
 * When that program starts its worker, it joins the existing pool as a child. */

/* In the master (the supervising process), before the first fork: moves the memory that children
 * use into a file, so that they can map it again after exec. Returns the file's descriptor or an
 * error code. */
int jobq__spawn_prepare(const jobq_worker *worker);
/* In a forked child: executes the command line. Returns only on failure, with errno set. */
void jobq__spawn_exec(const jobq_worker *worker, int memory_fd, uint32_t slot);
/* In the new program: maps the pool's memory. Returns the index of the child's slot in it, or an
 * error code. */
int jobq__spawn_attach(jobq_worker *worker);

#endif
