/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/resolve.h"

#include <string.h>

#include "util/alloc.h"

/* Producers choose the names, so the cache is bounded. It is emptied when it is full. */
enum { CACHE_SIZE = 1024 };

struct jobq__resolved_handler {
    char name[sizeof(((jobq__delivery *)NULL)->name)];
    jobq__policy policy;
};

const jobq__policy *jobq__resolve_lookup(const jobq__scheduler *scheduler, const char *name)
{
    for (size_t i = 0; i < scheduler->resolved->count; i++)
        if (strcmp(scheduler->resolved->entries[i].name, name) == 0)
            return &scheduler->resolved->entries[i].policy;
    return NULL;
}

void jobq__resolve_insert(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                          const jobq__policy *policy)
{
    struct jobq__resolved_handler *entry;

    if (!scheduler->resolved->entries)
        scheduler->resolved->entries = jobq__alloc(CACHE_SIZE * sizeof(*entry));
    if (!scheduler->resolved->entries || jobq__resolve_lookup(scheduler, delivery->name))
        return;
    if (scheduler->resolved->count == CACHE_SIZE)
        scheduler->resolved->count = 0;
    entry = &scheduler->resolved->entries[scheduler->resolved->count++];
    memcpy(entry->name, delivery->name, sizeof(entry->name));
    entry->policy = *policy;
}

bool jobq__resolve_can_requeue(const jobq__inflight *inflight, jobq_outcome outcome)
{
    return inflight->delivery->policy.unresolved && outcome == JOBQ_OUTCOME_UNSTARTED &&
           inflight->record && !inflight->lost && inflight->cancel == JOBQ_CANCEL_NONE;
}
