/* SPDX-License-Identifier: MIT
 *
 * Cancels a flow. This also runs rounds, so that the effect is visible on return even if no worker
 * is running.
 */
#include "orchestration/cancel.h"
#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "util/error.h"

static int fail_finished(jobq_slice id, jobq_flow_state state)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, id.p, id.n,
                                   "flow \"%.*s\" has already finished (%s)", (int)id.n,
                                   (const char *)id.p, jobq_flow_state_name(state));
}

/* Returns the summary that replaces an unreadable one when its flow is cancelled. The members are
 * unknown and cannot be deleted, so this placeholder stays in the store to make workers skip
 * them. */
static jobq__flow_summary discarded_summary(jobq_slice id)
{
    return (jobq__flow_summary){.id = id,
                                .kind = JOBQ_FLOW_UNKNOWN,
                                .state = JOBQ_FLOW_CANCELLED,
                                .keep_for_ms = JOBQ__KEEP_DISCARDED_MS,
                                .is_discarded = true,
                                .is_sealed = true,
                                .created_at_ms = jobq__flow_id_time_ms(id)};
}

static void append_event(jobq__txn *txn, const jobq__flow_event *event)
{
    jobq__event_list list = {.count = 1};

    jobq__flow_event_encode(&list.events, event);
    jobq__event_list_flush(&list, txn);
    jobq__buf_free(&list.events);
}

/* Marks the flow as cancelled, and appends the event (`user_data`) that will cancel its members.
 * That event may wait behind a long backlog. The state is written at once, so that workers, which
 * check it before each member, start no more of them meanwhile. */
static void store_cancellation(jobq__txn *txn, void *user_data)
{
    const jobq__flow_event *event = user_data;
    jobq__flow_summary summary;

    if (!jobq__flow_exists(txn, event->flow)) {
        jobq__txn_fail(txn, txn->error ? txn->error : jobq__flow_not_found(event->flow));
        return;
    }
    if (!jobq__flow_summary_get(txn, event->flow, &summary)) {
        /* The summary is damaged. Replace it, and delete the note that reports the damage. */
        summary = discarded_summary(event->flow);
        jobq__txn_delete(txn, jobq__flow_damage_key(txn, event->flow));
    }
    if (summary.finished_at_ms > 0) {
        jobq__txn_fail(txn, fail_finished(event->flow, (jobq_flow_state)summary.state));
        return;
    }
    /* A flow that was stopped before, and only waits for its last members, keeps its state. */
    if (!jobq__flow_is_stopped(&summary))
        summary.state = JOBQ_FLOW_CANCELLED;
    jobq__flow_summary_put(txn, &summary);
    append_event(txn, event);
}

int jobq__flow_catch_up(jobq__store *store, const jobq_flow_status *flow)
{
    jobq__flow_summary summary;
    jobq_slice queue;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, jobq__slice_text(flow->queue));
    if (jobq__flow_summary_get(&txn, jobq__slice_text(flow->id), &summary)) {
        while (jobq__flow_next_queue(&summary.queues, &queue)) {
            queue = jobq__txn_copy(&txn, queue); /* adds a terminating NUL */
            if (!queue.p)
                break;
            jobq__coordinator_catch_up(store, queue, JOBQ__CATCH_UP_MS);
        }
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

int jobq__flow_cancel(jobq_queue *queue, const jobq_flow_status *flow, bool hard)
{
    const jobq_slice id = jobq__slice_text(flow->id), home = jobq__slice_text(flow->queue);
    jobq_flow_status status = {0};
    jobq__flow_event event = {
        .type = JOBQ__FLOW_EVENT_CANCEL, .flow = id, .to = home, .count = hard};
    /* A failed flow whose member was just retried is running again, and so can be cancelled. */
    int rc = flow->state == JOBQ_FLOW_FAILED ? jobq__flow_catch_up(queue->store, flow) : 0;

    if (rc >= 0)
        rc = jobq__txn_run(queue->store, home, store_cancellation, &event);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);

    jobq__coordinator_catch_up(queue->store, home, JOBQ__CATCH_UP_MS);
    rc = jobq__flow_find(queue, id, &status);
    jobq__error_clear(); /* the request is stored, even if its effect cannot be read */
    return rc == 0 && status.finished_at_ms > 0 ? JOBQ__CANCELLED : JOBQ__CANCEL_PENDING;
}
