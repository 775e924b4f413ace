/* SPDX-License-Identifier: MIT
 *
 * In the dispatcher process: assigns reserved jobs to children, revokes jobs that have not started,
 * and returns prefetched jobs that have waited too long.
 *
 * An exclusive job runs alone in its child; async jobs run concurrently. A concurrency slot is the
 * capacity to run one job, whereas child->slot is the child's shared memory. A write-ahead is a
 * store write that must precede a job's start (write_ahead.h).
 */
#include "worker/scheduler/assign.h"

#include "worker/scheduler/demand.h"
#include "worker/scheduler/encode.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/write_ahead.h"

/* A "draining" child receives no new jobs, so that it becomes empty for an exclusive job. That job
 * may reach the prefetch timeout first and be returned to the store. The child then keeps draining
 * for this long, so that it has room when the job is fetched again. */
enum { DRAIN_MS = 1000 };

static void wake_at(jobq__scheduler *scheduler, int64_t at_ms)
{
    if (scheduler->input.deadlines.children_at_ms == 0 ||
        at_ms < scheduler->input.deadlines.children_at_ms)
        scheduler->input.deadlines.children_at_ms = at_ms;
}

/* ---- assigning ------------------------------------------------------------------------------- */

/* Returns the next delivery number whose entry is free in this child. */
static uint64_t next_number(jobq__scheduler *scheduler, const jobq__child_state *child)
{
    uint64_t number;

    do
        number = (uint64_t)atomic_fetch_add(&scheduler->control_block->next_delivery, 1);
    while (child->by_number[number % JOBQ__SLOT_CAPACITY]);
    return number;
}

/* Returns false if the child's ring or overflow buffer is full. */
static bool send_to_child(jobq__scheduler *scheduler, jobq__child_state *child,
                          jobq__inflight *inflight)
{
    jobq__delivery *delivery = inflight->delivery;

    if (child->assigned.count >= JOBQ__SLOT_CAPACITY)
        return false;
    delivery->number = next_number(scheduler, child);
    delivery->slot = (uint32_t)(child - scheduler->children);
    /* Update the shared-memory delivery table before the ring, so that a replacement dispatcher
     * finds every assigned job. */
    atomic_store(&delivery->state, JOBQ__DELIVERY_ASSIGNED);
    if (!jobq__message_write(scheduler, child, inflight)) {
        atomic_store(&delivery->state, JOBQ__DELIVERY_PREFETCHED);
        return false;
    }
    jobq__jobs_assign(scheduler, inflight);
    if (!child->needs_wakeup)
        jobq__slot_wake(child->slot);
    child->needs_wakeup = true;
    return true;
}

static jobq__child_state *choose_child(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    jobq__child_state *best = NULL;

    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__child_state *child = &scheduler->children[i];

        if (child->accepts_jobs && !child->full &&
            (!best || jobq__demand_load(child) < jobq__demand_load(best)) &&
            jobq__demand_accepts(scheduler, child, inflight))
            best = child;
    }
    return best;
}

/* Ends the job and returns true if its body was lost with a previous dispatcher or does not fit the
 * overflow buffer. */
static bool end_if_undeliverable(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (!inflight->record) {
        jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_UNSTARTED);
        return true;
    }
    if (!jobq__message_is_large(inflight) ||
        inflight->record->body.n <= scheduler->worker->shared.body_buffer_size)
        return false;
    jobq__inflight_set_error_message(inflight,
                                     "the payload is too large to pass to a child process");
    jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_FAILED);
    return true;
}

/* Chooses a child and sends it the job. If the job needs a write-ahead first, or an earlier job for
 * the same child is waiting for one, the job is not sent yet. It only claims a concurrency slot of
 * the child (child->planned) and is sent in a later round. Returns false if no child accepts the
 * job. */
