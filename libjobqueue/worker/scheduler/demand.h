/* SPDX-License-Identifier: MIT
 *
 * Reads the state of the children and computes how many jobs each of them, and the worker as a
 * whole, can accept.
 *
 * An exclusive job must run alone in its child, whereas async jobs run concurrently.
 */
#ifndef JOBQ_WORKER_SCHEDULER_DEMAND_H
#define JOBQ_WORKER_SCHEDULER_DEMAND_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

typedef struct jobq__demand {
    int64_t prefetch_count; /* how many jobs may be prefetched now */
    size_t prefetched_bytes;
    /* After a prefetch timeout the worker fetches only for empty children until this time, so that
     * other workers can take the returned jobs. */
    int64_t yield_until_ms;
    const jobq__child_state *draining; /* the child that is being emptied for an exclusive job */
    int64_t draining_until_ms;
} jobq__demand;

/* The child's concurrency: 1, or the async_concurrency of the jobs it currently has. */
size_t jobq__demand_concurrency(const jobq__child_state *child);
/* The number of assigned jobs, plus those for which room is kept while their start is being written
 * to the store (write_ahead.h). */
size_t jobq__demand_load(const jobq__child_state *child);
/* The number of assigned jobs beyond the child's concurrency. */
size_t jobq__demand_queued(const jobq__child_state *child);
/* Whether the child has had no room to start a job for a whole prefetch window (30 ms plus two
 * store round trips; see prefetch.h). */
bool jobq__demand_is_slow(const jobq__scheduler *scheduler, const jobq__child_state *child);
bool jobq__demand_is_draining(const jobq__scheduler *scheduler, const jobq__child_state *child);
void jobq__demand_refresh(jobq__scheduler *scheduler);    /* updates child states and demand */
bool jobq__child_is_live(const jobq__child_state *child); /* live and not about to exit */
/* Whether the child can take the job, either to start it now or after its running jobs. */
bool jobq__demand_accepts(const jobq__scheduler *scheduler, const jobq__child_state *child,
                          const jobq__inflight *inflight);

#endif
