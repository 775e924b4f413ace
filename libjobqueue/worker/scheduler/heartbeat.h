/* SPDX-License-Identifier: MIT
 *
 * The heartbeat registers the worker in the store, renews its lease three times per lease period,
 * and reports its running jobs. While a handler without a timeout runs in the worker's own process
 * (an inline worker), core/heartbeat_thread.c takes over.
 */
#ifndef JOBQ_WORKER_SCHEDULER_HEARTBEAT_H
#define JOBQ_WORKER_SCHEDULER_HEARTBEAT_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

typedef struct jobq__heartbeat_state {
    char host[256];
    jobq__buf handlers, schedules, queues; /* one per line, for the worker's record */
    jobq__buf status;                      /* see core/worker_status.h */
    int64_t memory_bytes, memory_measured_ms;
    int64_t sent_ms;
} jobq__heartbeat_state;

void jobq__heartbeat_init(jobq__scheduler *scheduler);
void jobq__heartbeat_free(jobq__scheduler *scheduler);
/* Returns 0, JOBQ_ELEASE if the lease had expired, or the store's error. An inline worker passes
 * the job that it runs or is about to run as `current`; otherwise that is NULL. */
int jobq__heartbeat_send(jobq__scheduler *scheduler, int64_t lease_ms,
                         const jobq__inflight *current);

#endif
