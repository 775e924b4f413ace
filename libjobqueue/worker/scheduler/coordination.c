/* SPDX-License-Identifier: MIT
 *
 * Decides when this worker runs the coordinator, the code that applies limits, fires schedules and
 * advances chains and batches (doc/internals/coordination.md). One run for one queue is a round. A
 * job that is subject to a limit waits in the state "blocked" until a round admits it, that is,
 * makes it ready.
 *
 * 1. Each exchange (the store call that acknowledges and fetches jobs) reports a status per queue:
 *    when its next timer is due, and whether it has runnable jobs, meaning blocked jobs that their
 *    limits now allow. The fetch also shows the demand: how many such jobs this worker could use.
 * 2. next_round_at computes the time of each queue's next round from that.
 * 3. jobq__coordination_run runs the rounds that are due. A round needs the queue's claim, a lock
 *    that expires. If another process has it, this worker tries again later.
 *
 * Two clocks are in use. Timers and claims (queue->status) are on the store's clock. The worker's
 * own deadlines and scheduler->now_ms are on the monotonic clock.
 *
 * Throughout the file, `i` is an index into scheduler->queues.
 */
#include "worker/scheduler/coordination.h"

#include "driver/common.h"
#include "orchestration/coordinator/round.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/reconcile.h"

enum {
    STATUS_POLL_MS = 1000, /* the maximum age of a queue's status in a busy worker */
    /* When to try again if another process has the claim. Usually its commit wakes this worker, or
     * the next exchange reports the release, long before that. */
    CLAIM_RETRY_MS = 50,
    /* The longest claim for which later queues wait (holds_up_later_queues). */
    MAX_CLAIM_WAIT_MS = 1000,
    /* A worker with stop_when_empty waits for a pending round, unless more than this many have
     * failed in a row. */
    MAX_AWAITED_FAILURES = 3,
    /* The longest time between rounds of a queue with a timer, and of a paused queue. */
    MAX_TIMER_WAIT_MS = 60000,
    MAX_PAUSED_WAIT_MS = 5000,
    /* The most rounds in a row for queues without known work, so that jobs start in between. */
    MAX_PERIODIC_ROUNDS = 8
};

/* ---- the state of each queue ----------------------------------------------------------------- */

int jobq__coordination_init(jobq__scheduler *scheduler)
{
    jobq__coordination *state = scheduler->coordination;
    const size_t count = scheduler->worker->queue_count + 1; /* never 0 */

    state->queues = jobq__zalloc(count * sizeof(*state->queues));
    state->reports = jobq__zalloc(count * sizeof(*state->reports));
    state->demands = jobq__zalloc(count * sizeof(*state->demands));
    if (!state->queues || !state->reports || !state->demands)
        return jobq__error_nomem();
    return 0;
}

void jobq__coordination_free(jobq__scheduler *scheduler)
{
    jobq__free(scheduler->coordination->queues);
    jobq__free(scheduler->coordination->reports);
    jobq__free(scheduler->coordination->demands);
}

/* Returns the state of the named queue, or NULL for an internal queue. Callers mostly visit the
 * queues in order, so the search starts at the last match. A worker with very many queues looks the
 * position up in a sorted list instead. */
static jobq__coordinated_queue *find_queue(jobq__scheduler *scheduler, jobq_slice name)
{
    jobq__coordination *state = scheduler->coordination;
    const size_t count = scheduler->worker->queue_count;

    if (scheduler->active->is_watching &&
        !jobq__slice_equal(scheduler->queues[state->last_found], name)) {
        const size_t watched = jobq__active_find(scheduler, name);

        state->last_found = watched < count ? watched : 0;
    }
    for (size_t step = 0; step < count; step++) {
        const size_t i = (state->last_found + step) % count;

        if (jobq__slice_equal(scheduler->queues[i], name)) {
            state->last_found = i;
            return &state->queues[i];
        }
    }
    return NULL;
}

/* ---- when the next round is due -------------------------------------------------------------- */

/* Makes a round due now, as if one of the queue's timers had fired. */
static void request_round(const jobq__scheduler *scheduler, jobq__coordinated_queue *queue)
{
    queue->status.due_at_ms = jobq__scheduler_store_now(scheduler);
}

