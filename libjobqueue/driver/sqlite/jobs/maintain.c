/* SPDX-License-Identifier: MIT
 *
 * Maintenance in bounded batches: promotes due jobs, rescues jobs, and deletes expired jobs and
 * unused queues. It takes the write lock only if there is work to do.
 */
#include "driver/sqlite/sql/queries/jobs/maintain.sql.inc"
#include "driver/sqlite/sql/queries/jobs/rescue.sql.inc"
#include "driver/sqlite/sqlite.h"

enum {
    CLEANUP_INTERVAL_US = 5000000,     /* how often a connection looks for work for clean_up */
    QUEUE_CHECK_INTERVAL_MS = 3600000, /* how often each queue is checked for being unused */
    QUEUES_PER_CLEANUP = 500
};

static int block_due_jobs_with_group(sqlite_store *store, sqlite_args args)
{
    sqlite_rows rows = jobq__sqlite_query(store, SQL_DUE_JOBS_WITH_GROUP, args);
    int rc = 0;

    while (rc == 0) {
        const int found = jobq__sqlite_next(&rows);

        if (found <= 0)
            return jobq__sqlite_end_query(&rows, found);
        rc = jobq__sqlite_block(store, sqlite3_column_int64(rows.stmt, 0));
    }
    return jobq__sqlite_end_query(&rows, rc);
}

/* All three statements select the same rows of jobqueue_delayed, which only the last one
 * deletes. */
int jobq__sqlite_promote_due_jobs(sqlite_store *store, jobq_maintenance *params)
{
    const sqlite_args args = ARGS(INTEGER(params->now_ms), INTEGER((int64_t)params->limit));
    int rc = block_due_jobs_with_group(store, args);

    rc = rc ? rc : jobq__sqlite_execute(store, SQL_PROMOTE_DUE, args);
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_PROMOTED, args);
    if (rc == 0)
        params->handled = (size_t)sqlite3_changes(store->db);
    return rc;
}

static int purge_expired_jobs(sqlite_store *store, jobq_maintenance *params)
{
    int64_t seq;
    int rc = 0;

    for (; rc == 0 && params->handled < params->limit; params->handled++) {
        const int found = jobq__sqlite_select(store, SQL_FIRST_EXPIRED_JOB,
                                              ARGS(INTEGER(params->now_ms)), &seq, 1);

        if (found <= 0)
            return found;
        rc = jobq__sqlite_delete_job(store, seq, JOBQ_JOB_EVENT_DEAD_DELETED, NO_DATA);
    }
    return rc;
}

/* Returns 1 if clean_up has work to do, 0 if not, or an error. It queries the database, without a
 * lock, at most once per CLEANUP_INTERVAL_US, and returns 0 in between. */
static int poll_for_cleanup(sqlite_store *store, int64_t now_ms)
{
    const int64_t now_us = jobq__clock_mono_us();
    int64_t seq;
    int found;

    if (store->cleanup_checked_us && now_us - store->cleanup_checked_us < CLEANUP_INTERVAL_US)
        return 0;
    store->cleanup_checked_us = now_us;
    found = jobq__sqlite_select(store, SQL_IS_CLEANUP_DUE, ARGS(INTEGER(now_ms)), NULL, 0);
    return found ? found : jobq__sqlite_find_ownerless_job(store, &seq);
}

static int clean_up(sqlite_store *store, jobq_maintenance *params)
{
    const int64_t now_ms = params->now_ms;
    int rc = jobq__sqlite_execute(store, SQL_CHECK_QUEUES,
                                  ARGS(INTEGER(now_ms), INTEGER(now_ms + QUEUE_CHECK_INTERVAL_MS),
                                       INTEGER(QUEUES_PER_CLEANUP)));

    if (rc < 0)
        return rc;
    params->more = sqlite3_changes(store->db) == QUEUES_PER_CLEANUP;
    if (params->more)
        store->cleanup_checked_us = 0; /* the next call continues at once */
    rc = jobq__sqlite_execute(store, SQL_DELETE_UNUSED_QUEUES, NO_ARGS);
    if (rc == 0 && params->allow_rescue)
        rc = jobq__sqlite_rescue_ownerless_jobs(store, params);
    return rc;
}

int jobq__sqlite_next_due(sqlite_store *store, bool include_leases, int64_t except_worker,
                          int64_t now_ms, int64_t *due_out)
{
    enum { DELAYED_JOB, EXPIRED_JOB, COLUMNS };
    int64_t due[COLUMNS] = {0}, lease_expiry = 0;
    int rc = jobq__sqlite_select(store, SQL_NEXT_DUE_TIMES, NO_ARGS, due, COLUMNS);

    if (rc >= 0 && include_leases)
        rc = jobq__sqlite_select_integer(
            store, SQL_NEXT_LEASE_EXPIRY,
            ARGS(BOOT_AND_UPTIME(store), INTEGER(now_ms), INTEGER(except_worker)), &lease_expiry);
    if (rc < 0)
        return rc;
    *due_out = jobq__earliest(jobq__earliest(due[DELAYED_JOB], due[EXPIRED_JOB]), lease_expiry);
    return 0;
}

/* While rescues are suspended, the end of the suspension counts instead of the leases. */
static int set_next_due(sqlite_store *store, jobq_maintenance *params)
{
    const int64_t suspended_ms = params->allow_rescue ? jobq__sqlite_rescue_suspended_ms(store) : 0;
    const bool include_leases = params->allow_rescue && suspended_ms == 0;
    const int rc =
        jobq__sqlite_next_due(store, include_leases,
                              /* except_worker */ 0, params->now_ms, &params->next_due_ms);

    if (rc == 0 && suspended_ms)
        params->next_due_ms = jobq__earliest(params->next_due_ms, params->now_ms + suspended_ms);
    return rc;
}

static int run_maintenance(sqlite_store *store, jobq_maintenance *params, bool is_cleanup_due)
{
    int rc = jobq__sqlite_promote_due_jobs(store, params);

    if (rc == 0 && is_cleanup_due)
        rc = clean_up(store, params);
    if (rc == 0 && params->allow_rescue && jobq__sqlite_rescue_suspended_ms(store) == 0)
        rc = jobq__sqlite_rescue_expired_workers(store, params);
    rc = rc ? rc : purge_expired_jobs(store, params);
    params->more |= params->handled >= params->limit;
    return rc ? rc : set_next_due(store, params);
}

int jobq__sqlite_maintain(void *store, jobq_maintenance *params)
{
    bool is_cleanup_due, has_due_work;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;

    params->now_ms = jobq__sqlite_clock_ms(store);
    params->handled = 0;
    params->more = false;
    rc = poll_for_cleanup(store, params->now_ms);
    is_cleanup_due = rc > 0;
    rc = rc < 0 ? rc : set_next_due(store, params);
    if (rc < 0)
        return jobq__sqlite_leave(store, rc);

    has_due_work = params->next_due_ms != 0 && params->next_due_ms <= params->now_ms;
    if (!is_cleanup_due && !has_due_work)
        return jobq__sqlite_leave(store, 0);

    /* No fsync is needed: if this commit is lost, the next maintenance repeats the work. */
    rc = jobq__sqlite_begin_low_latency(store, /* sync */ false);
    rc = rc ? rc : run_maintenance(store, params, is_cleanup_due);
    return jobq__sqlite_leave_transaction(store, rc);
}
