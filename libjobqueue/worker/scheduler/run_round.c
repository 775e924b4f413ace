/* SPDX-License-Identifier: MIT
 *
 * Jobs under a limit reach a worker through fetches and rounds in turn. Suppose that a worker
 * serves "high" before "low", and that "high" has a concurrency limit of 3 and ten new jobs:
 *
 * 1. The ten jobs are blocked, so no fetch returns them. Because the limit has room, the status of
 *    "high" says that it has "runnable" jobs.
 * 2. A fetch finds "high" empty, and notes in queue->demand how many jobs the worker could use.
 *    It leaves out "low", whose jobs would overtake the runnable ones.
 * 3. A round admits as many jobs as the demand and the limit allow, say 3. They are now ready.
 * 4. The next fetch takes those 3. No job is runnable any more, so it includes "low" again.
 */
#include "worker/scheduler/run_round.h"

#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/coordination.h"
#include "worker/scheduler/job_table.h"

/* The assumed length of another process's claim, until a status reports the real one. */
enum { CLAIM_RETRY_MS = 50 };

static void log_skipped_runs(void *user_data, jobq_slice name, const char *text)
{
    jobq__scheduler *scheduler = user_data;

    if (jobq__scheduler_should_log(scheduler, "skip", name))
        jobq__logger_info(scheduler->logger, "%s", text);
}

/* Runs no round of the queue for `ms`.
 *
 * The store wakes an idle worker whenever a round is due. If the store does not know of this delay,
 * it would wake the worker over and over, so the worker polls instead. `is_stored` means that it
 * does know, because the failed round has kept the claim for that long. */
static void delay_rounds(jobq__scheduler *scheduler, jobq__coordinated_queue *queue, int64_t ms,
                         bool is_stored)
{
    queue->retry_at_ms = scheduler->now_ms + ms;
    if (!is_stored && scheduler->coordination->poll_until_ms < queue->retry_at_ms)
        scheduler->coordination->poll_until_ms = queue->retry_at_ms;
}

/* Delays the queue's next round after a failed one. This is not recorded as an outage, which would
 * stop all queues. If the store is really down, the next fetch finds that out. */
static void back_off(jobq__scheduler *scheduler, jobq__coordinated_queue *queue,
                     const jobq__round_params *round)
{
    scheduler->now_ms = jobq__clock_mono_ms();
    queue->failures = round->failures;
    delay_rounds(scheduler, queue, round->backoff_ms, round->is_backoff_shared);
    jobq__scheduler_request_fetch(scheduler); /* later queues do not wait for a failing one */
    jobq__scheduler_count(scheduler, JOBQ__COUNT_STORE_FAILURES, 1);
    jobq__error_clear();
}

/* A round has admitted a job with this priority. Prefetched jobs with a lower one are returned to
 * the store, so that it runs first. A job under a rate limit stays, because its start may already
 * have been counted. */
static void requeue_less_urgent_jobs(jobq__scheduler *scheduler, jobq_slice queue, uint8_t priority)
{
    jobq__inflight *next;

    if (priority == 0) /* the lowest */
        return;
    for (jobq__inflight *job = scheduler->jobs->prefetched.first; job; job = next) {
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

    /* Fetch in order to take the ready jobs, to measure the demand for those that are still
     * runnable, or to serve the queues that were left out, such as "low" above. */
    if (made_jobs_ready || has_runnable || had_runnable)
        jobq__scheduler_request_fetch(scheduler);
    /* Do not base another round on the same fetch. If jobs of priority 5 filled that fetch, it has
     * set min_priority to 5, so that no less urgent job is admitted only to wait behind them. */
    if (made_jobs_ready || has_runnable || round->min_priority > 0)
        queue->demand = queue->min_priority = 0; /* the next fetch measures them again */
    if (made_jobs_ready)
        scheduler->active->reuse_until_ms = 0; /* ask again which queues have work */
    requeue_less_urgent_jobs(scheduler, round->queue, round->admitted_priority);
}

static void record_round(const jobq__scheduler *scheduler, jobq__coordinated_queue *queue,
                         const jobq__round_params *round)
{
    queue->status = round->status;
    /* Jobs that were pushed before their limit was set are still ready. Some of them are blocked
     * before each round, so rounds must continue until none is left. */
    if (queue->must_block_ready_jobs)
        queue->status.due_at_ms = round->now_ms;
    queue->last_round_store_ms = round->now_ms;
    /* This distance should only shrink. If it grows, the clock was set back. */
    queue->timer_distance_ms =
        round->status.due_at_ms > round->now_ms ? round->status.due_at_ms - round->now_ms : 0;
    queue->reported_ms = scheduler->now_ms;
    queue->failures = 0;
}

bool jobq__run_round(jobq__scheduler *scheduler, size_t i, size_t demand)
{
    jobq__coordinated_queue *queue = &scheduler->coordination->queues[i];
    /* A store outage has its own log messages and backoff. */
    const bool is_outage = scheduler->input.outage.failures > 0;
    jobq__round_params round = {.queue = scheduler->queues[i],
                                .demand = demand,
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
