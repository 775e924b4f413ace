/* SPDX-License-Identifier: MIT
 *
 * Pausing queues, restarting workers, cancelling jobs and clearing queues. Changes that concern
 * workers increment a counter, the control version, which each worker compares with the last one it
 * saw. To avoid deadlocks, a transaction always locks the counter's row last.
 */
#include <jobqueue/sys/array.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/control.sql.inc"

static int apply_control(mysql_store *store, void *context)
{
    jobq_control *control = context;
    /* An empty name stands for all queues. */
    const mysql_arg queue = bytes_arg(control->queue.p ? control->queue : jobq__slice("", 0));
    jobq__sql_rows *rows;
    int rc = 0;

    if (control->action == JOBQ_CONTROL_PAUSE)
        rc = jobq__mysql_run(store, SQL_PAUSE_SET, ARGS(queue, int_arg(control->ttl_ms)));
    else if (control->action == JOBQ_CONTROL_RESUME)
        rc = jobq__mysql_run(store, SQL_PAUSE_DELETE, ARGS(queue));
    if (rc == 0 && control->action != JOBQ_CONTROL_READ)
        rc = jobq__mysql_run(store, SQL_CONTROL_VERSION_INCREMENT,
                             ARGS(int_arg(control->action == JOBQ_CONTROL_RESTART)));
    rc = rc ? rc : jobq__mysql_select(store, SQL_CONTROL_GET, NULL, &rows);
    return rc ? rc : jobq__sql_read_control(rows, control);
}

int jobq__mysql_control(void *handle, jobq_control *control)
{
    const bool writes = control->action != JOBQ_CONTROL_READ;

    return jobq__mysql_run_operation(
        handle, writes ? MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN : MYSQL_AUTOCOMMIT, apply_control,
        control);
}

/* ---- cancel ---------------------------------------------------------------------------------- */

/* The columns of SQL_UNFINISHED_JOB_LOCK. The unique key is NULL unless the job has a successor (a
 * job that waits for that key). */
enum { JOB_SEQ, JOB_STATE, JOB_HISTORY, JOB_KEY, JOB_JOURNAL_COLUMNS };

static int delete_waiting_job(mysql_store *store, int64_t seq, mysql_journal_job *job,
                              jobq_slice key)
{
    int rc;

    jobq__mysql_journal_change(store, job, (jobq_journal_entry){.event = JOBQ_JOB_EVENT_CLEARED});
    rc = jobq__mysql_run(store, SQL_JOBS_DELETE, ARGS(int_list_arg(&seq, 1)));
    return rc == 0 && key.p ? jobq__mysql_pass_key(store, job->queue, key, NULL) : rc;
}

static int cancel_waiting_job(mysql_store *store, const jobq_cancel_params *params,
                              const jobq__sql_rows *job)
{
    const mysql_arg seq = int_arg(job->integer(job, JOB_SEQ));
    jobq_slice history, key;
    mysql_journal_job cancelled;
    jobq_push hook;
    int rc;

    if (!job->copy(job, JOB_HISTORY, &store->scratch, &history) ||
        jobq__mysql_read_journal_job(store, job, JOB_JOURNAL_COLUMNS, &cancelled) < 0 ||
        !job->copy(job, JOB_KEY, &store->scratch, &key) ||
        jobq__mysql_append_history(store, &history, params->history) < 0)
        return jobq__error_nomem();
    if (params->deletes)
        return delete_waiting_job(store, job->integer(job, JOB_SEQ), &cancelled, key);
    jobq__mysql_journal_change(
        store, &cancelled,
        (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DEAD, .reason = params->reason});
    rc = jobq__mysql_run(
        store, SQL_WAITING_JOB_CANCEL,
        ARGS(seq, int_arg(params->reason), int_arg(params->keep_ms), bytes_arg(history)));
    if (rc == 0 && params->keep_ms > 0)
        rc = jobq__mysql_run(store, SQL_EXPIRY_ADD, ARGS(seq));
    if (rc == 0 && key.p)
        rc = jobq__mysql_pass_key(store, cancelled.queue, key, NULL);
    if (rc < 0 || !params->failure_hook)
        return rc;
    /* The failure hook is the job that runs the application's `failed` callback. */
    hook = *params->failure_hook;
    return jobq__mysql_push_failure_hooks(store, &hook, 1);
}

