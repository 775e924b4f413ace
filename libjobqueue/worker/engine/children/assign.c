/* SPDX-License-Identifier: MIT
 *
 * Assigns jobs to children, and revokes them. Jobs can be queued in a child, so that it need not
 * wait for the dispatcher between jobs. With five exclusive jobs:
 *
 *     child 1's `assigned`   A (running), B (queued)
 *     child 2's `assigned`   C (running), D (queued)
 *     jobs->prefetched       E (not sent yet)
 *
 * - Assigning: when C ends, E goes to child 2, which has the least load.
 * - Revoking: if A is slow or child 2 runs out of jobs, B is taken back and assigned again.
 * - The prefetch timeout: if A and C both run long, B, D and E return to the store.
 *
 * If E needs a write-ahead, that is requested once a child is free. Until it is done, E stays in
 * jobs->prefetched with has_room_in_child set, and each iteration counts it in child->planned, so
 * that no other job takes its place.
 */
#include "worker/engine/children/assign.h"

#include "worker/engine/children/demand.h"
#include "worker/engine/children/encode.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/suspects.h"
#include "worker/engine/jobs/write_ahead.h"

static void wake_dispatcher_by(jobq__engine *engine, int64_t at_ms)
{
    if (engine->input.deadlines.children_at_ms == 0 ||
        at_ms < engine->input.deadlines.children_at_ms)
        engine->input.deadlines.children_at_ms = at_ms;
}

/* ---- assigning ------------------------------------------------------------------------------- */

/* Skips the numbers whose entry in by_number is in use. */
static uint64_t take_delivery_number(jobq__engine *engine, const jobq__child_state *child)
{
    uint64_t number;

    do
        number = (uint64_t)atomic_fetch_add(&engine->control_block->next_delivery, 1);
    while (child->by_number[number % JOBQ__SLOT_CAPACITY]);
    return number;
}

/* Returns false if the child's ring or overflow buffer is full. */
static bool send_to_child(jobq__engine *engine, jobq__child_state *child, jobq__inflight *inflight)
{
    jobq__delivery *delivery = inflight->delivery;

    if (child->assigned.count >= JOBQ__SLOT_CAPACITY)
        return false;
    delivery->number = take_delivery_number(engine, child);
    delivery->slot = (uint32_t)(child - engine->children);
    /* `delivery` is in shared memory. Mark it before sending, so that if the dispatcher crashes in
     * between, its replacement knows that the child may have the job. */
    atomic_store(&delivery->state, JOBQ__DELIVERY_ASSIGNED);
    if (!jobq__message_write(engine, child, inflight)) {
        atomic_store(&delivery->state, JOBQ__DELIVERY_PREFETCHED);
        return false;
    }
    jobq__jobs_assign(engine, inflight);
    /* A child is woken at most twice per iteration: now if this is its first job, so that it starts
     * at once, and in wake_children_with_new_jobs for the rest. */
    if (!child->needs_wakeup)
        jobq__slot_wake(child->slot);
    child->needs_wakeup = true;
    return true;
}

/* Returns the least loaded child that can take the job, or NULL. */
static jobq__child_state *choose_child(jobq__engine *engine, const jobq__inflight *inflight)
{
    jobq__child_state *best = NULL;

    for (size_t i = 0; i < engine->child_count; i++) {
        jobq__child_state *child = &engine->children[i];

        if (child->accepts_jobs && !child->buffers_full &&
            (!best || jobq__demand_load(child) < jobq__demand_load(best)) &&
            jobq__demand_accepts(engine, child, inflight) &&
            !jobq__suspects_conflict_in_child(engine, child, inflight))
            best = child;
    }
    return best;
}

/* Whether a child could take the job, were it not for the crashes of this job and of another. */
static bool is_kept_apart(const jobq__engine *engine, const jobq__inflight *inflight)
{
    for (size_t i = 0; inflight->delivery->past_crashes > 0 && i < engine->child_count; i++)
        if (jobq__demand_accepts(engine, &engine->children[i], inflight) &&
            jobq__suspects_conflict_in_child(engine, &engine->children[i], inflight))
            return true;
    return false;
}

/* Returns true if the job cannot be sent to any child, after requeuing or failing it. */
static bool end_if_undeliverable(jobq__engine *engine, jobq__inflight *inflight)
{
    if (!inflight->record) { /* the payload was in the memory of a dispatcher that has crashed */
        jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_UNSTARTED);
        return true;
    }
    if (jobq__message_is_large(inflight) &&
        inflight->record->body.n > engine->worker->shared.body_buffer_size) {
        jobq__inflight_set_error_message(inflight,
                                         "the payload is too large to pass to a child process");
        jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_FAILED);
        return true;
    }
    return false;
}

