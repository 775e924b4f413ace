/* SPDX-License-Identifier: MIT
 *
 * Keeps this worker from starting jobs whose flow (a chain, batch or graph of jobs) has been
 * cancelled or stopped by a failure. The jobs of a flow are called its members.
 *
 * Members may already be in their queues when the flow stops. The worker therefore reads the state
 * of the flow after it has fetched a member (exchange.c), and again when a fetched member is
 * cancelled (control.h). orchestration/flows/start_check.h does the reading, and decides what
 * becomes of the job.
 */
#include "worker/scheduler/members.h"

#include "orchestration/flows/start_check.h"
#include "worker/scheduler/job_table.h"

/* Every member is `journaled`: the store logs its outcome, so that its flow can advance. Testing
 * this flag saves decoding the headers of ordinary jobs. */
static bool may_be_member(const jobq_record *record)
{
    return record->journaled;
}

static bool is_flow_stopped(const jobq_record *record)
{
    return record->flow_check == JOBQ__FLOW_CHECK_STOPPED;
}

/* Reads the flows of the fetched members, and notes in each member's `flow_check` whether it may
 * start. A fetch without members causes no store call. */
void jobq__members_check_fetched(jobq__scheduler *scheduler, jobq__fetch_batch *fetch)
{
    const jobq_record *record = fetch->batch.first;

    while (record && !may_be_member(record))
        record = record->next;
    if (!record)
        return;

    /* The store call may be slow, and this process must not be killed as hung meanwhile. */
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (jobq__members_check_flows(scheduler->store, &fetch->batch) < 0 &&
        jobq__scheduler_should_log(scheduler, "flow", record->queue))
        jobq__logger_error(scheduler->logger,
                           "cannot read the state of a flow, so its members are postponed: %s",
                           jobq_error_message(jobq_error_last()));
}

/* Ends any job that was cancelled after this worker fetched it, but before it started.
 *
 * Normally such a job becomes dead, with the reason "cancelled". But if a whole batch is cancelled,
 * its members that were never attempted are dropped and counted as skipped. This function must
 * therefore find out whether the job's flow has stopped. */
void jobq__members_end_cancelled(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    /* The record is NULL if this process has taken the job over from one that crashed. */
    const jobq_record *record = inflight->record;
    const jobq__delivery *delivery = inflight->delivery; /* has its retry settings and counters */
    jobq__start_rejection rejection;

    /* The job may have been cancelled because its flow has stopped since the fetch. */
    if (record && may_be_member(record) && !is_flow_stopped(record))
        jobq__members_check_fetched(scheduler, inflight->fetch);

    if (record && is_flow_stopped(record) &&
        !jobq__member_may_start(record->flow_check, &delivery->policy, &delivery->counters,
                                &rejection)) {
        /* The flow has stopped. `rejection` says whether the job is skipped or dead, and `decided`
         * keeps the retry policy from changing that. */
        inflight->decided = true;
        inflight->disposition = rejection.disposition;
        jobq__jobs_end(scheduler, inflight, rejection.outcome);
    } else {
        /* The retry policy will see the cancel request and make the job dead. */
        jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_STOPPED);
    }
}
