/* SPDX-License-Identifier: MIT
 *
 * Passes an exchange to the driver. That is normally one call (send_part), but is split into
 * several parts in three cases:
 *
 * - It exceeds the driver's batch size. jobq__store_exchange, the entry point, sends one batch at a
 *   time.
 * - Another transaction has locked one of the jobs. send_part_isolating_failures finds that job by
 *   bisection, and stores the other settlements.
 * - The store rejects a value. send_one_by_one then sends each settlement separately.
 *
 * Only the last part reserves jobs. A settlement's result is JOBQ__UNCONFIRMED until the store has
 * answered for it.
 */
#include <jobqueue/inspect.h>
#include <string.h>

#include "driver/store/call.h"

static void sanitize_due_times(jobq_exchange *exchange)
{
    jobq__reply_sanitize_time(&exchange->next_due_ms);
    for (size_t i = 0; exchange->status && i < exchange->queue_count; i++) {
        jobq__reply_sanitize_time(&exchange->status[i].due_at_ms);
        jobq__reply_sanitize_time(&exchange->status[i].claimed_until_ms);
    }
}

/* Whether the `n` settlements at `settle` are the last of the exchange. A part without settlements
 * does only the remaining work, such as reserving jobs, and so is always the last. */
static bool is_last_part(const jobq_exchange *exchange, const jobq_settlement *settle, size_t n)
{
    return n == 0 || settle + n == exchange->settle + exchange->settle_count;
}

static void copy_part_output(jobq_exchange *exchange, const jobq_exchange *part, int rc)
{
    exchange->running_stored = rc == 0 && part->running_stored;
    exchange->now_ms = part->now_ms;
    exchange->next_due_ms = part->next_due_ms;
    exchange->control_version = part->control_version;
    exchange->settled = part->settled;
    exchange->found_lock = part->found_lock;
    exchange->exhausted = part->exhausted;
    exchange->ready_jobs_locked = part->ready_jobs_locked;
}

/* Makes one driver call, which stores the `n` settlements at `settle` and reserves up to `want`
 * jobs, and copies its output to `exchange`.
 *
 * A finished job must stay on the running list until its outcome is stored, so only the last part
 * sends the new list. A running_count of 0 keeps the old one. */
static int send_part(jobq__store *store, jobq_exchange *exchange, jobq_settlement *settle, size_t n,
                     size_t want)
{
    const bool is_last = is_last_part(exchange, settle, n);
    const jobq_record *last_old_job = last_job(exchange->out);
    jobq_exchange part = *exchange;
    int rc;

    part.settle = settle;
    part.settle_count = n;
    part.want = want;
    /* The driver needs the queues only to reserve jobs, or to report their status at the end. */
    part.queue_count = want || (is_last && exchange->status) ? exchange->queue_count : 0;
    if (exchange->status)
        memset(exchange->status, 0, exchange->queue_count * sizeof(*exchange->status));
    part.running_count = is_last ? exchange->running_count : 0;
    /* Clear the output that an earlier part may have set. */
    part.exhausted = part.ready_jobs_locked = part.running_stored = part.found_lock = false;

    rc = store->driver->exchange(store->handle, &part);
    if (n > 0)
        rc = translate_write_error(store, rc);

    rc = rc ? rc : jobq__reply_check_clock(store->driver, part.now_ms);
    rc = sanitize_new_jobs(rc, exchange->out, last_old_job, /* fallback_state */ JOBQ_RESERVED);
    sanitize_due_times(&part);

    copy_part_output(exchange, &part, rc);
    /* `settled` means that the settlements were committed before the error occurred. */
    for (size_t i = 0; rc < 0 && !part.settled && i < n; i++)
        settle[i].result = JOBQ__UNCONFIRMED;
    return rc;
}

static int send_without_settlements(jobq__store *store, jobq_exchange *exchange, size_t want)
{
    return send_part(store, exchange, NULL, 0, want);
}

