/* SPDX-License-Identifier: MIT */
#include "worker/engine/control/cancellation.h"

#include "orchestration/flows/start_check.h"
#include "worker/engine/jobs/job_table.h"

/* ---- members of stopped flows ---------------------------------------------------------------- */

/* Members may already be in their queues when their flow is cancelled or stopped by a failure. The
 * worker therefore reads the flow after it has fetched a member, and again when a fetched member is
 * cancelled. */

/* Every member is journaled. Testing this flag saves decoding the headers of ordinary jobs. */
static bool may_be_member(const jobq_record *record)
{
    return record->journaled;
}

static bool is_flow_stopped(const jobq_record *record)
{
    return record->flow_check == JOBQ__FLOW_CHECK_STOPPED;
}

/* A fetch without members causes no store call. */
void jobq__cancellation_check_flows(jobq__engine *engine, jobq__fetch_batch *fetch)
{
    const jobq_record *record = fetch->batch.first;

    while (record && !may_be_member(record))
        record = record->next;
    if (!record)
        return;

    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    if (jobq__members_check_flows(engine->store, &fetch->batch) < 0 &&
        jobq__engine_should_log(engine, "flow", record->queue))
        jobq__logger_error(engine->logger,
                           "cannot read the state of a flow, so its members are postponed: %s",
                           jobq_error_message(jobq_error_last()));
}

/* Ends a job that was cancelled before it started. If its whole flow has stopped and the job was
 * never attempted, it is recorded as skipped. */
static void end_cancelled(jobq__engine *engine, jobq__inflight *inflight)
{
    const jobq_record *record = inflight->record;
    const jobq__delivery *delivery = inflight->delivery;
    jobq__start_rejection rejection;

    /* The job may have been cancelled because its flow has stopped since the fetch. */
    if (record && may_be_member(record) && !is_flow_stopped(record))
        jobq__cancellation_check_flows(engine, inflight->fetch);

    if (record && is_flow_stopped(record) &&
        !jobq__member_may_start(record->flow_check, &delivery->policy, &delivery->counters,
                                &rejection)) {
        /* `rejection` says whether the job is skipped or dead. */
        inflight->decided = true;
        inflight->disposition = rejection.disposition;
        jobq__jobs_end(engine, inflight, rejection.outcome);
    } else {
        /* The retry policy will see the cancel request and make the job dead. */
        jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_STOPPED);
    }
}

/* ---- cancel requests ------------------------------------------------------------------------- */

/* A job that has started is marked in the slot, where its handler can notice the request. For a
 * hard cancel, the master also interrupts the handler (master/timeout.c). */
static void cancel_assigned(jobq__engine *engine, jobq__inflight *inflight)
{
    const uint64_t number = inflight->delivery->number;
    jobq__slot *slot = engine->children ? engine->children[inflight->delivery->slot].slot : NULL;

    if (!slot)
        return; /* the handler runs in this process, and reads inflight->cancel */
    if (jobq__slot_revoke(slot, number)) {
        end_cancelled(engine, inflight);
        return;
    }
    jobq__slot_mark(slot, number, JOBQ__MARK_CANCELLED);
    if (inflight->cancel != JOBQ_CANCEL_HARD || inflight->delivery->policy.threaded)
        return;
    jobq__slot_mark(slot, number, JOBQ__MARK_HARD_CANCEL);
    jobq__wake_master(&engine->worker->shared);
}

/* `cancel` is a JOBQ_CANCEL_* level, ordered NONE < SOFT < HARD. Only a higher level than before
 * has an effect. A job that awaits_exit has already finished. */
static void cancel_job(jobq__engine *engine, jobq__inflight *inflight, uint8_t cancel)
{
    if (cancel <= inflight->cancel)
        return;
    inflight->cancel = cancel;
    if (inflight->phase == JOBQ__INFLIGHT_PREFETCHED)
        end_cancelled(engine, inflight);
    else if (inflight->phase == JOBQ__INFLIGHT_ASSIGNED && !inflight->awaits_exit)
        cancel_assigned(engine, inflight);
}

void jobq__cancellation_apply(jobq__engine *engine, const jobq_batch *reserved)
{
    for (const jobq_record *record = reserved->first; record; record = record->next) {
        jobq__inflight *inflight = record->cancel ? jobq__jobs_find(engine, record->token) : NULL;

        if (inflight)
            cancel_job(engine, inflight, record->cancel);
    }
}
