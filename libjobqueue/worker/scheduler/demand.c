/* SPDX-License-Identifier: MIT
 *
 * Computes how many jobs each child process, and the whole worker, can accept. The dispatcher (the
 * process that fetches jobs) calls jobq__demand_refresh in each iteration of its loop. The demand
 * is the children's free capacity plus the jobs that may be prefetched (prefetch.h). policy.c sizes
 * the next fetch from it, and assign.c asks jobq__demand_accepts which child can take a job.
 *
 * A "slot" in these comments is a child's capacity to run one job; child->slot is its shared
 * memory. An exclusive job runs alone in its child, and async jobs run concurrently. A write-ahead
 * is a store write that must precede a job's start (write_ahead.h).
 */
#include "worker/scheduler/demand.h"

#include "worker/scheduler/job_table.h"
#include "worker/scheduler/write_ahead.h"

/* A child that leaves a message unread for this long, with a free slot, counts as stuck. */
enum { STUCK_MS = 100 };
/* Jobs running longer than this are reported in the heartbeat. */
enum { REPORT_RUNNING_MS = 1000 };

size_t jobq__demand_concurrency(const jobq__child_state *child)
{
    if (child->assigned.first)
        return child->assigned.first->delivery->concurrency;
    return child->planned > 0 ? child->planned_concurrency : 1;
}

size_t jobq__demand_load(const jobq__child_state *child)
{
    return child->assigned.count + child->planned;
}

size_t jobq__demand_queued(const jobq__child_state *child)
{
    const size_t child_concurrency = jobq__demand_concurrency(child);

    return child->assigned.count > child_concurrency ? child->assigned.count - child_concurrency
                                                     : 0;
}

bool jobq__demand_is_slow(const jobq__scheduler *scheduler, const jobq__child_state *child)
{
    return child->running_ms >= jobq__prefetch_window_ms(&scheduler->prefetch);
}

bool jobq__demand_is_draining(const jobq__scheduler *scheduler, const jobq__child_state *child)
{
    return scheduler->demand->draining == child &&
           scheduler->now_ms < scheduler->demand->draining_until_ms &&
           jobq__demand_concurrency(child) > 1;
}

static bool is_available(const jobq__scheduler *scheduler, const jobq__child_state *child)
{
    return child->accepts_jobs && child->rest_until_ms <= scheduler->now_ms &&
           !jobq__demand_is_draining(scheduler, child);
}

/* Returns how many jobs may wait in one child behind its running jobs. Half of the prefetch
 * allowance is divided among the children, to keep them busy during a store call. The other half
 * stays in the dispatcher for whichever child needs it first. */
static size_t max_queued(const jobq__scheduler *scheduler)
{
    const int64_t shares = 2 * (int64_t)atomic_load(&scheduler->control_block->processes);

    return (size_t)((scheduler->demand->prefetch_count + shares - 1) / shares);
}

bool jobq__demand_accepts(const jobq__scheduler *scheduler, const jobq__child_state *child,
                          const jobq__inflight *inflight)
{
    const size_t concurrency = inflight->delivery->concurrency,
                 child_concurrency = jobq__demand_concurrency(child);
    const size_t load = jobq__demand_load(child);

    if (!is_available(scheduler, child))
        return false;
    if (load < child_concurrency)
        return load < concurrency;
    /* A job whose handler is not resolved yet (resolve.h) comes back unstarted, so a job queued
     * behind it would overtake it. */
    if (inflight->delivery->policy.unresolved ||
        (child->assigned.last && child->assigned.last->delivery->policy.unresolved))
        return false;
    /* The job would have to wait in the child. Exclusive and async jobs never share a child. */
    if (inflight->delivery->write_ahead || child->planned > 0 ||
        (concurrency > 1) != (child_concurrency > 1))
        return false;
    return concurrency >= child_concurrency && !jobq__demand_is_slow(scheduler, child) &&
           load < child_concurrency + max_queued(scheduler);
}

