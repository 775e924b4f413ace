/* SPDX-License-Identifier: MIT
 *
 * Settles finished jobs and reserves new ones with one call of the stored function exchange().
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/jobs.sql.inc"
#include "util/clock.h"
#include "util/rng.h"

/* Once a listener has been busy for this long, its next exchange deregisters it. */
enum { LISTENER_LINGER_US = 1000000 };

/* The first row holds a summary, and the reserved jobs follow. The summary is an array of integers
 * that is consumed from left to right: five scalars, each queue's status, how each queue's scan
 * ended, and the accepted settlements. */
static int read_result(pgsql_store *store, PGresult *res, jobq_exchange *exchange,
                       size_t queue_count, int64_t nonce)
{
    pgsql_array summary;
    int64_t next_delayed_ms;
    int rc;

    if (PQntuples(res) < 1)
        return jobq__error_set_driver(JOBQ_EPROTO, 0, "postgresql", 0,
                                      "postgresql: the function exchange() returned no rows");
    summary = jobq__pgsql_array(res, 0, 0);
    exchange->now_ms = jobq__pgsql_array_int(&summary);
    exchange->next_due_ms = jobq__pgsql_array_int(&summary);
    next_delayed_ms = jobq__pgsql_array_int(&summary);
    exchange->control_version = store->control_version = jobq__pgsql_array_int(&summary);
    exchange->running_stored = jobq__pgsql_array_int(&summary) != 0;
    for (size_t i = 0; i < queue_count; i++) {
        const jobq_queue_status status = jobq__pgsql_read_status(&summary);

        if (exchange->status)
            exchange->status[i] = status;
    }

    rc = jobq__pgsql_read_reserved(store, res, &summary, exchange, queue_count, nonce);
    if (rc < 0)
        return rc;
    jobq__pgsql_prepare_next_wait(store, exchange, (size_t)PQntuples(res) - 1 /* the summary row */,
                                  next_delayed_ms);
    return jobq__pgsql_read_settled(&summary, exchange);
}

static bool is_listener(const pgsql_store *store)
{
    return store->listener_expires_us != 0;
}

static void add_reserve_args(pgsql_store *store, pgsql_params *args, const jobq_exchange *exchange,
                             size_t queue_count, int64_t nonce)
{
    jobq__pgsql_add_text_array(args, exchange->queues, queue_count);
    jobq__pgsql_add_marks(store, args, exchange->queues, queue_count);
    jobq__pgsql_add_int(args, (int64_t)exchange->want);
    jobq__pgsql_add_int(args, (int64_t)exchange->want_rescued);
    jobq__pgsql_add_int(args, (int64_t)exchange->want_bytes);
    jobq__pgsql_add_int(args, nonce);
    jobq__pgsql_add_int(args, jobq__pgsql_begin_due_scan(store));
}

/* Adds the updates of the worker's own state, which travel with the exchange to save round
 * trips. */
static void add_worker_args(pgsql_store *store, pgsql_params *args, const jobq_exchange *exchange,
                            size_t queue_count, bool deregister)
{
    jobq__pgsql_add_optional_int(args, is_listener(store), store->listener_key);
    jobq__pgsql_add_bool(args, deregister);
    /* A fetch acknowledges its wakeups, so that the other listeners stay idle. */
    jobq__pgsql_take_due_wakeups(store, args, exchange->queues,
                                 exchange->want > 0 ? queue_count : 0);
    jobq__pgsql_add_running(args, exchange->running, exchange->running_count);
}

/* The stored function skips the ready jobs that another transaction has locked. If there are any,
 * the caller must not mistake the queues for empty. */
static int check_for_locked_ready_jobs(pgsql_store *store, jobq_exchange *exchange,
                                       size_t queue_count)
{
    const int rc = jobq__pgsql_is_any_ready(store, exchange->queues, queue_count,
                                            &exchange->ready_jobs_locked);

    if (exchange->ready_jobs_locked)
        exchange->exhausted = false;
    return rc;
}

/* exchange->settled is set as soon as the outcomes are committed, so it can be true after an
 * error. */
static int try_exchange(pgsql_store *store, jobq_exchange *exchange)
{
    const size_t queue_count = exchange->want > 0 || exchange->status ? exchange->queue_count : 0;
    const int64_t nonce = (int64_t)(jobq__rng_u64() >> 2 /* 62 bits */);
    const bool wants_jobs = exchange->want > 0 && queue_count > 0;
    const bool deregister =
        is_listener(store) && jobq__clock_mono_us() - store->wait_ended_us > LISTENER_LINGER_US;
    pgsql_params args = {0};
    PGresult *res;
    bool reserved_any;
    int rc;

    jobq__pgsql_add_text(&args, exchange->worker);
    jobq__pgsql_add_int(&args, exchange->lease_ms);
    jobq__pgsql_add_settlements(&args, exchange);
    add_reserve_args(store, &args, exchange, queue_count, nonce);
    add_worker_args(store, &args, exchange, queue_count, deregister);
    jobq__pgsql_add_bool(&args, exchange->skip_locked);

    rc = jobq__pgsql_run(store, SQL_EXCHANGE, &args,
                         exchange->settle_count > 0 ? PG_REPORT_UNKNOWN : PG_SAFE_TO_RETRY, &res);
    if (rc < 0)
        return rc;

    exchange->settled = true;
    if (deregister)
        store->listener_expires_us = 0;
    rc = read_result(store, res, exchange, queue_count, nonce);
    reserved_any = PQntuples(res) > 1;
    PQclear(res);
    if (rc < 0 || reserved_any)
        return rc;

    /* Telling empty queues from locked jobs costs another query. */
    if (wants_jobs && exchange->want_ready_jobs_locked)
        return check_for_locked_ready_jobs(store, exchange, queue_count);
    return rc;
}

/* Repairs damaged queues. A job should be listed only once in the tables ready, rescued and
 * reserved. With a surplus row, every attempt to reserve it would fail with a unique violation. */
static int delete_surplus_rows(pgsql_store *store, const jobq_exchange *exchange)
{
    pgsql_params args = {0};

    jobq__pgsql_add_text_array(&args, exchange->queues, exchange->queue_count);
    return jobq__pgsql_run_integers(store, SQL_DELETE_STALE_ENTRIES, &args, PG_SAFE_TO_RETRY, NULL,
                                    0);
}

int jobq__pgsql_exchange(void *store, jobq_exchange *exchange)
{
    static const char unique_violation[] = "23505", lock_not_available[] = "55P03";
    const jobq__sql_batch_end original_end = jobq__sql_end_of_batch(exchange->out);
    int rc = jobq__pgsql_enter(store);

    exchange->settled = false;
    if (rc < 0)
        return rc;
    rc = try_exchange(store, exchange);
    if (rc == JOBQ_EINVAL && exchange->want > 0 && jobq__pgsql_last_error_is(unique_violation)) {
        rc = delete_surplus_rows(store, exchange);
        rc = rc ? rc : try_exchange(store, exchange);
    }

    exchange->found_lock = rc == JOBQ_EBUSY && exchange->skip_locked && !exchange->settled &&
                           exchange->settle_count > 0 &&
                           jobq__pgsql_last_error_is(lock_not_available);
    if (rc < 0) /* a failed call returns no jobs */
        jobq__sql_truncate_batch(exchange->out, original_end);
    return jobq__pgsql_leave(store, rc);
}
