/* SPDX-License-Identifier: MIT
 *
 * The scheduler needs a handler's options before the job starts, for example to check that a try is
 * left. But only a child runs application code, and so can call the resolver. The first job of an
 * unregistered name is therefore delivered twice:
 *
 * 1. The scheduler sends the job to a child with the flag `unresolved`.
 * 2. The child calls the resolver, reports the policy, and returns the job without running it.
 * 3. The scheduler caches the policy, and puts the job back at the front of its prefetched jobs.
 *
 * An inline worker takes the same steps within one process.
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

const jobq__policy *jobq__resolve_lookup(const jobq__scheduler *scheduler, const char *name);
void jobq__resolve_insert(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                          const jobq__policy *policy);
/* Whether a job that has come back with `outcome` was only sent out for step 2, and can now wait
 * for its real start. It cannot if, for example, it was cancelled or its lease was lost
 * meanwhile. */
bool jobq__resolve_can_requeue(const jobq__inflight *inflight, jobq_outcome outcome);

#endif
