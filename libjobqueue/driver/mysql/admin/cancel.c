/* SPDX-License-Identifier: MIT
 *
 * Cancels jobs by id, in one transaction. Waiting jobs are deleted or made dead. Reserved jobs get
 * a cancel request. The row of the control version is locked last, to avoid deadlocks.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/cancel.sql.inc"
#include "driver/mysql/sql/queries/admin/control.sql.inc"
#include "driver/mysql/sql/queries/common.sql.inc"

/* The columns of SQL_UNFINISHED_JOBS_LOCK. */
enum {
    JOB_INDEX, /* the position of the job's id in the request */
    JOB_SEQ,
    JOB_STATE,
    JOB_HISTORY,
    JOB_KEY, /* its unique key if it has a successor, and otherwise NULL */
    JOB_HAS_ATTACHMENTS,
    JOB_JOURNAL_COLUMNS
};
/* One UPDATE carries a bounded number of histories, because the server searches that list once for
 * each job. */
enum { MAX_HISTORIES = 64, MAX_HISTORY_BYTES = 256 << 10 };

typedef struct {
    jobq_cancel_params *jobs;
    size_t count;
} cancel_call;

typedef struct {
    jobq_slice ids[MYSQL_MAX_BATCH]; /* of all requested jobs */

    /* Parallel arrays for the waiting jobs. keys[i] is the unique key to pass on, or NULL. */
    int64_t seqs[MYSQL_MAX_BATCH], retentions_ms[MYSQL_MAX_BATCH];
    jobq_slice histories[MYSQL_MAX_BATCH], queues[MYSQL_MAX_BATCH], keys[MYSQL_MAX_BATCH];
    size_t waiting_count;

    jobq_push *hooks;
    size_t hook_count;

    int64_t reserved_seqs[MYSQL_MAX_BATCH];
    size_t reserved_count;
} locked_jobs;

static int add_waiting_job(mysql_store *store, const jobq_cancel_params *params,
                           const jobq__sql_rows *row, locked_jobs *locked)
{
    const jobq_journal_entry cleared = {.event = JOBQ_JOB_EVENT_CLEARED};
    const jobq_journal_entry dead = {.event = JOBQ_JOB_EVENT_DEAD, .reason = params->reason};
    const size_t i = locked->waiting_count++;
    mysql_journal_job job;

    if (!row->copy(row, JOB_HISTORY, &store->scratch, &locked->histories[i]) ||
        jobq__mysql_read_journal_job(store, row, JOB_JOURNAL_COLUMNS, &job) < 0 ||
        !row->copy(row, JOB_KEY, &store->scratch, &locked->keys[i]) ||
        jobq__mysql_append_history(store, &locked->histories[i], params->history) < 0)
        return jobq__error_nomem();
    jobq__mysql_journal_change(store, &job, params->deletes ? cleared : dead);
    locked->seqs[i] = row->integer(row, JOB_SEQ);
    locked->retentions_ms[i] = params->keep_ms;
    locked->queues[i] = job.queue;
    if (params->failure_hook && !params->deletes)
        locked->hooks[locked->hook_count++] = *params->failure_hook;
    return 0;
}

/* Locks the jobs, sorts them into waiting and reserved ones, and sets their results. */
static int lock_unfinished_jobs(mysql_store *store, const cancel_call *call, locked_jobs *locked)
{
    const jobq_cancel_params *options = &call->jobs[0]; /* the same for all jobs */
    jobq__sql_rows *rows;
    int rc;

    for (size_t i = 0; i < call->count; i++) {
        locked->ids[i] = call->jobs[i].id;
        call->jobs[i].result = JOBQ_ENOTFOUND;
    }
    rc = jobq__mysql_select(store,
                            options->skip_locked ? SQL_UNFINISHED_JOBS_LOCK " SKIP LOCKED"
                                                 : SQL_UNFINISHED_JOBS_LOCK,
                            ARGS(bytes_list_arg(locked->ids, call->count)), &rows);
    while (rc == 0 && rows->next(rows)) {
        const size_t i = (size_t)rows->integer(rows, JOB_INDEX);
        const bool is_reserved = rows->integer(rows, JOB_STATE) >= SQL_FIRST_WORKER;

        /* A job that was not requested, or is returned twice, could overflow the arrays. */
        if (i >= call->count || call->jobs[i].result != JOBQ_ENOTFOUND)
            return jobq__mysql_missing_result_error();
        if ((!is_reserved && options->only_reserved) ||
            (options->skip_with_attachments && rows->integer(rows, JOB_HAS_ATTACHMENTS)))
            continue;
        call->jobs[i].result = is_reserved ? JOBQ_STILL_RESERVED : 0;
        if (is_reserved)
            locked->reserved_seqs[locked->reserved_count++] = rows->integer(rows, JOB_SEQ);
        else
            rc = add_waiting_job(store, &call->jobs[i], rows, locked);
    }
    return rc;
}

