/* SPDX-License-Identifier: MIT
 *
 * Runs rounds of the coordinator for callers that must see their effect (see catch_up.h).
 */
#include "orchestration/coordinator/catch_up.h"

#include <string.h>

#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"

enum { CATCH_UP_PAUSE_MS = 5 };

bool jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms)
{
    const int64_t until_ms = jobq__clock_mono_ms() + timeout_ms;
    jobq__round_params round = {.queue = queue};

    while (jobq__coordinator_run_round(store, &round) == 0 &&
           (!round.committed || round.unfinished) && jobq__clock_mono_ms() < until_ms) {
        /* Another process has this queue's claim, or that of a queue to which it sends. */
        if (!round.committed || round.status.due_at_ms > round.now_ms)
            jobq__fd_wait(/* only sleep */ -1, CATCH_UP_PAUSE_MS);
    }
    jobq__error_clear();
    return round.found_lock;
}

/* Only an admission that finds too few jobs corrects a group's count. */
void jobq__coordinator_drop_empty_groups(jobq__store *store, jobq_slice queue)
{
    const int64_t until_ms = jobq__clock_mono_ms() + 5 * (int64_t)JOBQ__CATCH_UP_MS;
    jobq__round_params round = {.queue = queue, .demand = JOBQ_KV_MAX_ITEMS};
    jobq_counts counts;

    jobq__coordinator_catch_up(store, queue, JOBQ__CATCH_UP_MS);
    while (jobq__clock_mono_ms() < until_ms && jobq__store_counts(store, queue, &counts) == 0 &&
           counts.blocked == 0 && jobq__coordinator_run_round(store, &round) == 0)
        if (!round.committed || (round.added == 0 && !round.unfinished && !round.has_skipped_jobs))
            break;
    jobq__error_clear();
}

/* ---- deferred pushes and signals (deferred.h) ------------------------------------------------ */

static int apply(jobq__store *store, jobq_slice queue, int lock_retries)
{
    jobq_batch queues = {0};
    const int rc = jobq__store_deferred_queues(store, &queues);

    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next) {
        if (queue.p && !jobq__slice_equal(queue, record->queue))
            continue;
        while (jobq__coordinator_catch_up(store, record->queue, JOBQ__CATCH_UP_MS) &&
               lock_retries-- > 0)
            jobq__fd_wait(/* only sleep */ -1, JOBQ__LOCK_RETRY_MS);
    }
    jobq__batch_free(&queues);
    return rc;
}

int jobq__deferred_apply(jobq__store *store, jobq_slice queue)
{
    return apply(store, queue, /* lock_retries */ 0);
}

int jobq__deferred_await(jobq__store *store, jobq_slice queue)
{
    return apply(store, queue, JOBQ__CATCH_UP_MS / JOBQ__LOCK_RETRY_MS);
}

static bool has_keyed_job(const jobq_exchange *fetch, jobq_slice queue)
{
    for (const jobq_record *record = fetch->out->first; record; record = record->next)
        if (record->unique.p && jobq__slice_equal(record->queue, queue))
            return true;
    return false;
}

/* Returns 1, 0 or an error code. It usually needs no query. */
static int may_be_replaced(jobq__store *store, const jobq_exchange *fetch)
{
    jobq_batch queues = {0};
    bool is_due = false;
    int rc;

    for (size_t i = 0; fetch->status && i < fetch->queue_count; i++)
        is_due |= jobq__round_has_work(&fetch->status[i], /* demand */ 0, /* min_priority */ 0,
                                       fetch->now_ms) &&
                  has_keyed_job(fetch, fetch->queues[i]);
    rc = is_due ? jobq__store_deferred_queues(store, &queues) : 0;
    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        rc = has_keyed_job(fetch, record->queue);
    jobq__batch_free(&queues);
    return rc;
}

int jobq__deferred_refetch(jobq__store *store, jobq_exchange *fetch)
{
    jobq_exchange again = *fetch;
    int rc = may_be_replaced(store, fetch);

    if (rc <= 0 || (rc = jobq__return_jobs(store, fetch, /* queue_flags */ 0)) < 0)
        return rc;
    fetch->out->first = fetch->out->last = NULL;
    fetch->out->count = again.settle_count = again.running_count = 0;
    memset(again.status, 0, again.queue_count * sizeof(*again.status));
    rc = jobq__deferred_apply(store, jobq__slice(NULL, 0));
    rc = rc < 0 ? rc : jobq__store_exchange(store, &again);
    fetch->now_ms = again.now_ms;
    fetch->next_due_ms = again.next_due_ms;
    fetch->exhausted = again.exhausted;
    fetch->skipped_locked = again.skipped_locked;
    return rc;
}
