/* SPDX-License-Identifier: MIT
 *
 * After a lost reply, compares the jobs that this worker knows of with those that the store has
 * reserved for it. Unknown reservations are requeued. A job that is no longer reserved has lost its
 * lease, or its settlement (acknowledgement) was executed after all.
 */
#include "worker/scheduler/reconcile.h"

#include "core/job/settlement.h"
#include "worker/scheduler/control.h"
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

/* Requeues the jobs in scheduler->scratch (the store's list of reservations) that this worker does
 * not know of. Returns 1 if they filled a whole call so that more may remain, otherwise 0 or an
 * error code. A job that another transaction has locked stays reserved, until
 * jobq__reconcile_compare_counts causes another try. */
static int requeue_unknown_jobs(jobq__scheduler *scheduler)
{
    jobq_exchange exchange = {.worker = scheduler->id,
                              .lease_ms = scheduler->settings->lease_ms,
                              .settle = scheduler->settlements->items,
                              .skip_locked = true};
    int rc;

    for (const jobq_record *record = scheduler->scratch.first;
         record && exchange.settle_count < scheduler->settlements->max; record = record->next) {
        if (jobq__jobs_find(scheduler, record->token))
            continue;
        scheduler->settlements->items[exchange.settle_count++] = jobq__settlement_requeue(record);
    }
    if (exchange.settle_count == 0)
        return 0;
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__store_exchange(scheduler->store, &exchange);
    if (rc < 0)
        return jobq__outage_record_failure(scheduler, rc);
    jobq__scheduler_request_fetch(scheduler);
    scheduler->input.hooks.poll = true; /* some of the jobs may be `failed` callbacks */
    jobq__scheduler_count(scheduler, JOBQ__COUNT_REQUEUED, (int64_t)exchange.settle_count);
    return exchange.settle_count == scheduler->settlements->max;
}

/* Handles this worker's jobs that are missing from the store's list in scheduler->scratch. An
 * unfinished one has lost its lease. If a finished one was acknowledged in a call whose reply was
 * lost (maybe_settled), it is reported with an unknown status and freed. */
static void handle_unreserved_jobs(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->jobs->capacity; i++) {
        jobq__inflight *inflight = &scheduler->jobs->entries[i];

        if (inflight->phase == JOBQ__INFLIGHT_FREE || inflight->lost ||
            contains(&scheduler->scratch, inflight->delivery->token))
            continue;
        if (inflight->phase != JOBQ__INFLIGHT_ENDED) {
            /* The application may have completed the job in its own transaction. */
            if (!jobq__jobs_has_done_statement(scheduler, inflight))
                jobq__jobs_lose_lease(scheduler, inflight);
        } else if (inflight->maybe_settled) {
            jobq__arena_reset(&scheduler->arena);
            inflight->status = JOBQ_EUNKNOWN;
            jobq__settlement_complete(scheduler, inflight);
        }
    }
}

void jobq__reconcile_run(jobq__scheduler *scheduler)
{
    int rc;

    jobq__batch_reset(&scheduler->scratch);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__store_list_reserved(scheduler->store, scheduler->id, &scheduler->scratch);
    if (rc < 0) {
        jobq__outage_record_failure(scheduler, rc);
        return;
    }
    rc = requeue_unknown_jobs(scheduler);
    if (rc < 0)
        return;
    handle_unreserved_jobs(scheduler);
    jobq__control_apply_cancellations(scheduler, &scheduler->scratch);
    scheduler->reconcile->needed = rc > 0;
    scheduler->reconcile->count_mismatches = 0;
}

/* Reconciles if the store's job count differs from the local one in two consecutive renewals. */
void jobq__reconcile_compare_counts(jobq__scheduler *scheduler, int64_t reserved)
{
    const size_t local = jobq__jobs_count(scheduler);

    scheduler->reconcile->count_mismatches =
        reserved == (int64_t)local ? 0 : scheduler->reconcile->count_mismatches + 1;
    if (scheduler->reconcile->count_mismatches >= 2)
        scheduler->reconcile->needed = true;
}

/* A fetch that timed out here may still be executed by the store later, even after the
 * reconciliation that followed the timeout. It then reserves jobs that this worker does not know
 * of. So reconcile once more when the worker has no jobs, before it treats the queues as empty. */
void jobq__reconcile_request_if_idle(jobq__scheduler *scheduler)
{
    if (!scheduler->reconcile->when_idle || jobq__jobs_count(scheduler) > 0)
        return;
    scheduler->reconcile->when_idle = false;
    scheduler->reconcile->needed = true;
    jobq__scheduler_request_fetch(scheduler);
}
