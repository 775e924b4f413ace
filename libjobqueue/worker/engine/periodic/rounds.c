/* SPDX-License-Identifier: MIT
 *
 * Each fetch returns the status of the queues that it reads, from which the next round follows:
 *
 *     queue->status shows                                      next round
 *     a schedule that is due, or a finished job of a batch     now ("pending work")
 *     blocked jobs that their limit now allows ("runnable")    likewise, if the worker wants jobs
 *     a timer in 20 s, such as a schedule's next run           in 20 s
 *     a timer in an hour                                       60 s after the last ("periodic")
 *     nothing                                                  never, unless the queue is paused
 *
 * There are two clocks. Names with `store`, and the times in queue->status, use the store's. Names
 * with `mono`, engine->now_ms and the worker's deadlines use the local monotonic clock.
 *
 * `i` is always an index into engine->queues.
 */
#include "worker/engine/periodic/rounds.h"

#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/engine/control/pause_state.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/outage.h"
#include "worker/engine/periodic/coordination.h"
#include "worker/engine/state.h"

enum { NEVER = 0 }; /* in place of a time, on either clock */

enum {
    /* While fetched jobs wait, a queue rests for this many times the duration of its last round.
     * Its rounds then take at most a third of the worker's time. */
    REST_FACTOR = 2,
    STATUS_POLL_MS = 1000, /* the maximum age of a queue's status in a busy worker */
    /* A worker with stop_when_empty waits for a pending round, unless more than this many have
     * failed in a row. */
    MAX_AWAITED_FAILURES = 3,
    /* The longest time between rounds of a queue with a timer, and of a paused queue. */
    MAX_TIMER_WAIT_MS = 60000,
    MAX_PAUSED_WAIT_MS = 5000,
    /* The most rounds in a row for queues without known work, so that jobs start in between. */
    MAX_PERIODIC_ROUNDS = 8
};

/* The assumed length of another process's claim, until a status reports the real one. */
enum { CLAIM_RETRY_MS = 50 };

/* ---- when a round is due --------------------------------------------------------------------- */

/* Returns how many blocked jobs a round should make ready: none if this worker will not fetch
 * from the queue, or if a quota waits for a child with room. */
static size_t current_demand(const jobq__engine *engine, size_t i)
{
    const jobq__coordinated_queue *queue = &engine->coordination->queues[i];
    const bool fetches = engine->input.control.stop == JOBQ__SHUTDOWN_NONE &&
                         !engine->input.control.paused && !engine->pauses->paused[i];

    if (queue->has_capped_demand && jobq__coordination_immediate_demand(engine, i) == 0)
        return 0;
    return fetches ? queue->demand : 0;
}

/* A worker that has seen another process's claim leaves the queue's rounds to that process. If work
 * remains, its wait on the store or its next status says so. Trying again without looking would
 * make idle workers take the claim from each other for ever.
 *
 * It must try again if it will not be told: a paused queue has no status, and a worker that exits
 * on empty queues does not wait. */
static bool leaves_rounds_to_other(const jobq__engine *engine, size_t i)
{
    return engine->coordination->queues[i].status.claimed_until_ms != 0 &&
           !engine->pauses->paused[i] && !jobq__policy_exits_when_empty(&engine->input);
}

static bool has_pending_work(const jobq__engine *engine, size_t i, int64_t store_now_ms)
{
    const jobq__coordinated_queue *queue = &engine->coordination->queues[i];

    return jobq__round_has_work(&queue->status, current_demand(engine, i), queue->min_priority,
                                store_now_ms);
}

/* Whether the queue's next timer is further away than it was at the last round. */
static bool clock_was_set_back(const jobq__coordinated_queue *queue, int64_t store_now_ms)
{
    return queue->status.due_at_ms - store_now_ms > queue->timer_distance_ms + JOBQ__CLOCK_STEP_MS;
}

/* Returns the store time of the next round for a queue without pending work, or NEVER.
 * Normally that is when its next timer is due. Periodic rounds run earlier in two cases:
 * - If the store's clock is set back by an hour, a timer would fire an hour late, and only a round
 *   corrects it. A queue with a timer therefore gets a round every MAX_TIMER_WAIT_MS, and at once
 *   if the worker notices the change.
 * - No fetch reports the status of a paused queue. It gets a round every MAX_PAUSED_WAIT_MS, to
 *   find work such as a cancelled batch. */
