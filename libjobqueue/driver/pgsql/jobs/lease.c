/* SPDX-License-Identifier: MIT
 *
 * Worker records: renewal, deregistration and listing.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/jobs.sql.inc"

void jobq__pgsql_add_running(pgsql_params *args, const jobq_lease_token *running, size_t count)
{
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, jobq__sql_token_seq(running[i]));
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, jobq__sql_token_nonce(running[i]));
}

int jobq__pgsql_renew(void *store, jobq_renewal *renewal)
{
    enum { NOW, RESERVED_COUNT, WAS_RESCUED, CONTROL_VERSION, COLUMNS };
    pgsql_params args = {0};
    int64_t row[COLUMNS];
    int rc;

    jobq__pgsql_add_text(&args, renewal->worker);
    jobq__pgsql_add_int(&args, renewal->lease_ms);
    jobq__pgsql_add_running(&args, renewal->running, renewal->running_count);
    jobq__pgsql_add_text(&args, renewal->host);
    jobq__pgsql_add_int(&args, renewal->pid);
    jobq__pgsql_add_text(&args, renewal->queues);
    jobq__pgsql_add_text(&args, renewal->handlers);
    jobq__pgsql_add_int(&args, renewal->processes);
    jobq__pgsql_add_text(&args, renewal->label);
    jobq__pgsql_add_text(&args, renewal->status);
    jobq__pgsql_add_text(&args, renewal->schedules);
    rc = jobq__pgsql_call_integers(store, SQL_RENEW, &args, PG_SAFE_TO_RETRY, row, COLUMNS);
    if (rc < 0)
        return rc;
    renewal->now_ms = row[NOW];
    renewal->reserved = row[RESERVED_COUNT];
    renewal->control_version = row[CONTROL_VERSION];
    return row[WAS_RESCUED] ? jobq__error_lease_expired("postgresql", renewal->worker) : 0;
}

/* Also ends the connection's registrations as a listener. */
int jobq__pgsql_deregister(void *handle, jobq_slice worker)
{
    pgsql_store *store = handle;
    pgsql_params args = {0};
    int rc;

    jobq__pgsql_add_text(&args, worker);
    jobq__pgsql_add_int(&args, store->listener_key);
    rc = jobq__pgsql_call_integers(store, SQL_DEREGISTER, &args, PG_SAFE_TO_RETRY, NULL, 0);
    if (rc == 0) /* the next wait must register again */
        store->listener_expires_us = store->watch_renew_us = 0;
    return rc;
}

int jobq__pgsql_list_reserved(void *store, jobq_slice worker, jobq_batch *out)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(&args, worker);
    rc = jobq__pgsql_call(store, SQL_LIST_RESERVATIONS, &args, PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_reserved_jobs(&rows.base, out));
}

int jobq__pgsql_workers(void *store, jobq_batch *out)
{
    pgsql_rows rows;
    const int rc = jobq__pgsql_call(store, SQL_LIST_WORKERS, NULL, PG_SAFE_TO_RETRY, &rows);

    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_workers(&rows.base, out));
}
