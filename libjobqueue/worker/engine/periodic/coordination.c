/* SPDX-License-Identifier: MIT */
#include "worker/engine/periodic/coordination.h"

#include "config/settings.h"
#include "driver/common/common.h"
#include "orchestration/coordinator/round.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/settle/reconcile.h"

enum {
    /* The longest claim for which later queues wait (holds_up_later_queues). */
    MAX_CLAIM_WAIT_MS = 1000,
    /* A queue is demoted for this many times as long as blocking a batch of its jobs took. */
    DEMOTION_FACTOR = 2
};

/* ---- the state of each queue ----------------------------------------------------------------- */

int jobq__coordination_init(jobq__engine *engine)
{
    jobq__coordination *state = engine->coordination;
    const size_t count = engine->worker->queue_count + 1; /* never 0 */

    state->queues = jobq__zalloc(count * sizeof(*state->queues));
    state->reports = jobq__zalloc(count * sizeof(*state->reports));
    state->demands = jobq__zalloc(count * sizeof(*state->demands));
    state->demoted_order = jobq__zalloc(count * sizeof(*state->demoted_order));
    if (!state->queues || !state->reports || !state->demands || !state->demoted_order)
        return jobq__error_nomem();
    return 0;
}

void jobq__coordination_free(jobq__engine *engine)
{
    jobq__free(engine->coordination->queues);
    jobq__free(engine->coordination->reports);
    jobq__free(engine->coordination->demands);
    jobq__free(engine->coordination->demoted_order);
}

/* Returns the state of the named queue, or NULL for an internal queue. Callers mostly visit the
 * queues in order, so the search starts at the last match and wraps around. */
static jobq__coordinated_queue *find_queue(jobq__engine *engine, jobq_slice name)
{
    jobq__coordination *state = engine->coordination;
    const size_t count = engine->worker->queue_count;

    /* A worker with very many queues has an index of their names (active.h), which gives a better
     * start. The search is still needed, because the index omits paused queues. */
    if (engine->active->is_watching &&
        !jobq__slice_equal(engine->queues[state->last_found], name)) {
        const size_t indexed = jobq__active_find(engine, name);

        state->last_found = indexed < count ? indexed : 0;
    }
    for (size_t step = 0; step < count; step++) {
        const size_t i = (state->last_found + step) % count;

        if (jobq__slice_equal(engine->queues[i], name)) {
            state->last_found = i;
            return &state->queues[i];
        }
    }
    return NULL;
}

/* Makes a round due now, as if one of the queue's timers had fired. */
static void request_round(const jobq__engine *engine, jobq__coordinated_queue *queue)
{
    queue->status.due_at_ms = jobq__engine_store_now(engine);
    queue->status.claimed_until_ms = 0; /* an earlier round cannot have seen this work */
}

/* ---- before an exchange ---------------------------------------------------------------------- */

static bool has_runnable(const jobq__coordinated_queue *queue)
{
    return queue && queue->failures == 0 && queue->status.flags & JOBQ_QUEUE_HAS_RUNNABLE;
}

bool jobq__coordination_has_runnable(jobq__engine *engine, jobq_slice name)
{
    return has_runnable(find_queue(engine, name));
}

bool jobq__coordination_is_demoted(jobq__engine *engine, jobq_slice name)
{
    const jobq__coordinated_queue *queue =
        engine->now_ms < engine->coordination->demoted_until_ms ? find_queue(engine, name) : NULL;

    return queue && engine->now_ms < queue->demoted_until_ms && !has_runnable(queue);
}

static void move_demoted_queues_last(jobq__engine *engine, jobq_exchange *exchange)
{
    jobq_slice *next = engine->coordination->demoted_order;

    if (engine->now_ms >= engine->coordination->demoted_until_ms)
        return;
    for (size_t position = 0; position < exchange->queue_count; position++)
        if (!jobq__coordination_is_demoted(engine, exchange->queues[position]))
            *next++ = exchange->queues[position];
    for (size_t position = 0; position < exchange->queue_count; position++)
        if (jobq__coordination_is_demoted(engine, exchange->queues[position]))
            *next++ = exchange->queues[position];
    exchange->queues = engine->coordination->demoted_order;
}

/* No round can start while another process has the queue's claim. That process may be frozen, so
 * the later queues wait only for a claim that expires soon. */