static bool assign(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__child_state *child;

    while ((child = choose_child(scheduler, inflight)) != NULL) {
        if (jobq__write_ahead_request(scheduler, inflight) || child->planned > 0) {
            if (child->planned == 0)
                child->planned_concurrency = inflight->delivery->concurrency;
            child->planned++;
            return true;
        }
        inflight->has_free_slot = false;
        if (send_to_child(scheduler, child, inflight))
            return true;
        child->full = true;
        /* The child has room for a job, so it is about to free its buffers. It does that just after
         * reporting a result and does not wake the dispatcher again, so retry in 1 ms. */
        if (child->assigned.count < jobq__demand_concurrency(child))
            wake_at(scheduler, scheduler->now_ms + 1);
    }
    return false;
}

/* An exclusive job needs an empty child. A child with async jobs might never become empty, so the
 * least loaded one receives no further jobs. */
static void drain_one_child(jobq__scheduler *scheduler)
{
    jobq__child_state *best = NULL;

    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__child_state *child = &scheduler->children[i];

        if (!child->accepts_jobs || jobq__demand_concurrency(child) <= 1)
            continue;
        if (jobq__demand_is_draining(scheduler, child)) {
            best = child;
            break;
        }
        if (!best || child->assigned.count < best->assigned.count)
            best = child;
    }
    scheduler->demand->draining = best;
    scheduler->demand->draining_until_ms = scheduler->now_ms + DRAIN_MS;
}

/* Jobs start in order. The only exception is that async jobs continue in the other children while
 * one child drains for an exclusive job. */
static void assign_prefetched(jobq__scheduler *scheduler)
{
    bool exclusive_waits = false;
    jobq__inflight *next;

    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight; inflight = next) {
        const bool exclusive = inflight->delivery->concurrency <= 1;

        next = inflight->next;
        if (end_if_undeliverable(scheduler, inflight) || (exclusive && exclusive_waits))
            continue;
        if (jobq__write_ahead_is_unsafe(scheduler, inflight)) {
            jobq__jobs_requeue_prefetched(scheduler);
            return;
        }
        if (assign(scheduler, inflight)) {
            if (exclusive)
                scheduler->demand->draining = NULL;
            continue;
        }
        if (!exclusive || scheduler->worker->shared.concurrency <= 1)
            return;
        exclusive_waits = true;
        drain_one_child(scheduler);
    }
}

/* ---- revoking -------------------------------------------------------------------------------- */

void jobq__assign_clear_stale(jobq__scheduler *scheduler, jobq__child_state *child)
{
    jobq__inflight *next;

    for (jobq__inflight *inflight = child->assigned.first; inflight; inflight = next) {
        next = inflight->next;
        if (!jobq__slot_has_delivery(child->slot, inflight->delivery->number) ||
            jobq__slot_delivery_state(child->slot, inflight->delivery->number) == JOBQ__REVOKED)
            jobq__jobs_unassign(scheduler, inflight);
    }
}

static void revoke_newest(jobq__scheduler *scheduler, jobq__child_state *child, size_t max)
{
    jobq__inflight *prev;

    for (jobq__inflight *inflight = child->assigned.last; inflight && max > 0;
         inflight = prev, max--) {
        prev = inflight->prev;
        jobq__jobs_revoke(scheduler, inflight);
    }
}

void jobq__assign_revoke_child(jobq__scheduler *scheduler, jobq__child_state *child)
{
    revoke_newest(scheduler, child, child->assigned.count);
}

void jobq__assign_revoke_all(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->child_count; i++)
        if (scheduler->children[i].assigned.count > 0)
            jobq__assign_revoke_child(scheduler, &scheduler->children[i]);
}

/* ---- balancing and the prefetch timeout ------------------------------------------------------ */

static void revoke_from_blocked_children(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__child_state *child = &scheduler->children[i];

        if (!child->accepts_jobs)
            jobq__assign_revoke_child(scheduler, child);
        else if (jobq__demand_is_slow(scheduler, child))
            revoke_newest(scheduler, child, jobq__demand_queued(child));
    }
}

