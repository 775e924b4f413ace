/* SPDX-License-Identifier: MIT
 *
 * Members run while their producer is still storing chunks. A batch's counters change like this:
 *
 *     request                                      created   added   started
 *     CHUNK   the producer has stored 100 members      100       0       100
 *     ADD     a running member adds a job              100       1       101
 *     SEAL    the producer has stored the last 50      150       1       151
 */
#include "orchestration/flows/requests.h"

/* Counts the members of a chunk. The first of several chunks sets a timer that abandons the flow if
 * the others stop coming. */
static void apply_chunk(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        const jobq__flow_event *event)
{
    jobq__flow_summary *summary = &flow->summary;
    const int64_t now_ms = updater->txn->now_ms;
    const int64_t members_so_far = event->index, newly_enqueued = event->count;
    jobq_slice queues = event->data, queue;

    summary->created = members_so_far;
    summary->started += newly_enqueued;
    summary->is_sealed |= event->type == JOBQ__FLOW_EVENT_SEAL;
    while (jobq__flow_next_queue(&queues, &queue))
        jobq__flow_note_queue(updater->txn, summary, queue);
    if (!summary->is_sealed && summary->last_chunk_at_ms == 0) /* the first of several chunks */
        jobq__task_defer(updater, &(jobq__task){.type = JOBQ__TASK_ABANDON, .flow = flow},
                         now_ms + JOBQ__ABANDON_AFTER_MS);
    summary->last_chunk_at_ms = now_ms;

    /* The flow was stopped before this chunk arrived, so its members must be cancelled too. */
    if (jobq__flow_is_stopped(summary) && newly_enqueued > 0)
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
}

/* Gives an added job its id, and sends it to its queue. */
static void add_member(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                       const jobq__flow_event *event)
{
    jobq__flow_summary *summary = &flow->summary;
    const int64_t index = JOBQ__FIRST_ADDED_INDEX + summary->added;
    jobq__decoder in = jobq__decoder_of(event->data);
    char id[JOBQ__MEMBER_ID_SIZE];
    jobq_push push;

    /* A running member normally keeps its flow from finishing. If the flow has finished anyway, the
     * request came from a worker that had lost the member's lease, and is ignored. */
    jobq__decode_push(&in, &push);
    if (in.failed || summary->finished_at_ms > 0)
        return;

    summary->added++;
    if (jobq__flow_is_stopped(summary)) /* the member is counted, but never runs */
        return;

    summary->started++;
    jobq__flow_note_queue(updater->txn, summary, push.queue);
    jobq__member_id(flow->id, index, push.queue, id);
    push.id = jobq__slice_text(id);
    jobq__encode_push(jobq__txn_encoder(updater->txn), &push);
    jobq__updater_route_event(updater,
                              &(jobq__flow_event){.type = JOBQ__FLOW_EVENT_PUSH,
                                                  .to = push.queue,
                                                  .data = jobq__txn_encoded(updater->txn)});
}

static void cancel_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow, int64_t is_hard)
{
    flow->summary.cancels_hard |= is_hard;
    if (flow->summary.finished_at_ms == 0)
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
}

/* Retrying the parent resumes the flow and increments its `generation`. A withdrawal that was sent
 * before the retry and arrives after it must not stop the flow again. */
static void withdraw_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow, int64_t generation,
                          int64_t is_hard)
{
    if (generation < flow->summary.generation)
        return;
    flow->summary.cancels_hard |= is_hard;
    jobq__flow_withdraw(updater, flow);
}

void jobq__flow_apply_request(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                              const jobq__flow_event *event)
{
    switch (event->type) {
    case JOBQ__FLOW_EVENT_CHUNK:
    case JOBQ__FLOW_EVENT_SEAL:
        apply_chunk(updater, flow, event);
        break;
    case JOBQ__FLOW_EVENT_ABANDON:
        jobq__flow_abandon(updater, flow);
        break;
    case JOBQ__FLOW_EVENT_CANCEL:
        cancel_flow(updater, flow, /* is_hard */ event->count);
        break;
    case JOBQ__FLOW_EVENT_WITHDRAW:
        withdraw_flow(updater, flow, /* generation */ event->index,
                      /* is_hard */ event->count);
        break;
    case JOBQ__FLOW_EVENT_ADD:
        add_member(updater, flow, event);
        break;
    default:
        break;
    }
}
