/* SPDX-License-Identifier: MIT
 *
 * Runs queries/mysql.sql.
 */
#include "audit/drivers.h"

#if JOBQ_WITH_MYSQL
#include "driver/mysql/mysql.h"
#include "tests/support/audit/queries/mysql.sql.inc"

static int read_rows(jobq__sql_rows *rows, jobq_batch *unused)
{
    (void)unused;
    return audit_rows(rows);
}

int audit_mysql(void *handle, jobq_slice queue)
{
    return jobq__mysql_run_query_operation(handle, SQL_AUDIT, ARGS(bytes_arg(queue)), read_rows,
                                           NULL);
}
#endif
