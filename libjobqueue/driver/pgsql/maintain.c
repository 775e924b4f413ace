/* SPDX-License-Identifier: MIT
 *
 * Maintenance in bounded batches: promotes due jobs, rescues the jobs of expired workers and purges
 * expired jobs. It writes only if there is work to do.
 */
#include "driver/pgsql/pgsql.h"
#include "util/clock.h"
#include "util/error.h"

#define MAINTAIN "SELECT * FROM @.maintain($1, $2, $3, $4, $5, $6)"
#define ORPHANS "SELECT @.rescue_orphans($1, $2)"

enum { ORPHAN_CHECK_INTERVAL_US = 5000000 };

/* Rescues reserved jobs whose worker record is missing, at most once per interval. */
static int rescue_orphans(pgsql_store *store, jobq_maintenance *m)
{
    const int64_t now_us = jobq__clock_mono_us();
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    if (store->orphan_check_us && now_us - store->orphan_check_us < ORPHAN_CHECK_INTERVAL_US)
        return 0;
    store->orphan_check_us = now_us;
    jobq__pgsql_int(&p, (int64_t)m->limit);
    jobq__pgsql_int(&p, m->now_ms);
    rc = jobq__pgsql_run(store, ST_ORPHANS, ORPHANS, &p, false, &res);
    if (rc < 0)
        return rc;
    m->handled += (size_t)jobq__pgsql_get(res, 0, 0);
    PQclear(res);
    return 0;
}

static int maintain(pgsql_store *store, jobq_maintenance *m)
{
    int64_t mark = jobq__pgsql_due_mark(store);
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_int(&p, (int64_t)m->limit);
    jobq__pgsql_int(&p, m->stalls_per_crash);
    jobq__pgsql_bool(&p, m->allow_rescue);
    jobq__pgsql_bytes(&p, m->crash_entry_head);
    jobq__pgsql_bytes(&p, m->crash_entry_tail);
    jobq__pgsql_int(&p, mark);
    rc = jobq__pgsql_run(store, ST_MAINTAIN, MAINTAIN, &p, false, &res);
    if (rc < 0)
        return rc;
    m->now_ms = jobq__pgsql_get(res, 0, 0);
    m->handled = (size_t)jobq__pgsql_get(res, 0, 1);
    m->next_due_ms = jobq__pgsql_get(res, 0, 2);
    m->more = m->handled >= m->limit;
    jobq__pgsql_advance_due_mark(store, mark, jobq__pgsql_get(res, 0, 3), !m->more, m->now_ms);
    PQclear(res);
    return 0;
}

int jobq__pgsql_maintain(void *handle, jobq_maintenance *m)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    if (rc < 0)
        return rc;
    rc = maintain(store, m);
    if (rc == 0 && m->allow_rescue && !m->more)
        rc = rescue_orphans(store, m);
    return jobq__pgsql_leave(store, rc);
}
