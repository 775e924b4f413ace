/* SPDX-License-Identifier: MIT
 *
 * Computes how many jobs the dispatcher should fetch (its "demand"), and which child can take one.
 */
#ifndef JOBQ_WORKER_ENGINE_CHILDREN_DEMAND_H
#define JOBQ_WORKER_ENGINE_CHILDREN_DEMAND_H

#include "worker/engine/children/children.h"
#include "worker/engine/state.h"

typedef struct jobq__demand {
    int64_t prefetch_count;  /* how many jobs may be prefetched now */
    size_t prefetched_bytes; /* the size of the fetched jobs that no child has yet */

    /* Prefetched jobs that wait too long are returned to the store, for other workers to run. So as
     * not to take them again at once, this worker fetches only for idle children until this
     * time. */
    int64_t yield_until_ms;

    /* An exclusive job needs an empty child, but children that keep receiving async jobs may never
     * be empty. One child is then drained: it receives no jobs until it is empty, or until
     * draining_until_ms. */
    const jobq__child_state *draining; /* may be NULL */
    int64_t draining_until_ms;
} jobq__demand;

/* ---- fetching and assigning jobs ------------------------------------------------------------- */

/* Reads the children's states from shared memory, and sets engine->input.fetch.demand, which
 * determines the size of the next fetch. Call it in each iteration of the worker's loop. */
void jobq__demand_refresh(jobq__engine *engine);
/* Whether the child can take the fetched job, either to start it now or after its running jobs. */
bool jobq__demand_accepts(const jobq__engine *engine, const jobq__child_state *child,
                          const jobq__inflight *inflight);

/* ---- the state of one child ------------------------------------------------------------------ */

/* Whether the child is running and not about to exit. */
bool jobq__child_is_live(const jobq__child_state *child);
/* Returns how many jobs the child can run at once: the option async_concurrency if its current jobs
 * are async, and otherwise 1. */
size_t jobq__demand_concurrency(const jobq__child_state *child);
/* Returns the number of the child's jobs: running, queued or planned. */
size_t jobq__demand_load(const jobq__child_state *child);
/* Returns how many jobs wait in the child behind the running ones. */
size_t jobq__demand_queued(const jobq__child_state *child);
/* Whether the child has been full for so long (30 ms plus two round trips to the store) that a
 * further job would probably not start soon. No more jobs are queued in such a child. */
bool jobq__demand_is_slow(const jobq__engine *engine, const jobq__child_state *child);
bool jobq__demand_is_draining(const jobq__engine *engine, const jobq__child_state *child);

#endif
