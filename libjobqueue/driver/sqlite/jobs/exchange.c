/* SPDX-License-Identifier: MIT
 *
 * The exchange, as one transaction. A worker that has nothing to record takes the write lock only
 * if a job is ready.
 */
#include "driver/sqlite/sqlite.h"

static int settle_and_reserve(sqlite_store *store, jobq_exchange *exchange)
{
    sqlite_worker worker;
    int rc = jobq__sqlite_find_worker(store, exchange->worker, &worker);

    for (size_t i = 0; i < exchange->settle_count && rc == 0; i++)
        rc = jobq__sqlite_settle(store, worker.key, &exchange->settle[i], exchange->now_ms);
    rc = rc ? rc : jobq__sqlite_store_running(store, &worker, exchange);
    rc = rc ? rc : jobq__sqlite_reserve(store, exchange, &worker);
    if (rc == 0)
        rc = jobq__sqlite_next_due(store, /* include_leases */ true, worker.key, exchange->now_ms,
                                   &exchange->next_due_ms);
    return rc ? rc : jobq__sqlite_control_version(store, &exchange->control_version);
}

/* Returns 1 if the worker wants a job and one is ready, 0 if not, or an error. The same query sets
 * exchange->control_version, so it runs even if no job is wanted. Takes no lock. */
static int poll_for_wanted_job(sqlite_store *store, jobq_exchange *exchange)
{
    const size_t queue_count = exchange->want > 0 ? exchange->queue_count : 0;
    int64_t unused_due_ms;

    return jobq__sqlite_poll(store, exchange->queues, queue_count, /* include_coordinator */ false,
                             &unused_due_ms, &exchange->control_version);
}

/* Fills in the remaining output when that poll has found nothing. Takes no lock. */
static int read_status_only(sqlite_store *store, jobq_exchange *exchange)
{
    sqlite_worker worker;
    int rc = jobq__sqlite_read_queue_statuses(store, exchange, /* reserved */ 0);

    rc = rc ? rc : jobq__sqlite_find_worker(store, exchange->worker, &worker);
    if (rc != 0)
        return rc;
    return jobq__sqlite_next_due(store, /* include_leases */ true, worker.key, exchange->now_ms,
                                 &exchange->next_due_ms);
}

static int try_exchange(sqlite_store *store, jobq_exchange *exchange)
{
    const jobq__sql_batch_end output_end = jobq__sql_end_of_batch(exchange->out);
    int rc;

    if (jobq__exchange_must_persist(exchange)) {
        rc = jobq__sqlite_begin(store);
    } else {
        const int has_ready_job = poll_for_wanted_job(store, exchange);

        if (has_ready_job < 0)
            return has_ready_job;
        if (!has_ready_job)
            return read_status_only(store, exchange);
        /* A reservation alone needs no fsync, because losing it only leaves the jobs ready. */
        rc = jobq__sqlite_begin_low_latency(store, /* sync */ false);
    }

    if (rc == 0)
        rc = jobq__sqlite_end_transaction(store, settle_and_reserve(store, exchange));
    if (rc < 0) /* the reservations were rolled back, so the worker must not get these jobs */
        jobq__sql_truncate_batch(exchange->out, output_end);
    return rc;
}

/* Whether the exchange failed because the store is inconsistent, for example after a manual edit.
 * If a job has several index entries, reserving it twice violates the primary key of
 * jobqueue_reserved. */
static bool failed_on_duplicate_row(const jobq_exchange *exchange, int rc)
{
    struct jobq_error error;

    if (rc != JOBQ_EINVAL || exchange->want == 0)
        return false;
    jobq__error_save(&error);
    return (error.native & PRIMARY_CODE_MASK) == SQLITE_CONSTRAINT;
}

int jobq__sqlite_exchange(void *store, jobq_exchange *exchange)
{
    int rc = jobq__sqlite_enter(store);

    exchange->settled = false;
    if (rc < 0)
        return rc;

    exchange->now_ms = jobq__sqlite_clock_ms(store);
    rc = try_exchange(store, exchange);
    if (failed_on_duplicate_row(exchange, rc)) {
        rc = jobq__sqlite_delete_stale_entries(store, exchange->queues, exchange->queue_count);
        rc = rc ? rc : try_exchange(store, exchange);
    }
    exchange->settled = rc == 0;
    return jobq__sqlite_leave(store, rc);
}
