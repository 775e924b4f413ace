/* SPDX-License-Identifier: MIT
 *
 * Compares the in-flight jobs with the store's reservations after a call whose effect is unknown.
 * Reservations that never arrived are requeued. Jobs that are no longer reserved are treated as
 * lost, or as having an unknown outcome if their settlement may have been executed.
 */
#include "worker/scheduler/scheduler.h"

jobq__inflight *jobq__scheduler_find(jobq__scheduler *scheduler, jobq_lease_token token)
{
    for (size_t i = 0; i < scheduler->inflight_count; i++)
        if (scheduler->inflights[i].phase != JOBQ__INFLIGHT_FREE &&
            jobq__token_equal(scheduler->inflights[i].delivery->token, token))
            return &scheduler->inflights[i];
    return NULL;
}

static bool contains(const jobq_batch *batch, jobq_lease_token token)
{
    for (const jobq_record *record = batch->first; record; record = record->next)
        if (jobq__token_equal(record->token, token))
            return true;
    return false;
}

/* Requeues reservations that never arrived. Returns 1 if more may remain, 0, or an error code. */
static int requeue_orphans(jobq__scheduler *scheduler)
{
    jobq_exchange x = {.worker = scheduler->id,
                       .lease_ms = scheduler->settings->lease_ms,
                       .settle = scheduler->settlements};
    int rc;

    for (const jobq_record *record = scheduler->scratch.first;
         record && x.settle_count < scheduler->settle_max; record = record->next) {
        if (jobq__scheduler_find(scheduler, record->token))
            continue;
        scheduler->settlements[x.settle_count++] = (jobq_settlement){.token = record->token,
                                                                     .id = record->id,
                                                                     .queue = record->queue,
                                                                     .op = JOBQ_OP_REQUEUE,
                                                                     .counters = record->counters};
    }
    if (x.settle_count == 0)
        return 0;
    jobq__scheduler_extend_watchdog(scheduler, jobq__scheduler_call_budget(scheduler));
    rc = jobq__store_exchange(scheduler->store, &x);
    if (rc < 0)
        return jobq__scheduler_fail(scheduler, rc);
    scheduler->s.woken = scheduler->s.poll_hooks = true;
    jobq__scheduler_count(scheduler, JOBQ__COUNT_REQUEUED, (int64_t)x.settle_count);
    return x.settle_count == scheduler->settle_max;
}

static void forget_missing(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->inflight_count; i++) {
        jobq__inflight *inflight = &scheduler->inflights[i];

        if (inflight->phase == JOBQ__INFLIGHT_FREE || inflight->lost ||
            contains(&scheduler->scratch, inflight->delivery->token))
            continue;
        if (inflight->phase != JOBQ__INFLIGHT_ENDED) {
            if (!jobq__inflight_has_done_statement(scheduler,
                                                   inflight)) /* may be done rather than lost */
                jobq__scheduler_lose(scheduler, inflight);
        } else if (inflight->maybe_settled) {
            jobq__arena_reset(&scheduler->arena);
            inflight->status = JOBQ_EUNKNOWN;
            jobq__delivery_complete(scheduler, inflight);
        }
    }
}

void jobq__scheduler_reconcile(jobq__scheduler *scheduler)
{
    int rc;

    jobq__batch_reset(&scheduler->scratch);
    jobq__scheduler_extend_watchdog(scheduler, jobq__scheduler_call_budget(scheduler));
    rc = jobq__store_list_reserved(scheduler->store, scheduler->id, &scheduler->scratch);
    if (rc < 0) {
        jobq__scheduler_fail(scheduler, rc);
        return;
    }
    rc = requeue_orphans(scheduler);
    if (rc < 0)
        return;
    forget_missing(scheduler);
    jobq__control_apply_cancellations(scheduler, &scheduler->scratch);
    scheduler->needs_reconcile = rc > 0;
    scheduler->count_mismatches = 0;
}

void jobq__scheduler_give_up(jobq__scheduler *scheduler)
{
    jobq__arena_reset(&scheduler->arena);
    while (scheduler->ended.first) {
        jobq__inflight *inflight = scheduler->ended.first;

        inflight->status = inflight->maybe_settled ? JOBQ_EUNKNOWN : JOBQ_ECONNECT;
        jobq__delivery_complete(scheduler, inflight);
    }
}
