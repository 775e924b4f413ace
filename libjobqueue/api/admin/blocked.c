/* SPDX-License-Identifier: MIT
 *
 * Finds the limit that a blocked job is waiting for. inspect.h lists the causes. Also detects
 * blocked jobs that wait only because their queue has no worker.
 */
#include "api/admin/blocked.h"

#include "core/workers.h"
#include "orchestration/limits/state.h"

/* The group's own limits come first, because they are the more specific explanation. */
static void explain(jobq_info *info, const jobq__usage *group, const jobq__usage *queue)
{
    if (group->rule.paused_until_ms) {
        info->blocked_by = "paused";
        if (group->rule.paused_until_ms < JOBQ__UNTIL_RESUMED)
            info->blocked_until_ms = group->rule.paused_until_ms;
    } else if (!jobq__usage_has_slot(group)) {
        info->blocked_by = group->retrying > 0 ? "ordered_retry" : "group_concurrency";
    } else if (!jobq__usage_has_permit(group)) {
        info->blocked_by = "group_rate";
        info->blocked_until_ms = jobq__usage_next_permit_at(group);
    } else if (!jobq__usage_has_slot(queue)) {
        info->blocked_by = "queue_concurrency";
    } else if (!jobq__usage_has_permit(queue)) {
        info->blocked_by = "queue_rate";
        info->blocked_until_ms = jobq__usage_next_permit_at(queue);
    } else {
        info->blocked_by = "turn";
    }
}

int jobq__explain_blocked_jobs(jobq_queue *queue, jobq_info *const *infos, size_t count)
{
    jobq__queue_state state;
    jobq__txn txn;
    int rc;

    if (count == 0 || infos[0]->record->state != JOBQ_BLOCKED)
        return 0;
    jobq__txn_init(&txn, queue->store, infos[0]->record->queue);
    jobq__queue_state_prefetch(&txn);
    for (size_t i = 0; i < count; i++)
        jobq__group_state_prefetch(&txn, infos[i]->record->group);
    jobq__queue_state_load(&txn, &state);
    for (size_t i = 0; i < count; i++) {
        const jobq__group_state group =
            jobq__group_state_load(&txn, &state, infos[i]->record->group);

        explain(infos[i], &group.usage, &state.usage);
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return jobq__count_if_failed(queue, rc);
}

/* Only the first job of the first group is read. Another group may have an older job, but without a
 * worker this one grows old too. */
int jobq__add_unserved_age(jobq_queue *queue, jobq_slice name, const jobq_counts *counts,
                           int64_t *age_ms)
{
    jobq_batch batch = {0};
    jobq_list_params list = {.queue = name, .state = JOBQ_BLOCKED, .limit = 1, .out = &batch};
    jobq_workers *workers = NULL;
    int rc;

    if (counts->blocked == 0)
        return 0;
    rc = jobq_queue_workers(queue, &workers);
    if (rc == 0 && !jobq__is_served(workers, name, counts->reserved > 0))
        rc = jobq__count_if_failed(queue, jobq__store_list(queue->store, &list));
    if (rc == 0 && batch.first && counts->now_ms - batch.first->available_at_ms > *age_ms)
        *age_ms = counts->now_ms - batch.first->available_at_ms;
    jobq_workers_free(workers);
    jobq__batch_free(&batch);
    return rc;
}