/* Returns how many blocked jobs a round should admit, which is none if this worker will not fetch
 * from the queue. */
static size_t current_demand(const jobq__scheduler *scheduler, size_t i)
{
    const bool fetches = scheduler->input.control.stop == JOBQ__SHUTDOWN_NONE &&
                         !scheduler->input.control.paused && !scheduler->control->paused[i];

    return fetches ? scheduler->coordination->queues[i].demand : 0;
}

/* Whether a round is due, or could admit jobs that this worker wants. */
static bool has_work(const jobq__scheduler *scheduler, size_t i, int64_t store_now_ms)
{
    const jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];

    return jobq__round_has_work(&queue->status, current_demand(scheduler, i), queue->min_priority,
                                store_now_ms);
}

/* Whether the queue's next timer is further away than it was at the last round. */
static bool clock_was_set_back(const jobq__coordinated_queue *queue, int64_t store_now_ms)
{
    return queue->status.due_at_ms - store_now_ms > queue->timer_distance_ms + JOBQ__CLOCK_STEP_MS;
}

/* Returns the store time of the next round for a queue that has no work now, or 0 for never.
 * Normally that is when its next timer is due. "Periodic" rounds run earlier in two cases:
 * - If the store's clock is set back by an hour, a timer would fire an hour late, and only a round
 *   corrects it. A queue with a timer therefore gets a round every MAX_TIMER_WAIT_MS, and at once
 *   if the worker notices the change.
 * - No exchange reports the status of a paused queue. It gets a round every MAX_PAUSED_WAIT_MS, to
 *   find work such as a cancelled batch. */
static int64_t timer_round_at(const jobq__coordinated_queue *queue, bool is_paused,
                              int64_t store_now_ms)
{
    const int64_t due_ms = queue->status.due_at_ms;
    const int64_t periodic_ms =
        queue->last_round_store_ms + (is_paused ? MAX_PAUSED_WAIT_MS : MAX_TIMER_WAIT_MS);

    if (due_ms == 0 && !is_paused)
        return 0;
    if (periodic_ms <= store_now_ms || clock_was_set_back(queue, store_now_ms))
        return store_now_ms;
    return due_ms > 0 && due_ms < periodic_ms ? due_ms : periodic_ms;
}

/* Returns the store time of the queue's next round: `store_now_ms` if it is due, a later time, or 0
 * for never. A round waits for the end of this worker's backoff and of another process's claim. */
static int64_t next_round_at(const jobq__scheduler *scheduler, size_t i, int64_t store_now_ms)
{
    const jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];
    const jobq_queue_status *status = &queue->status;
    const int64_t at_ms = has_work(scheduler, i, store_now_ms)
                              ? store_now_ms
                              : timer_round_at(queue, scheduler->control->paused[i], store_now_ms);
    const int64_t retry_ms = store_now_ms + (queue->retry_at_ms - scheduler->now_ms);
    const int64_t earliest_ms = jobq__max(retry_ms, status->claimed_until_ms);

    return at_ms > 0 && at_ms < earliest_ms ? earliest_ms : at_ms;
}

/* Whether passing the fetched jobs to child processes is more urgent than running a round. */
bool jobq__coordination_yields_to_jobs(const jobq__scheduler *scheduler)
{
    return scheduler->children && scheduler->input.control.stop == JOBQ__SHUTDOWN_NONE &&
           scheduler->jobs->prefetched.count > 0 && !scheduler->coordination->expects_urgent_job;
}

/* Returns the monotonic time at which the queue's status must be read again.
 *
 * A worker with very many queues ignores those that it knows to be idle, and the others are
 * "active" (active.h). The status therefore counts as fresh when a queue becomes active. */
static int64_t status_poll_at(const jobq__scheduler *scheduler, size_t i)
{
    const int64_t reported_ms = scheduler->coordination->queues[i].reported_ms;
    const int64_t active_ms = scheduler->active->since_ms[i];

    return jobq__max(reported_ms, active_ms) + STATUS_POLL_MS;
}

/* Fills the input from which policy.c chooses the worker's next action: when the next round and the
 * next status poll are due (0 = never), and whether a worker that stops on empty queues must first
 * wait for a round. */
