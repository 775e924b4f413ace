/* SPDX-License-Identifier: MIT
 *
 * Options of handlers that come from the resolver, the application's callback for job names without
 * a registered handler.
 *
 * The scheduler needs a handler's options before a job starts, for example to record a final
 * attempt, but only a child can call the resolver. So the first job of a name is delivered as
 * "unresolved" to an empty child. The child reports the options and returns the job unstarted. The
 * scheduler caches them and puts the job back at the front. A worker without children takes the
 * same steps.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RESOLVE_H
#define JOBQ_WORKER_SCHEDULER_RESOLVE_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

typedef struct jobq__resolve_cache {
    struct jobq__resolved_handler *entries;
    size_t count;
} jobq__resolve_cache;

/* Returns the cached policy of the resolver's handler for a job name, or NULL. */
const jobq__policy *jobq__resolve_lookup(const jobq__scheduler *scheduler, const char *name);
void jobq__resolve_insert(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                          const jobq__policy *policy);
/* Returns whether the job only had its handler resolved and should now be scheduled again. */
bool jobq__resolve_can_requeue(const jobq__inflight *inflight, jobq_outcome outcome);

#endif
