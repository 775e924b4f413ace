/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/catch_up.h"

#include <string.h>

#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"

enum { CATCH_UP_PAUSE_MS = 5, DROP_GROUPS_TIMEOUT_MS = 5 * JOBQ__CATCH_UP_MS };

bool jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms)
{
    const int64_t until_ms = jobq__clock_mono_ms() + timeout_ms;
    jobq__round_params round = {.queue = queue};

    while (jobq__coordinator_run_round(store, &round) == 0) {
        const bool is_caught_up = round.committed && !round.unfinished;

        if (is_caught_up || jobq__clock_mono_ms() >= until_ms)
            break;
        /* An immediate round would achieve nothing if another process has the claim, or if the
         * remaining work is not due yet, such as the retry of a message to another queue. */
        if (!round.committed || round.status.due_at_ms > round.now_ms)
            jobq__fd_wait(/* only sleep */ -1, CATCH_UP_PAUSE_MS);
    }
    jobq__error_clear();
    return round.found_locked_job;
}

/* A round examines only some groups. */
static bool may_have_more_groups(const jobq__round_params *round)
{
    return round->added > 0 || round->has_skipped_jobs || round->unfinished;
}

/* The coordinator is not told when blocked jobs are deleted. It learns that a group is empty only
 * by trying to admit its jobs, so these rounds ask for as many as possible. */
void jobq__coordinator_drop_empty_groups(jobq__store *store, jobq_slice queue)
{
    const int64_t until_ms = jobq__clock_mono_ms() + DROP_GROUPS_TIMEOUT_MS;
    jobq__round_params round = {
        .queue = queue, .demand = JOBQ_KV_MAX_ITEMS, .immediate_demand = JOBQ_KV_MAX_ITEMS};
    jobq_counts counts;

    jobq__coordinator_catch_up(store, queue, JOBQ__CATCH_UP_MS);
    while (jobq__clock_mono_ms() < until_ms) {
        /* If blocked jobs remain, the round would make them ready although no worker wants them. */
        if (jobq__store_counts(store, queue, &counts) != 0 || counts.blocked != 0)
            break;
        if (jobq__coordinator_run_round(store, &round) != 0 || !round.committed)
            break;
        if (!may_have_more_groups(&round))
            break;
    }
    jobq__error_clear();
}

/* ---- deferred pushes and signals (deferred.h) ------------------------------------------------ */

/* `lock_retries` is the total for all queues. */
static int apply_deferred(jobq__store *store, jobq_slice queue, int lock_retries)
{
    jobq_batch queues = {0};
    const int rc = jobq__store_deferred_queues(store, &queues);

    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next) {
        if (queue.p && !jobq__slice_equal(queue, record->queue))
            continue;
        for (;;) {
            const bool found_locked_job =
                jobq__coordinator_catch_up(store, record->queue, JOBQ__CATCH_UP_MS);

            if (!found_locked_job || lock_retries <= 0)
                break;
            lock_retries--;
            jobq__fd_wait(/* only sleep */ -1, JOBQ__LOCK_RETRY_MS);
        }
    }
    jobq__batch_free(&queues);
    return rc;
}

int jobq__deferred_apply(jobq__store *store, jobq_slice queue)
{
    return apply_deferred(store, queue, /* lock_retries */ 0);
}

int jobq__deferred_await(jobq__store *store, jobq_slice queue)
{
    return apply_deferred(store, queue, JOBQ__CATCH_UP_MS / JOBQ__LOCK_RETRY_MS);
}

/* ---- fetched jobs that a deferred push replaces ---------------------------------------------- */

static bool has_fetched_unique_job(const jobq_exchange *fetch, jobq_slice queue)
{
    for (const jobq_record *record = fetch->out->first; record; record = record->next)
        if (record->unique.p && jobq__slice_equal(record->queue, queue))
            return true;
    return false;
}

/* Whether a unique job was fetched from a queue that needs a round. Every deferred push makes a
 * round due, so this test rules out most fetches without a query. */
static bool has_unique_job_with_round_due(const jobq_exchange *fetch)
{
    for (size_t i = 0; fetch->status && i < fetch->queue_count; i++)
        if (jobq__round_has_work(&fetch->status[i], /* demand */ 0, /* min_priority */ 0,
                                 fetch->now_ms) &&
            has_fetched_unique_job(fetch, fetch->queues[i]))
            return true;
    return false;
}

/* Returns 1 if a unique job was fetched from a queue with deferred pushes, 0 if not, or an error
 * code. */
static int may_be_replaced(jobq__store *store, const jobq_exchange *fetch)
{
    jobq_batch queues = {0};
    bool found = false;
    int rc;

    if (!has_unique_job_with_round_due(fetch))
        return 0;
    rc = jobq__store_deferred_queues(store, &queues);
    for (const jobq_record *record = queues.first; record && rc == 0 && !found;
         record = record->next)
        found = has_fetched_unique_job(fetch, record->queue);
    jobq__batch_free(&queues);
    return rc ? rc : found;
}

static void clear_fetch_results(jobq_exchange *fetch)
{
    fetch->out->first = fetch->out->last = NULL;
    fetch->out->count = 0;
    memset(fetch->status, 0, fetch->queue_count * sizeof(*fetch->status));
}

int jobq__deferred_refetch(jobq__store *store, jobq_exchange *fetch)
{
    jobq_exchange second_fetch = *fetch; /* writes to the same `out` and `status` buffers */
    const int replaceable = may_be_replaced(store, fetch);
    int rc;

    if (replaceable <= 0)
        return replaceable;
    rc = jobq__return_jobs(store, fetch, /* queue_flags */ 0);
    if (rc < 0)
        return rc;
    clear_fetch_results(fetch);

    /* The first exchange has already reported the finished and running jobs. */
    second_fetch.settle_count = second_fetch.running_count = 0;
    rc = jobq__deferred_apply(store, /* all queues */ jobq__slice(NULL, 0));
    if (rc >= 0)
        rc = jobq__store_exchange(store, &second_fetch);

    fetch->now_ms = second_fetch.now_ms;
    fetch->next_due_ms = second_fetch.next_due_ms;
    fetch->exhausted = second_fetch.exhausted;
    fetch->ready_jobs_locked = second_fetch.ready_jobs_locked;
    return rc;
}