/* Returns how many waiting jobs from `first` on can share one UPDATE. */
static size_t count_jobs_for_update(const locked_jobs *locked, size_t first)
{
    size_t end = first, bytes = 0;

    while (end < locked->waiting_count && end - first < MAX_HISTORIES && bytes < MAX_HISTORY_BYTES)
        bytes += locked->histories[end++].n;
    return end - first;
}

static int mark_dead(mysql_store *store, const locked_jobs *locked, uint8_t reason)
{
    int rc = 0;

    for (size_t first = 0; first < locked->waiting_count && rc == 0;) {
        const size_t count = count_jobs_for_update(locked, first);
        const mysql_arg seqs = int_list_arg(locked->seqs + first, count);
        const mysql_arg histories = bytes_list_arg(locked->histories + first, count);
        const mysql_arg retentions = int_list_arg(locked->retentions_ms + first, count);
        const mysql_call update = {.sql = SQL_WAITING_JOBS_CANCEL,
                                   .args = ARGS(seqs, int_arg(reason), retentions, histories),
                                   .repeat = jobq__mysql_padded_length(count)};

        rc = jobq__mysql_run_call(store, &update);
        first += count;
    }
    if (rc < 0)
        return rc;
    return jobq__mysql_run(store, SQL_EXPIRY_ADD,
                           ARGS(int_list_arg(locked->seqs, locked->waiting_count)));
}

static int cancel_waiting_jobs(mysql_store *store, const jobq_cancel_params *options,
                               const locked_jobs *locked)
{
    int rc;

    if (options->deletes)
        rc = jobq__mysql_run(store, SQL_JOBS_DELETE,
                             ARGS(int_list_arg(locked->seqs, locked->waiting_count)));
    else
        rc = mark_dead(store, locked, options->reason);

    for (size_t i = 0; i < locked->waiting_count && rc == 0; i++)
        if (locked->keys[i].p)
            rc = jobq__mysql_pass_key(store, locked->queues[i], locked->keys[i], NULL);
    return rc < 0 ? rc : jobq__mysql_push_failure_hooks(store, locked->hooks, locked->hook_count);
}

static int request_cancellation(mysql_store *store, const locked_jobs *locked, bool is_hard)
{
    const int rc = jobq__mysql_run(store, SQL_RESERVED_JOBS_REQUEST_CANCEL,
                                   ARGS(int_list_arg(locked->reserved_seqs, locked->reserved_count),
                                        int_arg(is_hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT)));

    if (rc != 0)
        return rc;
    return jobq__mysql_run(store, SQL_CONTROL_VERSION_INCREMENT,
                           ARGS(int_arg(/* is_restart */ false)));
}

static int withdraw_cancel_requests(mysql_store *store, const locked_jobs *locked)
{
    return jobq__mysql_run(store, SQL_RESERVED_JOBS_WITHDRAW_CANCEL,
                           ARGS(int_list_arg(locked->reserved_seqs, locked->reserved_count)));
}

static int cancel(mysql_store *store, void *context)
{
    const cancel_call *call = context;
    const jobq_cancel_params *options = &call->jobs[0]; /* all jobs have the same options */
    locked_jobs *locked = jobq_batch_alloc(&store->scratch, sizeof(*locked));
    jobq_push *hooks = jobq_batch_alloc(&store->scratch, call->count * sizeof(*hooks));
    int rc;

    if (!locked || !hooks)
        return jobq__error_nomem();
    locked->hooks = hooks;
    rc = lock_unfinished_jobs(store, call, locked);
    if (rc == 0 && locked->waiting_count > 0)
        rc = cancel_waiting_jobs(store, options, locked);
    if (rc < 0 || locked->reserved_count == 0 || options->only_waiting)
        return rc;

    if (options->withdraws)
        return withdraw_cancel_requests(store, locked);
    return request_cancellation(store, locked, options->hard);
}

int jobq__mysql_cancel(void *handle, jobq_cancel_params *jobs, size_t count)
{
    return jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, cancel,
                                     &(cancel_call){jobs, count});
}