/* Stores one settlement. If the store rejects it, retries without the error and the history
 * entry, which are the likely cause. A second rejection becomes the settlement's result and does
 * not fail the call. */
static int send_single_settlement(jobq__store *store, jobq_exchange *exchange,
                                  jobq_settlement *settlement)
{
    jobq_settlement stripped = *settlement;
    int rc = send_part(store, exchange, settlement, 1, /* want */ 0);

    if (rc != JOBQ_EINVAL)
        return rc;
    memset(&stripped.error, 0, sizeof(stripped.error));
    memset(&stripped.history, 0, sizeof(stripped.history));
    rc = send_part(store, exchange, &stripped, 1, /* want */ 0);
    settlement->result = rc == JOBQ_EINVAL ? JOBQ_EINVAL : stripped.result;
    return rc == JOBQ_EINVAL ? 0 : rc;
}

static int send_one_by_one(jobq__store *store, jobq_exchange *exchange, jobq_settlement *settle,
                           size_t n, size_t want)
{
    const bool has_other_work = want || exchange->running_count || exchange->status;

    for (size_t i = 0; i < n; i++) {
        const int rc = send_single_settlement(store, exchange, &settle[i]);

        if (rc != 0)
            return rc;
    }
    jobq__error_clear(); /* rejections are reported per settlement */
    if (has_other_work && is_last_part(exchange, settle, n))
        return send_without_settlements(store, exchange, want);
    return 0;
}

/* Like send_part, but a settlement that cannot be stored fails alone, in its own `result`. */
static int send_part_isolating_failures(jobq__store *store, jobq_exchange *exchange,
                                        jobq_settlement *settle, size_t n, size_t want)
{
    const size_t half = n / 2;
    int rc = send_part(store, exchange, settle, n, want);

    if (!exchange->found_lock) {
        const bool has_rejected_value = rc == JOBQ_EINVAL && n > 0;

        return has_rejected_value ? send_one_by_one(store, exchange, settle, n, want) : rc;
    }

    /* Another transaction has locked one of the jobs. Halve the part until that job stands alone.
     * Its outcome will not be stored, so the store must keep the old list of running jobs. */
    jobq__error_clear();
    exchange->running_count = 0;
    if (n == 1) {
        settle->result = JOBQ_EBUSY;
        if (!is_last_part(exchange, settle, n))
            return 0;
        return send_without_settlements(store, exchange, want);
    }
    rc = send_part_isolating_failures(store, exchange, settle, half, /* want */ 0);
    return rc ? rc : send_part_isolating_failures(store, exchange, settle + half, n - half, want);
}

static bool all_have_results(const jobq_exchange *exchange)
{
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (exchange->settle[i].result == JOBQ__UNCONFIRMED)
            return false;
    return true;
}

int jobq__store_exchange(jobq__store *store, jobq_exchange *exchange)
{
    const size_t max = store->driver->max_batch;
    size_t done = 0, left, want = 0;
    int rc = check_lease(exchange->worker, exchange->lease_ms);

    for (size_t i = 0; i < exchange->queue_count && rc == 0; i++)
        rc = check_queue(exchange->queues[i]);
    for (size_t i = 0; i < exchange->settle_count; i++)
        exchange->settle[i].result = JOBQ__UNCONFIRMED;
    if (rc == 0)
        rc = jobq__store_ensure_ready(store);

    /* Every part before the last is a full batch of settlements. */
    for (; rc == 0 && exchange->settle_count - done > max; done += max)
        rc = send_part_isolating_failures(store, exchange, exchange->settle + done, max,
                                          /* want */ 0);

    /* The last part also reserves as many jobs as still fit into the batch. */
    left = exchange->settle_count - done;
    if (exchange->queue_count > 0 && left < max)
        want = exchange->want < max - left ? exchange->want : max - left;
    if (rc == 0)
        rc = send_part_isolating_failures(store, exchange, left ? exchange->settle + done : NULL,
                                          left, want);
    exchange->settled = rc == 0 || all_have_results(exchange);
    return rc;
}