/* Counts the job in the child's load for the rest of this iteration, without sending it. */
static void keep_room_in_child(jobq__child_state *child, jobq__inflight *inflight)
{
    inflight->has_room_in_child = true;
    inflight->planned_child = child;
    if (child->planned == 0)
        child->planned_concurrency = inflight->delivery->concurrency;
    child->planned++;
}

/* Excludes a child whose buffers are full for the rest of this iteration.
 *
 * A child first reports a result, which wakes the dispatcher, and only then frees that job's buffer
 * space. So if its buffers are full although it has room to run a job, it is between these two
 * steps. Freeing the space does not wake the dispatcher, which therefore retries in 1 ms. */
static void skip_full_child(jobq__engine *engine, jobq__child_state *child)
{
    child->buffers_full = true;
    if (child->assigned.count < jobq__demand_concurrency(child))
        wake_dispatcher_by(engine, engine->now_ms + 1);
}

/* Sends the job to a child, or keeps room there until a later iteration. Returns false if no child
 * accepts the job. */
static bool assign(jobq__engine *engine, jobq__inflight *inflight)
{
    jobq__child_state *child;

    while ((child = choose_child(engine, inflight)) != NULL) {
        const bool awaits_write_ahead = jobq__write_ahead_request(engine, inflight);
        const bool would_overtake_waiting_job = child->planned > 0;

        if (awaits_write_ahead || would_overtake_waiting_job) {
            keep_room_in_child(child, inflight);
            return true;
        }
        inflight->has_room_in_child = false;
        if (send_to_child(engine, child, inflight))
            return true;
        skip_full_child(engine, child);
    }
    return false;
}

/* Chooses the child that is draining already (demand.h), or else the one with the fewest async
 * jobs. */
static void drain_one_child(jobq__engine *engine)
{
    /* The exclusive job may wait too long and be returned to the store. The child keeps draining
     * for this long, so that it has room when the job is fetched again. */
    enum { DRAIN_MS = 1000 };
    jobq__child_state *best = NULL;

    for (size_t i = 0; i < engine->child_count; i++) {
        jobq__child_state *child = &engine->children[i];

        if (!child->accepts_jobs || jobq__demand_concurrency(child) <= 1)
            continue;
        if (jobq__demand_is_draining(engine, child)) {
            best = child;
            break;
        }
        if (!best || child->assigned.count < best->assigned.count)
            best = child;
    }
    engine->demand->draining = best;
    engine->demand->draining_until_ms = engine->now_ms + DRAIN_MS;
}

/* Assigns the waiting jobs until the children have no more room. Jobs start in order, with two
 * exceptions: async jobs continue in the other children while one child drains for an exclusive
 * job, and they pass a job that must wait because of its crashes. */
static void assign_prefetched(jobq__engine *engine)
{
    const bool has_async_handlers = engine->worker->shared.concurrency > 1;
    bool exclusive_waits = false;
    jobq__inflight *next;

    for (jobq__inflight *inflight = engine->jobs->prefetched.first; inflight; inflight = next) {
        const bool exclusive = inflight->delivery->concurrency <= 1;

        next = inflight->next;
        if (end_if_undeliverable(engine, inflight) || (exclusive && exclusive_waits))
            continue;
        /* If a store call has failed since the fetch, another worker may have the job by now. A job
         * that must not run twice then goes back to the store. So do all other waiting jobs, which
         * would otherwise overtake it. */
        if (jobq__write_ahead_must_refetch(engine, inflight)) {
            jobq__jobs_requeue_prefetched(engine);
            return;
        }
        if (assign(engine, inflight)) {
            if (exclusive)
                engine->demand->draining = NULL;
        } else if (is_kept_apart(engine, inflight)) {
            jobq__suspects_postpone(engine, inflight);
        } else if (exclusive && has_async_handlers) {
            exclusive_waits = true;
            drain_one_child(engine);
        } else {
            return;
        }
    }
}

static void wake_children_with_new_jobs(jobq__engine *engine)
{
    for (size_t i = 0; i < engine->child_count; i++)
        if (engine->children[i].needs_wakeup)
            jobq__slot_wake(engine->children[i].slot);
}

/* Suppose that a write-ahead has recorded a job's start, but the child that kept room for the job
 * has exited. The record must be withdrawn while the job waits for another child. Otherwise the
 * death of this worker would count as a crash of a job that never ran. */
