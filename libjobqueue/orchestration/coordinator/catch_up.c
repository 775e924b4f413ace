/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/catch_up.h"

#include <string.h>

#include "orchestration/coordinator/deferred.h"
#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"

enum { CATCH_UP_PAUSE_MS = 5, DROP_GROUPS_TIMEOUT_MS = 5 * JOBQ__CATCH_UP_MS };

typedef struct {
    bool found_locked_job, has_timed_out;
    bool has_transient_error, has_permanent_error;
} rounds_outcome;

static rounds_outcome run_rounds(jobq__store *store, jobq_slice queue, int64_t timeout_ms)
{
    const int64_t until_ms = jobq__clock_mono_ms() + timeout_ms;
    jobq__round_params round = {.queue = queue};
    rounds_outcome outcome = {0};
    int rc;

    while ((rc = jobq__coordinator_run_round(store, &round)) == 0) {
        if (round.committed && !round.unfinished)
            break;
        outcome.has_timed_out = jobq__clock_mono_ms() >= until_ms;
        if (outcome.has_timed_out)
            break;
        /* An immediate round would achieve nothing if another process has the claim, or if the
         * remaining work is not due yet, such as the retry of a message to another queue. */
        if (!round.committed || round.status.due_at_ms > round.now_ms)
            jobq__fd_wait(/* only sleep */ -1, CATCH_UP_PAUSE_MS);
    }
    outcome.found_locked_job = round.found_locked_job;
    outcome.has_permanent_error = jobq__round_error_is_permanent(rc);
    outcome.has_transient_error = rc < 0 && !outcome.has_permanent_error;
    jobq__error_clear();
    return outcome;
}

