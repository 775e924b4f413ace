/* SPDX-License-Identifier: MIT
 *
 * Computes the dispatcher's demand. A child runs either one exclusive job or several async jobs, up
 * to async_concurrency. Further jobs can be queued in a full child, or wait in the dispatcher. How
 * many may wait in all is the prefetch allowance, prefetch_count (prefetch.h). For example, with an
 * allowance of 8:
 *
 *     child   its jobs    concurrency   assigned   of those, queued   wants
 *     A       none         1            0          0                  1
 *     B       exclusive    1            3          2                  0
 *     C       async       10            7          0                  3
 *
 * The children want 4 jobs, and B's queued jobs leave 6 of the allowance, so the demand is 10.
 */
#include "worker/engine/children/demand.h"

#include "config/settings.h"
#include "worker/engine/children/children.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/write_ahead.h"

/* A child that leaves a message unread for this long, with room for a job, counts as stuck. */
enum { STUCK_MS = 100 };
/* The same if the child's newest job has been charged to a quota. A job that is taken back pays
 * again, so an event loop that blocks briefly would waste the cost of dozens of jobs. */
enum { STUCK_WITH_CHARGED_JOB_MS = 1000 };

/* ---- the load of a child --------------------------------------------------------------------- */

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

bool jobq__demand_is_slow(const jobq__engine *engine, const jobq__child_state *child)
{
    return child->saturated_for_ms >= jobq__prefetch_window_ms(&engine->prefetch);
}

/* ---- whether a child can take a job ---------------------------------------------------------- */

bool jobq__demand_is_draining(const jobq__engine *engine, const jobq__child_state *child)
{
    return engine->demand->draining == child &&
           engine->now_ms < engine->demand->draining_until_ms &&
           jobq__demand_concurrency(child) > 1;
}

static bool is_available(const jobq__engine *engine, const jobq__child_state *child)
{
    return child->accepts_jobs && child->rest_until_ms <= engine->now_ms &&
           !jobq__demand_is_draining(engine, child);
}

/* Returns how many jobs may wait in one child behind its running jobs. Half of the prefetch
 * allowance is divided among the children, to keep them busy during a store call. The other half
 * stays in the dispatcher for whichever child needs it first. */
static size_t max_queued(const jobq__engine *engine)
{
    const int64_t shares = 2 * (int64_t)atomic_load(&engine->control_block->pool_size);

    return (size_t)((engine->demand->prefetch_count + shares - 1) / shares); /* rounds up */
}

/* A child does not run such a job, but sends it back. */
static bool needs_handler_lookup(const jobq__inflight *inflight)
{
    return inflight->delivery->policy.unresolved;
}

/* Whether the job may wait in a child that has no room to start it now. */
static bool can_queue(const jobq__engine *engine, const jobq__child_state *child,
                      const jobq__inflight *inflight)
{
    const size_t child_concurrency = jobq__demand_concurrency(child);

    /* If job B were queued behind the lookup for job A, B would start while A is being sent
     * back. */
    if (needs_handler_lookup(inflight) ||
        (child->assigned.last && needs_handler_lookup(child->assigned.last)))
        return false;
    /* A job with a write-ahead must start right after that write. It can therefore neither wait in
     * a child, nor have another job take the room that is planned for it. */
    if (inflight->delivery->write_ahead || child->planned > 0)
        return false;
    /* Exclusive and async jobs never share a child. */
    if (inflight->delivery->concurrency != child_concurrency)
        return false;
    return !jobq__demand_is_slow(engine, child) &&
           jobq__demand_load(child) < child_concurrency + max_queued(engine);
}

bool jobq__demand_accepts(const jobq__engine *engine, const jobq__child_state *child,
                          const jobq__inflight *inflight)
{
    const size_t load = jobq__demand_load(child);

    if (!is_available(engine, child))
        return false;
    if (load >= jobq__demand_concurrency(child))
        return can_queue(engine, child, inflight);
    /* The child has room, but an exclusive job needs an empty child. */
    return load == 0 || inflight->delivery->concurrency > 1;
}

/* ---- reading the children's state ------------------------------------------------------------ */

static void log_start_once(jobq__engine *engine, jobq__inflight *inflight)
{
    if (inflight->start_logged || inflight->delivery->is_hook_job)
        return;
    inflight->start_logged = true;
    jobq__logger_processing(engine->logger, inflight->delivery);
}

static void track_running_job(jobq__engine *engine, jobq__inflight *inflight, int64_t ran_ms)
{
    if (needs_handler_lookup(inflight))
        return;
    if (ran_ms >= JOBQ__LONG_RUNNING_MS)
        jobq__jobs_mark_long_running(engine, inflight);
    if (engine->settings->verbose)
        log_start_once(engine, inflight);
}

