/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator from an API call, instead of waiting for a worker to run it. The coordinator
 * is the code that applies a queue's limits, schedules and flows, in iterations called "rounds"
 * (round.h).
 *
 * It also applies "deferred" pushes: an application has committed them in its own database
 * transaction, but they are not jobs yet (deferred.h). A call that lists jobs, for example, must
 * catch up first, or it would miss those.
 */
#include "orchestration/coordinator/catch_up.h"

#include <string.h>

#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"

enum { CATCH_UP_PAUSE_MS = 5, DROP_GROUPS_TIMEOUT_MS = 5 * JOBQ__CATCH_UP_MS };

bool jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms)
{
    const int64_t until_ms = jobq__clock_mono_ms() + timeout_ms;
    jobq__round_params round = {.queue = queue};

    while (jobq__coordinator_run_round(store, &round) == 0) {
        const bool is_caught_up = round.committed && !round.unfinished;

        if (is_caught_up || jobq__clock_mono_ms() >= until_ms)
            break;
        /* An immediate round would achieve nothing if another process has locked this queue, or if
         * the remaining work is not due yet, such as the retry of a message to another queue. */
        if (!round.committed || round.status.due_at_ms > round.now_ms)
            jobq__fd_wait(/* only sleep */ -1, CATCH_UP_PAUSE_MS);
    }
    jobq__error_clear();
    return round.found_lock;
}

/* The coordinator keeps state for each group of jobs that share a limit, and is not told when the
 * waiting ("blocked") jobs of a group are deleted. It learns that a group is empty only by trying
 * to make its jobs ready, so these rounds ask for as many jobs as possible. */
void jobq__coordinator_drop_empty_groups(jobq__store *store, jobq_slice queue)
{
    const int64_t until_ms = jobq__clock_mono_ms() + DROP_GROUPS_TIMEOUT_MS;
    jobq__round_params round = {.queue = queue, .demand = JOBQ_KV_MAX_ITEMS};
    jobq_counts counts;

    jobq__coordinator_catch_up(store, queue, JOBQ__CATCH_UP_MS);
    while (jobq__clock_mono_ms() < until_ms) {
        /* If blocked jobs remain, the round would make them ready although no worker wants them. */
        if (jobq__store_counts(store, queue, &counts) != 0 || counts.blocked != 0)
            break;
        if (jobq__coordinator_run_round(store, &round) != 0 || !round.committed)
            break;
        /* A round that found nothing to do has no groups left to examine. */
        if (round.added == 0 && !round.unfinished && !round.has_skipped_jobs)
            break;
    }
    jobq__error_clear();
}

/* ---- deferred pushes and signals (deferred.h) ------------------------------------------------ */

/* Catches up with `queue`, or with all queues if queue.p is NULL, where something is deferred. If a
 * locked job is in the way, it tries again, at most `lock_retries` times for all queues together.
 * Returns 0 or an error code. */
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

static bool has_fetched_unique_job(const jobq_exchange *fetch, jobq_slice queue)
{
    for (const jobq_record *record = fetch->out->first; record; record = record->next)
        if (record->unique.p && jobq__slice_equal(record->queue, queue))
            return true;
    return false;
}

/* Returns 1 if a fetched job has a unique key and its queue has deferred pushes, one of which could
 * replace it. Otherwise returns 0 or an error code. */
static int may_be_replaced(jobq__store *store, const jobq_exchange *fetch)
{
    jobq_batch queues = {0};
    bool must_query = false;
    int rc;

    /* A deferred push makes a round due, which the fetch has reported. That usually saves the query
     * below. */
    for (size_t i = 0; fetch->status && i < fetch->queue_count; i++)
        must_query |= jobq__round_has_work(&fetch->status[i], /* demand */ 0, /* min_priority */ 0,
                                           fetch->now_ms) &&
                      has_fetched_unique_job(fetch, fetch->queues[i]);
    rc = must_query ? jobq__store_deferred_queues(store, &queues) : 0;
    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        rc = has_fetched_unique_job(fetch, record->queue);
    jobq__batch_free(&queues);
    return rc;
}

int jobq__deferred_refetch(jobq__store *store, jobq_exchange *fetch)
{
    jobq_exchange again = *fetch;
    const int replaceable = may_be_replaced(store, fetch);
    int rc;

    if (replaceable <= 0)
        return replaceable;
    /* Running the job could use outdated arguments, so all fetched jobs go back to their queues. */
    rc = jobq__return_jobs(store, fetch, /* queue_flags */ 0);
    if (rc < 0)
        return rc;

    /* An "exchange" is one store call that both reports on earlier jobs and fetches new ones. The
     * first call has made those reports, so the second one only fetches. */
    fetch->out->first = fetch->out->last = NULL;
    fetch->out->count = again.settle_count = again.running_count = 0;
    memset(again.status, 0, again.queue_count * sizeof(*again.status));
    rc = jobq__deferred_apply(store, /* all queues */ jobq__slice(NULL, 0));
    if (rc >= 0)
        rc = jobq__store_exchange(store, &again);
    fetch->now_ms = again.now_ms;
    fetch->next_due_ms = again.next_due_ms;
    fetch->exhausted = again.exhausted;
    fetch->skipped_locked = again.skipped_locked;
    return rc;
}
