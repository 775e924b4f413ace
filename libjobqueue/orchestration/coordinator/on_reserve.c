/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/on_reserve.h"

#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"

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
 * empty. The search has a time limit, because rounds cannot get past a job whose row is locked. */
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

/* For a caller that has fetched nothing: whether another fetch may find a job after this round.
 * Remaining work does not count if it waits for a locked row (found_locked_job). */
static bool may_have_any_job(const jobq__round_params *round)
{
    return round->added > 0 ||
           (round->committed && !round->found_locked_job && has_more_work(round));
}

/* For a caller that has fetched `job`: whether the round for queue i may have made a job ready that
 * should run first. Queues are listed in order of precedence. For example, a fetch from "high,low"
 * gets a job of "low" while those of "high" are blocked, and the round for "high" then admits
 * one. */
static bool may_have_better_job(const jobq__round_params *round, const jobq_record *job,
                                const jobq__queue_demand *demands, size_t i)
{
    if (demands[i].fetched > 0) /* `job` is from this queue */
        return round->admitted_priority > job->priority;
    for (size_t earlier = 0; earlier < i; earlier++)
        if (demands[earlier].fetched > 0) /* `job` is from a queue that comes first */
            return false;
    return round->added > 0;
}

int jobq__coordinate_after_fetch(jobq_queue *queue, const jobq_exchange *fetch)
{
    jobq__queue_demand *demands =
        jobq_batch_alloc(fetch->out, fetch->queue_count * sizeof(*demands));
    const jobq_record *job = fetch->out->first; /* the only fetched job, or NULL */
    bool fetch_again = false, is_claimed_by_other = false;

    if (!demands)
        return jobq__error_nomem();
    jobq__demand_measure(fetch, demands);
    for (size_t i = 0; i < fetch->queue_count; i++) {
        jobq__round_params round = {.queue = fetch->queues[i],
                                    .demand = demands[i].demand,
                                    .immediate_demand = demands[i].immediate_demand,
                                    .min_priority = demands[i].min_priority};
        const bool is_claimed = fetch->status[i].claimed_until_ms > fetch->now_ms;

        if (!jobq__round_has_work(&fetch->status[i], round.demand, round.min_priority,
                                  fetch->now_ms))
            continue;
        if (is_claimed) {
            is_claimed_by_other = true;
            continue;
        }
        if (!run_rounds(queue, &round, /* needs_job */ !job))
            continue;
        /* Nothing is committed if another process has taken the claim since the fetch. */
        is_claimed_by_other |= !round.committed;
        fetch_again |=
            job ? may_have_better_job(&round, job, demands, i) : may_have_any_job(&round);
    }

    /* Another process is running a round. Reporting an empty queue would make the caller sleep for
     * much longer than that round takes. */
    if (is_claimed_by_other && !fetch_again && !job) {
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
