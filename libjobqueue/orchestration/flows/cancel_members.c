/* SPDX-License-Identifier: MIT
 *
 * A flow's members may be in several queues, and there is no list of them. Instead, a member's id
 * is computed from the flow's id, the member's index and its queue. A flow can also be too large to
 * cancel at once. Therefore:
 *
 * 1. jobq__cancel_members_start sends a `cancellation` to each queue that the flow uses.
 * 2. That queue saves it in a timer.
 * 3. A round calls jobq__cancel_members_continue, which computes one id after another and cancels
 *    the job if the queue has it. When its time is up, it saves its position in a new timer.
 *
 * Members run roughly in order, so the search begins with those that are about to run, and wraps
 * around. Suppose that a batch was created with 4 members, 2 were added while it ran, and 3 have
 * finished. Added members are numbered from A = JOBQ__FIRST_ADDED_INDEX:
 *
 *     position   3   4   5     6   7   8   (end = 9)
 *     index      3   A   A+1   0   1   2
 */
#include "orchestration/flows/cancel_members.h"

#include <jobqueue/sys/array.h>

#include "orchestration/cancel.h"
#include "orchestration/flows/parent.h"
#include "util/error.h"

enum { LOCKED_RETRY_MS = 1000 };

/* The progress of cancelling one flow's members in one queue. */
typedef struct {
    jobq_slice flow; /* its id */
    /* The home of a flow of child jobs. For any other flow, its pointer is NULL. */
    jobq_slice parent_queue;
    int64_t created; /* how many members the flow was created with */
    int64_t added;   /* how many were added while it ran */
    /* The positions that remain, excluding `end`. */
    int64_t position, end;
    int64_t is_hard;      /* 1 = also interrupt running jobs */
    int64_t keep_dead_ms; /* how long a cancelled job is retained */
} cancellation;

static jobq_slice encode_cancellation(jobq__txn *txn, const cancellation *progress)
{
    const int64_t numbers[] = {progress->created, progress->added,   progress->position,
                               progress->end,     progress->is_hard, progress->keep_dead_ms};
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__buf_addc(out, JOBQ__TASK_CANCEL_MEMBERS);
    jobq__encode_bytes(out, progress->flow);
    jobq__encode_bytes(out, progress->parent_queue);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        jobq__encode_int(out, numbers[i]);
    return jobq__txn_encoded(txn);
}

static bool decode_cancellation(jobq_slice timer_payload, cancellation *progress)
{
    int64_t *const numbers[] = {&progress->created, &progress->added,   &progress->position,
                                &progress->end,     &progress->is_hard, &progress->keep_dead_ms};
    jobq__decoder in = jobq__decoder_of(timer_payload);

    jobq__decode_byte(&in); /* JOBQ__TASK_CANCEL_MEMBERS */
    progress->flow = jobq__decode_bytes(&in);
    progress->parent_queue = jobq__decode_bytes(&in);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        *numbers[i] = jobq__decode_int_in(&in, 0, INT64_MAX / 2);
    return !in.failed && jobq_id_is_flow(progress->flow.p, progress->flow.n) &&
           progress->created + progress->added > 0 &&
           progress->end - progress->position <= progress->created + progress->added;
}

/* Step 1, in the home queue. */
void jobq__cancel_members_start(jobq__flow_updater *updater, const jobq__flow_summary *summary)
{
    const int64_t finished = jobq__max(summary->done + summary->failed + summary->skipped, 0);
    const cancellation progress = {.flow = summary->id,
                                   .parent_queue = summary->parent.p ? updater->txn->queue
                                                                     : jobq__slice(NULL, 0),
                                   .created = summary->created,
                                   .added = summary->added,
                                   .position = finished,
                                   .end = finished + summary->created + summary->added,
                                   .is_hard = summary->cancels_hard,
                                   .keep_dead_ms = summary->keep_dead_ms};
    jobq__flow_event event = {.type = JOBQ__FLOW_EVENT_CANCEL_MEMBERS,
                              .data = encode_cancellation(updater->txn, &progress)};
    jobq_slice queues = summary->queues;

    if (!jobq__flow_has_active_members(summary))
        return;
    while (jobq__flow_next_queue(&queues, &event.to))
        jobq__updater_route_event(updater, &event);
}

