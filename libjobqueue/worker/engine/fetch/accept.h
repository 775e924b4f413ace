/* SPDX-License-Identifier: MIT
 *
 * Enters fetched jobs in the job table, and ends those that must not start.
 */
#ifndef JOBQ_WORKER_ENGINE_FETCH_ACCEPT_H
#define JOBQ_WORKER_ENGINE_FETCH_ACCEPT_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

/* Adds a record of `fetch` to the worker's job table, and returns its entry. Returns NULL if the
 * table is full, which the fetch size normally prevents. */
jobq__inflight *jobq__accept_job(jobq__engine *engine, const jobq_record *record,
                                 jobq__fetch_batch *fetch);

/* ---- unresolved jobs ------------------------------------------------------------------------- */

/* The engine needs a handler's options before the job starts, for example to check that a try is
 * left. But only a child runs application code, and so can call the resolver. The first job of an
 * unregistered name is therefore delivered twice:
 *
 * 1. The engine sends the job to a child with the flag `unresolved`.
 * 2. The child calls the resolver, reports the policy, and returns the job without running it.
 * 3. The engine caches the policy, and puts the job back at the front of its prefetched jobs.
 *
 * An inline worker takes the same steps within one process. */

/* An array of job names with their policies. */
typedef struct jobq__resolve_cache {
    struct jobq__resolved_handler *entries;
    size_t count;
} jobq__resolve_cache;

/* Whether a job that has come back with `outcome` was only sent out for step 2, and can now wait
 * for its real start. It cannot if, for example, it was cancelled or its lease was lost
 * meanwhile. */
bool jobq__resolve_can_requeue(const jobq__inflight *inflight, jobq_outcome outcome);
/* Call when the resolver has answered. Caches the handler's `policy`, and applies it to the
 * prefetched jobs with the same name. */
void jobq__accept_resolved(jobq__engine *engine, const jobq__delivery *delivery,
                           const jobq__policy *policy);

#endif
