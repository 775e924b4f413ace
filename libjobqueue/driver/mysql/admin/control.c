/* SPDX-License-Identifier: MIT
 *
 * Pauses and resumes queues, and asks workers to restart. To avoid deadlocks, a transaction always
 * locks the row of the control version last.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/control.sql.inc"

static int apply_control(mysql_store *store, void *context)
{
    jobq_control *control = context;
    /* An empty name stands for all queues. */
    const mysql_arg queue = bytes_arg(control->queue.p ? control->queue : jobq__slice("", 0));
    jobq__sql_rows *rows;
    int rc = 0;

    if (control->action == JOBQ_CONTROL_PAUSE)
        rc =
            jobq__mysql_run(store, SQL_PAUSE_SET,
                            ARGS(queue, int_arg(control->ttl_ms), bytes_arg(control->attribution)));
    else if (control->action == JOBQ_CONTROL_RESUME)
        rc = jobq__mysql_run(store, SQL_PAUSE_DELETE, ARGS(queue));
    if (rc == 0 && control->action != JOBQ_CONTROL_READ)
        rc = jobq__mysql_run(store, SQL_CONTROL_VERSION_INCREMENT,
                             ARGS(int_arg(control->action == JOBQ_CONTROL_RESTART)));
    rc = rc ? rc : jobq__mysql_select(store, SQL_CONTROL_GET, NULL, &rows);
    return rc ? rc : jobq__sql_read_control(rows, control);
}

int jobq__mysql_control(void *handle, jobq_control *control)
{
    const bool writes = control->action != JOBQ_CONTROL_READ;

    return jobq__mysql_run_operation(
        handle, writes ? MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN : MYSQL_AUTOCOMMIT, apply_control,
        control);
}
