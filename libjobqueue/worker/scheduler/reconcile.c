/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/reconcile.h"

#include "core/retry/settlement.h"
#include "worker/scheduler/cancellation.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/settlement.h"

static bool contains(const jobq_batch *batch, jobq_lease_token token)
{
    for (const jobq_record *record = batch->first; record; record = record->next)
        if (jobq__token_equal(record->token, token))
            return true;
    return false;
}

/* Requeues the `reserved` jobs that this worker does not know of, as many as fit into one store
 * call. Returns their number, or an error code.
 *
 * The store skips a job whose row another transaction has locked. jobq__reconcile_compare_counts
 * later notices the extra reservation, and requests another reconciliation. */
static int requeue_unknown_jobs(jobq__scheduler *scheduler, const jobq_batch *reserved)
{
    jobq_exchange exchange = {.worker = scheduler->id,
                              .lease_ms = scheduler->settings->lease_ms,
                              .settle = scheduler->settlements->items,
                              .skip_locked = true};
    int rc;

    for (const jobq_record *record = reserved->first;
         record && exchange.settle_count < scheduler->settlements->max; record = record->next) {
        if (jobq__jobs_find(scheduler, record->token))
            continue;
        exchange.settle[exchange.settle_count++] = jobq__settlement_requeue(record);
    }
    if (exchange.settle_count == 0)
        return 0;
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__store_exchange(scheduler->store, &exchange);
    if (rc < 0)
        return jobq__outage_record_failure(scheduler, rc);

    jobq__scheduler_request_fetch(scheduler);
    scheduler->input.hooks.should_fetch = true;
    jobq__scheduler_count(scheduler, JOBQ__COUNT_REQUEUED, (int64_t)exchange.settle_count);
    return (int)exchange.settle_count;
}

static void handle_unreserved_jobs(jobq__scheduler *scheduler, const jobq_batch *reserved)
{
    for (size_t i = 0; i < scheduler->jobs->capacity; i++) {
        jobq__inflight *inflight = &scheduler->jobs->entries[i];

        if (inflight->phase == JOBQ__INFLIGHT_FREE || inflight->lost ||
            contains(reserved, inflight->delivery->token))
            continue;
        if (inflight->phase != JOBQ__INFLIGHT_ENDED) {
            /* A job with a done statement is expected to vanish while it runs. */
            if (!jobq__jobs_has_done_statement(scheduler, inflight))
                jobq__jobs_lose_lease(scheduler, inflight);
        } else if (inflight->maybe_settled) { /* its acknowledgement got no reply */
            jobq__arena_reset(&scheduler->arena);
            inflight->status = JOBQ_EUNKNOWN;
            jobq__settlement_complete(scheduler, inflight);
        }
    }
}

void jobq__reconcile_run(jobq__scheduler *scheduler)
{
    jobq_batch *reserved = &scheduler->scratch;
    int rc, requeued;

    jobq__batch_reset(reserved);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__store_list_reserved(scheduler->store, scheduler->id, reserved);
    if (rc < 0) {
        jobq__outage_record_failure(scheduler, rc);
        return;
    }

    requeued = requeue_unknown_jobs(scheduler, reserved);
    if (requeued < 0)
        return;
    handle_unreserved_jobs(scheduler, reserved);
    /* The store's list also shows which jobs have a cancel request. */
    jobq__cancellation_apply(scheduler, reserved);

    /* If the requeued jobs have filled a whole call, more may remain. */
    scheduler->reconcile->needed = requeued > 0 && (size_t)requeued == scheduler->settlements->max;
    scheduler->reconcile->count_mismatches = 0;
}

void jobq__reconcile_compare_counts(jobq__scheduler *scheduler, int64_t reserved)
{
    const size_t local = jobq__jobs_count(scheduler);

    scheduler->reconcile->count_mismatches =
        reserved == (int64_t)local ? 0 : scheduler->reconcile->count_mismatches + 1;
    if (scheduler->reconcile->count_mismatches >= 2)
        scheduler->reconcile->needed = true;
}

void jobq__reconcile_request_if_idle(jobq__scheduler *scheduler)
{
    if (!scheduler->reconcile->needed_when_idle || jobq__jobs_count(scheduler) > 0)
        return;
    scheduler->reconcile->needed_when_idle = false;
    scheduler->reconcile->needed = true;
    jobq__scheduler_request_fetch(scheduler);
}
