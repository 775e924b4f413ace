/* SPDX-License-Identifier: MIT
 *
 * Starts a new worker by executing this process's command line again.
 */
#ifndef JOBQ_WORKER_POOLS_SPAWN_WORKER_H
#define JOBQ_WORKER_POOLS_SPAWN_WORKER_H

#include <sys/types.h>

/* Starts a new worker as a subprocess in its own process group. It gets the command, environment
 * and descriptors that this process was started with (util/os/launch.h), and default signal handling.
 * `variable` ("NAME=value") is added to its environment, and `fd` stays open. On Linux it is killed
 * if this process dies. Returns its pid, or -1 after setting the error. */
pid_t jobq__spawn_worker(const char *directory, char *variable, int fd);

#endif
