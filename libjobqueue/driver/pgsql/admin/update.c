/* SPDX-License-Identifier: MIT
 *
 * Retries, deletes or ends the delay of jobs by id.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

int jobq__pgsql_update_jobs(void *store, jobq_update_params *params)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text_array(&args, params->ids, params->count);
    jobq__pgsql_add_int(&args, params->action);
    jobq__pgsql_add_int(&args, params->states);
    jobq__pgsql_add_bool(&args, params->only_plain);
    jobq__pgsql_add_bool(&args, params->dry_run);
    jobq__pgsql_add_bool(&args, params->fresh);
    jobq__pgsql_add_array(&args, PG_INT8, params->count);
    for (size_t i = 0; i < params->count; i++)
        jobq__pgsql_append_int(&args, params->fences ? params->fences[i] : INT64_MAX);
    jobq__pgsql_add_bytes(&args, params->edit.header);
    jobq__pgsql_add_bytes(&args, params->edit.body);
    jobq__pgsql_add_bytes(&args, params->edit.history);
    rc = jobq__pgsql_call(store, SQL_UPDATE_JOBS, &args,
                          params->dry_run ? PG_SAFE_TO_RETRY : PG_REPORT_UNKNOWN, &rows);
    if (rc < 0)
        return rc;
    for (int i = 0; i < (int)params->count && i < PQntuples(rows.res); i++)
        params->results[i] = (int)jobq__pgsql_integer(rows.res, i, 0);
    return jobq__pgsql_free_rows(&rows, 0);
}
