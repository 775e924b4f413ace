/* SPDX-License-Identifier: MIT
 *
 * Pauses queues, restarts workers, cancels jobs and clears queues. Each operation calls a stored
 * function in sql/functions/control.sql, cancel.sql or clear.sql.
 *
 * If the connection fails before the reply, a write may or may not have been committed.
 * PG_REPORT_UNKNOWN reports that as JOBQ_EUNKNOWN, instead of as an error that invites a retry.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

/* Pauses or resumes a queue, requests a restart of the workers, or only reads, according to
 * control->action. It then fills `control` with the current pauses. The stored function takes an
 * empty queue name to mean all queues. */
int jobq__pgsql_control(void *store, jobq_control *control)
{
    const bool read_only = control->action == JOBQ_CONTROL_READ;
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_int(&args, control->action);
    jobq__pgsql_add_text(&args, control->queue.p ? control->queue : jobq__slice("", 0));
    jobq__pgsql_add_int(&args, control->ttl_ms);        /* the length of a pause */
    jobq__pgsql_add_bytes(&args, control->attribution); /* who paused, and why */
    rc = jobq__pgsql_call(store, SQL_SET_CONTROL, &args,
                          read_only ? PG_SAFE_TO_RETRY : PG_REPORT_UNKNOWN, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_control(&rows.base, control));
}

/* Cancels jobs, and sets each one's `result`. A waiting job becomes dead or is deleted. For a
 * reserved job, a request to its worker is stored: a soft one asks the handler to stop, and a hard
 * one forces it.
 *
 * The jobs differ only in their id, their retention (keep_ms) and the job that runs their `failed`
 * callback (failure_hook). All other options are therefore read from the first. */
int jobq__pgsql_cancel(void *store, jobq_cancel_params *jobs, size_t count)
{
    const jobq_cancel_params *options = &jobs[0];
    const int request = options->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT;
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_array(&args, PG_TEXT, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(&args, jobs[i].id);
    /* The request to store for reserved jobs. With only_waiting, they get none and keep running. */
    jobq__pgsql_add_int(&args, options->only_waiting ? JOBQ_CANCEL_NONE : request);
    jobq__pgsql_add_int(&args, options->reason);    /* JOBQ_REASON_*: why the jobs are dead */
    jobq__pgsql_add_bytes(&args, options->history); /* an entry for each job's history */
    jobq__pgsql_add_failure_hooks(&args, jobs, count);
    jobq__pgsql_add_array(&args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(&args, jobs[i].keep_ms);
    jobq__pgsql_add_bool(&args, options->deletes);       /* delete waiting jobs outright */
    jobq__pgsql_add_bool(&args, options->skip_locked);   /* do not wait for row locks */
    jobq__pgsql_add_bool(&args, options->only_reserved); /* spare waiting jobs */
    jobq__pgsql_add_bool(&args, options->withdraws);     /* take back an earlier request instead */
    jobq__pgsql_add_bool(&args, options->skip_with_attachments); /* spare saved progress */
    rc = jobq__pgsql_call(store, SQL_CANCEL, &args, PG_REPORT_UNKNOWN, &rows);
    if (rc < 0)
        return rc;

    /* Each job has one row: 0 if it is now dead or deleted, JOBQ_EEXISTS if it is reserved, or
     * JOBQ_ENOTFOUND. */
    for (int i = 0; i < (int)count; i++)
        jobs[i].result =
            i < PQntuples(rows.res) ? (int)jobq__pgsql_integer(rows.res, i, 0) : JOBQ_ENOTFOUND;
    return jobq__pgsql_free_rows(&rows, 0);
}

/* Deletes up to params->limit waiting jobs. keeps_attached spares those that have attachments, such
 * as the saved results of a handler's steps. */
int jobq__pgsql_clear(void *store, jobq_clear_params *params)
{
    pgsql_params args = {0};
    int64_t cleared;
    int rc;

    jobq__pgsql_add_text(&args, params->queue);
    jobq__pgsql_add_int(&args, (int64_t)params->limit);
    jobq__pgsql_add_bool(&args, params->keeps_attached);
    rc = jobq__pgsql_call_integers(store, SQL_CLEAR, &args, PG_REPORT_UNKNOWN, &cleared, 1);
    if (rc < 0)
        return rc;
    params->cleared = (size_t)cleared;
    params->more = params->cleared >= params->limit;
    return 0;
}
