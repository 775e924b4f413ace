/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator (round.h) from an API call, instead of waiting for a worker to run it. For
 * example, a call that lists jobs must first apply the "deferred" pushes, which applications have
 * committed in their own transactions but which are not jobs yet (deferred.h).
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
        /* Another process has locked this queue, or one for which this queue has messages. */
        if (!round.committed || round.status.due_at_ms > round.now_ms)
            jobq__fd_wait(/* only sleep */ -1, CATCH_UP_PAUSE_MS);
    }
    jobq__error_clear();
    return round.found_lock;
}

/* The coordinator is not told when blocked jobs are deleted. It learns that a group is empty only
 * by trying to make its jobs ready, so these rounds ask for as many jobs as possible. */
void jobq__coordinator_drop_empty_groups(jobq__store *store, jobq_slice queue)
{
    const int64_t until_ms = jobq__clock_mono_ms() + DROP_GROUPS_TIMEOUT_MS;
    jobq__round_params round = {.queue = queue, .demand = JOBQ_KV_MAX_ITEMS};
    jobq_counts counts;

    jobq__coordinator_catch_up(store, queue, JOBQ__CATCH_UP_MS);
    while (jobq__clock_mono_ms() < until_ms) {
        if (jobq__store_counts(store, queue, &counts) != 0 || counts.blocked != 0)
            break;
        if (jobq__coordinator_run_round(store, &round) != 0 || !round.committed)
            break;
        if (round.added == 0 && !round.unfinished && !round.has_skipped_jobs)
            break;
    }
    jobq__error_clear();
}

/* ---- deferred pushes and signals (deferred.h) ------------------------------------------------ */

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

static bool has_unique_job(const jobq_exchange *fetch, jobq_slice queue)
{
    for (const jobq_record *record = fetch->out->first; record; record = record->next)
        if (record->unique.p && jobq__slice_equal(record->queue, queue))
            return true;
    return false;
}

/* Returns 1 if a fetched job has a unique key and its queue has deferred pushes, one of which could
 * replace it. Otherwise returns 0 or an error code. It usually needs no query. */
static int may_be_replaced(jobq__store *store, const jobq_exchange *fetch)
{
    jobq_batch queues = {0};
    bool is_due = false;
    int rc;

    for (size_t i = 0; fetch->status && i < fetch->queue_count; i++)
        is_due |= jobq__round_has_work(&fetch->status[i], /* demand */ 0, /* min_priority */ 0,
                                       fetch->now_ms) &&
                  has_unique_job(fetch, fetch->queues[i]);
    rc = is_due ? jobq__store_deferred_queues(store, &queues) : 0;
    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        rc = has_unique_job(fetch, record->queue);
    jobq__batch_free(&queues);
    return rc;
}

int jobq__deferred_refetch(jobq__store *store, jobq_exchange *fetch)
{
    jobq_exchange again = *fetch;
    const int is_outdated = may_be_replaced(store, fetch);
    int rc;

    if (is_outdated <= 0)
        return is_outdated;
    rc = jobq__return_jobs(store, fetch, /* queue_flags */ 0);
    if (rc < 0)
        return rc;

    /* The second exchange only fetches. The first has already stored the outcomes of jobs. */
    fetch->out->first = fetch->out->last = NULL;
    fetch->out->count = again.settle_count = again.running_count = 0;
    memset(again.status, 0, again.queue_count * sizeof(*again.status));
    rc = jobq__deferred_apply(store, jobq__slice(NULL, 0));
    if (rc >= 0)
        rc = jobq__store_exchange(store, &again);
    fetch->now_ms = again.now_ms;
    fetch->next_due_ms = again.next_due_ms;
    fetch->exhausted = again.exhausted;
    fetch->skipped_locked = again.skipped_locked;
    return rc;
}