static void track_running_job(jobq__scheduler *scheduler, jobq__inflight *inflight, int64_t ran_ms)
{
    if (inflight->delivery->policy.unresolved) /* only the resolver is running */
        return;
    if (ran_ms >= REPORT_RUNNING_MS && !(inflight->marked_running && inflight->is_long_running)) {
        inflight->marked_running = inflight->is_long_running = true;
        scheduler->jobs->running_list_changed = true;
    }
    if (ran_ms >= REPORT_RUNNING_MS)
        jobq__jobs_detach_record(scheduler, inflight);
    if (scheduler->settings->verbose && !inflight->start_logged &&
        !inflight->delivery->is_hook_job) {
        inflight->start_logged = true;
        jobq__logger_processing(scheduler->logger, inflight->delivery);
    }
}

/* Updates running_ms, and the list of running jobs for the heartbeat, from shared memory. */
static void scan_running_jobs(jobq__scheduler *scheduler, jobq__child_state *child)
{
    const uint32_t used = atomic_load_explicit(&child->slot->runs_used, memory_order_acquire);
    size_t running = 0;

    for (uint32_t i = 0; i < used && i < scheduler->worker->shared.concurrency; i++) {
        const jobq__run *run = jobq__slot_run(child->slot, i);
        const uint64_t number = atomic_load_explicit(&run->delivery_number, memory_order_acquire);
        jobq__inflight *inflight = number ? child->by_number[number % JOBQ__SLOT_CAPACITY] : NULL;
        int64_t ran_ms;

        if (!inflight || inflight->delivery->number != number)
            continue;
        ran_ms = scheduler->now_ms - atomic_load(&run->started_ms);
        if (running == 0 || ran_ms < child->running_ms)
            child->running_ms = ran_ms;
        running++;
        track_running_job(scheduler, inflight, ran_ms);
    }
    if (running < jobq__demand_concurrency(child))
        child->running_ms = 0;
}

bool jobq__child_is_live(const jobq__child_state *child)
{
    const jobq__slot *slot = child->slot;

    return atomic_load(&slot->state) == JOBQ__SLOT_LIVE && !atomic_load(&slot->retiring) &&
           !atomic_load(&slot->exit_requested);
}

/* Whether the child has a free slot but has left its next message unread for too long, for example
 * because an event listener blocks. The jobs of a stuck child are revoked. If a listener is always
 * slow, every job would be revoked before it could start. The limit is therefore STUCK_MS plus
 * twice the time for which the child was last stuck. */
static bool is_stuck(const jobq__scheduler *scheduler, jobq__child_state *child)
{
    const jobq__slot *slot = child->slot;
    const uint64_t tail = atomic_load(&slot->jobs.tail);

    if (tail != child->unread_from || jobq__slot_running(slot) >= jobq__demand_concurrency(child) ||
        jobq__ring_is_empty(&slot->jobs)) {
        if (child->stuck)
            child->last_stuck_ms = scheduler->now_ms - child->unread_since_ms;
        child->unread_from = tail;
        child->unread_since_ms = scheduler->now_ms;
    }
    return scheduler->now_ms - child->unread_since_ms >= STUCK_MS + 2 * child->last_stuck_ms;
}

static void refresh_child(jobq__scheduler *scheduler, jobq__child_state *child)
{
    const bool is_live = jobq__child_is_live(child);

    child->full = child->needs_wakeup = false;
    child->planned = 0;
    child->running_ms = 0;
    child->stuck = is_live && is_stuck(scheduler, child);
    child->vetoed = is_live && atomic_load(&child->slot->vetoed);
    child->accepts_jobs = is_live && !child->stuck && !child->vetoed;
    child->standby = false;
    if (child->assigned.count > 0)
        scan_running_jobs(scheduler, child);
}

enum { BUSY, RECYCLE_DUE, OTHER };

static int standby_group(const jobq__child_state *child)
{
    if (child->assigned.count > 0)
        return BUSY;
    return atomic_load(&child->slot->recycle_due) ? RECYCLE_DUE : OTHER;
}

/* A replacement child starts before the child that it replaces has exited, so more than `processes`
 * children can be ready for jobs. This puts the surplus on standby, where they receive none.
 * Children stay active in this order: those that have jobs, those that are due for recycling, then
 * the others. */
static void set_standbys(jobq__scheduler *scheduler)
{
    size_t remaining = atomic_load(&scheduler->control_block->processes), accepting = 0;

    for (size_t i = 0; i < scheduler->child_count; i++)
        accepting += scheduler->children[i].accepts_jobs;
    if (accepting <= remaining)
        return;
    for (int group = BUSY; group <= OTHER; group++)
        for (size_t i = 0; i < scheduler->child_count; i++) {
            jobq__child_state *child = &scheduler->children[i];

            if (!child->accepts_jobs || standby_group(child) != group)
                continue;
            child->standby = remaining == 0;
            child->accepts_jobs = !child->standby;
            if (remaining > 0)
                remaining--;
        }
}

