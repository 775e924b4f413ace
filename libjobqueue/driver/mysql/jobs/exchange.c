/* SPDX-License-Identifier: MIT
 *
 * The exchange, as one transaction. It has three forms, from the cheapest to the most general:
 *
 * 1. The fast path is one compound statement for up to FAST_PATH_MAX_JOBS jobs (fast_path.c). It
 *    "declines" unusual cases, such as an expired lease, which go to 2.
 * 2. The slow path uses separate statements, each of which settles many jobs.
 * 3. With one_by_one, the slow path settles each job separately. This follows a "mismatch": 1 or 2
 *    has rolled back because it could settle only 9 of 10 jobs, say, as the worker had lost one.
 *
 * An application's transaction may hold the lock on a finished job's row. If the caller asks not to
 * wait for that (settles_without_lock_wait), the exchange fails at once and sets found_lock. The
 * caller then settles the other jobs without the locked one.
 */
#include "driver/mysql/jobs/exchange.h"

typedef struct {
    jobq_exchange *exchange;
    jobq__sql_batch_end start; /* the end of exchange->out before this exchange */
    bool one_by_one;           /* set after a mismatch, and kept for further tries */
} exchange_call;

/* ---- the slow path --------------------------------------------------------------------------- */

static bool requeues_any_job(const jobq_exchange *exchange)
{
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (exchange->settle[i].op == JOBQ_OP_REQUEUE)
            return true;
    return false;
}

static int store_running_list(mysql_store *store, jobq_exchange *exchange, int64_t worker)
{
    const int rc = jobq__mysql_run(store, SQL_RUNNING_LIST_SET,
                                   ARGS(int_arg(worker), bytes_arg(jobq__running_bytes(exchange))));

    exchange->running_stored = rc == 0 && store->matched_rows > 0;
    return rc;
}

/* The status was read before the settlements, whose journal entries make a round due. */
static void report_new_journal_events(mysql_store *store, jobq_exchange *exchange, int64_t now_ms)
{
    for (size_t i = 0; exchange->status && i < exchange->queue_count; i++)
        if (jobq__mysql_journal_is_pending(store, exchange->queues[i]))
            mark_due(&exchange->status[i], now_ms);
}

/* Starts the transaction and leaves it open for jobq__mysql_run_operation to commit. Returns 0,
 * SETTLE_MISMATCH or an error. */
static int settle_and_reserve(mysql_store *store, jobq_exchange *exchange, mysql_status *status,
                              bool one_by_one)
{
    int rc = jobq__mysql_begin(store);

    /* Rescued jobs are scanned only if any_rescued is set, and requeuing may add one. */
    if (requeues_any_job(exchange))
        status->any_rescued = true;

    /* This write comes first because it locks the worker's row. Maintenance also locks a worker
     * before its jobs, and the opposite order could deadlock. */
    exchange->running_stored = false;
    if (rc == 0 && exchange->running_count)
        rc = store_running_list(store, exchange, status->worker);

    store->no_wait = settles_without_lock_wait(exchange);
    rc = rc ? rc : jobq__mysql_settle(store, exchange, status, one_by_one);
    store->no_wait = false;
    if (rc != 0)
        return rc;

    report_new_journal_events(store, exchange, status->now_ms);
    return wants_jobs(exchange) ? jobq__mysql_reserve(store, exchange, status) : 0;
}

/* Leaves the commit to the caller. A mismatch sets *one_by_one, so that a retry after a deadlock
 * does not repeat it. */
static int run_slow_path(mysql_store *store, jobq_exchange *exchange, mysql_status *status,
                         bool *one_by_one)
{
    const bool must_write = jobq__exchange_must_persist(exchange);
    /* With nothing to write, check for ready jobs before starting a transaction. */
    const bool check_ready = !must_write && wants_jobs(exchange);
    int rc = jobq__mysql_read_status(store, exchange, check_ready, status);

    store->reserved_count = 0; /* in case jobq__mysql_reserve, which sets it, is not called */
    if (rc == 0 && (must_write || status->any_ready))
        rc = settle_and_reserve(store, exchange, status, *one_by_one);
    if (rc == SETTLE_MISMATCH) {
        jobq__mysql_roll_back(store);
        *one_by_one = true;
        rc = settle_and_reserve(store, exchange, status, *one_by_one);
    }
    if (check_ready && !status->any_ready)
        exchange->exhausted = true;
    return rc;
}

/* ---- the fast path --------------------------------------------------------------------------- */

static size_t reserved_bytes(const exchange_call *call)
{
    const jobq_record *job = call->start.last ? call->start.last->next : call->exchange->out->first;
    size_t bytes = 0;

    for (; job; job = job->next)
        bytes += job->body.n;
    return bytes;
}

/* Reserves the jobs beyond the fast path's limit, in a second transaction. Errors are ignored,
 * because the fast path has already committed. */
static void reserve_more(mysql_store *store, const exchange_call *call, mysql_status *status)
{
    jobq_exchange more = *call->exchange;
    const jobq__sql_batch_end before = jobq__sql_end_of_batch(more.out);
    struct jobq_error saved;
    int rc;

    if (more.want_bytes) { /* 0 means no limit */
        const size_t used_bytes = reserved_bytes(call);

        if (used_bytes >= more.want_bytes)
            return;
        more.want_bytes -= used_bytes;
    }
    more.settle_count = 0;
    more.want -= store->reserved_count; /* what the fast path has just reserved */

    jobq__error_save(&saved);
    rc = jobq__mysql_begin(store);
    rc = rc ? rc : jobq__mysql_reserve(store, &more, status);
    rc = rc ? rc : jobq__mysql_commit(store);
    if (rc == 0) {
        call->exchange->exhausted = more.exhausted;
        return;
    }
    jobq__mysql_roll_back(store);
    store->should_retry = false;
    jobq__sql_truncate_batch(more.out, before);
    jobq__error_restore(&saved);
}

