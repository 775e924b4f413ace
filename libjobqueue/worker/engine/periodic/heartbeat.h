/* SPDX-License-Identifier: MIT
 *
 * Sends the worker's heartbeat (a renewal), three times per lease period. The first one registers
 * the worker. Each extends the lease, stores the running list, and carries the status that
 * operators see.
 */
#ifndef JOBQ_WORKER_ENGINE_PERIODIC_HEARTBEAT_H
#define JOBQ_WORKER_ENGINE_PERIODIC_HEARTBEAT_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

/* The description of the worker that each heartbeat carries. */
typedef struct jobq__heartbeat_state {
    char host[256];
    jobq__buf handlers, schedules, queues; /* what the worker serves, one item per line */
    jobq__buf status; /* encoded memory use, child processes and running jobs */
    /* The resident memory of the worker and its children, and when that was last measured. */
    int64_t memory_bytes, memory_measured_ms;
    int64_t sent_ms;                 /* when a heartbeat last reached the store */
    int64_t sent_stopping_processes; /* that heartbeat's `processes` if it said "stopping", or 0 */
    bool is_paused;                  /* by SIGUSR2 */
} jobq__heartbeat_state;

void jobq__heartbeat_init(jobq__engine *engine);
void jobq__heartbeat_free(jobq__engine *engine);

/* Makes a heartbeat due if a Unix signal has paused or resumed the worker. */
void jobq__heartbeat_update_input(jobq__engine *engine);
/* Whether the pool has begun to stop, or has shrunk while it stops, since the last heartbeat. */
bool jobq__heartbeat_is_outdated(const jobq__engine *engine);

/* Sends a heartbeat that renews the lease for lease_ms. `current` is the job that an inline worker
 * runs or is about to run, and otherwise NULL.
 *
 * Returns 0, the store's error, or JOBQ_ELEASE if the old lease had expired. In that case the
 * worker has lost its jobs, and has a new lease. */
int jobq__heartbeat_send(jobq__engine *engine, int64_t lease_ms, const jobq__inflight *current);

#endif
