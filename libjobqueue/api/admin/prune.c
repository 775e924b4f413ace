/* SPDX-License-Identifier: MIT
 *
 * Deletes expired results, old dead jobs, and leftover failure-hook jobs.
 *
 * When a job becomes dead, a "failure-hook job" is pushed to run its `failed` callback. Each queue
 * has an internal hook queue for these jobs, where they remain if no worker runs them.
 *
 * `queue` is the client's handle for the whole store. jobq__count_if_failed(queue, rc) counts a
 * failed store call in the handle's statistics, and returns rc unchanged.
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
    int ignored_result = 0;
    jobq_update_params deletion = {.action = JOBQ_UPDATE_DELETE,
                                   .states = JOBQ_ANY_STATE,
                                   .ids = &id,
                                   .count = 1,
                                   .results = &ignored_result};

    return jobq__store_update_jobs(store, &deletion);
}

/* Builds the parameters that list the pending failure-hook jobs of a queue. The result points into
 * `buffer`. */
static jobq_list_params hook_listing(char buffer[JOBQ__QUEUE_SIZE], jobq_slice name, size_t limit)
{
    /* Truncate a name that is too long for `buffer`. */
    if (name.n >= JOBQ__QUEUE_SIZE)
        name.n = JOBQ__QUEUE_SIZE - 1;
    return (jobq_list_params){
        .queue = jobq__failure_hook_queue(buffer, name), .state = JOBQ_READY, .limit = limit};
}

/* Deletes a few hook jobs that have waited for a day, and ignores errors. An application that
 * reserves jobs itself may have no worker, so its hook jobs would pile up. The library therefore
 * calls this whenever a job that was reserved in that way becomes dead. */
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

/* Looks for the dead job that a hook job belongs to. Returns JOBQ_ENOTFOUND if it is gone, another
 * error code, or 0 if it exists or the hook job is unreadable. */
static int check_dead_job_exists(jobq__store *store, const jobq_record *hook)
{
    const jobq_slice any_queue = {0};
    jobq_batch memory = {0};
    jobq__dead_job dead_job = {0};
    int rc = 0;

    if (jobq__failure_hook_read(hook->body, &memory.arena, &dead_job))
        rc = jobq__store_find(store, any_queue, dead_job.id, &memory);
    jobq__batch_free(&memory);
    return rc;
}

/* Deletes the page's "orphans": the hook jobs whose dead job no longer exists. A hook job has a
 * copy of the error message, which should be deleted along with the dead job. */
static int delete_orphans_of_page(void *store, const jobq_batch *page)
{
    int rc = 0;

    for (const jobq_record *hook = page->first; hook && rc == 0; hook = hook->next) {
        rc = check_dead_job_exists(store, hook);
        if (rc == JOBQ_ENOTFOUND)
            rc = delete_hook_job(store, hook->id);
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

    /* A queue that is now empty may be listed only through its hook queue. Both kinds of name are
     * mapped to the ordinary one, which delete_orphaned_hooks expects. */
    rc = jobq__store_all_queues(store, &queues);
    for (const jobq_record *listed = queues.first; listed && rc == 0; listed = listed->next)
        rc = delete_orphaned_hooks(store, jobq__failure_hook_source_queue(listed->queue));
    jobq__batch_free(&queues);
    return rc;
}

/* Deletes the expired jobs and flows (chains, batches and graphs). It does not requeue the jobs of
 * crashed workers, as a worker's maintenance would. */
static int purge_expired(jobq_queue *queue)
{
    jobq_maintenance maintenance;
    int rc;

    do {
        maintenance = (jobq_maintenance){.limit = PAGE_LIMIT};
        rc = jobq__count_if_failed(queue, jobq__store_maintain(queue->store, &maintenance));
    } while (rc == 0 && maintenance.more && maintenance.handled > 0);
    return rc < 0 ? rc : jobq__count_if_failed(queue, jobq__flows_prune(queue->store));
}

/* Deletes expired data, then the jobs that match `filter` if `deletion` is not NULL, then
 * orphans. */
int jobq_queue_prune(jobq_queue *queue, const jobq_filter *filter, jobq_action *deletion)
{
    int rc;

    jobq__error_clear();
    if (deletion && deletion->dry_run)
        return jobq_queue_apply(queue, filter, deletion);

    rc = purge_expired(queue);
    if (rc == 0 && deletion)
        rc = jobq_queue_apply(queue, filter, deletion);
    /* JOBQ_EINCOMPLETE means that some jobs were skipped. The deleted ones may still leave
     * orphans. */
    if (rc < 0 && rc != JOBQ_EINCOMPLETE)
        return rc;

    rc = jobq__count_if_failed(queue, prune_hook_jobs(queue->store, filter ? filter->queue : NULL));
    if (rc != 0)
        return rc;
    jobq__error_clear();
    return deletion ? jobq__action_result(deletion) : 0; /* JOBQ_EINCOMPLETE if jobs were skipped */
}