static void continue_at(jobq__txn *txn, const cancellation *progress, int64_t at_ms)
{
    jobq__timer_set(txn,
                    (jobq__timer){at_ms, JOBQ__OWNER_FLOWS, encode_cancellation(txn, progress)});
}

static int64_t current_index(const cancellation *progress)
{
    const int64_t wrapped = progress->position % (progress->created + progress->added);

    if (wrapped < progress->created)
        return wrapped;
    return JOBQ__FIRST_ADDED_INDEX + wrapped - progress->created;
}

/* Cancels the member at progress->position, if this queue has it. Child jobs are kept as dead jobs
 * instead of being deleted, because a retried parent runs them again. */
static void cancel_member(jobq__txn *txn, const cancellation *progress)
{
    char id[JOBQ__MEMBER_ID_SIZE];
    jobq__cancelled_job job;
    int rc;

    jobq__member_id(progress->flow, current_index(progress), txn->queue, id);
    /* This takes effect at once, outside `txn`. If `txn` then fails to save the position, the job
     * is cancelled a second time, which does no harm. */
    rc = jobq__cancel_member(txn->store, txn->queue, jobq__slice_text(id), progress->is_hard,
                             /* may_delete */ !progress->parent_queue.p, progress->keep_dead_ms,
                             &job);
    if (rc >= 0) /* also cancel the member's own child jobs */
        jobq__withdraw_all_calls(txn->store, &job, jobq__slice_text(id), progress->is_hard);

    /* An application's transaction may lock the job for long, so it gets a timer of its own. */
    if (rc == JOBQ_EBUSY) {
        cancellation later = *progress;

        later.end = progress->position + 1;
        continue_at(txn, &later, txn->now_ms + LOCKED_RETRY_MS);
    }
    if (rc == JOBQ_ENOTFOUND || rc == JOBQ_EBUSY)
        jobq__error_clear();
    else
        jobq__txn_fail(txn, rc);
}

/* Only the flow's home knows the answer. In any other queue, this returns false. */
static bool has_resumed_or_ended(jobq__txn *txn, jobq_slice flow)
{
    jobq__flow_summary summary;

    if (!jobq__flow_summary_get(txn, flow, &summary))
        return false;
    return !jobq__flow_is_stopped(&summary) || !jobq__flow_has_active_members(&summary);
}

/* Whether the cancellation can end early, because the flow is running again or has no members left.
 *
 * A queue other than the home normally just tries all ids. For child jobs it must ask the home, or
 * it could cancel the jobs that a retried parent has started again. */
static bool is_obsolete(jobq__txn *txn, const cancellation *progress)
{
    jobq__txn parent_txn;
    bool result;

    if (!progress->parent_queue.p)
        return has_resumed_or_ended(txn, progress->flow);

    jobq__txn_init(&parent_txn, txn->store, progress->parent_queue);
    result = has_resumed_or_ended(&parent_txn, progress->flow);
    jobq__txn_fail(txn, parent_txn.error);
    jobq__txn_free(&parent_txn);
    return result;
}

/* Step 3. `timer_payload` is an encoded `cancellation`. */
void jobq__cancel_members_continue(jobq__flow_updater *updater, jobq_slice timer_payload)
{
    jobq__txn *txn = updater->txn;
    cancellation progress;

    if (!decode_cancellation(timer_payload, &progress) || is_obsolete(txn, &progress))
        return;
    for (; progress.position < progress.end && jobq__updater_has_time(updater); progress.position++)
        cancel_member(txn, &progress);
    if (progress.position < progress.end)
        continue_at(txn, &progress, txn->now_ms);
    else
        jobq__txn_wake_by(txn, txn->now_ms); /* run again, to count the cancelled members */
}
