/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/cancellation.h"

#include "worker/scheduler/job_table.h"
#include "worker/scheduler/members.h"

/* A job that has started is marked in the slot, where its handler can notice the request. For a
 * hard cancel, the master also interrupts the handler (master/timeout.c). */
static void cancel_assigned(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    const uint64_t number = inflight->delivery->number;
    jobq__slot *slot =
        scheduler->children ? scheduler->children[inflight->delivery->slot].slot : NULL;

    if (!slot)
        return; /* the handler runs in this process, and reads inflight->cancel */
    if (jobq__slot_revoke(slot, number)) {
        jobq__members_end_cancelled(scheduler, inflight);
        return;
    }
    jobq__slot_mark(slot, number, JOBQ__MARK_CANCELLED);
    if (inflight->cancel != JOBQ_CANCEL_HARD || inflight->delivery->policy.threaded)
        return;
    jobq__slot_mark(slot, number, JOBQ__MARK_HARD_CANCEL);
    jobq__wake_master(&scheduler->worker->shared);
}

/* `cancel` is a JOBQ_CANCEL_* level, ordered NONE < SOFT < HARD. Only a higher level than before
 * has an effect. A job that awaits_exit has already finished. */
static void cancel_job(jobq__scheduler *scheduler, jobq__inflight *inflight, uint8_t cancel)
{
    if (cancel <= inflight->cancel)
        return;
    inflight->cancel = cancel;
    if (inflight->phase == JOBQ__INFLIGHT_PREFETCHED)
        jobq__members_end_cancelled(scheduler, inflight);
    else if (inflight->phase == JOBQ__INFLIGHT_ASSIGNED && !inflight->awaits_exit)
        cancel_assigned(scheduler, inflight);
}

void jobq__cancellation_apply(jobq__scheduler *scheduler, const jobq_batch *reserved)
{
    for (const jobq_record *record = reserved->first; record; record = record->next) {
        jobq__inflight *inflight =
            record->cancel ? jobq__jobs_find(scheduler, record->token) : NULL;

        if (inflight)
            cancel_job(scheduler, inflight, record->cancel);
    }
}
