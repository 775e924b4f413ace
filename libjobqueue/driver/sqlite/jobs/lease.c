/* SPDX-License-Identifier: MIT
 *
 * Worker records and their leases. Leases use the boot clock, which never jumps and includes time
 * spent suspended. A record from an earlier boot counts as expired.
 */
#include "driver/sqlite/sql/queries/jobs/lease.sql.inc"
#include "driver/sqlite/sqlite.h"

int jobq__sqlite_find_worker(sqlite_store *store, jobq_slice id, sqlite_worker *out)
{
    enum { KEY, IS_ALIVE, RESCUED, COLUMNS };
    int64_t row[COLUMNS] = {0};
    const int rc = jobq__sqlite_select(store, SQL_FIND_WORKER,
                                       ARGS(BOOT_AND_UPTIME(store), STRING(id)), row, COLUMNS);

    *out = (sqlite_worker){.key = row[KEY], .alive = row[IS_ALIVE], .rescued = row[RESCUED]};
    return rc < 0 ? rc : 0;
}

static int insert_worker(sqlite_store *store, jobq_slice id, int64_t lease_ms,
                         sqlite_worker *worker)
{
    const int rc = jobq__sqlite_execute(store, SQL_INSERT_WORKER,
                                        ARGS(BOOT_AND_UPTIME(store), STRING(id), INTEGER(lease_ms),
                                             INTEGER(jobq__sqlite_clock_ms(store))));

    worker->key = sqlite3_last_insert_rowid(store->db);
    return rc;
}

int jobq__sqlite_ensure_worker(sqlite_store *store, jobq_slice id, int64_t lease_ms,
                               sqlite_worker *worker)
{
    if (worker->alive)
        return 0;
    worker->alive = true;
    if (!worker->key)
        return insert_worker(store, id, lease_ms, worker);
    return jobq__sqlite_execute(
        store, SQL_RESTART_LEASE,
        ARGS(BOOT_AND_UPTIME(store), INTEGER(worker->key), INTEGER(lease_ms)));
}

/* A worker whose jobs were rescued may no longer own them, so its list is refused. running_stored
 * is then false, which tells it not to start them. */
int jobq__sqlite_store_running(sqlite_store *store, const sqlite_worker *worker,
                               jobq_exchange *exchange)
{
    exchange->running_stored = exchange->running_count > 0 && worker->key && !worker->rescued;
    if (!exchange->running_stored)
        return 0;
    return jobq__sqlite_execute(store, SQL_SET_RUNNING,
                                ARGS(INTEGER(worker->key), BLOB(jobq__running_bytes(exchange))));
}

/* *worker receives the state before the renewal. */
static int store_heartbeat(sqlite_store *store, jobq_renewal *renewal, sqlite_worker *worker)
{
    const jobq_slice running = {renewal->running_count ? renewal->running : NULL,
                                renewal->running_count * sizeof(*renewal->running)};
    int rc = jobq__sqlite_find_worker(store, renewal->worker, worker);

    if (rc == 0 && !worker->key)
        rc = insert_worker(store, renewal->worker, renewal->lease_ms, worker);
    if (rc == 0)
        rc = jobq__sqlite_execute(store, SQL_RENEW_LEASE,
                                  ARGS(BOOT_AND_UPTIME(store), INTEGER(worker->key),
                                       INTEGER(renewal->lease_ms), BLOB(running)));
    if (rc == 0 && renewal->host.p)
        rc = jobq__sqlite_execute(
            store, SQL_DESCRIBE_WORKER,
            ARGS(INTEGER(worker->key), STRING(renewal->host), INTEGER(renewal->pid),
                 STRING(renewal->queues), STRING(renewal->handlers), INTEGER(renewal->processes),
                 STRING(renewal->label), STRING(renewal->status), STRING(renewal->schedules)));
    if (rc == 0)
        rc = jobq__sqlite_select_integer(store, SQL_COUNT_RESERVATIONS, ARGS(INTEGER(worker->key)),
                                         &renewal->reserved);
    return rc ? rc : jobq__sqlite_control_version(store, &renewal->control_version);
}

int jobq__sqlite_renew(void *store, jobq_renewal *renewal)
{
    sqlite_worker worker;
    int rc = jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_leave_transaction(store, store_heartbeat(store, renewal, &worker));
    renewal->now_ms = jobq__sqlite_clock_ms(store);
    return rc == 0 && worker.rescued ? jobq__error_lease_expired("sqlite", renewal->worker) : rc;
}

int jobq__sqlite_deregister(void *store, jobq_slice worker)
{
    int rc = jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_execute(store, SQL_DEREGISTER_WORKER, ARGS(STRING(worker)));
    return jobq__sqlite_leave_transaction(store, rc);
}

int jobq__sqlite_list_reserved(void *store, jobq_slice worker, jobq_batch *out)
{
    sqlite_rows rows;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rows = jobq__sqlite_query(store, SQL_LIST_RESERVATIONS, ARGS(STRING(worker)));
    rc = jobq__sqlite_end_query(&rows, jobq__sql_read_reserved_jobs(&rows.base, out));
    return jobq__sqlite_leave(store, rc);
}

int jobq__sqlite_workers(void *store, jobq_batch *out)
{
    sqlite_rows rows;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rows = jobq__sqlite_query(store, SQL_LIST_WORKERS,
                              ARGS(BOOT_AND_UPTIME(store), INTEGER(jobq__sqlite_clock_ms(store)),
                                   INTEGER(sizeof(jobq_lease_token))));
    rc = jobq__sqlite_end_query(&rows, jobq__sql_read_workers(&rows.base, out));
    return jobq__sqlite_leave(store, rc);
}
