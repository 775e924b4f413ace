/* SPDX-License-Identifier: MIT
 *
 * Pausing, restarting, cancelling and clearing (sql/functions/control.sql).
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

int jobq__pgsql_control(void *store, jobq_control *control)
{
    const bool read_only = control->action == JOBQ_CONTROL_READ;
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_int(&args, control->action);
    jobq__pgsql_add_text(&args, control->queue.p ? control->queue : jobq__slice("", 0));
    jobq__pgsql_add_int(&args, control->ttl_ms);
    rc = jobq__pgsql_call(store, SQL_SET_CONTROL, &args,
                          read_only ? PG_SAFE_TO_RETRY : PG_REPORT_UNKNOWN, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_control(&rows.base, control));
}

int jobq__pgsql_cancel(void *store, jobq_cancel_params *params)
{
    pgsql_params args = {0};
    int64_t result;
    int rc;

    jobq__pgsql_add_text(&args, params->id);
    jobq__pgsql_add_int(&args, params->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT);
    jobq__pgsql_add_int(&args, params->reason);
    jobq__pgsql_add_bytes(&args, params->history);
    /* The job that runs the application's `failed` callback, if there is one. */
    jobq__pgsql_add_failure_hook(&args, params->failure_hook);
    jobq__pgsql_add_int(&args, params->keep_ms);
    jobq__pgsql_add_int(&args, params->deletes);
    jobq__pgsql_add_int(&args, params->skip_locked);
    rc = jobq__pgsql_call_integers(store, SQL_CANCEL, &args, PG_REPORT_UNKNOWN, &result, 1);
    if (rc == 0)
        params->result = (int)result;
    return rc;
}

int jobq__pgsql_clear(void *store, jobq_clear_params *params)
{
    pgsql_params args = {0};
    int64_t cleared;
    int rc;

    jobq__pgsql_add_text(&args, params->queue);
    jobq__pgsql_add_int(&args, (int64_t)params->limit);
    rc = jobq__pgsql_call_integers(store, SQL_CLEAR, &args, PG_REPORT_UNKNOWN, &cleared, 1);
    if (rc < 0)
        return rc;
    params->cleared = (size_t)cleared;
    params->more = params->cleared >= params->limit;
    return 0;
}
