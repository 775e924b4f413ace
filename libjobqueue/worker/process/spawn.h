/* SPDX-License-Identifier: MIT
 *
 * Implements the option preload=false: each child executes the worker's command line, and so loads
 * the application itself. When that program starts its worker, it joins the existing pool as a
 * child.
 */
#ifndef JOBQ_WORKER_PROCESS_SPAWN_H
#define JOBQ_WORKER_PROCESS_SPAWN_H

#include "worker/application/worker_state.h"

/* In the master, before the first fork: moves the memory that children use into a file, so that
 * they can map it again after exec. Returns the file's descriptor or an error code. */
int jobq__spawn_prepare(const jobq_worker *worker);
/* In a forked child: executes the command line. Returns only on failure, with errno set. */
void jobq__spawn_exec(const jobq_worker *worker, int memory_fd, uint32_t slot);
/* In the new program: maps the pool's memory. Returns the index of the child's slot in it, or an
 * error code. */
int jobq__spawn_attach(jobq_worker *worker);

/* Changes to the directory. Already being in it also counts as success, because a service manager
 * or sudo may start a worker in a directory that its user is not allowed to enter. */
bool jobq__spawn_enter_directory(const char *directory);

#endif
