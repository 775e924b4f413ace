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
 * with `mono`, scheduler->now_ms and the worker's deadlines use the local monotonic clock.
 *
 * `i` is always an index into scheduler->queues.
 */
#include "worker/scheduler/rounds.h"

#include "orchestration/coordinator/round.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/coordination.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/pause_state.h"
#include "worker/scheduler/run_round.h"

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

/* Returns how many blocked jobs a round should make ready: none if this worker will not fetch
 * from the queue. */
static size_t current_demand(const jobq__scheduler *scheduler, size_t i)
{
    const bool fetches = scheduler->input.control.stop == JOBQ__SHUTDOWN_NONE &&
                         !scheduler->input.control.paused && !scheduler->pauses->paused[i];

    return fetches ? scheduler->coordination->queues[i].demand : 0;
}

/* A worker that has seen another process's claim leaves the queue's rounds to that process. If work
 * remains, its wait on the store or its next status says so. Trying again without looking would
 * make idle workers take the claim from each other for ever.
 *
 * It must try again if it will not be told: a paused queue has no status, and a worker that exits
 * on empty queues does not wait. */
static bool leaves_rounds_to_other(const jobq__scheduler *scheduler, size_t i)
{
    return scheduler->coordination->queues[i].status.claimed_until_ms != 0 &&
           !scheduler->pauses->paused[i] && !jobq__policy_exits_when_empty(&scheduler->input);
}

static bool has_pending_work(const jobq__scheduler *scheduler, size_t i, int64_t store_now_ms)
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
static int64_t next_round_at(const jobq__scheduler *scheduler, size_t i, int64_t store_now_ms)
{
    const jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];
    const int64_t backoff_left_ms = queue->retry_at_ms - scheduler->now_ms;
    const int64_t allowed_store_ms =
        jobq__max(store_now_ms + backoff_left_ms, queue->status.claimed_until_ms);
    int64_t wanted_store_ms = store_now_ms;

    if (leaves_rounds_to_other(scheduler, i))
        return NEVER;
    if (!has_pending_work(scheduler, i, store_now_ms))
        wanted_store_ms = timer_round_at(queue, scheduler->pauses->paused[i], store_now_ms);
    if (wanted_store_ms == NEVER)
        return NEVER;
    return jobq__max(wanted_store_ms, allowed_store_ms);
}

static bool is_round_due(const jobq__scheduler *scheduler, size_t i, int64_t store_now_ms)
{
    return next_round_at(scheduler, i, store_now_ms) == store_now_ms;
}

bool jobq__rounds_yields_to_jobs(const jobq__scheduler *scheduler)
{
    return scheduler->children && scheduler->input.control.stop == JOBQ__SHUTDOWN_NONE &&
           scheduler->jobs->prefetched.count > 0 && !scheduler->coordination->expects_urgent_job;
}

/* Returns the monotonic time at which to run a round that is due in `wait_ms`. */
static int64_t round_deadline(const jobq__scheduler *scheduler,
                              const jobq__coordinated_queue *queue, int64_t wait_ms)
{
    const int64_t due_mono_ms = scheduler->now_ms + wait_ms;
    const int64_t rested_mono_ms =
        queue->round_ended_mono_ms + REST_FACTOR * queue->round_duration_ms;

    if (due_mono_ms < rested_mono_ms && jobq__rounds_yields_to_jobs(scheduler))
        return rested_mono_ms;
    return due_mono_ms;
}

/* Returns the monotonic time at which to read the queue's status if no fetch has done so. A worker
 * that is busy with long jobs does not fetch, but must still notice that a round is due. */
static int64_t status_poll_at(const jobq__scheduler *scheduler, size_t i)
{
    const int64_t reported_ms = scheduler->coordination->queues[i].reported_ms;
    const int64_t active_ms = scheduler->active->since_ms[i];

    return jobq__max(reported_ms, active_ms) + STATUS_POLL_MS;
}

void jobq__rounds_update_input(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;
    const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);

    input->deadlines.round_at_ms = input->deadlines.status_at_ms = NEVER;
    input->fetch.round_pending = false;
    for (size_t k = 0; k < scheduler->active->count; k++) {
        const size_t i = scheduler->active->indexes[k];
        const jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];
        const int64_t round_store_ms = next_round_at(scheduler, i, store_now_ms);

        if (round_store_ms != NEVER)
            jobq__keep_earliest(&input->deadlines.round_at_ms,
                                round_deadline(scheduler, queue, round_store_ms - store_now_ms));
        if (!scheduler->pauses->paused[i])
            jobq__keep_earliest(&input->deadlines.status_at_ms, status_poll_at(scheduler, i));
        input->fetch.round_pending |= round_store_ms != NEVER &&
                                      queue->failures <= MAX_AWAITED_FAILURES &&
                                      has_pending_work(scheduler, i, store_now_ms);
    }
}

void jobq__rounds_keep_active(jobq__scheduler *scheduler)
{
    const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);

    for (size_t k = 0; k < scheduler->active->count; k++) {
        const size_t i = scheduler->active->indexes[k];
        const jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];

        scheduler->active->selected[i] |= queue->must_block_ready_jobs ||
                                          queue->status.flags & JOBQ_QUEUE_HAS_RUNNABLE ||
                                          is_round_due(scheduler, i, store_now_ms);
    }
}

void jobq__rounds_run_due(jobq__scheduler *scheduler)
{
    int periodic_rounds = 0;

    scheduler->coordination->expects_urgent_job = false;
    for (size_t k = 0; k < scheduler->active->count; k++) {
        const size_t i = scheduler->active->indexes[k];
        const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);
        int rc = 0;

        /* Jobs that were pushed before their limit was set must be blocked first. */
        if (scheduler->coordination->queues[i].must_block_ready_jobs)
            rc = jobq__coordination_block_ready_jobs(scheduler, i);
        if (rc < 0) {
            jobq__outage_record_failure(scheduler, rc);
            return;
        }
        if (!is_round_due(scheduler, i, store_now_ms))
            continue;
        if (!has_pending_work(scheduler, i, store_now_ms)) {
            periodic_rounds++;
            if (periodic_rounds > MAX_PERIODIC_ROUNDS)
                continue;
        }
        if (!jobq__run_round(scheduler, i, current_demand(scheduler, i)))
            return; /* in an outage, each further round could wait for a timeout */
    }
}