/* A full child has been saturated since its youngest job started. */
static void scan_running_jobs(jobq__engine *engine, jobq__child_state *child)
{
    const uint32_t used = atomic_load_explicit(&child->slot->runs_used, memory_order_acquire);
    int64_t youngest_ran_ms = INT64_MAX;
    size_t running = 0;

    for (uint32_t i = 0; i < used && i < engine->worker->shared.concurrency; i++) {
        const jobq__run *run = jobq__slot_run(child->slot, i);
        const uint64_t number = atomic_load_explicit(&run->delivery_number, memory_order_acquire);
        jobq__inflight *inflight = number ? child->by_number[number % JOBQ__SLOT_CAPACITY] : NULL;
        int64_t ran_ms;

        if (!inflight || inflight->delivery->number != number)
            continue;
        ran_ms = engine->now_ms - atomic_load(&run->started_ms);
        if (ran_ms < youngest_ran_ms)
            youngest_ran_ms = ran_ms;
        running++;
        track_running_job(engine, inflight, ran_ms);
    }
    if (running > 0 && running >= jobq__demand_concurrency(child))
        child->saturated_for_ms = youngest_ran_ms;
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
static bool track_stuck(const jobq__engine *engine, jobq__child_state *child)
{
    const jobq__slot *slot = child->slot;
    const uint64_t read_position = atomic_load(&slot->jobs.tail);
    const bool has_charged_job = child->assigned.last && child->assigned.last->delivery->is_charged;
    const int64_t limit_ms = has_charged_job ? STUCK_WITH_CHARGED_JOB_MS : STUCK_MS;

    /* The clock restarts if the child has read a message, is full, or has nothing to read. */
    if (read_position != child->job_read_position ||
        jobq__slot_running(slot) >= jobq__demand_concurrency(child) ||
        jobq__ring_is_empty(&slot->jobs)) {
        if (child->stuck)
            child->last_stuck_for_ms = engine->now_ms - child->unread_since_ms;
        child->job_read_position = read_position;
        child->unread_since_ms = engine->now_ms;
    }
    return engine->now_ms - child->unread_since_ms >= limit_ms + 2 * child->last_stuck_for_ms;
}

static void refresh_child(jobq__engine *engine, jobq__child_state *child)
{
    const bool is_live = jobq__child_is_live(child);

    child->buffers_full = child->needs_wakeup = false;
    child->planned = 0;
    child->saturated_for_ms = 0;
    child->stuck = is_live && track_stuck(engine, child);
    child->vetoed = is_live && atomic_load(&child->slot->vetoed);
    child->accepts_jobs = is_live && !child->stuck && !child->vetoed;
    child->standby = false;
    if (child->assigned.count > 0)
        scan_running_jobs(engine, child);
}

/* ---- standby --------------------------------------------------------------------------------- */

/* A recycled child's replacement starts before it exits, so for a while there are more than
 * pool_size children. The surplus is put on standby, and receives no jobs. */

/* The order in which children are chosen to stay active. An old child (RECYCLE_DUE) thus keeps
 * working until it exits, while its replacement waits. */
enum { BUSY, RECYCLE_DUE, OTHER };

static int standby_group(const jobq__child_state *child)
{
    if (child->assigned.count > 0)
        return BUSY;
    return atomic_load(&child->slot->recycle_due) ? RECYCLE_DUE : OTHER;
}

/* Lets pool_size of the children that accept jobs continue to do so, preferring the busy ones. Puts
 * the others on standby, where they receive none. */
static void choose_standbys(jobq__child_state *children, size_t child_count, size_t pool_size)
{
    size_t remaining = pool_size;

    for (int group = BUSY; group <= OTHER; group++)
        for (size_t i = 0; i < child_count; i++) {
            jobq__child_state *child = &children[i];

            if (!child->accepts_jobs || standby_group(child) != group)
                continue;
            child->standby = remaining == 0;
            child->accepts_jobs = !child->standby;
            if (remaining > 0)
                remaining--;
        }
}

static void set_standbys(jobq__engine *engine)
{
    const size_t pool_size = atomic_load(&engine->control_block->pool_size);
    size_t accepting = 0;

    for (size_t i = 0; i < engine->child_count; i++)
        accepting += engine->children[i].accepts_jobs;
    if (accepting > pool_size)
        choose_standbys(engine->children, engine->child_count, pool_size);
}

/* ---- the demand of the whole worker ---------------------------------------------------------- */

static void keep_earliest_rest_end(jobq__engine *engine, const jobq__child_state *child)
{
    jobq__policy_input *input = &engine->input;

    if (child->rest_until_ms > engine->now_ms &&
        (input->fetch.rest_until_ms == 0 || child->rest_until_ms < input->fetch.rest_until_ms))
        input->fetch.rest_until_ms = child->rest_until_ms;
}

/* Returns how many jobs to fetch for the child's free capacity. Suppose that it runs one async job
 * and has room for 99 more. The next 99 jobs in the queue might all be exclusive, and would then
 * wait here. So the child asks for at most one more job than it has, and fills up gradually: it
 * has 1, 3, 7, 15 ... jobs. */
static size_t jobs_wanted_by(const jobq__child_state *child)
{
    const size_t count = child->assigned.count, child_concurrency = jobq__demand_concurrency(child);
    const size_t room = count < child_concurrency ? child_concurrency - count : 0;
    const size_t limit = count + 1;

    return room < limit ? room : limit;
}

/* Whether to prefetch nothing for now. Each write-ahead is a store call that can fetch jobs too, so
 * a worker with such jobs prefetches during those calls, and in large batches. */
static bool postpones_prefetch(const jobq__engine *engine, int64_t wanted_by_children,
                               int64_t prefetch_left)
{
    const jobq__inflight_list *prefetched = &engine->jobs->prefetched;
    const int64_t spare_jobs = (int64_t)prefetched->count - wanted_by_children;

    /* No write-ahead is pending. If the next job will need one, fetch with that call. */
    if (engine->write_ahead->waiting_jobs == 0)
        return prefetched->first && prefetched->first->delivery->write_ahead;
    /* A write-ahead is about to be sent. With a prefetch_left of 20, let the spare jobs fall to 10
     * and then fetch 10, instead of fetching one with each call. */
    return spare_jobs > prefetch_left / 2;
}

static bool yields_to_other_workers(const jobq__engine *engine, const jobq__child_state *child)
{
    return child->assigned.count > 0 && engine->now_ms < engine->demand->yield_until_ms;
}

/* Computes how many jobs the dispatcher should hold, and how many children have room for one.
 * Prefetching is added only if some child is likely to finish a job soon. */
static void compute_demand(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;
    int64_t prefetch_left = engine->demand->prefetch_count;
    bool any_fast = false;

    input->fetch.demand = input->fetch.children_with_room = 0;
    for (size_t i = 0; i < engine->child_count; i++) {
        const jobq__child_state *child = &engine->children[i];

        prefetch_left -= (int64_t)jobq__demand_queued(child);
        if (!is_available(engine, child) || yields_to_other_workers(engine, child))
            continue;
        input->fetch.demand += (int64_t)jobs_wanted_by(child);
        input->fetch.children_with_room += jobs_wanted_by(child) > 0;
        any_fast |= !jobq__demand_is_slow(engine, child);
    }
    input->fetch.room = input->fetch.demand;

    if (prefetch_left <= 0 || engine->demand->prefetched_bytes >= JOBQ__PREFETCH_BYTES)
        return;
    if (any_fast && !postpones_prefetch(engine, input->fetch.demand, prefetch_left))
        input->fetch.demand += prefetch_left;
}

/* During a veto in every child, the queues count as empty, which may stop the worker. A listener
 * that has merely failed must not have that effect, so at least one must have returned false
 * (JOBQ__VETO_REQUESTED). */
static bool is_vetoed(const jobq__engine *engine)
{
    size_t refusing = 0, willing = 0;

    for (size_t i = 0; i < engine->child_count; i++) {
        const jobq__child_state *child = &engine->children[i];

        refusing += child->vetoed && atomic_load(&child->slot->vetoed) == JOBQ__VETO_REQUESTED;
        willing += child->accepts_jobs || child->stuck;
    }
    return refusing > 0 && willing == 0;
}

void jobq__demand_refresh(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;

    engine->demand->prefetch_count = jobq__prefetch_count(
        &engine->prefetch, engine->now_ms, atomic_load(&engine->control_block->pool_size));
    for (size_t i = 0; i < engine->child_count; i++)
        refresh_child(engine, &engine->children[i]);
    set_standbys(engine);
    compute_demand(engine);
    input->fetch.vetoed = is_vetoed(engine);

    /* If no job is wanted now, the dispatcher must know when a resting child will want one. */
    input->fetch.rest_until_ms = 0;
    for (size_t i = 0; input->fetch.demand == 0 && i < engine->child_count; i++)
        keep_earliest_rest_end(engine, &engine->children[i]);
}
