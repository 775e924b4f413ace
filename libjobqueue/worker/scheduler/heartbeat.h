/* SPDX-License-Identifier: MIT
 *
 * Tells the store that this worker is alive.
 *
 * A worker holds its jobs under a lease. If the lease expires, the worker counts as dead and other
 * workers get the jobs. The scheduler, the worker's loop that fetches jobs, therefore sends a
 * heartbeat three times per lease period. The first one registers the worker. Each renews the
 * lease, and updates what operators see of the worker.
 *
 * An "inline" worker runs handlers in its own process, so its scheduler cannot send heartbeats
 * during a job. If the job has no timeout, a thread sends them instead (core/heartbeat_thread.c).
 * Otherwise a heartbeat before the job extends the lease beyond the timeout.
 */
#ifndef JOBQ_WORKER_SCHEDULER_HEARTBEAT_H
#define JOBQ_WORKER_SCHEDULER_HEARTBEAT_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* The description of the worker that each heartbeat carries. */
typedef struct jobq__heartbeat_state {
    char host[256];
    jobq__buf handlers, schedules, queues; /* what the worker serves, one item per line */
    jobq__buf status; /* encoded memory use, child processes and running jobs */
    /* The resident memory of the worker and its children, and when that was last measured. */
    int64_t memory_bytes, memory_measured_ms;
    int64_t sent_ms; /* when a heartbeat last reached the store */
} jobq__heartbeat_state;

/* Fills in the host, handlers, schedules and queues of scheduler->heartbeat. */
void jobq__heartbeat_init(jobq__scheduler *scheduler);
void jobq__heartbeat_free(jobq__scheduler *scheduler);

/* Sends a heartbeat that renews the lease for lease_ms. `current` is the job that an inline worker
 * runs or is about to run, and otherwise NULL.
 *
 * Returns 0, the store's error, or JOBQ_ELEASE if the old lease had expired. In that case the
 * worker has lost its jobs, and has a new lease. */
int jobq__heartbeat_send(jobq__scheduler *scheduler, int64_t lease_ms,
                         const jobq__inflight *current);

#endif
