/* SPDX-License-Identifier: MIT
 *
 * Gives waiting jobs another priority or due time.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

int jobq__pgsql_reschedule(void *store, jobq_reschedule_params *params)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text_array(&args, params->ids, params->count);
    jobq__pgsql_add_int(&args, jobq__sql_new_rank(params));
    jobq__pgsql_add_int(&args, params->due_at_ms);
    rc = jobq__pgsql_call(store, SQL_RESCHEDULE, &args, PG_REPORT_UNKNOWN, &rows);
    if (rc < 0)
        return rc;
    for (int i = 0; i < (int)params->count && i < PQntuples(rows.res); i++)
        params->results[i] = (int)jobq__pgsql_integer(rows.res, i, 0);
    return jobq__pgsql_free_rows(&rows, 0);
}
