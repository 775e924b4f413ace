/* SPDX-License-Identifier: MIT
 *
 * Runs rounds of the coordinator on behalf of jobq_queue_reserve and its jobs.
 */
#include "orchestration/coordinator/on_reserve.h"

#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "util/error.h"
#include "util/fd.h"

enum { CLAIM_WAIT_MS = 5 };

/* A failed round must not keep the caller from its other jobs. `doctor` reports the cause. */
static bool run_round(jobq_queue *queue, jobq__round_params *round)
{
    int rc;

    round->duration_ms = queue->round_duration_ms;
    round->failures = queue->round_failures;
    rc = jobq__count_if_failed(queue, jobq__coordinator_run_round(queue->store, round));
    queue->round_duration_ms = round->duration_ms;
    queue->round_failures = rc < 0 ? round->failures : 0;
    jobq__error_clear();
    return rc == 0;
}

int jobq__coordinate_after_fetch(jobq_queue *queue, const jobq_exchange *fetch)
{
    jobq__queue_demand *demands =
        jobq_batch_alloc(fetch->out, fetch->queue_count * sizeof(*demands));
    bool precedes_job = true, fetch_again = false, is_claimed = false;

    if (!demands)
        return jobq__error_nomem();
    jobq__demand_measure(fetch, demands);
    for (size_t i = 0; i < fetch->queue_count; i++) {
        jobq__round_params round = {.queue = fetch->queues[i], .demand = demands[i].demand};

        precedes_job &= demands[i].fetched == 0;
        if (!jobq__round_has_work(&fetch->status[i], round.demand, fetch->now_ms))
            continue;
        if (fetch->status[i].claimed_until_ms <= fetch->now_ms && !run_round(queue, &round))
            continue;
        is_claimed |= !round.committed;
        fetch_again |= precedes_job && round.added > 0;
        if (!fetch->out->first && round.committed && !round.found_lock)
            fetch_again |= jobq__round_has_work(&round.status, round.demand, round.now_ms);
    }
    /* Another process is running a round. Reporting an empty queue would make the caller sleep for
     * much longer than that round takes. */
    if (is_claimed && !fetch_again && !fetch->out->first)
        return jobq__fd_wait(/* only sleep */ -1, CLAIM_WAIT_MS) >= 0;
    return fetch_again;
}

void jobq__coordinate_after_settlement(jobq_queue *queue, jobq_slice name)
{
    jobq__round_params round = {.queue = name};

    run_round(queue, &round);
}
