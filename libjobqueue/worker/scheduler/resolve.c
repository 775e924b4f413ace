/* SPDX-License-Identifier: MIT
 *
 * Options of handlers that come from the application's resolver.
 *
 * The scheduler needs a handler's options before a job starts, for example to record a final
 * attempt, but only a child can call the resolver. So the first job of a name is delivered as
 * "unresolved" to an empty child. The child reports the options and returns the job unstarted. The
 * scheduler caches them and puts the job back at the front. An inline worker takes the same steps.
 */
#include <string.h>

#include "util/alloc.h"
#include "worker/scheduler/scheduler.h"

/* Producers choose the names, so the cache is bounded. It is emptied when it is full. */
enum { CACHE_SIZE = 1024 };

struct jobq__resolved_handler {
    char name[sizeof(((jobq__delivery *)NULL)->name)];
    jobq__policy policy;
};

const jobq__policy *jobq__resolve_lookup(const jobq__scheduler *scheduler, const char *name)
{
    for (size_t i = 0; i < scheduler->resolved_count; i++)
        if (strcmp(scheduler->resolved[i].name, name) == 0)
            return &scheduler->resolved[i].policy;
    return NULL;
}

static void cache_policy(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                         const jobq__policy *policy)
{
    struct jobq__resolved_handler *entry;

    if (!scheduler->resolved)
        scheduler->resolved = jobq__alloc(CACHE_SIZE * sizeof(*entry));
    if (!scheduler->resolved || jobq__resolve_lookup(scheduler, delivery->name))
        return;
    if (scheduler->resolved_count == CACHE_SIZE)
        scheduler->resolved_count = 0;
    entry = &scheduler->resolved[scheduler->resolved_count++];
    memcpy(entry->name, delivery->name, sizeof(entry->name));
    entry->policy = *policy;
}

bool jobq__resolve_can_requeue(const jobq__inflight *inflight, jobq_outcome outcome)
{
    return inflight->delivery->policy.unresolved && outcome == JOBQ_OUTCOME_UNSTARTED &&
           inflight->record && !inflight->lost && inflight->cancel == JOBQ_CANCEL_NONE;
}

void jobq__resolve_apply(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                         const jobq__policy *policy)
{
    jobq__inflight *next;

    cache_policy(scheduler, delivery, policy);
    for (jobq__inflight *inflight = scheduler->held.first; inflight; inflight = next) {
        next = inflight->next;
        if (inflight->record && inflight->delivery->policy.unresolved &&
            strcmp(inflight->delivery->name, delivery->name) == 0)
            jobq__delivery_apply_policy(scheduler, inflight, policy);
    }
}
