/* SPDX-License-Identifier: MIT
 *
 * Code that cancels or deletes a parent reads its markers, and sends a WITHDRAW event for each. A
 * parent can also end in other ways, so a timer checks periodically whether it is alive and still
 * has the marker.
 */
#include "orchestration/flows/withdraw.h"

#include "orchestration/flows/parent.h"
#include "util/error.h"

enum { MAX_WATCH_MS = 3600 * 1000 };

int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, int64_t generation,
                        bool hard)
{
    const jobq__flow_event event = {.type = JOBQ__FLOW_EVENT_WITHDRAW,
                                    .to = home,
                                    .flow = flow,
                                    .index = generation,
                                    .count = hard};

    return jobq__flow_send(store, &event);
}

bool jobq__withdraw_all_calls(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                              bool hard)
{
    jobq_batch out = {0};
    jobq_attachments all = {
        .queue = jobq__slice_text(job->queue), .id = id, .read = true, .out = &out};
    /* A job that has never run has no children. */
    const bool was_read = job->was_delivered && jobq__store_attachments(store, &all) >= 0;
    bool has_withdrawn = false;

    for (size_t i = 0; was_read && i < all.item_count; i++) {
        const char *flow;
        int64_t generation;

        if (jobq__step_key_parse(all.items[i].key, &flow, &generation) != JOBQ__KEY_MARKER)
            continue;
        if (jobq__call_withdraw(store, all.queue, jobq__slice_text(flow), generation, hard) == 0)
            has_withdrawn = true;
    }
    jobq__batch_free(&out);
    jobq__error_clear();
    return has_withdrawn;
}

void jobq__parent_watch_after(jobq__txn *txn, jobq_slice id, int64_t ms)
{
    /* The timer is a deferred task. Storing one uses only these fields, so nothing is loaded. */
    jobq__flow_updater updater = {.txn = txn};
    jobq__loaded_flow flow = {.id = id};
    const jobq__task task = {.type = JOBQ__TASK_WATCH, .flow = &flow};

    jobq__task_defer(&updater, &task, txn->now_ms + ms);
}

/* Suppose that an operator deletes a child in a queue that has no worker. No process would pass
 * that event on to the batch. A POLL makes this process handle the queue's pending events. */
static void poll_child_queues(jobq__flow_updater *updater, jobq_slice queues)
{
    jobq__flow_event poll = {.type = JOBQ__FLOW_EVENT_POLL};

    while (jobq__flow_next_queue(&queues, &poll.to))
        jobq__updater_route_event(updater, &poll);
}

bool jobq__parent_watch(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__txn *txn = updater->txn;
    const int64_t age_ms = txn->now_ms - flow->summary.created_at_ms;

    if (flow->summary.is_reported && flow->summary.finished_at_ms > 0)
        return true; /* the parent has received the results */
    if (!jobq__updater_has_time(updater))
        return false;

    /* After an error (a negative result), the parent is assumed to wait until the next check. */
    if (jobq__parent_is_waiting(txn->store, txn->queue, &flow->summary) == 0) {
        jobq__flow_withdraw(updater, flow);
    } else if (jobq__flow_is_stopped(&flow->summary)) {
        /* The parent waits for a cancelled batch. Cancel any child that was retried since. */
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
    }
    jobq__error_clear();

    poll_child_queues(updater, flow->summary.queues);
    /* The interval is the age of the batch, within bounds, so that long waits cost little. */
    jobq__parent_watch_after(txn, flow->id,
                             jobq__min(jobq__max(age_ms, JOBQ__MIN_WATCH_MS), MAX_WATCH_MS));
    return true;
}
