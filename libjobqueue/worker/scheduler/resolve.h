/* SPDX-License-Identifier: MIT
 *
 * Caches the options of handlers that are found at run time. For a job name without a registered
 * handler, the worker calls the application's "resolver", which may load a class of that name.
 *
 * The scheduler hands jobs to child processes. It needs a handler's "policy" (its tries, timeout
 * and other options) before the job starts, for example to check that a try is left. But only a
 * child runs application code, and so can call the resolver. The first job of a name is therefore
 * delivered twice:
 *
 * 1. The scheduler sends the job to a child with the flag `unresolved`.
 * 2. The child calls the resolver, reports the policy, and returns the job without running it.
 * 3. The scheduler caches the policy, and puts the job back at the front of its prefetched jobs.
 *
 * A worker without children takes the same steps within one process.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RESOLVE_H
#define JOBQ_WORKER_SCHEDULER_RESOLVE_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* An array of job names with their policies. */
typedef struct jobq__resolve_cache {
    struct jobq__resolved_handler *entries;
    size_t count;
} jobq__resolve_cache;

/* Returns the cached policy of the resolver's handler for a job name, or NULL. */
const jobq__policy *jobq__resolve_lookup(const jobq__scheduler *scheduler, const char *name);
/* Caches the policy under the name of the delivered job, unless that name has one already. A full
 * cache is emptied first. */
void jobq__resolve_insert(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                          const jobq__policy *policy);
/* Whether a job that has come back with `outcome` was only sent out for step 2, and can now wait
 * for its real start. It cannot if, for example, it was cancelled or its lease was lost
 * meanwhile. */
bool jobq__resolve_can_requeue(const jobq__inflight *inflight, jobq_outcome outcome);

#endif
