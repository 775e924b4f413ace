/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator (round.h) for programs that fetch jobs with jobq_queue_reserve instead of
 * running a worker. Nobody else may be there to fire their schedules, advance their flows or make
 * the jobs ready that wait for a limit.
 *
 * Each fetch reports which queues have such work. This file runs a "round" (one iteration of the
 * coordinator) for each. It then tells the caller to fetch again if a job may have become ready
 * that should run before the fetched one. A round's "demand" is how many waiting jobs it should
 * make ready, and its "claim" is the lock that keeps other processes from running one at the same
 * time.
 */
#include "orchestration/coordinator/on_reserve.h"

#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"

enum { CLAIM_WAIT_MS = 5, MAX_SEARCH_MS = 1000 };

/* Returns whether the round ran without an error. The error is dropped, because it must not keep
 * the caller from its other jobs. `jobqueue doctor` reports the cause. */
static bool run_round(jobq_queue *queue, jobq__round_params *round)
{
    int rc;

    round->duration_ms = queue->round_duration_ms;
    round->failures = queue->round_failures;
    rc = jobq__count_if_failed(queue, jobq__coordinator_meet_demand(queue->store, round));
    queue->round_duration_ms = round->duration_ms;
    queue->round_failures = rc < 0 ? round->failures : 0;
    jobq__error_clear();
    return rc == 0;
}

static bool has_more_work(const jobq__round_params *round)
{
    return jobq__round_has_work(&round->status, round->demand, round->min_priority, round->now_ms);
}

/* Runs at least one round, and returns false if one fails.
 *
 * A round examines only the first waiting jobs, and limits may hold back all of those. If the
 * caller needs a job, further rounds look behind them, because the queue would otherwise seem
 * empty. The search has a time limit, since a job whose row is locked stays in front. */
static bool run_rounds(jobq_queue *queue, jobq__round_params *round, bool needs_job)
{
    const int64_t until_ms = jobq__clock_mono_ms() + MAX_SEARCH_MS;

    while (run_round(queue, round)) {
        const bool may_find_job =
            round->added == 0 && round->has_skipped_jobs && has_more_work(round);

        if (!needs_job || !may_find_job || jobq__clock_mono_ms() >= until_ms)
            return true;
    }
    return false;
}

int jobq__coordinate_after_fetch(jobq_queue *queue, const jobq_exchange *fetch)
{
    jobq__queue_demand *demands =
        jobq_batch_alloc(fetch->out, fetch->queue_count * sizeof(*demands));
    const jobq_record *job = fetch->out->first; /* the only fetched job, or NULL */
    bool is_earlier_queue = true; /* queue i is listed before that of `job`, or there is no job */
    bool fetch_again = false, is_locked_by_other = false;

    if (!demands)
        return jobq__error_nomem();
    jobq__demand_measure(fetch, demands);
    for (size_t i = 0; i < fetch->queue_count; i++) {
        jobq__round_params round = {.queue = fetch->queues[i],
                                    .demand = demands[i].demand,
                                    .min_priority = demands[i].min_priority};

        is_earlier_queue &= demands[i].fetched == 0;
        if (!jobq__round_has_work(&fetch->status[i], round.demand, round.min_priority,
                                  fetch->now_ms))
            continue;
        /* While another process has the claim, no round is run, and `committed` stays false. */
        if (fetch->status[i].claimed_until_ms <= fetch->now_ms &&
            !run_rounds(queue, &round, /* needs_job */ !job))
            continue;
        is_locked_by_other |= !round.committed;

        /* Another fetch is worthwhile if the round has added a job to an earlier queue, or one of a
         * higher priority to the same queue. So it is if the caller has no job and work remains,
         * unless that work waits for a locked row. */
        fetch_again |= is_earlier_queue && round.added > 0;
        if (job && demands[i].fetched > 0)
            fetch_again |= round.admitted_priority > job->priority;
        if (!job && round.committed && !round.found_lock)
            fetch_again |= has_more_work(&round);
    }

    /* Another process is running a round. Reporting an empty queue would make the caller sleep for
     * much longer than that round takes. */
    if (is_locked_by_other && !fetch_again && !job) {
        const bool was_interrupted = jobq__fd_wait(/* only sleep */ -1, CLAIM_WAIT_MS) < 0;

        fetch_again = !was_interrupted;
    }
    return fetch_again;
}

void jobq__coordinate_after_settlement(jobq_queue *queue, jobq_slice name)
{
    jobq__round_params round = {.queue = name};

    run_round(queue, &round);
}
