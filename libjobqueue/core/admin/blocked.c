/* SPDX-License-Identifier: MIT
 *
 * Finds the limit that a blocked job is waiting for. inspect.h lists the causes.
 */
#include "core/admin/blocked.h"

#include "core/limits/state.h"

/* The group's own limits come first, because they are the more specific explanation. */
static void explain(jobq_info *info, const jobq__usage *group, const jobq__usage *queue,
                    int64_t now_ms)
{
    if (!jobq__usage_has_slot(group)) {
        info->blocked_by = group->retrying > 0 ? "ordered_retry" : "group_concurrency";
    } else if (!jobq__usage_has_permit(group)) {
        info->blocked_by = "group_rate";
        info->blocked_until_ms = jobq__usage_next_permit_at(group, now_ms);
    } else if (!jobq__usage_has_slot(queue)) {
        info->blocked_by = "queue_concurrency";
    } else if (!jobq__usage_has_permit(queue)) {
        info->blocked_by = "queue_rate";
        info->blocked_until_ms = jobq__usage_next_permit_at(queue, now_ms);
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

        explain(infos[i], &group.usage, &state.usage, txn.now_ms);
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return jobq__count_if_failed(queue, rc);
}
