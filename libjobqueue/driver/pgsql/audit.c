/* SPDX-License-Identifier: MIT
 *
 * Checks that every job of a queue is in exactly one state. The first phase reads the jobs and the
 * others read their entries in the tables ready, rescued, delayed, reserved and blocked,
 * and their attachments (sql/functions/audit.sql). Each page is read from one snapshot.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

static int scan_phase(void *store, jobq__sql_audit *audit)
{
    pgsql_params args = {0};
    pgsql_rows rows = jobq__pgsql_rows(NULL);
    int rc;

    jobq__pgsql_add_int(&args, audit->phase);
    jobq__pgsql_add_text(&args, audit->params->queue);
    jobq__pgsql_add_int(&args, (int64_t)audit->remaining);
    jobq__pgsql_add_int(&args, audit->after.rank);
    jobq__pgsql_add_int(&args, audit->after.time);
    jobq__pgsql_add_int(&args, audit->after.seq);
    jobq__pgsql_add_bytes(&args, audit->after_group);
    audit->sorts_by_group = audit->phase == PG_AUDIT_BLOCKED;
    rc = jobq__pgsql_run(store, SQL_AUDIT, &args, PG_SAFE_TO_RETRY, &rows.res);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_audit(&rows.base, audit));
}

int jobq__pgsql_audit(void *store, jobq_audit *params)
{
    const int rc = jobq__pgsql_enter(store);

    if (rc < 0)
        return rc;
    return jobq__pgsql_leave(store,
                             jobq__sql_audit_page(params, PG_AUDIT_PHASES, scan_phase, store));
}
