/* SPDX-License-Identifier: MIT
 *
 * Keeps this worker from starting the members of a stopped flow
 * (orchestration/flows/start_check.h).
 */
#include "worker/scheduler/members.h"

#include "orchestration/flows/start_check.h"
#include "worker/scheduler/job_table.h"

void jobq__members_check(jobq__scheduler *scheduler, jobq__fetch_batch *fetch)
{
    const jobq_record *record = fetch->batch.first;

    while (record && !record->journaled)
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

    if (record && record->journaled && record->flow_check != JOBQ__FLOW_CHECK_STOPPED)
        jobq__members_check(scheduler, inflight->fetch);
    if (!record || record->flow_check != JOBQ__FLOW_CHECK_STOPPED ||
        jobq__member_may_start(record->flow_check, &delivery->policy, &delivery->counters,
                               &rejection)) {
        jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_STOPPED);
        return;
    }
    inflight->decided = true;
    inflight->disposition = rejection.disposition;
    jobq__jobs_end(scheduler, inflight, rejection.outcome);
}
