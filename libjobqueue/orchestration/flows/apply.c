/* SPDX-License-Identifier: MIT
 *
 * The events of a member change the summary's counters and the member's result:
 *
 *     event          the job                      counters               result
 *     DONE           has succeeded                done + 1               its return value
 *     DEAD           has failed for good          failed + 1, dead + 1   RESULT_OF_FAILED
 *     CLEARED        was deleted from its queue   failed + 1             RESULT_OF_FAILED
 *     RETRIED        was dead, and runs again     failed - 1, dead - 1   deleted
 *     DEAD_DELETED   was dead, and is deleted     dead - 1               unchanged
 *
 * `dead` thus counts the failed jobs that can still be retried. A member counts as `skipped`
 * instead if it did not run because the flow is stopped.
 */
#include "orchestration/flows/apply.h"

#include "orchestration/flows/failure.h"
#include "orchestration/flows/parent.h"

static jobq_slice result_key(jobq__txn *txn, const jobq__flow_event *event)
{
    return jobq__member_result_key(txn, event->flow, event->key, event->index);
}

/* ---- members that succeed -------------------------------------------------------------------- */

static bool is_nil_result(jobq__txn *txn, jobq_slice stored)
{
    jobq__stored_result result;

    return jobq__stored_result_read(stored, &txn->batch.arena, &result) && !result.error.p &&
           (!result.body.p || jobq__slice_equal(result.body, jobq__slice_text(JOBQ__MSGPACK_NIL)));
}

/* Whether a result need not be stored. A large batch omits null results, except for its first
 * members: listings show those, and take the job's name and run time from the stored result. */
static bool can_omit_result(jobq__txn *txn, const jobq__flow_summary *summary, int64_t member_index,
                            jobq_slice result)
{
    return summary->kind == JOBQ_FLOW_BATCH && member_index >= JOBQ_FLOW_LISTED_MEMBERS &&
           is_nil_result(txn, result);
}

static void store_result(jobq__txn *txn, jobq__flow_summary *summary, const jobq__flow_event *event)
{
    jobq_slice result = event->data;

    if (result.n == 0) {
        result = jobq__slice_text(JOBQ__RESULT_UNKNOWN);
    } else if (summary->parent.p) {
        result = jobq__child_result_limit(txn, summary, result);
    } else if (can_omit_result(txn, summary, event->index, result)) {
        return;
    }
    jobq__member_result_put(txn, result_key(txn, event), result);
}

/* Nothing waits for the members of a batch, or for those that were added to a running flow. */
static void complete_member(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                            const jobq__flow_event *event)
{
    const bool was_added = event->index >= JOBQ__FIRST_ADDED_INDEX;

    flow->summary.done++;
    store_result(updater->txn, &flow->summary, event);
    if (flow->summary.kind == JOBQ_FLOW_BATCH || was_added)
        return;
    flow->summary.notifying++; /* keeps the flow from finishing until the task has run */
    jobq__task_add(updater,
                   (jobq__task){.type = JOBQ__TASK_NOTIFY, .flow = flow, .index = event->index});
}

/* ---- members that fail ----------------------------------------------------------------------- */

static bool is_callback(const jobq__flow_event *event)
{
    return event->index >= JOBQ__FIRST_CALLBACK_INDEX;
}

/* In a DEAD event, `count` is the reason. */
static bool is_cancellation(const jobq__flow_event *event)
{
    return event->type == JOBQ_JOB_EVENT_DEAD && event->count == JOBQ_REASON_CANCELLED;
}

/* Triggers the `catch` callback. Removing one member never cancels the others. */
static void report_failure(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                           const jobq__flow_event *event)
{
    const bool was_removed = event->type != JOBQ_JOB_EVENT_DEAD || is_cancellation(event);

    if (!flow->summary.has_failure)
        flow->summary.failure = jobq__failure_capture(updater->txn, event);
    flow->summary.has_failure = true;
    jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_CATCH);
    if (flow->summary.cancels_on_failure && !was_removed)
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
}

/* Counts a dead or deleted member as failed. The member's dependents need no change. They keep
 * waiting for it, so a retry of the member resumes the flow. */
static void fail_member(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        const jobq__flow_event *event)
{
    const bool stays_pending =
        is_cancellation(event) && jobq__flow_awaits_cancelled(&flow->summary);

    flow->summary.failed++;
    jobq__member_result_put(updater->txn, result_key(updater->txn, event),
                            jobq__slice_text(JOBQ__RESULT_OF_FAILED));
    if (flow->summary.parent.p)
        jobq__child_failure_store(updater->txn, &flow->summary, event);
    if (!stays_pending && !jobq__flow_is_stopped(&flow->summary))
        report_failure(updater, flow, event);
}

/* If a child job is retried on its own, its parent may no longer wait for it. This sets a timer
 * that checks the parent, and cancels an unwanted child.
 *
 * A parent that was told of the failure has probably failed too. The check is then delayed, to give
 * the operator time to retry it as well. */
