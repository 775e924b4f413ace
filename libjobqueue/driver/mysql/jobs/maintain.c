/* SPDX-License-Identifier: MIT
 *
 * Maintenance in bounded steps: promotes due jobs, rescues jobs, and deletes jobs whose retention
 * has ended. Locked rows are left for the next call. If nothing is due, nothing is written.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/jobs/maintain.sql.inc"
#include "driver/mysql/sql/queries/jobs/rescue.sql.inc"
#include "util/clock.h"

enum { RETRY_DELAY_MS = 50 }; /* when all due rows are locked */
enum { REPAIR_EVERY_US = 5000000, MAX_OWNERLESS_JOBS = 100 };
enum { MAX_CHANGES = 2 };

/* One transaction that locks due rows and applies one or two changes to them. */
typedef struct {
    /* Takes the time and a limit. Returns each row's primary key, and whether the row needs a
     * journal entry. */
    const char *lock_sql;
    /* Writes the journal entries, before the rows change. May be NULL. */
    int (*journal)(mysql_store *store, const int64_t *seqs, size_t count);
    /* Each takes the locked keys, the time and the number of keys. */
    const char *change_sql[MAX_CHANGES];
    bool changes_jobs; /* whether the rows count towards the call's limit of jobs */
} maintenance_step;

static const maintenance_step promote_due = {
    .lock_sql = SQL_DUE_JOBS_LOCK,
    .change_sql = {SQL_DUE_JOBS_PROMOTE},
    .changes_jobs = true,
    .journal = jobq__mysql_journal_promotions,
};
static const maintenance_step purge_done = {
    .lock_sql = SQL_EXPIRED_DONE_LOCK,
    .change_sql = {SQL_JOBS_DELETE},
    .changes_jobs = true,
};
/* A dead job's expiry time is a row of a separate table, which is deleted along with the job. */
static const maintenance_step purge_dead = {
    .lock_sql = SQL_EXPIRIES_LOCK,
    .change_sql = {SQL_EXPIRED_DEAD_DELETE, SQL_EXPIRIES_DELETE},
    .changes_jobs = true,
    .journal = jobq__mysql_journal_expiries,
};
static const maintenance_step purge_workers = {
    .lock_sql = SQL_OLD_WORKERS_LOCK,
    .change_sql = {SQL_OLD_WORKERS_DELETE},
};

static size_t max_handled(const jobq_maintenance *params)
{
    return params->limit < MYSQL_MAX_BATCH ? params->limit : MYSQL_MAX_BATCH;
}

static size_t remaining_limit(const jobq_maintenance *params)
{
    return max_handled(params) - params->handled;
}

/* Locks up to `limit` due rows, stores their primary keys in `keys`, and writes their journal
 * entries. Returns the number of rows, or an error. */
static int lock_and_journal_rows(mysql_store *store, const maintenance_step *step, int64_t now_ms,
                                 size_t limit, int64_t *keys)
{
    enum { KEY, USES_JOURNAL };
    int64_t to_journal[MYSQL_MAX_BATCH];
    size_t count = 0, journal_count = 0;
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, step->lock_sql,
                                ARGS(int_arg(now_ms), int_arg((int64_t)limit)), &rows);

    for (; rc == 0 && count < limit && rows->next(rows); count++) {
        keys[count] = rows->integer(rows, KEY);
        if (rows->integer(rows, USES_JOURNAL))
            to_journal[journal_count++] = keys[count];
    }
    if (rc == 0 && journal_count && step->journal)
        rc = step->journal(store, to_journal, journal_count);
    return rc ? rc : (int)count;
}

static int run_step(mysql_store *store, jobq_maintenance *params, const maintenance_step *step)
{
    const size_t limit = remaining_limit(params);
    const mysql_arg now = int_arg(params->now_ms);
    int64_t keys[MYSQL_MAX_BATCH];
    int rc, count;

    if (limit == 0)
        return 0;
    rc = jobq__mysql_begin(store);
    if (rc < 0)
        return rc;
    count = lock_and_journal_rows(store, step, params->now_ms, limit, keys);
    if (count < 0)
        return count;
    if (count == 0)
        return jobq__mysql_commit(store);

    for (int i = 0; i < MAX_CHANGES && step->change_sql[i] && rc == 0; i++)
        rc = jobq__mysql_run(store, step->change_sql[i],
                             ARGS(int_list_arg(keys, (size_t)count), now, int_arg(count)));
    rc = rc ? rc : jobq__mysql_commit(store);
    if (rc == 0 && step->changes_jobs)
        params->handled += (size_t)count;
    return rc;
}

