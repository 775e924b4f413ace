/* SPDX-License-Identifier: MIT
 *
 * Removes the waiting members of a stopped flow, and asks the running ones to stop. No member can
 * start meanwhile (start_check.h). The flow keeps no list of its jobs, so each of its queues
 * runs a sweep, which derives the id of every member and cancels the job if the queue has it. A
 * sweep is stored in a timer, and continues in each round of the coordinator until it is complete.
 */
#include "orchestration/flows/sweep.h"

#include <jobqueue/sys/array.h>

#include "orchestration/cancel.h"
#include "orchestration/flows/parent.h"
#include "util/error.h"

enum { LOCKED_RETRY_MS = 1000 };

typedef struct {
    jobq_slice flow;
    jobq_slice parent_queue; /* absent unless the members are the children of a call */
    int64_t created, added;  /* as in the summary */
    int64_t position, end;   /* modulo the number of members */
    int64_t is_hard, keep_dead_ms;
} sweep;

static jobq_slice encode_sweep(jobq__txn *txn, const sweep *s)
{
    const int64_t numbers[] = {s->created, s->added,   s->position,
                               s->end,     s->is_hard, s->keep_dead_ms};
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__buf_addc(out, JOBQ__TASK_SWEEP);
    jobq__encode_bytes(out, s->flow);
    jobq__encode_bytes(out, s->parent_queue);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        jobq__encode_int(out, numbers[i]);
    return jobq__txn_encoded(txn);
}

static bool decode_sweep(jobq_slice subject, sweep *s)
{
    int64_t *const numbers[] = {&s->created, &s->added,   &s->position,
                                &s->end,     &s->is_hard, &s->keep_dead_ms};
    jobq__decoder in = jobq__decoder_of(subject);

    jobq__decode_byte(&in); /* JOBQ__TASK_SWEEP */
    s->flow = jobq__decode_bytes(&in);
    s->parent_queue = jobq__decode_bytes(&in);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        *numbers[i] = jobq__decode_int_in(&in, 0, INT64_MAX / 2);
    return !in.failed && jobq_id_is_flow(s->flow.p, s->flow.n) && s->created + s->added > 0 &&
           s->end - s->position <= s->created + s->added;
}

void jobq__sweeps_start(jobq__flow_pass *pass, const jobq__flow_summary *summary)
{
    /* Members run roughly in order, so the sweep begins with those that are about to start. */
    const int64_t sum = summary->done + summary->failed + summary->skipped;
    const int64_t finished = sum > 0 ? sum : 0;
    const sweep s = {.flow = summary->id,
                     .parent_queue = summary->parent.p ? pass->txn->queue : jobq__slice(NULL, 0),
                     .created = summary->created,
                     .added = summary->added,
                     .position = finished,
                     .end = finished + summary->created + summary->added,
                     .is_hard = summary->cancels_hard,
                     .keep_dead_ms = summary->keep_dead_ms};
    jobq__flow_event event = {.type = JOBQ__FLOW_EVENT_SWEEP, .data = encode_sweep(pass->txn, &s)};
    jobq_slice queues = summary->queues;

    while (jobq__flow_has_active_members(summary) && jobq__flow_next_queue(&queues, &event.to))
        jobq__pass_send(pass, &event);
}

static void cancel_member(jobq__txn *txn, const sweep *s)
{
    const int64_t n = s->position % (s->created + s->added);
    char id[JOBQ__MEMBER_ID_SIZE];
    jobq__cancelled_job job;
    int rc;

    jobq__member_id(s->flow, n < s->created ? n : JOBQ__FIRST_ADDED_INDEX + n - s->created,
                    txn->queue, id);
    /* This is not part of the commit, but repeating it after a lost commit does no harm. */
    rc = jobq__cancel_member(txn->store, txn->queue, jobq__slice_text(id), s->is_hard,
                             /* may_delete */ !s->parent_queue.p, s->keep_dead_ms, &job);
    if (rc >= 0)
        jobq__calls_withdraw(txn->store, &job, jobq__slice_text(id), s->is_hard);
    if (rc == JOBQ_EBUSY) { /* an application's transaction may hold the lock for any time */
        sweep later = *s;

        later.end = s->position + 1;
        jobq__timer_set(txn, (jobq__timer){txn->now_ms + LOCKED_RETRY_MS, JOBQ__OWNER_FLOWS,
                                           encode_sweep(txn, &later)});
    }
    if (rc == JOBQ_ENOTFOUND || rc == JOBQ_EBUSY)
        jobq__error_clear();
    else
        jobq__txn_fail(txn, rc);
}

/* Only the home queue has the summary. Other queues read it if a parent can reopen the flow. */
static bool is_obsolete(jobq__txn *txn, const sweep *s)
{
    jobq__flow_summary summary;
    jobq__txn home;
    bool result;

    jobq__txn_init(&home, txn->store, s->parent_queue);
    result = jobq__flow_summary_get(s->parent_queue.p ? &home : txn, s->flow, &summary) &&
             (!jobq__flow_is_stopped(&summary) || !jobq__flow_has_active_members(&summary));
    jobq__txn_fail(txn, home.error);
    jobq__txn_free(&home);
    return result;
}

void jobq__sweep_continue(jobq__flow_pass *pass, jobq_slice subject)
{
    jobq__txn *txn = pass->txn;
    sweep s;

    if (!decode_sweep(subject, &s) || is_obsolete(txn, &s))
        return;
    for (; s.position < s.end && jobq__pass_has_time(pass); s.position++)
        cancel_member(txn, &s);
    if (s.position < s.end)
        jobq__timer_set(txn, (jobq__timer){txn->now_ms, JOBQ__OWNER_FLOWS, encode_sweep(txn, &s)});
    else
        jobq__txn_wake_by(txn, txn->now_ms); /* the journal now has entries for the members */
}
