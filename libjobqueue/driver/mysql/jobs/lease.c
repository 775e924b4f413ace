/* SPDX-License-Identifier: MIT
 *
 * Worker records and their leases. A renewal is a single UPDATE unless the worker is new or its
 * jobs have been rescued.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/jobs/lease.sql.inc"

typedef struct {
    jobq_renewal *renewal;
    int64_t was_rescued; /* a boolean: the worker has lost jobs since its last renewal */
} renew_call;

/* Executes one of the statements that add or renew a worker, which all have the same parameters. */
static int write_worker(mysql_store *store, const char *sql, const jobq_renewal *renewal)
{
    const jobq_slice running = {renewal->running_count ? renewal->running : NULL,
                                renewal->running_count * sizeof(*renewal->running)};

    return jobq__mysql_run(store, sql,
                           ARGS(bytes_arg(renewal->worker), int_arg(renewal->lease_ms),
                                bytes_arg(running), bytes_arg(renewal->host), int_arg(renewal->pid),
                                bytes_arg(renewal->queues), bytes_arg(renewal->handlers),
                                int_arg(renewal->processes), bytes_arg(renewal->label),
                                bytes_arg(renewal->status), bytes_arg(renewal->schedules)));
}

int jobq__mysql_ensure_worker(mysql_store *store, jobq_slice id, int64_t lease_ms,
                              mysql_status *status)
{
    int rc;

    if (status->worker && status->lease_valid)
        return 0;
    if (status->worker) {
        rc = jobq__mysql_run(store, SQL_WORKER_RESTART_LEASE,
                             ARGS(int_arg(status->worker), int_arg(lease_ms)));
        if (rc < 0 || store->matched_rows > 0)
            return rc;
    }
    rc = write_worker(store, SQL_WORKER_ADD, &(jobq_renewal){.worker = id, .lease_ms = lease_ms});
    status->worker = store->insert_id;
    return rc;
}

/* Handles a worker that has no record or whose jobs have been rescued. */
static int renew_in_transaction(mysql_store *store, renew_call *call)
{
    const mysql_arg *id = ARGS(bytes_arg(call->renewal->worker));
    int rc = jobq__mysql_begin(store), found;

    if (rc < 0)
        return rc;
    found = jobq__mysql_select_ints(store, SQL_WORKER_LOCK, id, &call->was_rescued, 1);
    if (found < 0)
        return found;
    rc = write_worker(store, found ? SQL_WORKER_RENEW : SQL_WORKER_ADD, call->renewal);
    return rc ? rc : jobq__mysql_commit(store);
}

static int renew(mysql_store *store, void *context)
{
    enum { NOW, RESERVED, CONTROL_VERSION };
    renew_call *call = context;
    jobq_renewal *renewal = call->renewal;
    jobq__sql_rows *row;
    int rc = write_worker(store, SQL_WORKER_RENEW_UNLESS_RESCUED, renewal);

    call->was_rescued = false;
    if (rc == 0 && store->matched_rows == 0)
        rc = renew_in_transaction(store, call);
    if (rc < 0)
        return rc;
    rc = jobq__mysql_select_row(store, SQL_RENEWAL_RESULT, ARGS(bytes_arg(renewal->worker)), &row);
    if (rc > 0) {
        renewal->now_ms = row->integer(row, NOW);
        renewal->reserved = row->integer(row, RESERVED);
        renewal->control_version = row->integer(row, CONTROL_VERSION);
    }
    return rc;
}

int jobq__mysql_renew(void *handle, jobq_renewal *renewal)
{
    renew_call call = {.renewal = renewal};
    const int rc = jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, renew, &call);

    return rc == 0 && call.was_rescued ? jobq__error_lease_expired("mysql", renewal->worker) : rc;
}

int jobq__mysql_deregister(void *handle, jobq_slice worker)
{
    return jobq__mysql_run_query_operation(handle, SQL_WORKER_DEREGISTER, ARGS(bytes_arg(worker)),
                                           NULL, NULL);
}

int jobq__mysql_list_reserved(void *handle, jobq_slice worker, jobq_batch *out)
{
    return jobq__mysql_run_query_operation(handle, SQL_WORKER_RESERVATIONS, ARGS(bytes_arg(worker)),
                                           jobq__sql_read_reserved_jobs, out);
}

int jobq__mysql_workers(void *handle, jobq_batch *out)
{
    return jobq__mysql_run_query_operation(handle, SQL_WORKERS_LIST,
                                           ARGS(int_arg(sizeof(jobq_lease_token))),
                                           jobq__sql_read_workers, out);
}
