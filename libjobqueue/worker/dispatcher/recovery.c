/* SPDX-License-Identifier: MIT
 *
 * The children keep running when a dispatcher dies. Its inflights are lost, but the deliveries and
 * the unstored results are in shared memory, and the next dispatcher rebuilds the rest from them.
 */
#include "worker/dispatcher/results.h"
#include "worker/scheduler/assign.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/reconcile.h"

static void restore_assignment(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__delivery *delivery = inflight->delivery;
    jobq__child_state *child = &scheduler->children[delivery->slot % scheduler->child_count];

    inflight->phase = JOBQ__INFLIGHT_ASSIGNED;
    inflight->is_in_running_list = true; /* assume that its start was reported to the store */
    if (jobq__slot_has_delivery(child->slot, delivery->number))
        child->by_number[delivery->number % JOBQ__SLOT_CAPACITY] = inflight;
    jobq__inflight_list_append(&child->assigned, inflight);
    scheduler->jobs->assigned_count++;
}

/* The job's body was lost with the previous dispatcher, so the caller requeues the job unless it
 * has started. */
static void recover_job(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    uint32_t state = atomic_load(&inflight->delivery->state);

    if (state == JOBQ__DELIVERY_NONE)
        return;
    jobq__inflight_list_remove(&scheduler->jobs->unused, inflight);
    scheduler->jobs->hook_count += inflight->delivery->is_hook_job;
    scheduler->input.hooks.unfinished += inflight->delivery->is_hook_job;
    inflight->delay_ms = inflight->ran_us = -1; /* no delay requested, and not known to have run */
    inflight->maybe_settled = true; /* the previous dispatcher may have sent its outcome */
    if (state == JOBQ__DELIVERY_ASSIGNED) {
        restore_assignment(scheduler, inflight);
        return;
    }
    inflight->phase = JOBQ__INFLIGHT_PREFETCHED;
    jobq__inflight_list_append(&scheduler->jobs->prefetched, inflight);
    /* A postponed job's outcome has survived, while its error and result are lost. */
    if (state == JOBQ__DELIVERY_POSTPONED) {
        inflight->is_in_running_list = true;
        inflight->delay_ms = inflight->delivery->postponed.delay_ms;
        inflight->ran_us = inflight->delivery->postponed.ran_us;
        inflight->has_done_statement = inflight->delivery->postponed.has_done_statement;
        jobq__jobs_end(scheduler, inflight, inflight->delivery->postponed.outcome);
    }
}

void jobq__results_recover(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->jobs->capacity; i++)
        recover_job(scheduler, &scheduler->jobs->entries[i]);
    jobq__results_read(scheduler);
    jobq__assign_revoke_all(scheduler);
    for (size_t i = 0; i < scheduler->child_count; i++)
        jobq__assign_clear_stale(scheduler, &scheduler->children[i]);
    jobq__jobs_requeue_prefetched(scheduler);
    jobq__hooks_recover(scheduler);
    scheduler->reconcile->needed = true;
}
