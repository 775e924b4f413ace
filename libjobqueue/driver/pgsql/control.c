/* SPDX-License-Identifier: MIT
 *
 * Pauses queues, restarts workers, cancels jobs and clears queues.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

/* The stored function takes an empty queue name to mean all queues. */
int jobq__pgsql_control(void *store, jobq_control *control)
{
    const bool read_only = control->action == JOBQ_CONTROL_READ;
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_int(&args, control->action);
    jobq__pgsql_add_text(&args, control->queue.p ? control->queue : jobq__slice("", 0));
    jobq__pgsql_add_int(&args, control->ttl_ms);
    jobq__pgsql_add_bytes(&args, control->attribution);
    rc = jobq__pgsql_call(store, SQL_SET_CONTROL, &args,
                          read_only ? PG_SAFE_TO_RETRY : PG_REPORT_UNKNOWN, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_control(&rows.base, control));
}

/* The jobs differ only in id, keep_ms and failure_hook, so the other options are read from the
 * first. */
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
    jobq__pgsql_add_int(&args, options->only_waiting ? JOBQ_CANCEL_NONE : request);
    jobq__pgsql_add_int(&args, options->reason);
    jobq__pgsql_add_bytes(&args, options->history);
    jobq__pgsql_add_failure_hooks(&args, jobs, count);
    jobq__pgsql_add_array(&args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(&args, jobs[i].keep_ms);
    jobq__pgsql_add_bool(&args, options->deletes);
    jobq__pgsql_add_bool(&args, options->skip_locked);
    jobq__pgsql_add_bool(&args, options->only_reserved);
    jobq__pgsql_add_bool(&args, options->withdraws);
    jobq__pgsql_add_bool(&args, options->skip_with_attachments);
    rc = jobq__pgsql_call(store, SQL_CANCEL, &args, PG_REPORT_UNKNOWN, &rows);
    if (rc < 0)
        return rc;

    for (int i = 0; i < (int)count; i++)
        jobs[i].result =
            i < PQntuples(rows.res) ? (int)jobq__pgsql_integer(rows.res, i, 0) : JOBQ_ENOTFOUND;
    return jobq__pgsql_free_rows(&rows, 0);
}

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