static bool holds_up_later_queues(jobq__engine *engine, jobq_slice name)
{
    const jobq__coordinated_queue *queue = find_queue(engine, name);

    return has_runnable(queue) &&
           queue->status.claimed_until_ms <= jobq__engine_store_now(engine) + MAX_CLAIM_WAIT_MS;
}

/* Ends the exchange's list of queues at the first one that holds up the later ones. Returns whether
 * the list became shorter. */
static bool omit_held_up_queues(jobq__engine *engine, jobq_exchange *exchange)
{
    for (size_t position = 0; position + 1 < exchange->queue_count; position++) {
        if (holds_up_later_queues(engine, exchange->queues[position])) {
            exchange->queue_count = position + 1;
            return true;
        }
    }
    return false;
}

/* A fetch reports on the queues that it reads, unless those are hook queues.
 *
 * A busy worker may not fetch for minutes, and so at poll_at_ms (0 = never) some status becomes too
 * old. The worker then "polls": it reads the statuses in an exchange that fetches nothing. */
void jobq__coordination_prepare(jobq__engine *engine, jobq_exchange *exchange)
{
    jobq__coordination *state = engine->coordination;
    const int64_t poll_at_ms = engine->input.deadlines.status_at_ms;

    state->has_jobs_to_block = false;
    /* While "high" fills every fetch, none of them reports on "low". So if the last fetch has left
     * a status too old, turn this exchange into a poll. */
    if (poll_at_ms > 0 && state->last_fetch_ms >= poll_at_ms)
        exchange->want = 0;

    if (exchange->want > 0 && !engine->input.hooks.is_fetching) {
        state->last_fetch_ms = engine->now_ms;
        state->added_since_fetch = 0;
        exchange->status = state->reports;
        move_demoted_queues_last(engine, exchange);
        state->omitted_queues = omit_held_up_queues(engine, exchange);
    } else if (exchange->want == 0 && poll_at_ms > 0 && engine->now_ms >= poll_at_ms) {
        exchange->status = state->reports;
        exchange->queues = engine->active->queues;
        exchange->queue_count = engine->active->queue_count;
        state->last_fetch_ms = 0; /* lets the next exchange fetch again */
    }
}

/* ---- after an exchange ----------------------------------------------------------------------- */

/* Whether the round after `job` is more urgent than starting the prefetched jobs. Suppose that
 * exports have priority 5 and run one at a time, and that mails in the same queue have no limit.
 * Such a queue is SELECTIVE. The worker prefetches mails during an export, but the next export
 * should start before them. Jobs that were pushed with the option `group` do not count. */
static bool may_unblock_urgent_job(const jobq__coordinated_queue *queue, const jobq_record *job)
{
    return queue->status.flags & JOBQ_QUEUE_SELECTIVE && job && job->priority > 0 &&
           !jobq__group_is_user_defined(job->group);
}

void jobq__coordination_record_settlement(jobq__engine *engine, const jobq__inflight *inflight,
                                          const jobq_settlement *settlement)
{
    const bool needs_round = inflight->delivery->is_coordinated || settlement->op == JOBQ_OP_BLOCK;
    jobq__coordinated_queue *queue = needs_round ? find_queue(engine, settlement->queue) : NULL;

    if (!queue)
        return;

    /* The store has journaled this job's outcome without waking another worker. This worker must
     * therefore run the next round, even if the exchange did not report the queue's status. */
    jobq__active_add(engine, (size_t)(queue - engine->coordination->queues));
    request_round(engine, queue);
    if (settlement->op == JOBQ_OP_DONE && inflight->record && !queue->done_member.flow[0])
        jobq__flows_note_done_member(inflight->record, &engine->arena, &queue->done_member);
    if (may_unblock_urgent_job(queue, inflight->record))
        engine->coordination->expects_urgent_job = true;
}

static void record_queue(jobq__engine *engine, const jobq_exchange *exchange, size_t position)
{
    jobq__coordinated_queue *queue = find_queue(engine, exchange->queues[position]);
    const jobq_queue_status *report = &exchange->status[position];
    const jobq__queue_demand *measured = &engine->coordination->demands[position];

    if (!queue)
        return;
    if (exchange->want > 0) {
        queue->demand = measured->demand;
        queue->immediate_demand = measured->immediate_demand;
        queue->has_ordinary_jobs = measured->has_ordinary_jobs;
        queue->min_priority = measured->min_priority;
    }
    if (report->reported || exchange->want == 0)
        queue->reported_ms = engine->now_ms;
    if (!report->reported)
        return;

    queue->status = *report;
    /* Some fetched jobs must be blocked (see the next section). If the fetch was full, the queue
     * probably has more of them. They can wait while its limit admits jobs that could start. */
    if (measured->to_block > 0) {
        const bool can_wait = report->flags & JOBQ_QUEUE_LIMITED && has_runnable(queue);

        engine->coordination->has_jobs_to_block = true;
        queue->must_block_ready_jobs |= exchange->out->count == exchange->want && !can_wait;
    }
}

