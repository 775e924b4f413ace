/* SPDX-License-Identifier: MIT
 *
 * A push sends a NOTIFY only if the table `listener` has a row for its queue. Pushes thus cost no
 * NOTIFY while all workers are busy. The check writes these rows. For a worker of the queue "mail":
 *
 *      0 s  It becomes idle. The check finds nothing, and registers it for "mail" until 60 s.
 *     30 s  A periodic check renews the registration until 90 s.
 *     40 s  A push notifies it, and the wait ends. The registration stays for the next wait.
 *     41 s  It has been busy for a second, so its next fetch removes the registration (exchange.c).
 */
#include "driver/pgsql/sql/queries/worker.sql.inc"
#include "driver/pgsql/wait.h"
#include "util/clock.h"

enum {
    REGISTRATION_TTL_MS = 60000,
    RENEW_MARGIN_US = 35000000 /* longer than the 30 s that can pass between two checks */
};

/* Whether the registration is missing, expires soon, or does not cover this wait. A connection
 * behind a pooler gets no notifications, and so never registers. */
bool jobq__pgsql_must_register(const pgsql_store *store, const pgsql_wait *wait)
{
    const bool awaits_anything = wait->params->queue_count > 0 || jobq__pgsql_awaits_job(wait);

    if (store->pooled || !awaits_anything)
        return false;
    return store->listener_expires_us - jobq__clock_mono_us() < RENEW_MARGIN_US ||
           store->listener_hash != wait->listener_hash;
}

static void record_registration(pgsql_store *store, const pgsql_wait *wait)
{
    bool is_new = store->listener_expires_us == 0 || store->listener_hash != wait->listener_hash;

    store->listener_expires_us = jobq__clock_mono_us() + (int64_t)REGISTRATION_TTL_MS * 1000;
    store->listener_hash = wait->listener_hash;
    /* See recheck_us. */
    if (is_new)
        store->registered_us = jobq__clock_mono_us();
}

/* Returns JOBQ_WAIT_JOBS if the awaited job has finished or does not exist, otherwise 0 or an
 * error. */
static int check_job(pgsql_store *store, const pgsql_wait *wait)
{
    pgsql_params args = {0};
    int64_t has_ended = false;
    int rc;

    if (!jobq__pgsql_awaits_job(wait))
        return 0;
    jobq__pgsql_add_text(&args, wait->params->job);
    rc = jobq__pgsql_run_integers(store, SQL_HAS_ENDED, &args, PG_SAFE_TO_RETRY, &has_ended, 1);
    return has_ended ? JOBQ_WAIT_JOBS : rc;
}

/* The result of the stored function poll(). */
enum {
    POLL_NOW,          /* the server's time in ms */
    POLL_READY,        /* whether a job is ready */
    POLL_NEXT_DELAYED, /* when the next delayed job is due; 0 = never */
    POLL_ELAPSED_US,   /* how long the query took */
    POLL_CONTROL_VERSION,
    POLL_COORDINATE_AT, /* when the next round is due; 0 = never */
    POLL_LISTENER_POSITION,
    POLL_COLUMNS
};

/* Calls the stored function poll(), which also registers this connection if that is necessary. */
static int run_poll_query(pgsql_store *store, const pgsql_wait *wait, int64_t due_mark,
                          int64_t row[POLL_COLUMNS])
{
    const bool registering = jobq__pgsql_must_register(store, wait);
    pgsql_params args = {0};
    int rc;

    jobq__pgsql_restart_deadline(store);
    /* An awaited job is registered like one more queue, whose name is job_key. */
    jobq__pgsql_add_array(&args, PG_TEXT,
                          wait->params->queue_count + (jobq__pgsql_awaits_job(wait) ? 1 : 0));
    for (size_t i = 0; i < wait->params->queue_count; i++)
        jobq__pgsql_append_slice(&args, wait->params->queues[i]);
    if (jobq__pgsql_awaits_job(wait))
        jobq__pgsql_append_slice(&args, jobq__slice_text(wait->job_key));
    jobq__pgsql_add_marks(store, &args, wait->params->queues, wait->params->queue_count);
    jobq__pgsql_add_optional_int(&args, !store->pooled, store->listener_key);
    jobq__pgsql_add_optional_int(&args, registering, REGISTRATION_TTL_MS);
    jobq__pgsql_add_int(&args, due_mark);
    rc = jobq__pgsql_run_integers(store, SQL_POLL, &args, PG_SAFE_TO_RETRY, row, POLL_COLUMNS);
    if (rc < 0)
        return rc;
    /* Watches share one placeholder queue, but cannot stand in for each other. */
    store->listener_position =
        wait->params->watch ? 0 : jobq__min(row[POLL_LISTENER_POSITION], PG_MAX_LISTENING);
    store->discarded_notification = false;
    if (registering)
        record_registration(store, wait);
    return 0;
}