static int cancel(mysql_store *store, void *context)
{
    jobq_cancel_params *params = context;
    jobq__sql_rows *job;
    int rc = jobq__mysql_select_row(store,
                                    params->skip_locked ? SQL_UNFINISHED_JOB_LOCK " SKIP LOCKED"
                                                        : SQL_UNFINISHED_JOB_LOCK,
                                    ARGS(bytes_arg(params->id)), &job);

    params->result = rc > 0 ? 0 : JOBQ_ENOTFOUND;
    if (rc <= 0)
        return rc;
    if (job->integer(job, JOB_STATE) < SQL_FIRST_WORKER)
        return cancel_waiting_job(store, params, job);
    /* The job is reserved, so only its worker can stop it. */
    params->result = JOBQ_EEXISTS;
    rc = jobq__mysql_run(store, SQL_RESERVED_JOB_REQUEST_CANCEL,
                         ARGS(int_arg(job->integer(job, JOB_SEQ)),
                              int_arg(params->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT)));
    return rc ? rc
              : jobq__mysql_run(store, SQL_CONTROL_VERSION_INCREMENT,
                                ARGS(int_arg(/* is_restart */ false)));
}

int jobq__mysql_cancel(void *handle, jobq_cancel_params *params)
{
    return jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, cancel,
                                     params);
}

/* ---- clear ----------------------------------------------------------------------------------- */

typedef struct {
    jobq_slice queue;
    size_t limit, count, key_count;
    int64_t seqs[MYSQL_MAX_BATCH];
    jobq_slice keys[MYSQL_MAX_BATCH]; /* the unique keys that have a successor */
} clear_call;

static int lock_waiting_jobs(mysql_store *store, clear_call *call, int state)
{
    enum { SEQ, KEY, JOURNAL_COLUMNS };
    const mysql_arg limit = int_arg((int64_t)(call->limit - call->count));
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(store, SQL_WAITING_JOBS_LOCK,
                                      ARGS(bytes_arg(call->queue), int_arg(state), limit), &rows);

    while (rc == 0 && call->count < call->limit && rows->next(rows)) {
        mysql_journal_job job;

        call->seqs[call->count++] = rows->integer(rows, SEQ);
        if (jobq__mysql_read_journal_job(store, rows, JOURNAL_COLUMNS, &job) < 0)
            return jobq__error_nomem();
        jobq__mysql_journal_change(store, &job,
                                   (jobq_journal_entry){.event = JOBQ_JOB_EVENT_CLEARED});
        if (!jobq__mysql_is_null(rows, KEY) &&
            !rows->copy(rows, KEY, &store->scratch, &call->keys[call->key_count++]))
            return jobq__error_nomem();
    }
    return rc;
}

static int clear(mysql_store *store, void *context)
{
    static const int states[] = {SQL_STATE_READY, SQL_STATE_RESCUED, SQL_STATE_BLOCKED,
                                 SQL_STATE_DELAYED, SQL_STATE_SUCCESSOR};
    clear_call *call = context;
    int rc = 0;

    call->count = call->key_count = 0;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(states) && call->count < call->limit && rc == 0; i++)
        rc = lock_waiting_jobs(store, call, states[i]);
    if (rc == 0 && call->count)
        rc = jobq__mysql_run(store, SQL_JOBS_DELETE, ARGS(int_list_arg(call->seqs, call->count)));
    for (size_t i = 0; i < call->key_count && rc == 0; i++)
        rc = jobq__mysql_pass_key(store, call->queue, call->keys[i], NULL);
    return rc;
}

int jobq__mysql_clear(void *handle, jobq_clear_params *params)
{
    clear_call call = {.queue = params->queue,
                       .limit = params->limit < MYSQL_MAX_BATCH ? params->limit : MYSQL_MAX_BATCH};
    const int rc =
        jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, clear, &call);

    if (rc == 0) {
        params->cleared = call.count;
        params->more = call.count == call.limit;
    }
    return rc;
}
