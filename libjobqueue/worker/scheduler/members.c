/* SPDX-License-Identifier: MIT
 *
 * Members may already be in their queues when their flow is cancelled or stopped by a failure. The
 * worker therefore reads the flow after it has fetched a member, and again when a fetched member is
 * cancelled.
 */
#include "worker/scheduler/members.h"

#include "orchestration/flows/start_check.h"
#include "worker/scheduler/job_table.h"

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
void jobq__members_check_fetched(jobq__scheduler *scheduler, jobq__fetch_batch *fetch)
{
    const jobq_record *record = fetch->batch.first;

    while (record && !may_be_member(record))
        record = record->next;
    if (!record)
        return;

    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (jobq__members_check_flows(scheduler->store, &fetch->batch) < 0 &&
        jobq__scheduler_should_log(scheduler, "flow", record->queue))
        jobq__logger_error(scheduler->logger,
                           "cannot read the state of a flow, so its members are postponed: %s",
                           jobq_error_message(jobq_error_last()));
}

void jobq__members_end_cancelled(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    const jobq_record *record = inflight->record;
    const jobq__delivery *delivery = inflight->delivery;
    jobq__start_rejection rejection;

    /* The job may have been cancelled because its flow has stopped since the fetch. */
    if (record && may_be_member(record) && !is_flow_stopped(record))
        jobq__members_check_fetched(scheduler, inflight->fetch);

    if (record && is_flow_stopped(record) &&
        !jobq__member_may_start(record->flow_check, &delivery->policy, &delivery->counters,
                                &rejection)) {
        /* `rejection` says whether the job is skipped or dead. */
        inflight->decided = true;
        inflight->disposition = rejection.disposition;
        jobq__jobs_end(scheduler, inflight, rejection.outcome);
    } else {
        /* The retry policy will see the cancel request and make the job dead. */
        jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_STOPPED);
    }
}
