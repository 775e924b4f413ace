/* SPDX-License-Identifier: MIT */
#include "worker/engine/settle/reconcile.h"

#include "config/settings.h"
#include "core/retry/settlement.h"
#include "worker/engine/control/cancellation.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/outage.h"
#include "worker/engine/settle/settlement.h"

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
static int requeue_unknown_jobs(jobq__engine *engine, const jobq_batch *reserved)
{
    jobq_exchange exchange = {.worker = engine->id,
                              .lease_ms = engine->settings->lease_ms,
                              .settle = engine->settlements->items,
                              .skip_locked = true};
    int rc;

    for (const jobq_record *record = reserved->first;
         record && exchange.settle_count < engine->settlements->max; record = record->next) {
        if (jobq__jobs_find(engine, record->token))
            continue;
        exchange.settle[exchange.settle_count++] = jobq__settlement_requeue(record);
    }
    if (exchange.settle_count == 0)
        return 0;
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__store_exchange(engine->store, &exchange);
    if (rc < 0)
        return jobq__outage_record_failure(engine, rc);

    jobq__engine_request_fetch(engine);
    engine->input.hooks.should_fetch = true;
    jobq__engine_count(engine, JOBQ__COUNT_REQUEUED, (int64_t)exchange.settle_count);
    return (int)exchange.settle_count;
}

static void handle_unreserved_jobs(jobq__engine *engine, const jobq_batch *reserved)
{
    for (size_t i = 0; i < engine->jobs->capacity; i++) {
        jobq__inflight *inflight = &engine->jobs->entries[i];

        if (inflight->phase == JOBQ__INFLIGHT_FREE || inflight->lost ||
            contains(reserved, inflight->delivery->token))
            continue;
        if (inflight->phase != JOBQ__INFLIGHT_ENDED) {
            /* A job with a done statement is expected to vanish while it runs. */
            if (!jobq__jobs_has_done_statement(engine, inflight))
                jobq__jobs_lose_lease(engine, inflight);
        } else if (inflight->maybe_settled) { /* its acknowledgement got no reply */
            jobq__arena_reset(&engine->arena);
            inflight->status = JOBQ_EUNKNOWN;
            jobq__settlement_complete(engine, inflight);
        }
    }
}

void jobq__reconcile_run(jobq__engine *engine)
{
    jobq_batch *reserved = &engine->scratch;
    int rc, requeued;

    jobq__batch_reset(reserved);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__store_list_reserved(engine->store, engine->id, reserved);
    if (rc < 0) {
        jobq__outage_record_failure(engine, rc);
        return;
    }

    requeued = requeue_unknown_jobs(engine, reserved);
    if (requeued < 0)
        return;
    handle_unreserved_jobs(engine, reserved);
    /* The store's list also shows which jobs have a cancel request. */
    jobq__cancellation_apply(engine, reserved);

    /* If the requeued jobs have filled a whole call, more may remain. */
    engine->reconcile->needed = requeued > 0 && (size_t)requeued == engine->settlements->max;
    engine->reconcile->count_mismatches = 0;
}

void jobq__reconcile_compare_counts(jobq__engine *engine, int64_t reserved)
{
    const size_t local = jobq__jobs_count(engine);

    engine->reconcile->count_mismatches =
        reserved == (int64_t)local ? 0 : engine->reconcile->count_mismatches + 1;
    if (engine->reconcile->count_mismatches >= 2)
        engine->reconcile->needed = true;
}

void jobq__reconcile_request_if_idle(jobq__engine *engine)
{
    if (!engine->reconcile->needed_when_idle || jobq__jobs_count(engine) > 0)
        return;
    engine->reconcile->needed_when_idle = false;
    engine->reconcile->needed = true;
    jobq__engine_request_fetch(engine);
}
