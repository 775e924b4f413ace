/* SPDX-License-Identifier: MIT
 *
 * Puts the dispatcher to sleep between two iterations of its loop.
 */
#ifndef JOBQ_WORKER_DISPATCHER_WAIT_H
#define JOBQ_WORKER_DISPATCHER_WAIT_H

#include "worker/scheduler/state.h"

/* The worker's requests to stop and pause when the iteration began. */
typedef struct {
    uint32_t stop, paused;
} jobq__seen_requests;

/* Sleeps until there is work, but for at most actions->wait_ms. `wakeup_or_death_fd` must become
 * readable on a wakeup or when the master process dies. If it is -1, the sleep lasts at most a
 * second. */
void jobq__dispatcher_wait(jobq__scheduler *scheduler, const jobq__actions *actions,
                           jobq__seen_requests seen, int wakeup_or_death_fd);

#endif
