/* SPDX-License-Identifier: MIT
 *
 * Performs an exchange with separate statements.
 */
#include "driver/mysql/exchange.h"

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
int jobq__mysql_slow_exchange(mysql_store *store, jobq_exchange *exchange, mysql_status *status,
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