void jobq__coordination_update_input(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;
    const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);

    input->deadlines.round_at_ms = input->deadlines.status_at_ms = 0;
    input->fetch.round_pending = false;
    for (size_t k = 0; k < scheduler->active->count; k++) {
        const size_t i = scheduler->active->indexes[k];
        const jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];
        const int64_t at_ms = next_round_at(scheduler, i, store_now_ms);
        /* While fetched jobs wait to be dispatched, rounds get at most a third of the time. */
        const int64_t earliest_ms = queue->round_ended_mono_ms + 2 * queue->round_duration_ms;
        int64_t at_mono_ms = scheduler->now_ms + (at_ms - store_now_ms);

        if (at_mono_ms < earliest_ms && jobq__coordination_yields_to_jobs(scheduler))
            at_mono_ms = earliest_ms;
        if (at_ms > 0)
            jobq__keep_earliest(&input->deadlines.round_at_ms, at_mono_ms);
        if (!scheduler->control->paused[i])
            jobq__keep_earliest(&input->deadlines.status_at_ms, status_poll_at(scheduler, i));
        input->fetch.round_pending |=
            queue->failures <= MAX_AWAITED_FAILURES && has_work(scheduler, i, store_now_ms);
    }
}

/* ---- before an exchange ---------------------------------------------------------------------- */

/* Keeps the queues that need a round from being ignored as idle. */
void jobq__coordination_keep_active(jobq__scheduler *scheduler)
{
    const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);

    for (size_t k = 0; k < scheduler->active->count; k++) {
        const size_t i = scheduler->active->indexes[k];
        const jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];

        scheduler->active->selected[i] |= queue->must_block_ready_jobs ||
                                          queue->status.flags & JOBQ_QUEUE_HAS_RUNNABLE ||
                                          next_round_at(scheduler, i, store_now_ms) == store_now_ms;
    }
}

/* Whether the queue has jobs that only await a round, and its rounds are not failing. */
bool jobq__coordination_has_runnable(jobq__scheduler *scheduler, jobq_slice name)
{
    const jobq__coordinated_queue *queue = find_queue(scheduler, name);

    return queue && queue->failures == 0 && queue->status.flags & JOBQ_QUEUE_HAS_RUNNABLE;
}

/* Whether a fetch must leave out the queues after this one. The worker serves its queues in order,
 * so later ones must wait until this queue's runnable jobs have been admitted. They do not wait for
 * a claim that lasts over MAX_CLAIM_WAIT_MS, because the process that has it may be frozen. */
static bool holds_up_later_queues(jobq__scheduler *scheduler, jobq_slice name)
{
    const jobq__coordinated_queue *queue = find_queue(scheduler, name);

    return queue && queue->failures == 0 && queue->status.flags & JOBQ_QUEUE_HAS_RUNNABLE &&
           queue->status.claimed_until_ms <=
               jobq__scheduler_store_now(scheduler) + MAX_CLAIM_WAIT_MS;
}

/* Ends the exchange's list of queues at the first one that holds up the later ones. Returns whether
 * the list became shorter. */
static bool omit_held_up_queues(jobq__scheduler *scheduler, jobq_exchange *exchange)
{
    for (size_t position = 0; position + 1 < exchange->queue_count; position++) {
        if (holds_up_later_queues(scheduler, exchange->queues[position])) {
            exchange->queue_count = position + 1;
            return true;
        }
    }
    return false;
}

/* Makes the exchange report the status of queues, in one of two ways:
 * - A fetch (exchange->want > 0) reports on the queues that it reads. A fetch of failure hooks, the
 *   internal jobs that run `failed` callbacks, reports nothing.
 * - A poll fetches no jobs, and reports on all active queues. */
