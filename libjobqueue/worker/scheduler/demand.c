/* SPDX-License-Identifier: MIT
 *
 * Computes how many jobs each child process, and the whole worker, can accept. The dispatcher (the
 * process that fetches jobs) calls jobq__demand_refresh in each iteration of its loop. The demand
 * is the children's free capacity plus the jobs that may be prefetched (prefetch.h). policy.c sizes
 * the next fetch from it, and assign.c asks jobq__demand_accepts which child can take a job.
 *
 * Terms:
 * - child->slot is the child's shared memory.
 * - An exclusive job runs alone in its child, so its concurrency is 1. Async jobs run concurrently.
 * - A job is "queued" if it waits in a child behind the running ones.
 * - A write-ahead is a store write that must precede a job's start (write_ahead.h). A job is
 *   "planned" while a child keeps room for it during that write.
 * - A "draining" child gets no more async jobs, so that it becomes empty for an exclusive job.
 */
#include "worker/scheduler/demand.h"

#include "worker/scheduler/job_table.h"
#include "worker/scheduler/write_ahead.h"

/* A child that leaves a message unread for this long, with room for a job, counts as stuck. */
enum { STUCK_MS = 100 };
/* Jobs running longer than this are reported in the heartbeat. */
enum { REPORT_RUNNING_MS = 1000 };

/* Returns how many jobs the child can run at once, which depends on the jobs that it has. */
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

/* Whether the child can take the job, either to start it now or to queue it. */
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
    /* The child is busy, so the job would be queued. If a job's handler is not known yet
     * (resolve.h), the child only looks it up and sends the job back. A job queued behind it would
     * overtake it. */
    if (inflight->delivery->policy.unresolved ||
        (child->assigned.last && child->assigned.last->delivery->policy.unresolved))
        return false;
    /* A job with a write-ahead must start right after that write, and must not be overtaken
     * meanwhile. Exclusive and async jobs never share a child. */
    if (inflight->delivery->write_ahead || child->planned > 0 ||
        (concurrency > 1) != (child_concurrency > 1))
        return false;
    return concurrency >= child_concurrency && !jobq__demand_is_slow(scheduler, child) &&
           load < child_concurrency + max_queued(scheduler);
}

/* Logs the job's start in verbose mode. Once the job has run for REPORT_RUNNING_MS, this adds it to
 * the next heartbeat, and copies it so that the memory of its fetch can be freed. */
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

/* Reads the child's running jobs from shared memory. Sets running_ms to the age of the youngest, or
 * to 0 if the child has room for another. */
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

/* Notes the child's progress in reading its messages, and returns whether it is stuck: it has room
 * for a job but has left its next message unread for too long, for example because an event
 * listener blocks. The jobs of a stuck child are taken back. If a listener is always slow, that
 * would happen to every job before it could start. The limit is therefore STUCK_MS plus twice the
 * time for which the child was last stuck. */
static bool track_stuck(const jobq__scheduler *scheduler, jobq__child_state *child)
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
    child->stuck = is_live && track_stuck(scheduler, child);
    child->vetoed = is_live && atomic_load(&child->slot->vetoed);
    child->accepts_jobs = is_live && !child->stuck && !child->vetoed;
    child->standby = false;
    if (child->assigned.count > 0)
        scan_running_jobs(scheduler, child);
}

/* The order in which set_standbys keeps children active. */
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
static void keep_earliest_rest_end(jobq__scheduler *scheduler, const jobq__child_state *child)
{
    jobq__policy_input *input = &scheduler->input;

    if (child->rest_until_ms > scheduler->now_ms &&
        (input->fetch.rest_until_ms == 0 || child->rest_until_ms < input->fetch.rest_until_ms))
        input->fetch.rest_until_ms = child->rest_until_ms;
}

/* Returns how many jobs to fetch for the child's free capacity: at most one more than the child
 * already has. A fetch cannot select async jobs, so filling the capacity at once could reserve many
 * exclusive jobs, which this child cannot run together. */
static size_t jobs_wanted_by(const jobq__child_state *child)
{
    const size_t count = child->assigned.count, child_concurrency = jobq__demand_concurrency(child);

    if (count >= child_concurrency)
        return 0;
    return child_concurrency - count < count + 1 ? child_concurrency - count : count + 1;
}

/* Whether to prefetch nothing for now, to save store calls for jobs with a write-ahead.
 * - If no write-ahead is pending but the next job needs one, the fetch can share that later call.
 * - If one is pending, the fetch shares its call only once the spare jobs have fallen to half of
 *   prefetch_left (the unused allowance). Otherwise jobs would be fetched a few at a time. */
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
        /* Just after this worker has returned jobs that waited too long, only empty children count,
         * so that other workers can take those jobs. */
        if (!is_available(scheduler, child) ||
            (child->assigned.count > 0 && scheduler->now_ms < scheduler->demand->yield_until_ms))
            continue;
        input->fetch.demand += (int64_t)jobs_wanted_by(child);
        input->fetch.idle_children += jobs_wanted_by(child) > 0;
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
        /* A listener that failed also stops new jobs. It is not counted, because a veto makes the
         * queues count as empty, which may stop the worker. */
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
        keep_earliest_rest_end(scheduler, &scheduler->children[i]);
}
