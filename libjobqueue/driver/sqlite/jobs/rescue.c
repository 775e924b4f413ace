/* SPDX-License-Identifier: MIT
 *
 * Rescues the jobs of dead workers. A rescue runs in the transaction of maintenance, counts its
 * jobs in params->handled, and stops when that reaches params->limit.
 */
#include "driver/sqlite/sql/queries/jobs/rescue.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "util/alloc.h"
#include "util/buf.h"

/* How long a dead worker's record stays, so that it learns of the rescue if it does return. */
enum { RESCUED_WORKER_RETENTION_MS = 3600000 };

typedef struct {
    int64_t key;
    jobq_lease_token *running; /* the jobs that it had started */
    size_t running_count;
    jobq__buf crash_entry; /* history entry for a rescue that counts as a crash; empty = none */
} expired_worker;

/* The driver does not know the format of history entries, so the caller supplies the bytes before
 * and after the worker's id:
 *
 *     crash_entry_head | the id's length (1 byte) | the id | crash_entry_tail */
static void build_crash_entry(jobq__buf *entry, const jobq_maintenance *params, sqlite3_stmt *row,
                              int id_column)
{
    size_t id_length;

    jobq__buf_reset(entry);
    if (!params->crash_entry_head.p)
        return;

    id_length = (size_t)sqlite3_column_bytes(row, id_column);
    jobq__buf_add(entry, params->crash_entry_head.p, params->crash_entry_head.n);
    jobq__buf_addc(entry, (char)id_length);
    jobq__buf_add(entry, sqlite3_column_blob(row, id_column), id_length);
    jobq__buf_add(entry, params->crash_entry_tail.p, params->crash_entry_tail.n);
}

/* Iterates over the expired workers: overwrites *worker, which is initially zero, with the next
 * one. Returns 1, 0 if there is none, or an error. */
static int next_expired_worker(sqlite_store *store, const jobq_maintenance *params,
                               expired_worker *worker)
{
    enum { KEY, RUNNING, ID };
    sqlite_rows rows = jobq__sqlite_query(store, SQL_NEXT_EXPIRED_WORKER,
                                          ARGS(BOOT_AND_UPTIME(store), INTEGER(worker->key)));
    size_t size;
    int rc = jobq__sqlite_next(&rows);

    if (rc <= 0)
        return jobq__sqlite_end_query(&rows, rc);

    size = (size_t)sqlite3_column_bytes(rows.stmt, RUNNING);
    worker->key = sqlite3_column_int64(rows.stmt, KEY);
    jobq__free(worker->running);
    worker->running = size ? jobq__memdup(sqlite3_column_blob(rows.stmt, RUNNING), size) : NULL;
    worker->running_count = size / sizeof(jobq_lease_token);
    build_crash_entry(&worker->crash_entry, params, rows.stmt, ID);
    if (worker->crash_entry.failed || (size && !worker->running))
        rc = jobq__error_nomem();
    return jobq__sqlite_end_query(&rows, rc);
}

static bool was_running(const expired_worker *worker, int64_t seq, int64_t nonce)
{
    for (size_t i = 0; i < worker->running_count; i++)
        if (jobq__sql_token_seq(worker->running[i]) == seq &&
            jobq__sql_token_nonce(worker->running[i]) == nonce)
            return true;
    return false;
}

static int rescue_job(sqlite_store *store, jobq_maintenance *params, int64_t seq, bool running,
                      jobq_slice crash_entry)
{
    const bool logs_crashes = crash_entry.p != NULL;
    int64_t crashed = false;
    int rc =
        jobq__sqlite_select_integer(store, SQL_RESCUE_JOB,
                                    ARGS(INTEGER(seq), INTEGER(running),
                                         INTEGER(params->stalls_per_crash), INTEGER(logs_crashes)),
                                    &crashed);

    params->handled++;
    if (rc == 0 && crashed)
        rc = jobq__sqlite_add_history(store, seq, crash_entry);
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_EXPIRED_RESERVATION, ARGS(INTEGER(seq)));
    return rc ? rc : jobq__sqlite_add_index_entry(store, seq, ENTRY_RESCUED);
}

/* The record of a worker without jobs is deleted. Any other record is marked as rescued, so that
 * the worker learns of the loss if it returns. */
static int rescue_worker_jobs(sqlite_store *store, jobq_maintenance *params,
                              const expired_worker *worker)
{
    enum { SEQ, NONCE, COLUMNS };
    const jobq_slice crash_entry = {worker->crash_entry.n ? worker->crash_entry.p : NULL,
                                    worker->crash_entry.n};
    const sqlite_args key = ARGS(INTEGER(worker->key));
    const size_t handled_before = params->handled;
    int64_t job[COLUMNS];
    int rc = 0;

    while (rc == 0 && params->handled < params->limit) {
        const int found = jobq__sqlite_select(store, SQL_FIRST_RESERVATION, key, job, COLUMNS);

        if (found < 0)
            return found;
        if (!found)
            break;
        rc = rescue_job(store, params, job[SEQ], was_running(worker, job[SEQ], job[NONCE]),
                        crash_entry);
    }
    if (rc < 0)
        return rc;
    return jobq__sqlite_execute(
        store, params->handled > handled_before ? SQL_MARK_WORKER_RESCUED : SQL_DELETE_IDLE_WORKER,
        key);
}

int jobq__sqlite_rescue_expired_workers(sqlite_store *store, jobq_maintenance *params)
{
    expired_worker worker = {0};
    int rc = 0;

    while (rc == 0 && params->handled < params->limit) {
        rc = next_expired_worker(store, params, &worker);
        if (rc <= 0)
            break;
        rc = rescue_worker_jobs(store, params, &worker);
    }

    jobq__free(worker.running);
    jobq__buf_free(&worker.crash_entry);
    if (rc < 0)
        return rc;
    return jobq__sqlite_execute(store, SQL_DELETE_RESCUED_WORKERS,
                                ARGS(BOOT_AND_UPTIME(store), INTEGER(RESCUED_WORKER_RETENTION_MS)));
}

int jobq__sqlite_find_ownerless_job(sqlite_store *store, int64_t *seq_out)
{
    return jobq__sqlite_select(store, SQL_FIRST_OWNERLESS_RESERVATION, NO_ARGS, seq_out, 1);
}

int jobq__sqlite_rescue_ownerless_jobs(sqlite_store *store, jobq_maintenance *params)
{
    int64_t seq;
    int rc = 0;

    while (rc == 0 && params->handled < params->limit) {
        const int found = jobq__sqlite_find_ownerless_job(store, &seq);

        if (found <= 0)
            return found;
        rc = rescue_job(store, params, seq, /* running */ false, /* crash_entry */ NO_DATA);
    }
    return rc;
}