bool jobq__coordination_record_exchange(jobq__engine *engine, const jobq_exchange *exchange)
{
    jobq__coordination *state = engine->coordination;

    if (!exchange->status)
        return false;
    jobq__demand_measure(exchange, state->demands);
    for (size_t position = 0; position < exchange->queue_count; position++)
        record_queue(engine, exchange, position);
    return exchange->want > 0 && state->omitted_queues &&
           !holds_up_later_queues(engine, exchange->queues[exchange->queue_count - 1]);
}

static int64_t count_prefetched_admitted(const jobq__engine *engine)
{
    int64_t count = 0;

    for (const jobq__inflight *job = engine->jobs->prefetched.first; job; job = job->next)
        count += (job->delivery->admission & JOBQ_ADMISSION_RATE_LIMITED) != 0;
    return count;
}

/* The last fetch overstates this: it also wanted jobs to prefetch, and the children may have
 * received others since. They get room again, because the later queues wait for runnable jobs. The
 * queue's own ordinary jobs do not, so next to those one admitted job may wait for each child. */
size_t jobq__coordination_immediate_demand(const jobq__engine *engine, size_t i)
{
    const jobq__coordinated_queue *queue = &engine->coordination->queues[i];
    const int64_t pool_size = jobq__max(atomic_load(&engine->control_block->pool_size), 1);
    int64_t room = engine->input.fetch.room - (int64_t)engine->jobs->prefetched.count;

    if (queue->has_ordinary_jobs)
        room = pool_size - count_prefetched_admitted(engine);
    room -= (int64_t)engine->coordination->added_since_fetch;
    return (size_t)jobq__min(jobq__max(room, 0), (int64_t)queue->immediate_demand);
}

/* ---- ready jobs that need an admission ------------------------------------------------------- */

/* Suppose that a queue has 10,000 ready jobs when it gets a limit. None was admitted, so all must
 * become blocked. That happens in two ways:
 * - has_jobs_to_block: the worker has fetched some, and blocks them in a second exchange.
 * - must_block_ready_jobs: it blocks the rest in batches, one before each round.
 *
 * After each batch the queue is demoted for a while, so that the worker's other queues are served
 * too. That is not done while jobs that could start may be ready behind the held ones. */

bool jobq__coordination_must_block(jobq__engine *engine, const jobq_record *record)
{
    const jobq__coordinated_queue *queue = find_queue(engine, record->queue);

    return queue && jobq__job_must_block(record, queue->status.flags);
}

void jobq__coordination_request_blocking(jobq__engine *engine, jobq_slice name)
{
    jobq__coordinated_queue *queue = find_queue(engine, name);

    if (queue)
        queue->must_block_ready_jobs = true;
}

static void demote(jobq__coordination *state, jobq__coordinated_queue *queue, int64_t started_ms)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    queue->demoted_until_ms = now_ms + DEMOTION_FACTOR * (now_ms - started_ms);
    state->demoted_until_ms = jobq__max(state->demoted_until_ms, queue->demoted_until_ms);
}

/* Blocking reserves the jobs, so the worker must reconcile after an error. */
int jobq__coordination_block_ready_jobs(jobq__engine *engine, size_t i)
{
    jobq__coordinated_queue *queue = &engine->coordination->queues[i];
    const int64_t started_ms = jobq__clock_mono_ms();
    int rc;

    request_round(engine, queue);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__block_ready_jobs(engine->store, engine->id, engine->settings->lease_ms,
                                engine->queues[i], engine->metrics);
    if (rc < 0)
        engine->reconcile->needed = engine->reconcile->needed_when_idle = true;
    if (rc == 0 && queue->status.flags & JOBQ_QUEUE_LIMITED)
        demote(engine->coordination, queue, started_ms);
    /* A positive result means that another batch should follow. */
    queue->must_block_ready_jobs = rc > 0 && engine->input.control.stop == JOBQ__SHUTDOWN_NONE;
    return rc < 0 ? rc : 0;
}
