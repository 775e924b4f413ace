/* SPDX-License-Identifier: MIT
 *
 * Rescues the jobs of workers whose lease has expired. Each worker takes one transaction, which
 * locks its record and then its jobs.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/jobs/rescue.sql.inc"

typedef struct {
    int64_t key;            /* jobqueue_worker.worker */
    jobq_slice running;     /* a jobq_lease_token for each job that it had started */
    jobq_slice crash_entry; /* the history entry for its crashed jobs; absent = none */
} expired_worker;

/* Builds the entry that records a crash in a job's history of attempts. The caller has encoded all
 * of it except the worker's id, which goes in the middle. Returns a NULL slice if out of memory. */
static jobq_slice build_crash_entry(mysql_store *store, const jobq_maintenance *params,
                                    jobq_slice worker_id)
{
    jobq__buf entry = {0};
    jobq_slice copy = {0};

    jobq__buf_add(&entry, params->crash_entry_head.p, params->crash_entry_head.n);
    jobq__buf_addc(&entry, (char)worker_id.n);
    jobq__buf_add(&entry, worker_id.p, worker_id.n);
    jobq__buf_add(&entry, params->crash_entry_tail.p, params->crash_entry_tail.n);
    if (!entry.failed)
        copy = jobq_batch_copy(&store->scratch, entry.p, entry.n);
    jobq__buf_free(&entry);
    return copy;
}

/* Locks the worker's record and fills in the rest of `worker`. Returns 1, 0 if the record is locked
 * elsewhere or no longer expired, or an error. */
static int lock_and_read_worker(mysql_store *store, const jobq_maintenance *params,
                                expired_worker *worker)
{
    enum { RUNNING, ID };
    jobq__sql_rows *row;
    jobq_slice id;
    const int rc =
        jobq__mysql_select_row(store, SQL_EXPIRED_WORKER_LOCK,
                               ARGS(int_arg(store->server_start_ms), int_arg(worker->key)), &row);

    if (rc <= 0)
        return rc;
    if (!row->copy(row, RUNNING, &store->scratch, &worker->running) ||
        !row->copy(row, ID, &store->scratch, &id))
        return jobq__error_nomem();
    if (!params->crash_entry_head.p) /* the caller wants no history entries */
        return 1;
    worker->crash_entry = build_crash_entry(store, params, id);
    return worker->crash_entry.p ? 1 : jobq__error_nomem();
}

static bool was_running(const expired_worker *worker, int64_t seq, int64_t nonce)
{
    const jobq_lease_token *tokens = worker->running.p;

    for (size_t i = 0; i < worker->running.n / sizeof(*tokens); i++)
        if (jobq__sql_token_seq(tokens[i]) == seq && jobq__sql_token_nonce(tokens[i]) == nonce)
            return true;
    return false;
}

/* A job might kill every worker before the start is reported, so stalls_per_crash consecutive
 * stalls count as one crash. Returns the number of jobs, or an error. */
static int rescue_jobs(mysql_store *store, const jobq_maintenance *params,
                       const expired_worker *worker, size_t max_jobs)
{
    enum { SEQ, NONCE, STALLS, HISTORY };
    const mysql_arg key = int_arg(worker->key), limit = int_arg((int64_t)max_jobs);
    int64_t stalled[MYSQL_MAX_BATCH];
    size_t stalled_count = 0;
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, SQL_WORKER_JOBS_LOCK, ARGS(key, limit), &rows);
    int count = 0;

    for (; rc == 0 && count < MYSQL_MAX_BATCH && rows->next(rows); count++) {
        const int64_t seq = rows->integer(rows, SEQ);
        const int64_t stalls = saturating_increment(rows->integer(rows, STALLS));
        const bool stalled_too_often =
            params->stalls_per_crash > 0 && stalls >= params->stalls_per_crash;
        const bool has_crashed =
            was_running(worker, seq, rows->integer(rows, NONCE)) || stalled_too_often;
        jobq_slice history;

        if (!has_crashed) {
            stalled[stalled_count++] = seq;
            continue;
        }
        if (!rows->copy(rows, HISTORY, &store->scratch, &history) ||
            jobq__mysql_append_history(store, &history, worker->crash_entry) < 0)
            return jobq__error_nomem();
        rc = jobq__mysql_run(store, SQL_CRASHED_JOB_RESCUE, ARGS(int_arg(seq), bytes_arg(history)));
    }
    if (rc == 0 && stalled_count)
        rc = jobq__mysql_run(store, SQL_STALLED_JOBS_RESCUE,
                             ARGS(int_list_arg(stalled, stalled_count)));
    /* If the worker is alive after all, the flag tells it that it has lost its jobs. */
    if (rc == 0 && count)
        rc = jobq__mysql_run(store, SQL_WORKER_FLAG_RESCUED, ARGS(key));
    return rc ? rc : count;
}

static int rescue_worker(mysql_store *store, jobq_maintenance *params, int64_t key, size_t max_jobs)
{
    expired_worker worker = {.key = key};
    int rc = jobq__mysql_begin(store), locked, count;

    if (rc < 0)
        return rc;
    locked = lock_and_read_worker(store, params, &worker);
    if (locked < 0)
        return locked;
    count = locked ? rescue_jobs(store, params, &worker, max_jobs) : 0;
    if (count < 0)
        return count;

    rc = jobq__mysql_commit(store);
    if (rc == 0)
        params->handled += (size_t)count;
    return rc;
}

int jobq__mysql_rescue_expired(mysql_store *store, jobq_maintenance *params, size_t max_handled)
{
    int64_t previous_key = 0;
    int rc = 0;

    while (rc == 0 && params->handled < max_handled) {
        int64_t key = 0;
        const int found = jobq__mysql_select_ints(
            store, SQL_EXPIRED_WORKER_NEXT,
            ARGS(int_arg(store->server_start_ms), int_arg(previous_key)), &key, 1);

        if (found <= 0)
            return found;
        rc = rescue_worker(store, params, key, max_handled - params->handled);
        previous_key = key;
    }
    return rc;
}