static void withdraw_starts_of_waiting_jobs(jobq__engine *engine)
{
    for (jobq__inflight *inflight = engine->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        if (!inflight->has_room_in_child)
            jobq__jobs_unmark_running(engine, inflight);
}

/* ---- revoking -------------------------------------------------------------------------------- */

void jobq__assign_clear_stale(jobq__engine *engine, jobq__child_state *child)
{
    jobq__inflight *next;

    for (jobq__inflight *inflight = child->assigned.first; inflight; inflight = next) {
        next = inflight->next;
        if (!jobq__slot_has_delivery(child->slot, inflight->delivery->number) ||
            jobq__slot_delivery_state(child->slot, inflight->delivery->number) == JOBQ__REVOKED)
            jobq__jobs_unassign(engine, inflight);
    }
}

/* Revokes the child's last `max` jobs, except those that have started. */
static void revoke_newest(jobq__engine *engine, jobq__child_state *child, size_t max)
{
    jobq__inflight *prev;

    for (jobq__inflight *inflight = child->assigned.last; inflight && max > 0;
         inflight = prev, max--) {
        prev = inflight->prev;
        jobq__jobs_revoke(engine, inflight);
    }
}

void jobq__assign_revoke_child(jobq__engine *engine, jobq__child_state *child)
{
    revoke_newest(engine, child, child->assigned.count);
}

void jobq__assign_revoke_all(jobq__engine *engine)
{
    for (size_t i = 0; i < engine->child_count; i++)
        if (engine->children[i].assigned.count > 0)
            jobq__assign_revoke_child(engine, &engine->children[i]);
}

/* ---- balancing and the prefetch timeout ------------------------------------------------------ */

static void revoke_from_slow_or_unavailable(jobq__engine *engine)
{
    for (size_t i = 0; i < engine->child_count; i++) {
        jobq__child_state *child = &engine->children[i];

        if (!child->accepts_jobs)
            jobq__assign_revoke_child(engine, child);
        else if (jobq__demand_is_slow(engine, child))
            revoke_newest(engine, child, jobq__demand_queued(child));
    }
}

/* Revokes half of the queued jobs of the child that has the most, so that assign_prefetched can
 * give them to an idle child. If saturated_for_ms is 0, the child is just starting a job, and keeps
 * its queued ones. */
static void rebalance_to_idle_child(jobq__engine *engine)
{
    jobq__child_state *busiest = NULL;

    for (size_t i = 0; i < engine->child_count; i++) {
        jobq__child_state *child = &engine->children[i];

        if (child->saturated_for_ms > 0 &&
            (!busiest || jobq__demand_queued(child) > jobq__demand_queued(busiest)))
            busiest = child;
    }
    if (busiest)
        revoke_newest(engine, busiest, (jobq__demand_queued(busiest) + 1) / 2);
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
static prefetched_jobs measure_prefetched(const jobq__engine *engine)
{
    prefetched_jobs jobs = {0};
    const jobq__inflight *inflight;

    for (inflight = engine->jobs->prefetched.first; inflight; inflight = inflight->next)
        if (!inflight->has_room_in_child)
            add_prefetched(&jobs, inflight);
    for (size_t i = 0; i < engine->child_count; i++) {
        inflight = engine->children[i].assigned.last;
        for (size_t n = jobq__demand_queued(&engine->children[i]); n > 0;
             n--, inflight = inflight->prev)
            add_prefetched(&jobs, inflight);
    }
    return jobs;
}

/* Gives all jobs that no child has room to run back to the store, not only those that have timed
 * out. A younger job that stayed here would overtake the older ones. */
static void return_prefetched(jobq__engine *engine)
{
    jobq__inflight *next;

    for (size_t i = 0; i < engine->child_count; i++)
        revoke_newest(engine, &engine->children[i], jobq__demand_queued(&engine->children[i]));
    for (jobq__inflight *inflight = engine->jobs->prefetched.first; inflight; inflight = next) {
        next = inflight->next;
        if (!inflight->has_room_in_child)
            jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_UNSTARTED);
    }
    engine->demand->prefetched_bytes = 0;
    /* Give other workers time to take the jobs before this one prefetches again. */
    engine->demand->yield_until_ms = engine->now_ms + jobq__prefetch_window_ms(&engine->prefetch);
    jobq__prefetch_reset(&engine->prefetch);
}

static void enforce_prefetch_timeout(jobq__engine *engine)
{
    const prefetched_jobs jobs = measure_prefetched(engine);
    const int64_t deadline_ms = jobs.oldest_ms + jobq__prefetch_timeout_ms(&engine->prefetch);

    engine->demand->prefetched_bytes = jobs.bytes;
    if (jobs.oldest_ms == 0)
        return;
    if (engine->now_ms >= deadline_ms)
        return_prefetched(engine);
    else
        wake_dispatcher_by(engine, deadline_ms);
}

void jobq__assign_jobs(jobq__engine *engine)
{
    revoke_from_slow_or_unavailable(engine);
    if (engine->jobs->prefetched.count == 0 && engine->input.fetch.children_with_room > 0)
        rebalance_to_idle_child(engine);

    assign_prefetched(engine);
    wake_children_with_new_jobs(engine);

    withdraw_starts_of_waiting_jobs(engine);
    enforce_prefetch_timeout(engine);
}