static int run_fast_path_or_fall_back(mysql_store *store, exchange_call *call, mysql_status *status)
{
    int rc;

    store->no_wait = settles_without_lock_wait(call->exchange);
    rc = jobq__mysql_fast_exchange(store, call->exchange, status);
    store->no_wait = false;
    if (rc == SQL_FAST_PATH_MISMATCH || rc == SQL_FAST_PATH_DECLINED) {
        call->one_by_one = rc == SQL_FAST_PATH_MISMATCH;
        jobq__sql_truncate_batch(call->exchange->out, call->start);
        return run_slow_path(store, call->exchange, status, &call->one_by_one);
    }
    if (rc == 0 && store->reserved_count >= FAST_PATH_MAX_JOBS &&
        call->exchange->want > store->reserved_count)
        reserve_more(store, call, status);
    return rc;
}

/* ---- results for the worker ------------------------------------------------------------------ */

static bool has_reserved_jobs(const exchange_call *call)
{
    return jobq__sql_end_of_batch(call->exchange->out).count > call->start.count;
}

/* Reserving skips the jobs that other transactions have locked, so an empty result does not prove
 * that the queues are empty. If nothing was reserved although jobs are ready, this sets
 * exchange->ready_jobs_locked, so that a worker with stop_when_empty does not exit. It also sets
 * store->contended, which keeps the next wait from spinning on locked ready or due jobs. */
static int detect_locked_jobs(mysql_store *store, const exchange_call *call,
                              const mysql_status *status)
{
    jobq_exchange *exchange = call->exchange;
    const bool reserved_nothing = !has_reserved_jobs(call);
    const bool any_due = status->next_due && status->next_due <= status->now_ms;
    mysql_poll found = {.any_ready = status->any_ready};
    int rc = 0;

    /* If the status query did not look for ready jobs, finding out takes another query. */
    if (reserved_nothing && exchange->want_ready_jobs_locked && !status->ready_checked)
        rc = jobq__mysql_poll_queues(store, exchange->queues, exchange->queue_count, &found);
    if (rc < 0)
        return rc;
    exchange->ready_jobs_locked = reserved_nothing && found.any_ready;
    if (exchange->ready_jobs_locked)
        exchange->exhausted = false;
    store->contended = exchange->ready_jobs_locked || (reserved_nothing && any_due);
    return 0;
}

/* The status was read before the jobs were settled, so their new delays and retentions are added
 * here. */
static void report_status(jobq_exchange *exchange, const mysql_status *status)
{
    exchange->now_ms = status->now_ms;
    exchange->control_version = status->control_version;
    exchange->next_due_ms = status->next_due;
    if (status->next_lease_expiry)
        jobq__keep_earliest(&exchange->next_due_ms, status->next_lease_expiry);
    for (size_t i = 0; i < exchange->settle_count; i++) {
        const jobq_settlement *settlement = &exchange->settle[i];

        if (settlement->op == JOBQ_OP_RETRY && settlement->delay_ms > 0)
            jobq__keep_earliest(&exchange->next_due_ms, status->now_ms + settlement->delay_ms);
        if ((settlement->op == JOBQ_OP_DONE || settlement->op == JOBQ_OP_DEAD) &&
            settlement->keep_ms > 0)
            jobq__keep_earliest(&exchange->next_due_ms, status->now_ms + settlement->keep_ms);
    }
}

/* ---- the operation --------------------------------------------------------------------------- */

static bool is_row_lock_error(int rc)
{
    return rc == JOBQ_EBUSY && (jobq__mysql_last_error_is(MYSQL_LOCK_WAIT_TIMEOUT) ||
                                jobq__mysql_last_error_is(MYSQL_LOCK_NOWAIT));
}

static int run_exchange(mysql_store *store, void *context)
{
    exchange_call *call = context;
    jobq_exchange *exchange = call->exchange;
    mysql_status status = {0};
    int rc;

    jobq__sql_truncate_batch(exchange->out, call->start); /* drops the jobs of a failed try */
    if (!call->one_by_one && jobq__mysql_can_use_fast_path(store, exchange))
        rc = run_fast_path_or_fall_back(store, call, &status);
    else
        rc = run_slow_path(store, call->exchange, &status, &call->one_by_one);
    exchange->found_lock = is_row_lock_error(rc) && settles_without_lock_wait(exchange);
    if (rc == 0 && wants_jobs(exchange))
        rc = detect_locked_jobs(store, call, &status);
    if (rc == 0)
        report_status(exchange, &status);
    /* Another try would repeat committed outcomes, or meet the same lock. */
    if (exchange->settled || exchange->found_lock)
        store->should_retry = false;
    return rc;
}

int jobq__mysql_exchange(void *handle, jobq_exchange *exchange)
{
    const int flags =
        MYSQL_NEEDS_SERVER_START | (exchange->settle_count ? MYSQL_REPORT_UNKNOWN : 0);
    mysql_store *store = handle;
    exchange_call call = {.exchange = exchange, .start = jobq__sql_end_of_batch(exchange->out)};
    int rc;

    exchange->settled = false;
    rc = jobq__mysql_run_operation(store, flags, run_exchange, &call);
    exchange->settled |= rc == 0;
    if (rc < 0)
        jobq__sql_truncate_batch(exchange->out, call.start);

    jobq__mysql_prepare_next_wait(store, exchange, rc,
                                  /* active */ exchange->settle_count || has_reserved_jobs(&call));
    return rc;
}
