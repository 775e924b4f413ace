/* SPDX-License-Identifier: MIT
 *
 * Runs queries/sqlite.sql.
 */
#include "audit/drivers.h"

#if JOBQ_WITH_SQLITE
#include "driver/sqlite/sqlite.h"
#include "tests/support/audit/queries/sqlite.sql.inc"

int audit_sqlite(void *handle, jobq_slice queue)
{
    sqlite_rows rows;
    const int rc = jobq__sqlite_enter(handle);

    if (rc < 0)
        return rc;
    rows = jobq__sqlite_query(handle, SQL_AUDIT, ARGS(STRING(queue)));
    return jobq__sqlite_leave(handle, jobq__sqlite_end_query(&rows, audit_rows(&rows.base)));
}
#endif
