/* SPDX-License-Identifier: MIT
 *
 * Passes fetched jobs to the child processes. The dispatcher (the process that fetches jobs) calls
 * jobq__assign_jobs in each iteration of its loop. That takes unstarted jobs back from slow
 * children ("revokes" them), sends the waiting jobs to the least loaded children, and returns jobs
 * that have waited too long to the store.
 *
 * Terms:
 * - An exclusive job runs alone in its child, whereas async jobs run concurrently.
 * - child->slot is the child's shared memory. It has a ring buffer for jobs, and an overflow buffer
 *   for one large payload.
 * - A write-ahead is a store write that must precede a job's start (write_ahead.h).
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

static void check_children_by(jobq__scheduler *scheduler, int64_t at_ms)
{
    if (scheduler->input.deadlines.children_at_ms == 0 ||
        at_ms < scheduler->input.deadlines.children_at_ms)
        scheduler->input.deadlines.children_at_ms = at_ms;
}

/* ---- assigning ------------------------------------------------------------------------------- */

/* Returns a new delivery number, by which the dispatcher and the child refer to a job. It also
 * indexes the child's table of jobs, so numbers whose entry is in use are skipped. */
static uint64_t take_delivery_number(jobq__scheduler *scheduler, const jobq__child_state *child)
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
    delivery->number = take_delivery_number(scheduler, child);
    delivery->slot = (uint32_t)(child - scheduler->children);
    /* Update the shared-memory delivery table before the ring, so that a replacement dispatcher
     * finds every assigned job. */
    atomic_store(&delivery->state, JOBQ__DELIVERY_ASSIGNED);
    if (!jobq__message_write(scheduler, child, inflight)) {
        atomic_store(&delivery->state, JOBQ__DELIVERY_PREFETCHED);
        return false;
    }
    jobq__jobs_assign(scheduler, inflight);
    /* Wake the child for its first job, so that it starts at once. For all further jobs,
     * jobq__assign_jobs wakes it once more at the end. */
    if (!child->needs_wakeup)
        jobq__slot_wake(child->slot);
    child->needs_wakeup = true;
    return true;
}

/* Returns the least loaded child that can take the job, or NULL. */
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
 * the same child is waiting for one, the child only keeps room for it (child->planned), and the job
 * is sent in a later iteration. Returns false if no child accepts the job. */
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
        /* jobq__write_ahead_request has set this flag, but the job does not have to wait. */
        inflight->has_room_in_child = false;
        if (send_to_child(scheduler, child, inflight))
            return true;
        child->full = true;
        /* The child has room for a job, so it is about to free its buffers. It does that just after
         * reporting a result and does not wake the dispatcher again, so retry in 1 ms. */
        if (child->assigned.count < jobq__demand_concurrency(child))
            check_children_by(scheduler, scheduler->now_ms + 1);
    }
    return false;
}

/* Chooses a child to empty for a waiting exclusive job: the one that is draining already, or else
 * the one with the fewest async jobs. A child that kept receiving async jobs might never become
 * empty. */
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

/* Assigns the waiting jobs until the children have no more room. Jobs start in order. The only
 * exception is that async jobs continue in the other children while one child drains for an
 * exclusive job. */
static void assign_prefetched(jobq__scheduler *scheduler)
{
    bool exclusive_waits = false;
    jobq__inflight *next;

    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight; inflight = next) {
        const bool exclusive = inflight->delivery->concurrency <= 1;

        next = inflight->next;
        if (end_if_undeliverable(scheduler, inflight) || (exclusive && exclusive_waits))
            continue;
        /* A store call has failed since the fetch, so another worker may have this job by now. */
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

/* After a crash of the dispatcher: takes back the jobs that are listed as assigned to the child,
 * although they never reached it or were already revoked. */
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

/* Revokes the child's last `max` jobs, except those that have started. */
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

static void revoke_from_slow_or_unavailable(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__child_state *child = &scheduler->children[i];

        if (!child->accepts_jobs)
            jobq__assign_revoke_child(scheduler, child);
        else if (jobq__demand_is_slow(scheduler, child))
            revoke_newest(scheduler, child, jobq__demand_queued(child));
    }
}

/* Revokes half of the waiting jobs of the child that has the most, so that assign_prefetched can
 * give them to an idle child. A child is skipped if its running_ms is 0, because it is then about
 * to start another job or has just started one. */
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

/* Measures the jobs that no child has room to run yet, whether they wait here or in a child. */
static prefetched_jobs measure_prefetched(const jobq__scheduler *scheduler)
{
    prefetched_jobs jobs = {0};
    const jobq__inflight *inflight;

    for (inflight = scheduler->jobs->prefetched.first; inflight; inflight = inflight->next)
        if (!inflight->has_room_in_child)
            add_prefetched(&jobs, inflight);
    for (size_t i = 0; i < scheduler->child_count; i++) {
        inflight = scheduler->children[i].assigned.last;
        for (size_t n = jobq__demand_queued(&scheduler->children[i]); n > 0;
             n--, inflight = inflight->prev)
            add_prefetched(&jobs, inflight);
    }
    return jobs;
}

/* Gives all jobs that no child has room to run back to the store, not only those that have timed
 * out. A younger job that stayed here would overtake the older ones. */
static void return_prefetched(jobq__scheduler *scheduler)
{
    jobq__inflight *next;

    for (size_t i = 0; i < scheduler->child_count; i++)
        revoke_newest(scheduler, &scheduler->children[i],
                      jobq__demand_queued(&scheduler->children[i]));
    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight; inflight = next) {
        next = inflight->next;
        if (!inflight->has_room_in_child)
            jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_UNSTARTED);
    }
    scheduler->demand->prefetched_bytes = 0;
    /* Give other workers time to take the jobs before this one prefetches again. */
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
        check_children_by(scheduler, deadline_ms);
}

void jobq__assign_jobs(jobq__scheduler *scheduler)
{
    revoke_from_slow_or_unavailable(scheduler);
    if (scheduler->jobs->prefetched.count == 0 && scheduler->input.fetch.idle_children > 0)
        rebalance_to_idle_child(scheduler);

    assign_prefetched(scheduler);
    for (size_t i = 0; i < scheduler->child_count; i++)
        if (scheduler->children[i].needs_wakeup)
            jobq__slot_wake(scheduler->children[i].slot);

    /* A write-ahead may have reported a job as running that now has to wait. Withdraw the report,
     * or the death of this worker would count as a crash of that job. */
    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        if (!inflight->has_room_in_child)
            jobq__jobs_unmark_running(scheduler, inflight);
    enforce_prefetch_timeout(scheduler);
}