static int64_t timer_round_at(const jobq__coordinated_queue *queue, bool is_paused,
                              int64_t store_now_ms)
{
    const int64_t due_store_ms = queue->status.due_at_ms;
    const int64_t periodic_store_ms =
        queue->last_round_store_ms + (is_paused ? MAX_PAUSED_WAIT_MS : MAX_TIMER_WAIT_MS);

    if (due_store_ms == NEVER && !is_paused)
        return NEVER;
    if (periodic_store_ms <= store_now_ms || clock_was_set_back(queue, store_now_ms))
        return store_now_ms;
    return due_store_ms > 0 && due_store_ms < periodic_store_ms ? due_store_ms : periodic_store_ms;
}

/* Returns the store time of the queue's next round: `store_now_ms` if it is due, a later time, or
 * NEVER. Even pending work waits while this worker backs off after a failed round, and while
 * another process has the queue's claim. */
static int64_t next_round_at(const jobq__engine *engine, size_t i, int64_t store_now_ms)
{
    const jobq__coordinated_queue *queue = &engine->coordination->queues[i];
    const int64_t backoff_left_ms = queue->retry_at_ms - engine->now_ms;
    const int64_t allowed_store_ms =
        jobq__max(store_now_ms + backoff_left_ms, queue->status.claimed_until_ms);
    int64_t wanted_store_ms = store_now_ms;

    if (leaves_rounds_to_other(engine, i))
        return NEVER;
    if (!has_pending_work(engine, i, store_now_ms))
        wanted_store_ms = timer_round_at(queue, engine->pauses->paused[i], store_now_ms);
    if (wanted_store_ms == NEVER)
        return NEVER;
    return jobq__max(wanted_store_ms, allowed_store_ms);
}

static bool is_round_due(const jobq__engine *engine, size_t i, int64_t store_now_ms)
{
    return next_round_at(engine, i, store_now_ms) == store_now_ms;
}

bool jobq__rounds_yields_to_jobs(const jobq__engine *engine)
{
    return engine->children && engine->input.control.stop == JOBQ__SHUTDOWN_NONE &&
           engine->jobs->prefetched.count > 0 && !engine->coordination->expects_urgent_job;
}

/* Returns the monotonic time at which to run a round that is due in `wait_ms`. */
static int64_t round_deadline(const jobq__engine *engine, const jobq__coordinated_queue *queue,
                              int64_t wait_ms)
{
    const int64_t due_mono_ms = engine->now_ms + wait_ms;
    const int64_t rested_mono_ms =
        queue->round_ended_mono_ms + REST_FACTOR * queue->round_duration_ms;

    if (due_mono_ms < rested_mono_ms && jobq__rounds_yields_to_jobs(engine))
        return rested_mono_ms;
    return due_mono_ms;
}

/* Returns the monotonic time at which to read the queue's status if no fetch has done so. A worker
 * that is busy with long jobs does not fetch, but must still notice that a round is due. */
static int64_t status_poll_at(const jobq__engine *engine, size_t i)
{
    const int64_t reported_ms = engine->coordination->queues[i].reported_ms;
    const int64_t active_ms = engine->active->since_ms[i];

    return jobq__max(reported_ms, active_ms) + STATUS_POLL_MS;
}

void jobq__rounds_update_input(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;
    const int64_t store_now_ms = jobq__engine_store_now(engine);

    input->deadlines.round_at_ms = input->deadlines.status_at_ms = NEVER;
    input->fetch.round_pending = false;
    for (size_t k = 0; k < engine->active->count; k++) {
        const size_t i = engine->active->indexes[k];
        const jobq__coordinated_queue *queue = &engine->coordination->queues[i];
        const int64_t round_store_ms = next_round_at(engine, i, store_now_ms);

        if (round_store_ms != NEVER)
            jobq__keep_earliest(&input->deadlines.round_at_ms,
                                round_deadline(engine, queue, round_store_ms - store_now_ms));
        if (!engine->pauses->paused[i])
            jobq__keep_earliest(&input->deadlines.status_at_ms, status_poll_at(engine, i));
        input->fetch.round_pending |= round_store_ms != NEVER &&
                                      queue->failures <= MAX_AWAITED_FAILURES &&
                                      has_pending_work(engine, i, store_now_ms);
    }
}

