/* SPDX-License-Identifier: MIT
 *
 * Runs queries/pgsql.sql.
 */
#include "audit/drivers.h"

#if JOBQ_WITH_PGSQL
#include "driver/pgsql/pgsql.h"
#include "tests/support/audit/queries/pgsql.sql.inc"

int audit_pgsql(void *handle, jobq_slice queue)
{
    pgsql_params args = {0};
    pgsql_rows rows = jobq__pgsql_rows(NULL);
    int rc = jobq__pgsql_enter(handle);

    if (rc < 0)
        return rc;
    jobq__pgsql_add_text(&args, queue);
    rc = jobq__pgsql_run(handle, SQL_AUDIT, &args, PG_SAFE_TO_RETRY, &rows.res);
    return jobq__pgsql_leave(handle,
                             rc ? rc : jobq__pgsql_free_rows(&rows, audit_rows(&rows.base)));
}
#endif