/* Deletes the records of long-expired workers. Starts a transaction only if there are any. */
static int purge_old_workers(mysql_store *store, jobq_maintenance *params)
{
    const int found =
        jobq__mysql_select_row(store, SQL_OLD_WORKER_EXISTS, ARGS(int_arg(params->now_ms)), NULL);

    return found > 0 ? run_step(store, params, &purge_workers) : found;
}

/* Sets params->now_ms, and params->next_due_ms to when maintenance next has work (0 = never). */
static int read_next_due(mysql_store *store, jobq_maintenance *params)
{
    mysql_status status;
    /* Workers run the same query, and pass their id to leave out their own lease. The empty id
     * leaves out no lease. */
    const int rc = jobq__mysql_read_status(store, &(jobq_exchange){.worker = {"", 0}},
                                           /* check_ready */ false, &status);

    if (rc < 0)
        return rc;
    params->now_ms = status.now_ms;
    params->next_due_ms = status.next_due;
    if (params->allow_rescue && status.next_lease_expiry)
        jobq__keep_earliest(&params->next_due_ms, status.next_lease_expiry);
    return 0;
}

static bool is_due(const jobq_maintenance *params)
{
    return params->next_due_ms && params->next_due_ms <= params->now_ms;
}

static int maintain(mysql_store *store, void *context)
{
    jobq_maintenance *params = context;
    int rc = read_next_due(store, params);

    params->more = false;
    if (rc < 0 || !is_due(params))
        return rc;
    rc = run_step(store, params, &promote_due);
    if (rc == 0 && params->allow_rescue) {
        rc = jobq__mysql_rescue_expired(store, params, max_handled(params));
        rc = rc ? rc : purge_old_workers(store, params);
    }
    rc = rc ? rc : run_step(store, params, &purge_done);
    rc = rc ? rc : run_step(store, params, &purge_dead);
    params->more = remaining_limit(params) == 0;
    rc = rc ? rc : read_next_due(store, params);
    /* Rows that are due but could not be handled are locked. Avoid a busy loop on them. */
    if (rc == 0 && params->handled == 0 && is_due(params))
        params->next_due_ms = params->now_ms + RETRY_DELAY_MS;
    return rc;
}

/* An ownerless job is reserved by a worker whose record no longer exists. */
static int rescue_ownerless_jobs(mysql_store *store, void *context)
{
    jobq_maintenance *params = context;
    int64_t seqs[MAX_OWNERLESS_JOBS];
    const int count = jobq__mysql_select_ints(
        store, SQL_OWNERLESS_JOBS_GET, ARGS(int_arg(MAX_OWNERLESS_JOBS)), seqs, MAX_OWNERLESS_JOBS);
    int rc;

    if (count <= 0)
        return count;
    rc = jobq__mysql_run(store, SQL_OWNERLESS_JOBS_RESCUE, ARGS(int_list_arg(seqs, (size_t)count)));
    if (rc == 0)
        params->handled += (size_t)count;
    return rc;
}

/* Frees jobs that would wait forever, for example after someone has deleted rows by hand:
 * - a successor whose owner is gone;
 * - an ownerless job, which has no lease that could expire.
 * Neither has a due time, so this runs periodically. After an error, the next run tries again. */
static void repair_stuck_jobs(mysql_store *store, jobq_maintenance *params)
{
    jobq__mysql_repair_successors(store);
    if (params->allow_rescue)
        jobq__mysql_run_operation(store, MYSQL_AUTOCOMMIT, rescue_ownerless_jobs, params);
    jobq__error_clear();
}

int jobq__mysql_maintain(void *handle, jobq_maintenance *params)
{
    mysql_store *store = handle;
    int rc;

    params->handled = 0;
    rc = jobq__mysql_run_operation(store, MYSQL_NEEDS_SERVER_START, maintain, params);
    if (rc < 0 || jobq__clock_mono_us() - store->last_repair_us <= REPAIR_EVERY_US)
        return rc;
    repair_stuck_jobs(store, params);
    store->last_repair_us = jobq__clock_mono_us();
    return 0;
}