void jobq__coordination_prepare(jobq__scheduler *scheduler, jobq_exchange *exchange)
{
    jobq__coordination *state = scheduler->coordination;
    const int64_t poll_at_ms = scheduler->input.deadlines.status_at_ms;

    state->has_jobs_to_block = false;
    /* With the queues "high" and "low", a fetch that "high" fills does not report on "low". If the
     * last fetch has left a status overdue like that, this exchange only polls. */
    if (poll_at_ms > 0 && state->last_fetch_ms >= poll_at_ms)
        exchange->want = 0;

    if (exchange->want > 0 && !scheduler->input.hooks.is_fetching) {
        state->last_fetch_ms = scheduler->now_ms;
        exchange->status = state->reports;
        state->omitted_queues = omit_held_up_queues(scheduler, exchange);
    } else if (exchange->want == 0 && poll_at_ms > 0 && scheduler->now_ms >= poll_at_ms) {
        exchange->status = state->reports;
        exchange->queues = scheduler->active->queues;
        exchange->queue_count = scheduler->active->queue_count;
        state->last_fetch_ms = 0; /* lets the next exchange fetch again */
    }
}

/* ---- after an exchange ----------------------------------------------------------------------- */

/* Whether the end of `job` may let a round admit a job that must run before the prefetched ones.
 * Suppose that only "report" jobs have a limit, which makes the queue SELECTIVE, and that they have
 * a high priority. While one runs, the worker prefetches other jobs, but the next report must go
 * first. This does not apply to a job that was pushed with the option `group`. */
static bool may_unblock_urgent_job(const jobq__coordinated_queue *queue, const jobq_record *job)
{
    return queue->status.flags & JOBQ_QUEUE_SELECTIVE && job && job->priority > 0 &&
           !jobq__group_is_user_defined(job->group);
}

/* Schedules a round if the write that was just made for a job (its "settlement") concerns the
 * coordinator, for example because it makes room under a limit or advances a batch. */
void jobq__coordination_record_settlement(jobq__scheduler *scheduler,
                                          const jobq__inflight *inflight,
                                          const jobq_settlement *settlement)
{
    const bool needs_round = inflight->delivery->is_coordinated || settlement->op == JOBQ_OP_BLOCK;
    jobq__coordinated_queue *queue = needs_round ? find_queue(scheduler, settlement->queue) : NULL;

    if (!queue)
        return;

    /* The store has logged this job's outcome for the coordinator without waking another worker.
     * This worker must therefore run the next round, even if the exchange did not report the
     * queue's status. */
    jobq__active_add(scheduler, (size_t)(queue - scheduler->coordination->queues));
    request_round(scheduler, queue);
    if (may_unblock_urgent_job(queue, inflight->record))
        scheduler->coordination->expects_urgent_job = true;
}

/* Saves what the exchange has shown about exchange->queues[position]. */
static void record_queue(jobq__scheduler *scheduler, const jobq_exchange *exchange, size_t position)
{
    jobq__coordinated_queue *queue = find_queue(scheduler, exchange->queues[position]);
    const jobq_queue_status *report = &exchange->status[position];
    const jobq__queue_demand *measured = &scheduler->coordination->demands[position];

    if (!queue)
        return;
    if (exchange->want > 0) {
        queue->demand = measured->demand;
        /* While jobs of priority 5 fill the fetches, admitting a less urgent one is useless. */
        queue->min_priority = measured->min_priority;
    }
    if (report->reported || exchange->want == 0)
        queue->reported_ms = scheduler->now_ms;
    if (!report->reported)
        return;

    queue->status = *report;
    /* Some fetched jobs lack an admission (see the next section). If the fetch was full, the
     * queue probably has more of them. */
    if (measured->to_block > 0) {
        scheduler->coordination->has_jobs_to_block = true;
        queue->must_block_ready_jobs |= exchange->out->count == exchange->want;
    }
}

/* Saves the status and the demand of each queue after an exchange. Returns true if the fetch left
 * out queues that are no longer held up, so that the caller should fetch again. */
bool jobq__coordination_record_exchange(jobq__scheduler *scheduler, const jobq_exchange *exchange)
{
    jobq__coordination *state = scheduler->coordination;

    if (!exchange->status)
        return false;
    jobq__demand_measure(exchange, state->demands);
    for (size_t position = 0; position < exchange->queue_count; position++)
        record_queue(scheduler, exchange, position);
    return exchange->want > 0 && state->omitted_queues &&
           !holds_up_later_queues(scheduler, exchange->queues[exchange->queue_count - 1]);
}

/* ---- ready jobs that need an admission ------------------------------------------------------- */

/* Whether a fetched job must be moved to the state "blocked" instead of running. A job can be ready
 * without having been admitted, for example if its limit was set after it was pushed. */
