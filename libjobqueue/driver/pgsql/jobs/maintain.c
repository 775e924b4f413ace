/* SPDX-License-Identifier: MIT
 *
 * Promotes, rescues and purges jobs in bounded batches.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/jobs.sql.inc"
#include "util/clock.h"

enum { OWNERLESS_CHECK_INTERVAL_US = 5000000 };

/* Rescues reserved jobs whose worker record is missing, at most once per interval. */
static int rescue_ownerless_jobs(pgsql_store *store, jobq_maintenance *params)
{
    const int64_t now_us = jobq__clock_mono_us();
    pgsql_params args = {0};
    int64_t rescued = 0;
    int rc;

    if (store->ownerless_check_us &&
        now_us - store->ownerless_check_us < OWNERLESS_CHECK_INTERVAL_US)
        return 0;
    store->ownerless_check_us = now_us;
    jobq__pgsql_add_int(&args, (int64_t)params->limit);
    jobq__pgsql_add_int(&args, params->now_ms);
    rc = jobq__pgsql_run_integers(store, SQL_RESCUE_OWNERLESS_JOBS, &args, PG_SAFE_TO_RETRY,
                                  &rescued, 1);
    params->handled += (size_t)rescued;
    return rc;
}

static int maintain(pgsql_store *store, jobq_maintenance *params)
{
    enum { NOW, HANDLED, NEXT_DUE, ELAPSED_US, COLUMNS };
    const int64_t due_mark = jobq__pgsql_begin_due_scan(store);
    pgsql_params args = {0};
    int64_t row[COLUMNS];
    int rc;

    jobq__pgsql_add_int(&args, (int64_t)params->limit);
    jobq__pgsql_add_int(&args, params->stalls_per_crash);
    jobq__pgsql_add_bool(&args, params->allow_rescue);
    jobq__pgsql_add_bytes(&args, params->crash_entry_head);
    jobq__pgsql_add_bytes(&args, params->crash_entry_tail);
    jobq__pgsql_add_int(&args, due_mark);
    rc = jobq__pgsql_run_integers(store, SQL_MAINTAIN, &args, PG_SAFE_TO_RETRY, row, COLUMNS);
    if (rc < 0)
        return rc;
    if (row[HANDLED] > 0)
        jobq__pgsql_receive_own_wakeups(store);
    params->now_ms = row[NOW];
    params->handled = (size_t)row[HANDLED];
    params->next_due_ms = row[NEXT_DUE];
    params->more = params->handled >= params->limit;
    jobq__pgsql_end_due_scan(store, due_mark, row[ELAPSED_US], /* all_handled */ !params->more,
                             row[NOW]);
    return params->allow_rescue && !params->more ? rescue_ownerless_jobs(store, params) : 0;
}

int jobq__pgsql_maintain(void *store, jobq_maintenance *params)
{
    const int rc = jobq__pgsql_enter(store);

    return rc < 0 ? rc : jobq__pgsql_leave(store, maintain(store, params));
}