/* Records the earliest end of a child's pause between jobs (the option `rest`). */
static void record_rest(jobq__scheduler *scheduler, const jobq__child_state *child)
{
    jobq__policy_input *input = &scheduler->input;

    if (child->rest_until_ms > scheduler->now_ms &&
        (input->fetch.rest_until_ms == 0 || child->rest_until_ms < input->fetch.rest_until_ms))
        input->fetch.rest_until_ms = child->rest_until_ms;
}

/* Returns how many jobs to fetch for the child's free slots: at most one more than the child
 * already has. A fetch cannot select async jobs, so filling all slots at once could reserve many
 * exclusive jobs, which this child cannot run together. */
static size_t slots_to_fill(const jobq__child_state *child)
{
    const size_t count = child->assigned.count, child_concurrency = jobq__demand_concurrency(child);

    if (count >= child_concurrency)
        return 0;
    return child_concurrency - count < count + 1 ? child_concurrency - count : count + 1;
}

/* Every write-ahead needs a store call, so prefetching uses those calls instead of adding its own.
 * If each of them refilled the prefetched jobs, jobs would be fetched a few at a time. To fetch in
 * larger batches, wait until the prefetched jobs have fallen to half of prefetch_left. */
static bool postpones_prefetch(const jobq__scheduler *scheduler, int64_t prefetch_left)
{
    const jobq__inflight_list *prefetched = &scheduler->jobs->prefetched;

    if (scheduler->write_ahead->pending == 0)
        return prefetched->first && prefetched->first->delivery->write_ahead;
    return (int64_t)prefetched->count > scheduler->input.fetch.demand + prefetch_left / 2;
}

/* Sets `demand`, the number of jobs that the dispatcher should hold, and `idle_children`. */
static void compute_demand(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;
    int64_t prefetch_left = scheduler->demand->prefetch_count;
    bool any_fast = false;

    input->fetch.demand = input->fetch.idle_children = 0;
    for (size_t i = 0; i < scheduler->child_count; i++) {
        const jobq__child_state *child = &scheduler->children[i];

        prefetch_left -= (int64_t)jobq__demand_queued(child);
        if (!is_available(scheduler, child) ||
            (child->assigned.count > 0 && scheduler->now_ms < scheduler->demand->yield_until_ms))
            continue;
        input->fetch.demand += (int64_t)slots_to_fill(child);
        input->fetch.idle_children += slots_to_fill(child) > 0;
        any_fast |= !jobq__demand_is_slow(scheduler, child);
    }
    if (any_fast && prefetch_left > 0 &&
        scheduler->demand->prefetched_bytes < JOBQ__PREFETCH_BYTES &&
        !postpones_prefetch(scheduler, prefetch_left))
        input->fetch.demand += prefetch_left;
}

/* Whether the application's `looping` listeners have refused new jobs in every child. */
static bool is_vetoed(const jobq__scheduler *scheduler)
{
    size_t vetoed = 0, others = 0;

    for (size_t i = 0; i < scheduler->child_count; i++) {
        /* A failure does not make the queues count as empty. */
        vetoed += scheduler->children[i].vetoed &&
                  atomic_load(&scheduler->children[i].slot->vetoed) == JOBQ__VETO_REQUESTED;
        others += scheduler->children[i].accepts_jobs || scheduler->children[i].stuck;
    }
    return vetoed > 0 && others == 0;
}

void jobq__demand_refresh(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;

    scheduler->demand->prefetch_count = jobq__prefetch_count(
        &scheduler->prefetch, scheduler->now_ms, atomic_load(&scheduler->control_block->processes));
    for (size_t i = 0; i < scheduler->child_count; i++)
        refresh_child(scheduler, &scheduler->children[i]);
    set_standbys(scheduler);
    compute_demand(scheduler);
    input->fetch.vetoed = is_vetoed(scheduler);
    input->fetch.rest_until_ms = 0;
    for (size_t i = 0; input->fetch.demand == 0 && i < scheduler->child_count; i++)
        record_rest(scheduler, &scheduler->children[i]);
}