void jobq__rounds_keep_active(jobq__engine *engine)
{
    const int64_t store_now_ms = jobq__engine_store_now(engine);

    for (size_t k = 0; k < engine->active->count; k++) {
        const size_t i = engine->active->indexes[k];
        const jobq__coordinated_queue *queue = &engine->coordination->queues[i];

        engine->active->selected[i] |= queue->must_block_ready_jobs ||
                                       queue->status.flags & JOBQ_QUEUE_HAS_RUNNABLE ||
                                       is_round_due(engine, i, store_now_ms);
    }
}

/* ---- running a round ------------------------------------------------------------------------- */

/* Jobs under a limit reach a worker through fetches and rounds in turn. Suppose that a worker
 * serves "high" before "low", and that "high" has a concurrency limit of 3 and ten new jobs:
 *
 * 1. The ten jobs are blocked, so no fetch returns them. Because the limit has room, the status of
 *    "high" says that it has "runnable" jobs.
 * 2. A fetch finds "high" empty, and notes in queue->demand how many jobs the worker could use.
 *    It leaves out "low", whose jobs would overtake the runnable ones.
 * 3. A round admits as many jobs as the demand and the limit allow, say 3. They are now ready.
 * 4. The next fetch takes those 3. No job is runnable any more, so it includes "low" again. */

static void log_skipped_runs(void *user_data, jobq_slice name, const char *text)
{
    jobq__engine *engine = user_data;

    if (jobq__engine_should_log(engine, "skip", name))
        jobq__logger_info(engine->logger, "%s", text);
}

/* Runs no round of the queue for `ms`.
 *
 * The store wakes an idle worker whenever a round is due. If the store does not know of this delay,
 * it would wake the worker over and over, so the worker polls instead. `is_stored` means that it
 * does know, because the failed round has kept the claim for that long. */
static void delay_rounds(jobq__engine *engine, jobq__coordinated_queue *queue, int64_t ms,
                         bool is_stored)
{
    queue->retry_at_ms = engine->now_ms + ms;
    if (!is_stored && engine->coordination->poll_until_ms < queue->retry_at_ms)
        engine->coordination->poll_until_ms = queue->retry_at_ms;
}

/* Delays the queue's next round after a failed one. This is not recorded as an outage, which would
 * stop all queues. If the store is really down, the next fetch finds that out. */
static void back_off(jobq__engine *engine, jobq__coordinated_queue *queue,
                     const jobq__round_params *round)
{
    engine->now_ms = jobq__clock_mono_ms();
    queue->failures = round->failures;
    delay_rounds(engine, queue, round->backoff_ms, round->is_backoff_shared);
    jobq__engine_request_fetch(engine); /* later queues do not wait for a failing one */
    jobq__engine_count(engine, JOBQ__COUNT_STORE_FAILURES, 1);
    jobq__error_clear();
}

/* A round has admitted a job with this priority. Prefetched jobs with a lower one are returned to
 * the store, so that it runs first. A job under a rate limit stays, because its start may already
 * have been counted. */
static void requeue_less_urgent_jobs(jobq__engine *engine, jobq_slice queue, uint8_t priority)
{
    jobq__inflight *next;

    if (priority == 0) /* the lowest */
        return;
    for (jobq__inflight *job = engine->jobs->prefetched.first; job; job = next) {
        const jobq__delivery *delivery = job->delivery;

        next = job->next;
        if (delivery->priority < priority && !(delivery->admission & JOBQ_ADMISSION_RATE_LIMITED) &&
            jobq__slice_equal(jobq__slice(delivery->queue, delivery->queue_n), queue))
            jobq__jobs_end(engine, job, JOBQ_OUTCOME_UNSTARTED);
    }
}

/* Prepares the worker to fetch the jobs that a committed round has made ready. queue->status must
 * still be the status from before the round. */
static void prepare_next_fetch(jobq__engine *engine, jobq__coordinated_queue *queue,
                               const jobq__round_params *round)
{
    const bool made_jobs_ready = round->added > 0;
    const bool had_runnable = queue->status.flags & JOBQ_QUEUE_HAS_RUNNABLE;
    const bool has_runnable = round->status.flags & JOBQ_QUEUE_HAS_RUNNABLE;

    /* Fetch in order to take the ready jobs, to measure the demand for those that are still
     * runnable, or to serve the queues that were left out, such as "low" above. */
    if (made_jobs_ready || has_runnable || had_runnable)
        jobq__engine_request_fetch(engine);
    /* Another process may have pushed the next job of the chain since the last fetch. A worker that
     * exits on empty queues has no wait that would report that job. */
    if (round->done_member.flow[0] && jobq__policy_exits_when_empty(&engine->input))
        jobq__engine_request_fetch(engine);
    /* Do not base another round on the same fetch. If jobs of priority 5 filled that fetch, it has
     * set min_priority to 5, so that no less urgent job is admitted only to wait behind them. */
    if (made_jobs_ready || has_runnable || round->min_priority > 0)
        queue->demand = queue->min_priority = 0; /* the next fetch measures them again */
    if (made_jobs_ready) {
        engine->active->reuse_until_ms = 0; /* ask again which queues have work */
        engine->coordination->added_since_fetch += round->added;
        queue->demoted_until_ms = 0;
    }
    requeue_less_urgent_jobs(engine, round->queue, round->admitted_priority);
}

