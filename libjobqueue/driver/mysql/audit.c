/* SPDX-License-Identifier: MIT
 *
 * Verifies that every job of a queue is in exactly one state, and that all attachments have a job.
 * Each page is read by one query, so concurrent changes cause no false reports.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/list.sql.inc"

enum { PHASE_JOBS, PHASE_ATTACHMENTS, PHASE_COUNT };

static int scan_table(void *store, jobq__sql_audit *audit)
{
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(
        store, audit->phase == PHASE_JOBS ? SQL_AUDIT_PAGE : SQL_AUDIT_ATTACHMENTS_PAGE,
        ARGS(bytes_arg(audit->params->queue), int_arg(audit->after.time), int_arg(audit->after.seq),
             int_arg((int64_t)audit->remaining)),
        &rows);

    return rc ? rc : jobq__sql_read_audit(rows, audit);
}

static int audit_page(mysql_store *store, void *params)
{
    return jobq__sql_audit_page(params, PHASE_COUNT, scan_table, store);
}

int jobq__mysql_audit(void *handle, jobq_audit *params)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, audit_page, params);
}
