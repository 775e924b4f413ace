/* SPDX-License-Identifier: MIT
 *
 * Deletes the failure hooks of the jobs that `jobqueue forget` erases to remove a person's data.
 *
 * When a job of the queue "mail" dies, a second job is pushed to run its `failed` callback. This
 * "hook" waits in an internal queue that belongs to "mail". It has the dead job's id, name, tags
 * and error message, which can be personal data, but not its arguments.
 *
 * erase.c has already decided which jobs to erase, say for the filter --tag=user:42. This file goes
 * through all hooks, and follows that decision:
 *
 *     the dead job                           its hook
 *     is erased                              is deleted
 *     matches, but has to be kept            stays
 *     is neither, as it may no longer exist  is deleted if the hook itself matches the filter
 */
#include "api/admin/erase_hooks.h"

#include "api/admin/list.h"
#include "core/job/failure_hook.h"

enum { PAGE_ITEMS = 100 };

/* Deletes a hook unless it has just started. Its job is added to `jobs_with_erased_hook`, so that
 * the framework is later told to do the hook's cleanup, such as releasing locks. */
static int delete_waiting_hook(jobq__erasure *erasure, const jobq_record *hook, jobq_slice job_id)
{
    int hook_result = 0;
    jobq_update_params deletion = {.action = JOBQ_UPDATE_DELETE,
                                   .states = JOBQ__ANY_WAITING,
                                   .ids = &hook->id,
                                   .count = 1,
                                   .results = &hook_result};
    const int rc = jobq__store_update_jobs(erasure->store, &deletion);

    if (rc < 0)
        return rc;
    if (hook_result < 0) /* it is no longer waiting */
        return 0;
    return jobq__id_set_add(&erasure->run->jobs_with_erased_hook, job_id);
}

/* Returns 1 if the erasure applies to the hook of the job `job_id`, 0 if not, or an error code. */
static int is_hook_selected(jobq__erasure *erasure, const jobq_record *hook, jobq_slice job_id)
{
    /* The hook's contents under the dead job's id and queue, in a form that the filter can test. */
    const jobq_push contents = {.id = job_id,
                                .queue = jobq__failure_hook_source_queue(hook->queue),
                                .name = hook->name,
                                .header = hook->header,
                                .body = hook->body};

    if (jobq__erasure_erases_job(erasure, job_id))
        return 1;
    /* A filter on an argument cannot match a hook, which lacks the job's arguments. */
    if (erasure->selection.filter.arg || jobq__erasure_keeps_job(erasure, job_id))
        return 0;
    return jobq__selection_matches_push(&erasure->selection, &contents, hook->enqueued_at_ms);
}

/* A running hook cannot be deleted, and is reported to the user instead. */
static int delete_hook_if_selected(jobq__erasure *erasure, const jobq_record *hook,
                                   jobq_slice job_id)
{
    const int matches = is_hook_selected(erasure, hook, job_id);

    if (matches <= 0)
        return matches;
    if (hook->state != JOBQ_RESERVED)
        return delete_waiting_hook(erasure, hook, job_id);
    jobq__action_skip(erasure->run,
                      "the failure hook of job \"%s\" is running; repeat this when it has ended",
                      (const char *)job_id.p);
    return 0;
}

static int delete_hooks_of_page(void *context, const jobq_batch *page)
{
    jobq__arena arena = {0};
    int rc = 0;

    for (const jobq_record *hook = page->first; hook && rc == 0; hook = hook->next) {
        jobq__dead_job job = {0};

        if (jobq__failure_hook_read(hook->body, &arena, &job))
            rc = delete_hook_if_selected(context, hook, job.id);
    }
    jobq__arena_free(&arena);
    return rc;
}

static int delete_hooks_in_state(jobq__erasure *erasure, jobq_slice queue, uint8_t state)
{
    const jobq_list_params hooks = {.queue = queue, .state = state, .limit = PAGE_ITEMS};

    return jobq__list_each_page(erasure->store, hooks, delete_hooks_of_page, erasure);
}

/* erase.c calls this before it deletes the jobs, and again afterwards in case one has just died.
 * Only the second call sets `includes_running`, to report the hooks that could not be deleted. */
int jobq__erasure_delete_hooks(jobq__erasure *erasure, bool includes_running)
{
    jobq_batch queues = {0};
    int rc = jobq__store_all_queues(erasure->store, &queues);

    for (const jobq_record *listed = queues.first; listed && rc == 0; listed = listed->next) {
        if (!jobq__queue_is_internal(listed->queue))
            continue; /* only internal queues have hooks */
        rc = delete_hooks_in_state(erasure, listed->queue, JOBQ_DELAYED);
        if (rc == 0)
            rc = delete_hooks_in_state(erasure, listed->queue, JOBQ_READY);
        if (rc == 0 && includes_running)
            rc = delete_hooks_in_state(erasure, listed->queue, JOBQ_RESERVED);
    }
    jobq__batch_free(&queues);
    return rc;
}
