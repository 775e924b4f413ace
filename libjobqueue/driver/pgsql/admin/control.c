/* SPDX-License-Identifier: MIT
 *
 * Pauses and resumes queues, and asks workers to restart.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"
#include "driver/pgsql/sql/queries/reads.sql.inc"

/* The stored function takes an empty queue name to mean all queues. */
int jobq__pgsql_control(void *store, jobq_control *control)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_int(&args, control->action);
    jobq__pgsql_add_text(&args, control->queue.p ? control->queue : jobq__slice("", 0));
    jobq__pgsql_add_int(&args, control->ttl_ms);
    jobq__pgsql_add_bytes(&args, control->attribution);
    if (control->action == JOBQ_CONTROL_READ)
        rc = jobq__pgsql_read(store, SQL_READ_CONTROLS, SQL_SET_CONTROL, &args, &rows);
    else
        rc = jobq__pgsql_call(store, SQL_SET_CONTROL, &args, PG_REPORT_UNKNOWN, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_control(&rows.base, control));
}