bool jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms)
{
    return run_rounds(store, queue, timeout_ms).found_locked_job;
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

/* A large transaction can leave more operations than one call of run_rounds applies. */
enum { BACKLOG_TIMEOUT_MS = 60000, ERROR_PAUSE_MS = 250 };
enum { SHORT_STALL_MS = 2000, LONG_STALL_MS = 10000 /* no claim lasts longer */ };

typedef struct {
    int lock_retries; /* the total for all queues */
    /* How long to wait for a backlog that does not move, because rounds fail, or the process that
     * has the claim is slow or dead. With 0, a backlog is left to later rounds. */
    int64_t stall_ms;
    const jobq_push *pushes; /* see jobq__deferred_await */
    size_t push_count;
} patience;

/* What a call has seen of a queue's journal. */
typedef struct {
    int64_t first_read_at_ms; /* on the store's clock, or 0 */
    int64_t oldest[2];        /* the position of the oldest entry */
    int64_t moved_mono_ms;    /* when that last changed */
    bool is_stalled;
} backlog;

static int has_deferred(jobq__store *store, jobq_slice queue, bool *has_out)
{
    jobq_batch queues = {0};
    const int rc = jobq__store_deferred_queues(store, &queues);

    *has_out = false;
    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        *has_out |= jobq__slice_equal(record->queue, queue);
    jobq__batch_free(&queues);
    return rc;
}

/* Finds out whether operations from before this call may remain, and are being applied. Reading the
 * journal shows that even while another process runs all the rounds. */
static int check_backlog(jobq__store *store, jobq_slice queue, backlog *seen, int64_t stall_ms,
                         bool *should_wait_out)
{
    jobq_batch memory = {0};
    jobq_kv_read read = {.queue = queue, .max_entries = 1, .max_bytes = 1, .out = &memory};
    int rc = jobq__store_kv_read(store, &read);

    *should_wait_out = false;
    if (rc == 0 && read.entry_count > 0) {
        const jobq_journal_entry *oldest = read.entries;
        const int64_t now_ms = jobq__clock_mono_ms();
        bool is_later;

        if (!seen->first_read_at_ms ||
            memcmp(seen->oldest, oldest->position, sizeof(seen->oldest)) != 0)
            seen->moved_mono_ms = now_ms;
        if (!seen->first_read_at_ms)
            seen->first_read_at_ms = read.now_ms;
        memcpy(seen->oldest, oldest->position, sizeof(seen->oldest));
        is_later = oldest->kind == JOBQ_JOURNAL_MESSAGE && oldest->mark > seen->first_read_at_ms;
        seen->is_stalled = !is_later && now_ms - seen->moved_mono_ms >= stall_ms;
        if (!is_later && !seen->is_stalled)
            rc = has_deferred(store, queue, should_wait_out);
    }
    jobq__batch_free(&memory);
    return rc;
}

static int fail_backlog(jobq_slice queue)
{
    jobq__error_set(JOBQ_EBUSY,
                    "queue \"%.*s\" has unique pushes or signals from committed transactions that "
                    "are still being applied after %d s; nothing was changed, so try again",
                    (int)queue.n, (const char *)queue.p, BACKLOG_TIMEOUT_MS / 1000);
    return jobq__error_mark_retryable(0);
}

static int fail_overtaking(const jobq_push *push)
{
    jobq__error_set(JOBQ_EBUSY,
                    "cannot push to queue \"%.*s\": an earlier push of the unique key \"%.*s\" is "
                    "still waiting to be applied, and would replace this job; try again",
                    (int)push->queue.n, (const char *)push->queue.p, (int)push->unique.n,
                    (const char *)push->unique.p);
    return jobq__error_mark_retryable(0);
}

static int fail_unchecked(jobq_slice queue)
{
    jobq__error_set(JOBQ_EBUSY,
                    "cannot push to queue \"%.*s\": too many earlier pushes are still waiting to "
                    "be applied, and one of them may replace this job; try again",
                    (int)queue.n, (const char *)queue.p);
    return jobq__error_mark_retryable(0);
}

static bool replaces_in_queue(const jobq_push *push, jobq_slice queue)
{
    return push->on_duplicate == JOBQ_DUPLICATE_REPLACE && jobq__slice_equal(push->queue, queue);
}

/* For a caller that goes ahead of the queue's deferred pushes. Only a push of one of their keys is
 * refused, so that one locked job does not fail all the others. If the journal is too long to be
 * read, any key could be among them. */
static int check_overtaking(jobq__store *store, jobq_slice queue, const jobq_push *pushes, size_t n)
{
    enum { MAX_ENTRIES = 50000, MAX_BYTES = 16 << 20 };
    jobq_batch memory = {0};
    jobq_kv_read read = {
        .queue = queue, .max_entries = MAX_ENTRIES, .max_bytes = MAX_BYTES, .out = &memory};
    size_t first = 0, bytes = 0;
    int rc;

    while (first < n && !replaces_in_queue(&pushes[first], queue))
        first++;
    if (first == n)
        return 0;

    rc = jobq__store_kv_read(store, &read);
    for (size_t i = 0; i < read.entry_count && rc == 0; i++) {
        const jobq_slice key = jobq__deferred_replaced_key(&read.entries[i]);

        bytes += read.entries[i].header.n + read.entries[i].data.n;
        for (size_t k = first; key.p && k < n && rc == 0; k++)
            if (jobq__slice_equal(pushes[k].unique, key) && replaces_in_queue(&pushes[k], queue))
                rc = fail_overtaking(&pushes[k]);
    }
    if (rc == 0 && (read.entry_count == MAX_ENTRIES || bytes >= MAX_BYTES))
        rc = fail_unchecked(queue);
    jobq__batch_free(&memory);
    return rc;
}

static int apply_to_queue(jobq__store *store, jobq_slice queue, patience *remaining)
{
    const int64_t until_ms = jobq__clock_mono_ms() + BACKLOG_TIMEOUT_MS;
    backlog seen = {0};

    for (;;) {
        const rounds_outcome outcome = run_rounds(store, queue, JOBQ__CATCH_UP_MS);
        bool should_wait;
        int rc;

        if (outcome.found_locked_job && remaining->lock_retries > 0) {
            remaining->lock_retries--;
            jobq__fd_wait(/* only sleep */ -1, JOBQ__LOCK_RETRY_MS);
            continue;
        }
        if (outcome.found_locked_job || outcome.has_permanent_error)
            return check_overtaking(store, queue, remaining->pushes, remaining->push_count);
        if (!(outcome.has_timed_out || outcome.has_transient_error) || remaining->stall_ms == 0)
            return 0;
        rc = check_backlog(store, queue, &seen, remaining->stall_ms, &should_wait);
        if (rc == 0 && seen.is_stalled)
            return check_overtaking(store, queue, remaining->pushes, remaining->push_count);
        if (rc < 0 || !should_wait)
            return rc;
        if (jobq__clock_mono_ms() >= until_ms)
            return fail_backlog(queue);
        if (outcome.has_transient_error)
            jobq__fd_wait(/* only sleep */ -1, ERROR_PAUSE_MS);
    }
}

static int apply_deferred(jobq__store *store, jobq_slice queue, patience remaining)
{
    jobq_batch queues = {0};
    int rc = jobq__store_deferred_queues(store, &queues);

    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        if (!queue.p || jobq__slice_equal(queue, record->queue))
            rc = apply_to_queue(store, record->queue, &remaining);
    jobq__batch_free(&queues);
    return rc;
}

int jobq__deferred_apply(jobq__store *store, jobq_slice queue)
{
    return apply_deferred(store, queue, (patience){.stall_ms = SHORT_STALL_MS});
}

int jobq__deferred_await(jobq__store *store, jobq_slice queue, const jobq_push *pushes, size_t n)
{
    return apply_deferred(store, queue,
                          (patience){.lock_retries = JOBQ__CATCH_UP_MS / JOBQ__LOCK_RETRY_MS,
                                     .stall_ms = LONG_STALL_MS,
                                     .pushes = pushes,
                                     .push_count = n});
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
    /* A worker must not fall silent. A push that this leaves for later becomes a successor. */
    rc = apply_deferred(store, /* all queues */ jobq__slice(NULL, 0), (patience){0});
    if (rc >= 0)
        rc = jobq__store_exchange(store, &second_fetch);

    fetch->now_ms = second_fetch.now_ms;
    fetch->next_due_ms = second_fetch.next_due_ms;
    fetch->exhausted = second_fetch.exhausted;
    fetch->ready_jobs_locked = second_fetch.ready_jobs_locked;
    return rc;
}
