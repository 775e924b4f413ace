/* SPDX-License-Identifier: MIT
 *
 * Begins and ends the driver's transactions. Each one that may write takes the database's single
 * write lock when it begins, and chooses two things:
 *
 * - full_sync: whether the commit waits for an fsync.
 * - defer_checkpoint: whether it leaves the slow copying of the write-ahead log (WAL) into the
 *   database to a later transaction (connect.c).
 *
 * Long waits for the lock are reported to slow_lock.c, because they keep workers from renewing
 * their leases.
 */
#include "driver/sqlite/sql/queries/connect.sql.inc"
#include "driver/sqlite/sqlite.h"

int jobq__sqlite_set_sync(sqlite_store *store, bool full)
{
    if (sqlite3_exec(store->db, full ? SQL_SET_FULL_SYNC : SQL_SET_NORMAL_SYNC, NULL, NULL, NULL))
        return jobq__sqlite_error(store, "setting synchronous");
    store->current_full_sync = full;
    return 0;
}

/* SQLite may already have rolled back, for example after a full disk or an I/O error. */
static void roll_back(sqlite_store *store)
{
    struct jobq_error saved;

    if (sqlite3_get_autocommit(store->db))
        return;
    jobq__error_save(&saved);
    store->broken |= jobq__sqlite_execute(store, SQL_ROLLBACK, NO_ARGS) < 0;
    jobq__error_restore(&saved);
}

static void reset_transaction_state(sqlite_store *store)
{
    store->lock_acquired_us = 0;
    store->unlimited_queue = 0;
    store->queue_count = 0;
}

int jobq__sqlite_begin_read(sqlite_store *store)
{
    reset_transaction_state(store);
    return jobq__sqlite_execute(store, SQL_BEGIN_READ, NO_ARGS);
}

static int take_lock(sqlite_store *store, bool full_sync, bool defer_checkpoint)
{
    const int rc =
        full_sync == store->current_full_sync ? 0 : jobq__sqlite_set_sync(store, full_sync);

    store->defer_checkpoint = defer_checkpoint;
    jobq__sqlite_free_reserved_space_if_low(store);
    reset_transaction_state(store);
    return rc ? rc : jobq__sqlite_execute(store, SQL_BEGIN, NO_ARGS);
}

static int begin(sqlite_store *store, bool full_sync, bool defer_checkpoint)
{
    const int64_t requested_us = jobq__clock_mono_us();
    int rc = take_lock(store, full_sync, defer_checkpoint);

    if (rc < 0) {
        jobq__sqlite_record_lock_timeout(store, requested_us);
        return rc;
    }
    rc = jobq__sqlite_check_lock_wait(store, requested_us);
    if (rc < 0)
        roll_back(store);
    return rc;
}

int jobq__sqlite_begin_schema(sqlite_store *store)
{
    return take_lock(store, store->full_sync, /* defer_checkpoint */ false);
}

int jobq__sqlite_begin(sqlite_store *store)
{
    return begin(store, store->full_sync, /* defer_checkpoint */ false);
}

/* A commit without sync can be lost in a power failure. The WAL is sequential, so the next synced
 * commit makes it durable too. */
int jobq__sqlite_begin_low_latency(sqlite_store *store, bool sync)
{
    return begin(store, sync && store->full_sync, /* defer_checkpoint */ true);
}

int jobq__sqlite_finish(sqlite_store *store, int rc)
{
    if (rc >= 0 && store->lock_acquired_us)
        rc = jobq__sqlite_check_lock_duration(store);
    if (rc >= 0)
        rc = jobq__sqlite_execute(store, SQL_COMMIT, NO_ARGS);
    /* After a failed COMMIT nothing is stored, whether or not the transaction is still open. */
    if (rc < 0)
        roll_back(store);
    return rc;
}

int jobq__sqlite_enter_transaction(sqlite_store *store)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_begin(store);
    return rc < 0 ? jobq__sqlite_leave(store, rc) : 0;
}

int jobq__sqlite_leave_transaction(sqlite_store *store, int rc)
{
    return jobq__sqlite_leave(store, jobq__sqlite_finish(store, rc));
}
