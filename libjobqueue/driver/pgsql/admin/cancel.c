/* SPDX-License-Identifier: MIT
 *
 * Cancels jobs by id.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

static void add_failure_hooks(pgsql_params *args, const jobq_cancel_params *jobs, size_t count)
{
    size_t hooks = 0;

    for (size_t i = 0; i < count; i++)
        hooks += jobs[i].failure_hook != NULL;
    jobq__pgsql_add_array(args, PG_INT8, hooks * PG_HOOK_NUMBER_COUNT);
    for (size_t i = 0; i < count; i++)
        if (jobs[i].failure_hook)
            jobq__pgsql_append_hook_numbers(args, (int64_t)i + 1, jobs[i].failure_hook);
    jobq__pgsql_add_array(args, PG_BYTEA, hooks * PG_HOOK_STRING_COUNT);
    for (size_t i = 0; i < count; i++)
        if (jobs[i].failure_hook)
            jobq__pgsql_append_hook_strings(args, jobs[i].failure_hook);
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
    add_failure_hooks(&args, jobs, count);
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