static void schedule_parent_check(jobq__txn *txn, const jobq__loaded_flow *flow)
{
    if (flow->summary.is_reported)
        jobq__parent_watch_after(txn, flow->id, JOBQ__MIN_WATCH_MS);
    else if (flow->summary.parent.p && jobq__flow_is_stopped(&flow->summary))
        jobq__parent_watch_after(txn, flow->id, /* ms */ 0);
}

/* Reverses fail_member for a dead member that was retried. */
static void revert_member_failure(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                  const jobq__flow_event *event)
{
    flow->summary.failed--;
    schedule_parent_check(updater->txn, flow);
    if (jobq__slice_equal(flow->summary.failure.job_id, event->job_id))
        flow->summary.has_failure = false;
    flow->summary.finished_at_ms = 0; /* the flow is unfinished again */
    jobq__txn_delete(updater->txn, result_key(updater->txn, event));
}

/* The value "c" marks a job that was cancelled on purpose, and not merely because its parent
 * stopped waiting. */
static void add_dead_job(jobq__txn *txn, jobq__loaded_flow *flow, const jobq__flow_event *event)
{
    const bool is_cancelled = is_cancellation(event) && !flow->summary.is_withdrawn;

    flow->summary.dead++;
    flow->summary.cancelled += is_cancelled && !is_callback(event);
    jobq__txn_put(txn, jobq__member_dead_key(txn, flow->id, event->job_id),
                  jobq__slice_text(is_cancelled ? "c" : ""));
}

/* Reverses add_dead_job. After a parent was retried, `dead_to_retry` counts the dead children
 * that have yet to be retried, so that the flow does not finish again before they have run. */
static void remove_dead_job(jobq__txn *txn, jobq__loaded_flow *flow, const jobq__flow_event *event)
{
    const jobq_slice key = jobq__member_dead_key(txn, flow->id, event->job_id);
    const bool was_cancelled = jobq__txn_get(txn, key).n > 0;

    flow->summary.dead--;
    if (was_cancelled)
        flow->summary.cancelled -= !is_callback(event);
    else if (flow->summary.dead_to_retry > 0)
        flow->summary.dead_to_retry--;
    jobq__txn_delete(txn, key);
}

static bool removes_dead_job(const jobq__flow_event *event)
{
    return event->type == JOBQ_JOB_EVENT_RETRIED || event->type == JOBQ_JOB_EVENT_DEAD_DELETED;
}

/* ---- applying an event ----------------------------------------------------------------------- */

/* Whether the member did not run because its flow is stopped. Either it was deleted from its queue
 * (CLEARED), or a worker fetched it and completed it with a marker as its result. A deleted child
 * job counts as failed instead. */
static bool is_skip(const jobq__loaded_flow *flow, const jobq__flow_event *event)
{
    if (event->type == JOBQ_JOB_EVENT_CLEARED)
        return jobq__flow_is_stopped(&flow->summary) && !flow->summary.parent.p;
    return event->type == JOBQ_JOB_EVENT_DONE &&
           jobq__slice_equal(event->data, jobq__slice_text(JOBQ__RESULT_OF_SKIPPED));
}

void jobq__flow_prefetch_job_event(jobq__txn *txn, const jobq__flow_event *event)
{
    if (removes_dead_job(event))
        jobq__txn_prefetch(txn, jobq__member_dead_key(txn, event->flow, event->job_id));
}

void jobq__flow_apply_job_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                const jobq__flow_event *event)
{
    const int64_t pending_cancelled = jobq__flow_pending_cancelled(&flow->summary);

    if (event->type == JOBQ_JOB_EVENT_DEAD)
        add_dead_job(updater->txn, flow, event);
    else if (removes_dead_job(event))
        remove_dead_job(updater->txn, flow, event);

    if (is_callback(event)) {
        /* A dead callback may be retried, so it stays open until it is done or deleted. */
        if (event->type != JOBQ_JOB_EVENT_DEAD && event->type != JOBQ_JOB_EVENT_RETRIED)
            flow->summary.open_callbacks--;
    } else if (is_skip(flow, event)) {
        flow->summary.skipped++;
        jobq__member_result_put(updater->txn, result_key(updater->txn, event),
                                jobq__slice_text(JOBQ__RESULT_OF_SKIPPED));
    } else if (event->type == JOBQ_JOB_EVENT_DONE) {
        complete_member(updater, flow, event);
    } else if (event->type == JOBQ_JOB_EVENT_DEAD || event->type == JOBQ_JOB_EVENT_CLEARED) {
        fail_member(updater, flow, event);
    } else if (event->type == JOBQ_JOB_EVENT_RETRIED) {
        revert_member_failure(updater, flow, event);
    } else if (jobq__flow_pending_cancelled(&flow->summary) < pending_cancelled) {
        report_failure(updater, flow, event); /* a cancelled member was deleted */
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Members run while their producer is still storing chunks. A batch's counters change like this:
 *
 *     request                                      created   added   started
 *     CHUNK   the producer has stored 100 members      100       0       100
 *     ADD     a running member adds a job              100       1       101
 *     SEAL    the producer has stored the last 50      150       1       151
 */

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
