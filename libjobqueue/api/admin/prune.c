/* SPDX-License-Identifier: MIT
 *
 * Deletes expired results, old dead jobs, and failure-hook jobs (internal jobs that run a dead
 * job's `failed` callback) that no worker has run.
 */
#include "api/admin/prune.h"

#include <jobqueue/filter.h>

#include "api/admin/action_run.h"
#include "api/admin/list.h"
#include "api/flows/flows.h"
#include "core/job/failure_hook.h"
#include "util/error.h"

enum { PAGE_LIMIT = 500, EXPIRED_HOOKS_PER_CALL = 10, HOOK_RETENTION_MS = 24 * 3600 * 1000 };

static int delete_hook_job(jobq__store *store, jobq_slice id)
{
    jobq_update_params deletion = {JOBQ_UPDATE_DELETE, JOBQ_ANY_STATE, .ids = &id, .count = 1,
                                   .results = &(int){0}};

    return jobq__store_update_jobs(store, &deletion);
}

/* Builds the parameters that list the pending failure-hook jobs of a queue. The result points into
 * `buffer`. */
static jobq_list_params hook_listing(char buffer[JOBQ__QUEUE_SIZE], jobq_slice queue, size_t limit)
{
    /* Truncate a name that is too long for `buffer`. */
    queue.n = queue.n < JOBQ__QUEUE_SIZE ? queue.n : JOBQ__QUEUE_SIZE - 1;
    return (jobq_list_params){
        .queue = jobq__failure_hook_queue(buffer, queue), .state = JOBQ_READY, .limit = limit};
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

/* Deletes the page's "orphans": the failure-hook jobs whose dead job no longer exists. They contain
 * its error message, which should not outlive it. */
static int delete_orphans_of_page(void *store, const jobq_batch *page)
{
    int rc = 0;

    for (const jobq_record *hook = page->first; hook && rc == 0; hook = hook->next) {
        jobq_batch found = {0};
        jobq__dead_job dead_job = {0};

        if (jobq__failure_hook_read(hook->body, &found.arena, &dead_job))
            rc = jobq__store_find(store, jobq__slice(NULL, 0), dead_job.id, &found);
        jobq__batch_free(&found);
        rc = rc == JOBQ_ENOTFOUND ? delete_hook_job(store, hook->id) : rc;
    }
    return rc;
}

static int delete_orphaned_hooks(jobq__store *store, jobq_slice name)
{
    char buffer[JOBQ__QUEUE_SIZE];

    return jobq__list_each_page(store, hook_listing(buffer, name, PAGE_LIMIT),
                                delete_orphans_of_page, store);
}

/* Deletes the orphans of the queue `name`, or of all queues if that is NULL. */
static int prune_hook_jobs(jobq__store *store, const char *name)
{
    jobq_batch queues = {0};
    int rc;

    if (name)
        return delete_orphaned_hooks(store, jobq__slice_text(name));
    rc = jobq__store_all_queues(store, &queues);
    for (const jobq_record *listed = queues.first; listed && rc == 0; listed = listed->next)
        rc = delete_orphaned_hooks(store, jobq__failure_hook_source_queue(listed->queue));
    jobq__batch_free(&queues);
    return rc;
}

/* Deletes the expired jobs and flows (chains, batches and graphs). The store's maintenance could
 * also requeue the jobs of dead workers, but that is left to other workers. */
static int purge_expired(jobq_queue *queue)
{
    jobq_maintenance maintenance;
    int rc;

    do {
        maintenance = (jobq_maintenance){.limit = PAGE_LIMIT};
        rc = jobq__count_if_failed(queue, jobq__store_maintain(queue->store, &maintenance));
    } while (rc == 0 && maintenance.more && maintenance.handled);
    return rc < 0 ? rc : jobq__count_if_failed(queue, jobq__flows_prune(queue->store));
}

/* `deletion`, unless NULL, is an action that also deletes the jobs that match `filter`. */
int jobq_queue_prune(jobq_queue *queue, const jobq_filter *filter, jobq_action *deletion)
{
    const bool dry_run = deletion && deletion->dry_run;
    int rc;

    jobq__error_clear();
    rc = dry_run ? 0 : purge_expired(queue);
    if (rc == 0 && deletion)
        rc = jobq_queue_apply(queue, filter, deletion);
    /* JOBQ_EINCOMPLETE means that the deletion has skipped some jobs. The hooks of the others must
     * still be deleted, and jobq__action_result then reports that error again. */
    if ((rc < 0 && rc != JOBQ_EINCOMPLETE) || dry_run)
        return rc;
    rc = jobq__count_if_failed(queue, prune_hook_jobs(queue->store, filter ? filter->queue : NULL));
    if (rc == 0)
        jobq__error_clear();
    return rc == 0 && deletion ? jobq__action_result(deletion) : rc;
}