static void record_round(const jobq__engine *engine, jobq__coordinated_queue *queue,
                         const jobq__round_params *round)
{
    queue->status = round->status;
    if (round->demand > 0)
        queue->has_capped_demand = round->has_capped_demand;
    /* Jobs that were pushed before their limit was set are still ready. Some of them are blocked
     * before each round, so rounds must continue until none is left. */
    if (queue->must_block_ready_jobs)
        queue->status.due_at_ms = round->now_ms;
    queue->last_round_store_ms = round->now_ms;
    /* This distance should only shrink. If it grows, the clock was set back. */
    queue->timer_distance_ms =
        round->status.due_at_ms > round->now_ms ? round->status.due_at_ms - round->now_ms : 0;
    queue->reported_ms = engine->now_ms;
    queue->failures = 0;
}

/* Returns false after an error, and then delays the queue's next round. Finding that another
 * process is running a round is not an error. */
static bool run_round(jobq__engine *engine, size_t i, size_t demand)
{
    jobq__coordinated_queue *queue = &engine->coordination->queues[i];
    /* A store outage has its own log messages and backoff. */
    const bool is_outage = engine->input.outage.failures > 0;
    jobq__round_params round = {.queue = engine->queues[i],
                                .demand = demand,
                                .immediate_demand = jobq__coordination_immediate_demand(engine, i),
                                .min_priority = queue->min_priority,
                                .duration_ms = queue->round_duration_ms,
                                .failures = is_outage ? 0 : queue->failures,
                                .on_skip = log_skipped_runs,
                                .user_data = engine,
                                .done_member = queue->done_member};
    int rc;

    queue->done_member = (jobq__done_member){0};
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__coordinator_meet_demand(engine->store, &round);
    queue->round_duration_ms = round.duration_ms;
    if (round.warning[0] && (rc == 0 || !is_outage) &&
        jobq__engine_should_log(engine, "round", round.queue))
        jobq__logger_error(engine->logger, "%s", round.warning);
    if (round.cost_warning[0])
        jobq__logger_warning(engine->logger, "%s", round.cost_warning);
    if (rc < 0) {
        back_off(engine, queue, &round);
        return false;
    }

    jobq__engine_set_clock(engine, round.now_ms);
    queue->round_ended_mono_ms = engine->now_ms;
    if (round.found_locked_job) /* another transaction has locked a job that the round needs */
        delay_rounds(engine, queue, JOBQ__LOCK_RETRY_MS, /* is_stored */ false);
    if (!round.committed) { /* another process has the claim */
        queue->status.claimed_until_ms = round.now_ms + CLAIM_RETRY_MS;
        return true;
    }
    prepare_next_fetch(engine, queue, &round);
    record_round(engine, queue, &round);
    return true;
}

void jobq__rounds_run_due(jobq__engine *engine)
{
    int periodic_rounds = 0;

    engine->coordination->expects_urgent_job = false;
    for (size_t k = 0; k < engine->active->count; k++) {
        const size_t i = engine->active->indexes[k];
        const int64_t store_now_ms = jobq__engine_store_now(engine);
        int rc = 0;

        /* Jobs that were pushed before their limit was set must be blocked first. */
        if (engine->coordination->queues[i].must_block_ready_jobs)
            rc = jobq__coordination_block_ready_jobs(engine, i);
        if (rc < 0) {
            jobq__outage_record_failure(engine, rc);
            return;
        }
        if (!is_round_due(engine, i, store_now_ms))
            continue;
        if (!has_pending_work(engine, i, store_now_ms)) {
            periodic_rounds++;
            if (periodic_rounds > MAX_PERIODIC_ROUNDS)
                continue;
        }
        if (!run_round(engine, i, current_demand(engine, i)))
            return; /* in an outage, each further round could wait for a timeout */
    }
}
