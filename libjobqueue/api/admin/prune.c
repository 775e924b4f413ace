/* SPDX-License-Identifier: MIT */
#include "api/admin/prune.h"

#include "core/job/failure_hook.h"
#include "core/queue.h"
#include "util/error.h"

enum { EXPIRED_HOOKS_PER_CALL = 10, HOOK_RETENTION_MS = 24 * 3600 * 1000 };

static int delete_hook_job(jobq__store *store, jobq_slice id)
{
    int ignored_result = 0;
    jobq_update_params deletion = {.action = JOBQ_UPDATE_DELETE,
                                   .states = JOBQ_ANY_STATE,
                                   .ids = &id,
                                   .count = 1,
                                   .results = &ignored_result};

    return jobq__store_update_jobs(store, &deletion);
}

/* The result points into `buffer`. */
static jobq_list_params hook_listing(char buffer[JOBQ__QUEUE_SIZE], jobq_slice name, size_t limit)
{
    if (name.n >= JOBQ__QUEUE_SIZE)
        name.n = JOBQ__QUEUE_SIZE - 1;
    return (jobq_list_params){
        .queue = jobq__failure_hook_queue(buffer, name), .state = JOBQ_READY, .limit = limit};
}

void jobq__prune_expired_hooks(jobq_queue *queue, jobq_slice name, int64_t now_ms)
{
    char buffer[JOBQ__QUEUE_SIZE];
    jobq_batch hooks = {0};
    jobq_list_params listing = hook_listing(buffer, name, EXPIRED_HOOKS_PER_CALL);
    int rc;

    listing.keys_only = true;
    listing.out = &hooks;
    rc = jobq__store_list(queue->store, &listing);
    for (const jobq_record *hook = hooks.first; hook && rc == 0; hook = hook->next)
        if (hook->enqueued_at_ms < now_ms - HOOK_RETENTION_MS)
            rc = delete_hook_job(queue->store, hook->id);
    jobq__batch_free(&hooks);
    jobq__error_clear();
}
