/* SPDX-License-Identifier: MIT
 *
 * Cancels jobs by id, in one transaction:
 *
 * 1. Lock the jobs that are not finished.
 * 2. Delete those that are waiting, or make them dead.
 * 3. Flag those that a worker has reserved, and increment the counter that workers poll for such
 *    requests (control.c). Its row is locked last, to avoid deadlocks.
 *
 * Removing a waiting job has two side effects. It is reported in the journal, the table of job
 * events that limits, batches and chains read (journal.c). And if another job (its successor) waits
 * for its unique key, the key is passed on.
 *
 * `seq` is a job's primary key.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/cancel.sql.inc"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/control.sql.inc"

/* The columns of SQL_UNFINISHED_JOBS_LOCK. */
enum {
    JOB_INDEX, /* the position of the job's id in the request */
    JOB_SEQ,
    JOB_STATE,
    JOB_HISTORY,
    JOB_KEY,             /* its unique key if it has a successor, and otherwise NULL */
    JOB_HAS_ATTACHMENTS, /* it has saved progress or received signals */
    JOB_JOURNAL_COLUMNS  /* the first of the columns that the journal needs */
};
/* Cancelling appends to each job's history of attempts. One UPDATE carries a bounded number of
 * histories, because the server searches that list once for each job. */
enum { MAX_HISTORIES = 64, MAX_HISTORY_BYTES = 256 << 10 };

typedef struct {
    jobq_cancel_params *jobs;
    size_t count;
} cancel_call;

/* The jobs of one cancel call. Waiting jobs are cancelled here. Reserved jobs only get a cancel
 * request, on which their worker acts. */
typedef struct {
    jobq_slice ids[MYSQL_MAX_BATCH]; /* of all requested jobs */

    /* Parallel arrays for the waiting jobs. keys[i] is the unique key to pass on, or NULL. */
    int64_t seqs[MYSQL_MAX_BATCH], retentions_ms[MYSQL_MAX_BATCH];
    jobq_slice histories[MYSQL_MAX_BATCH], queues[MYSQL_MAX_BATCH], keys[MYSQL_MAX_BATCH];
    size_t waiting_count;

    jobq_push *hooks; /* new jobs that run the waiting jobs' `failed` callbacks */
    size_t hook_count;

    int64_t reserved_seqs[MYSQL_MAX_BATCH];
    size_t reserved_count;
} locked_jobs;

/* Adds the job in `row` to those that will be cancelled, and reports its end in the journal. */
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

/* Locks the jobs and sorts them into waiting and reserved ones. Sets each job's result to 0 if it
 * is waiting, JOBQ_EEXISTS if it is reserved, and JOBQ_ENOTFOUND if it is neither or if the options
 * exclude it. */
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
        /* In place of a state, a reserved job has the key of its worker. */
        const bool is_reserved = rows->integer(rows, JOB_STATE) >= SQL_FIRST_WORKER;

        /* A job that was not requested, or is returned twice, could overflow the arrays. */
        if (i >= call->count || call->jobs[i].result != JOBQ_ENOTFOUND)
            return jobq__mysql_missing_result_error();
        if ((!is_reserved && options->only_reserved) ||
            (options->skip_with_attachments && rows->integer(rows, JOB_HAS_ATTACHMENTS)))
            continue;
        call->jobs[i].result = is_reserved ? JOBQ_EEXISTS : 0;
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

/* Makes the waiting jobs dead, and schedules the deletion of those that have a retention period. */
static int mark_dead(mysql_store *store, const locked_jobs *locked, uint8_t reason)
{
    int rc = 0;

    for (size_t first = 0; first < locked->waiting_count && rc == 0;) {
        const size_t count = count_jobs_for_update(locked, first);
        const mysql_arg seqs = int_list_arg(locked->seqs + first, count);
        const mysql_arg histories = bytes_list_arg(locked->histories + first, count);
        const mysql_arg retentions = int_list_arg(locked->retentions_ms + first, count);
        /* The statement repeats a section for each job, to select its history. The count is rounded
         * up, so that few variants have to be prepared. */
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

/* Deletes the waiting jobs or makes them dead. Then passes their unique keys to their successors,
 * and enqueues their `failed` callbacks. */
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

/* Asks the workers to stop the reserved jobs. A soft request asks the handler to stop, and a hard
 * one stops it by force. */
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

/* Takes back an earlier request_cancellation. */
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
