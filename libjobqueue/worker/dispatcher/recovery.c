/* SPDX-License-Identifier: MIT
 *
 * Lets a new dispatcher take over the jobs of one that has died. The dispatcher is the process that
 * fetches jobs for a pool's children and stores their outcomes. The children keep running without
 * it.
 *
 * Its record of each reserved job (an `inflight`) was lost, except for inflight->delivery, which is
 * in shared memory (ipc/delivery.h). The children's results also stay in shared memory until they
 * are stored. This file rebuilds the records from those two sources.
 */
#include "worker/dispatcher/results.h"
#include "worker/scheduler/assign.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/reconcile.h"

/* Records that the job is in the child to which the previous dispatcher sent it. */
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

/* Rebuilds an inflight from the delivery that the previous dispatcher left in shared memory. The
 * job's body was lost with that process, so the caller requeues the job unless it has started. */
static void recover_job(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    uint32_t state = atomic_load(&inflight->delivery->state);

    if (state == JOBQ__DELIVERY_NONE)
        return;
    jobq__inflight_list_remove(&scheduler->jobs->unused, inflight);
    /* Hook jobs are the internal jobs that run `failed` callbacks. */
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
    /* A postponed job had finished, but a lock in the store kept its outcome from being written.
     * The outcome has survived, while the error and the result are lost. jobq__jobs_end moves the
     * job from the prefetched list to the ended one. */
    if (state == JOBQ__DELIVERY_POSTPONED) {
        inflight->is_in_running_list = true;
        inflight->delay_ms = inflight->delivery->postponed.delay_ms;
        inflight->ran_us = inflight->delivery->postponed.ran_us;
        inflight->has_done_statement = inflight->delivery->postponed.has_done_statement;
        jobq__jobs_end(scheduler, inflight, inflight->delivery->postponed.outcome);
    }
}

/* Takes over from a dispatcher that died. Finished jobs are ended, running jobs continue, and jobs
 * that have not started are taken back from the children and returned to the store. */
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
    scheduler->reconcile->needed = true; /* compare these jobs with the store's reservations */
}
