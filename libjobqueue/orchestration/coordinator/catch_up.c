/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator from an API call, instead of waiting for a worker to run it. The coordinator
 * is the code that applies a queue's limits, schedules and flows, in iterations called "rounds"
 * (round.h).
 *
 * It also applies "deferred" pushes: an application has committed them in its own database
 * transaction, but they are not jobs yet (deferred.h). A call that lists jobs, for example, must
 * catch up first, or it would miss the new jobs.
 */
#include "orchestration/coordinator/catch_up.h"

#include <string.h>

#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"

enum { CATCH_UP_PAUSE_MS = 5, DROP_GROUPS_TIMEOUT_MS = 5 * JOBQ__CATCH_UP_MS };

/* Runs rounds until no work is left or the timeout expires. Errors are ignored, because workers
 * will do the same work later. Returns true if deferred pushes remain because a job is locked: for
 * example, a push must replace a job whose row another transaction is changing. */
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
    return round.found_locked_job;
}

/* A round examines only some groups. Others may remain if it has tried to make jobs ready
 * (`added`), has passed over deleted jobs, or has left work for the next round. */
static bool may_have_more_groups(const jobq__round_params *round)
{
    return round->added > 0 || round->has_skipped_jobs || round->unfinished;
}

/* Deletes the state that limits have left in an emptied queue, which would otherwise stay listed.
 *
 * The coordinator keeps state for each group of jobs that share a limit, and is not told when the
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
        if (!may_have_more_groups(&round))
            break;
    }
    jobq__error_clear();
}

/* ---- deferred pushes and signals (deferred.h) ------------------------------------------------ */

/* Applies the deferred pushes and signals of `queue`, or of all queues if queue.p is NULL. If a job
 * that they must change is locked, this tries again, at most `lock_retries` times in total.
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

/* ---- fetched jobs that a deferred push replaces ---------------------------------------------- */

/* Suppose that a job with the unique key "report:7" is ready, and the application commits a push
 * that replaces it with new arguments. Until a round applies the push, a worker can still fetch the
 * old job. jobq__deferred_refetch is called after a fetch, so that the old job does not run. */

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

/* If a deferred push may replace a fetched job, this requeues all fetched jobs, applies the pushes
 * and fetches again. Returns 0 or an error code. */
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

    /* The store call that fetches jobs (an "exchange") also reports the worker's finished and
     * running jobs. The first call has reported them, so the second call must not. */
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