/* Returns the server's time at which a worker is next needed, or 0 for never. */
static int64_t next_due_ms(const jobq_wait *params, const int64_t row[POLL_COLUMNS])
{
    const int64_t delayed_ms = params->queue_count > 0 ? row[POLL_NEXT_DELAYED] : 0;
    const int64_t coordinate_ms = row[POLL_COORDINATE_AT];

    if (coordinate_ms > 0 && (delayed_ms == 0 || coordinate_ms < delayed_ms))
        return coordinate_ms;
    return delayed_ms;
}

/* Whether a round or a delayed job needs this worker now. A job that has only just become due is
 * left to the listeners before it. */
static bool has_due_work(const pgsql_store *store, const jobq_wait *params,
                         const int64_t row[POLL_COLUMNS])
{
    const int64_t delay_ms = store->listening ? jobq__pgsql_check_delay_us(store) / 1000 : 0;

    if (row[POLL_COORDINATE_AT] > 0 && row[POLL_COORDINATE_AT] <= row[POLL_NOW])
        return true;
    return params->queue_count > 0 && row[POLL_NEXT_DELAYED] > 0 &&
           row[POLL_NEXT_DELAYED] + delay_ms <= row[POLL_NOW];
}

int jobq__pgsql_check_store(pgsql_store *store, const pgsql_wait *wait, int64_t *due_us_out)
{
    const int64_t due_mark = jobq__pgsql_begin_due_scan(store);
    jobq_watch *watch = wait->params->watch;
    int64_t row[POLL_COLUMNS], due_ms;
    bool has_work;
    int rc = run_poll_query(store, wait, due_mark, row);

    rc = rc ? rc : jobq__pgsql_refresh_watch(store, watch);
    if (rc < 0)
        return rc;

    due_ms = next_due_ms(wait->params, row);
    *due_us_out = jobq__pgsql_to_monotonic_us(due_ms, row[POLL_NOW]);
    /* The cost decides how often a scan may ignore due_mark and read the whole index. The mark must
     * not advance, because poll() has not made the due jobs ready. */
    jobq__pgsql_end_due_scan(store, due_mark, row[POLL_ELAPSED_US], /* all_handled */ false,
                             row[POLL_NOW]);
    store->control_version = row[POLL_CONTROL_VERSION];
    has_work =
        row[POLL_READY] || (watch && watch->is_due) || has_due_work(store, wait->params, row);
    /* A worker that only polls mostly sees work for which a listener has just been woken. It takes
     * over only if its next check finds work too. */
    store->has_left_work = has_work && !store->has_left_work && !store->listening &&
                           store->listener_position == PG_MAX_LISTENING;
    if (has_work && !store->has_left_work)
        return JOBQ_WAIT_JOBS;

    /* No job is ready, so other workers were faster. Cancel the wakeups' timers. */
    store->wakeup_count = 0;
    return jobq__pgsql_has_control_changed(store, wait->params) ? JOBQ_WAIT_CONTROL
                                                                : check_job(store, wait);
}

int jobq__pgsql_is_any_ready(pgsql_store *store, const jobq_slice *queues, size_t count,
                             bool *ready_out)
{
    pgsql_params args = {0};
    int64_t row[POLL_COLUMNS];
    int rc;

    jobq__pgsql_add_text_array(&args, queues, count);
    jobq__pgsql_add_marks(store, &args, NULL, 0);
    jobq__pgsql_add_null(&args, PG_INT8); /* listener_key */
    jobq__pgsql_add_null(&args, PG_INT8); /* listener_ttl */
    jobq__pgsql_add_int(&args, 0);        /* due_mark */
    rc = jobq__pgsql_run_integers(store, SQL_POLL, &args, PG_SAFE_TO_RETRY, row, POLL_COLUMNS);
    if (rc == 0)
        *ready_out = row[POLL_READY];
    return rc;
}
