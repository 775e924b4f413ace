/* SPDX-License-Identifier: MIT
 *
 * Deletes a queue's waiting jobs.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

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