bool jobq__coordination_must_block(jobq__scheduler *scheduler, const jobq_record *record)
{
    const jobq__coordinated_queue *queue = find_queue(scheduler, record->queue);

    return queue && jobq__job_must_block(record, queue->status.flags);
}

/* Makes the next jobq__coordination_run call block_ready_jobs for the queue. */
void jobq__coordination_request_blocking(jobq__scheduler *scheduler, jobq_slice name)
{
    jobq__coordinated_queue *queue = find_queue(scheduler, name);

    if (queue)
        queue->must_block_ready_jobs = true;
}

/* Blocks one batch of ready jobs that are subject to a limit but were never admitted. Returns 0 or
 * an error code. The jobs are reserved and then returned, so after an error the worker must check
 * which jobs it still has (reconcile.h). */
static int block_ready_jobs(jobq__scheduler *scheduler, size_t i)
{
    jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];
    int rc;

    request_round(scheduler, queue);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__block_ready_jobs(scheduler->store, scheduler->id, scheduler->settings->lease_ms,
                                scheduler->queues[i], scheduler->metrics);
    if (rc < 0)
        scheduler->reconcile->needed = scheduler->reconcile->needed_when_idle = true;
    /* A positive result means that another batch should follow. */
    queue->must_block_ready_jobs = rc > 0 && scheduler->input.control.stop == JOBQ__SHUTDOWN_NONE;
    return rc < 0 ? rc : 0;
}

/* ---- running rounds -------------------------------------------------------------------------- */

/* Logs that a round has skipped runs of the schedule `name`. */
static void log_skipped_runs(void *user_data, jobq_slice name, const char *text)
{
    jobq__scheduler *scheduler = user_data;

    if (jobq__scheduler_should_log(scheduler, "skip", name))
        jobq__logger_info(scheduler->logger, "%s", text);
}

/* Runs no round of the queue for `ms`.
 *
 * An idle worker normally waits on the store, which wakes it when a round is due. Unless the delay
 * is recorded there too (`is_stored`), each wait would end at once, so the worker polls
 * meanwhile. */
static void delay_rounds(jobq__scheduler *scheduler, jobq__coordinated_queue *queue, int64_t ms,
                         bool is_stored)
{
    queue->retry_at_ms = scheduler->now_ms + ms;
    if (!is_stored && scheduler->coordination->poll_until_ms < queue->retry_at_ms)
        scheduler->coordination->poll_until_ms = queue->retry_at_ms;
}

/* Delays the queue's next round after a failed one. This is not recorded as an outage, which would
 * stop all queues. If the store is really down, the next exchange finds that out. */
static void back_off(jobq__scheduler *scheduler, jobq__coordinated_queue *queue,
                     const jobq__round_params *round)
{
    scheduler->now_ms = jobq__clock_mono_ms();
    queue->failures = round->failures;
    delay_rounds(scheduler, queue, round->backoff_ms, round->is_backoff_shared);
    jobq__scheduler_request_fetch(scheduler); /* fetches may have omitted the later queues */
    jobq__scheduler_count(scheduler, JOBQ__COUNT_STORE_FAILURES, 1);
    jobq__error_clear();
}

/* A round has admitted a job with this priority. Prefetched jobs with a lower one are returned to
 * the store, so that it runs first. A job under a rate limit stays, because its start may already
 * have been counted. */
static void requeue_less_urgent_jobs(jobq__scheduler *scheduler, jobq_slice queue, uint8_t priority)
{
    jobq__inflight *next;

    for (jobq__inflight *job = scheduler->jobs->prefetched.first; job && priority > 0; job = next) {
        const jobq__delivery *delivery = job->delivery;

        next = job->next;
        if (delivery->priority < priority && !(delivery->admission & JOBQ_ADMISSION_RATE_LIMITED) &&
            jobq__slice_equal(jobq__slice(delivery->queue, delivery->queue_n), queue))
            jobq__jobs_end(scheduler, job, JOBQ_OUTCOME_UNSTARTED);
    }
}

/* Prepares the worker to fetch the jobs that a committed round has made ready. queue->status must
 * still be the status from before the round. */
