/* SPDX-License-Identifier: MIT
 *
 * Watches, for a worker with so many queues that sending them with every query would be slow. The
 * list is registered once for many waits, and one query finds the queues that have work.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/jobs.sql.inc"
#include "util/clock.h"

enum { WATCH_TTL_MS = 600000 }; /* a registration is renewed after half of this lifetime */
enum { LOOK_AHEAD_MS = 30000 }; /* for work that is not due yet */

bool jobq__pgsql_must_register_watch(const pgsql_store *store, const jobq_watch *watch)
{
    return watch && !store->pooled &&
           (store->watch_hash != watch->hash || jobq__clock_mono_us() >= store->watch_renew_us);
}

static int register_watch(pgsql_store *store, const jobq_watch *watch)
{
    pgsql_params args = {0};
    int rc;

    jobq__pgsql_add_text_array(&args, watch->queues, watch->count);
    jobq__pgsql_add_int(&args, store->listener_key);
    jobq__pgsql_add_int(&args, WATCH_TTL_MS);
    rc = jobq__pgsql_run_integers(store, SQL_REGISTER_WATCH, &args, PG_SAFE_TO_RETRY, NULL, 0);
    if (rc < 0)
        return rc;
    store->registered_us = jobq__clock_mono_us();
    store->watch_hash = watch->hash;
    store->watch_renew_us = store->registered_us + (int64_t)WATCH_TTL_MS / 2 * 1000;
    return 0;
}

static int find_work(pgsql_store *store, jobq_watch *watch)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    PGresult *res;
    int rc;

    jobq__pgsql_add_int(&args, LOOK_AHEAD_MS);
    rc = jobq__pgsql_run(store, SQL_FIND_WORK, &args, PG_SAFE_TO_RETRY, &res);
    if (rc < 0)
        return rc;
    rows = jobq__pgsql_rows(res);
    return jobq__pgsql_free_rows(&rows, jobq__sql_read_work(&rows.base, watch));
}

int jobq__pgsql_refresh_watch(pgsql_store *store, jobq_watch *watch)
{
    int rc;

    if (!watch)
        return 0;
    rc = jobq__pgsql_must_register_watch(store, watch) ? register_watch(store, watch) : 0;
    return rc ? rc : find_work(store, watch);
}

int jobq__pgsql_watch(void *store, jobq_watch *watch)
{
    const int rc = jobq__pgsql_enter(store);

    return rc ? rc : jobq__pgsql_leave(store, find_work(store, watch));
}