/* Takes half of the longest backlog for an idle child. Children whose running jobs began less than
 * a millisecond ago are skipped, because such short jobs are not worth moving. */
static void rebalance_to_idle_child(jobq__scheduler *scheduler)
{
    jobq__child_state *from = NULL;

    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__child_state *child = &scheduler->children[i];

        if (child->running_ms > 0 &&
            (!from || jobq__demand_queued(child) > jobq__demand_queued(from)))
            from = child;
    }
    if (from)
        revoke_newest(scheduler, from, (jobq__demand_queued(from) + 1) / 2);
}

typedef struct {
    int64_t oldest_ms; /* when the oldest job was fetched; 0 if there are no jobs */
    size_t bytes;
} prefetched_jobs;

static void add_prefetched(prefetched_jobs *jobs, const jobq__inflight *inflight)
{
    if (jobs->oldest_ms == 0 || inflight->delivery->delivered_mono_ms < jobs->oldest_ms)
        jobs->oldest_ms = inflight->delivery->delivered_mono_ms;
    if (inflight->record)
        jobs->bytes += inflight->record->header.n + inflight->record->body.n;
}

/* Covers the jobs that have no concurrency slot, whether they wait here or in a child. */
static prefetched_jobs measure_prefetched(const jobq__scheduler *scheduler)
{
    prefetched_jobs jobs = {0};
    const jobq__inflight *inflight;

    for (inflight = scheduler->jobs->prefetched.first; inflight; inflight = inflight->next)
        if (!inflight->has_free_slot)
            add_prefetched(&jobs, inflight);
    for (size_t i = 0; i < scheduler->child_count; i++) {
        inflight = scheduler->children[i].assigned.last;
        for (size_t n = jobq__demand_queued(&scheduler->children[i]); n > 0;
             n--, inflight = inflight->prev)
            add_prefetched(&jobs, inflight);
    }
    return jobs;
}

/* Gives all jobs that have no concurrency slot back to the store, not only those that have timed
 * out. A younger job that stayed here would overtake the older ones. */
static void return_prefetched(jobq__scheduler *scheduler)
{
    jobq__inflight *next;

    for (size_t i = 0; i < scheduler->child_count; i++)
        revoke_newest(scheduler, &scheduler->children[i],
                      jobq__demand_queued(&scheduler->children[i]));
    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight; inflight = next) {
        next = inflight->next;
        if (!inflight->has_free_slot)
            jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_UNSTARTED);
    }
    scheduler->demand->prefetched_bytes = 0;
    scheduler->demand->yield_until_ms =
        scheduler->now_ms + jobq__prefetch_window_ms(&scheduler->prefetch);
    jobq__prefetch_reset(&scheduler->prefetch);
}

static void enforce_prefetch_timeout(jobq__scheduler *scheduler)
{
    const prefetched_jobs jobs = measure_prefetched(scheduler);
    const int64_t deadline_ms = jobs.oldest_ms + jobq__prefetch_timeout_ms(&scheduler->prefetch);

    scheduler->demand->prefetched_bytes = jobs.bytes;
    if (jobs.oldest_ms == 0)
        return;
    if (scheduler->now_ms >= deadline_ms)
        return_prefetched(scheduler);
    else
        wake_at(scheduler, deadline_ms);
}

void jobq__assign_jobs(jobq__scheduler *scheduler)
{
    revoke_from_blocked_children(scheduler);
    if (scheduler->jobs->prefetched.count == 0 && scheduler->input.fetch.idle_children > 0)
        rebalance_to_idle_child(scheduler);

    assign_prefetched(scheduler);
    for (size_t i = 0; i < scheduler->child_count; i++)
        if (scheduler->children[i].needs_wakeup)
            jobq__slot_wake(scheduler->children[i].slot);

    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        if (!inflight->has_free_slot)
            jobq__jobs_unmark_running(scheduler, inflight);
    enforce_prefetch_timeout(scheduler);
}