static void prepare_next_fetch(jobq__scheduler *scheduler, jobq__coordinated_queue *queue,
                               const jobq__round_params *round)
{
    const bool made_jobs_ready = round->added > 0;
    const bool had_runnable = queue->status.flags & JOBQ_QUEUE_HAS_RUNNABLE;
    const bool has_runnable = round->status.flags & JOBQ_QUEUE_HAS_RUNNABLE;

    /* Jobs that are still runnable are admitted only after a fetch has shown a demand for them. A
     * queue that had runnable jobs has held up the later queues, which may have jobs waiting. */
    if (made_jobs_ready || has_runnable || had_runnable)
        jobq__scheduler_request_fetch(scheduler);
    if (made_jobs_ready || has_runnable || round->min_priority > 0)
        queue->demand = queue->min_priority = 0; /* the next fetch measures them again */
    if (made_jobs_ready)
        scheduler->active->reuse_until_ms = 0; /* ask again which queues have work */
    requeue_less_urgent_jobs(scheduler, round->queue, round->admitted_priority);
}

/* Saves the queue's status after a committed round. */
static void record_round(const jobq__scheduler *scheduler, jobq__coordinated_queue *queue,
                         const jobq__round_params *round)
{
    queue->status = round->status;
    if (queue->must_block_ready_jobs)
        queue->status.due_at_ms = round->now_ms; /* come back at once for the next batch */
    queue->last_round_store_ms = round->now_ms;
    queue->timer_distance_ms =
        round->status.due_at_ms > round->now_ms ? round->status.due_at_ms - round->now_ms : 0;
    queue->reported_ms = scheduler->now_ms;
    queue->failures = 0;
}

/* Runs one round for the queue. Returns false after an error. Finding that another process has the
 * claim is not an error. */
static bool run_round(jobq__scheduler *scheduler, size_t i)
{
    jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];
    /* A store outage has its own log messages and backoff. */
    const bool is_outage = scheduler->input.outage.failures > 0;
    jobq__round_params round = {.queue = scheduler->queues[i],
                                .demand = current_demand(scheduler, i),
                                .min_priority = queue->min_priority,
                                .duration_ms = queue->round_duration_ms,
                                .failures = is_outage ? 0 : queue->failures,
                                .on_skip = log_skipped_runs,
                                .user_data = scheduler};
    int rc;

    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__coordinator_meet_demand(scheduler->store, &round);
    queue->round_duration_ms = round.duration_ms;
    if (round.warning[0] && (rc == 0 || !is_outage) &&
        jobq__scheduler_should_log(scheduler, "round", round.queue))
        jobq__logger_error(scheduler->logger, "%s", round.warning);
    if (rc < 0) {
        back_off(scheduler, queue, &round);
        return false;
    }

    jobq__scheduler_set_clock(scheduler, round.now_ms);
    queue->round_ended_mono_ms = scheduler->now_ms;
    if (round.found_locked_job) /* another transaction has locked a job that the round needs */
        delay_rounds(scheduler, queue, JOBQ__LOCK_RETRY_MS, /* is_stored */ false);
    if (!round.committed) { /* another process has the claim */
        queue->status.claimed_until_ms = round.now_ms + CLAIM_RETRY_MS;
        return true;
    }
    prepare_next_fetch(scheduler, queue, &round);
    record_round(scheduler, queue, &round);
    return true;
}

/* Runs one round for each active queue whose round is due. */
void jobq__coordination_run(jobq__scheduler *scheduler)
{
    int rc = 0, periodic_rounds = 0;

    scheduler->coordination->expects_urgent_job = false;
    for (size_t k = 0; k < scheduler->active->count && rc == 0; k++) {
        const size_t i = scheduler->active->indexes[k];
        const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);

        if (scheduler->coordination->queues[i].must_block_ready_jobs)
            rc = block_ready_jobs(scheduler, i);
        if (rc < 0 || next_round_at(scheduler, i, store_now_ms) != store_now_ms)
            continue;
        if (!has_work(scheduler, i, store_now_ms)) {
            periodic_rounds++;
            if (periodic_rounds > MAX_PERIODIC_ROUNDS)
                continue;
        }
        if (!run_round(scheduler, i))
            return; /* in an outage, each further round could wait for a timeout */
    }
    if (rc < 0)
        jobq__outage_record_failure(scheduler, rc);
}
