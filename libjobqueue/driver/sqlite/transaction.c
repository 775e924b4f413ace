/* SPDX-License-Identifier: MIT
 *
 * Begins and ends transactions. Each one that may write takes the write lock when it begins.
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

/* Rolls back without changing the last error. SQLite may already have done so, for example after a
 * full disk. If the rollback fails, `broken` has the connection closed when the call ends. */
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
    store->unlimited_queue_id = 0;
    store->queue_cache_insertions = 0;
}

int jobq__sqlite_begin_read(sqlite_store *store)
{
    reset_transaction_state(store);
    return jobq__sqlite_execute(store, SQL_BEGIN_READ, NO_ARGS);
}

static int begin_write(sqlite_store *store, bool full_sync, bool defer_checkpoint)
{
    const int rc =
        full_sync == store->current_full_sync ? 0 : jobq__sqlite_set_sync(store, full_sync);

    store->defer_checkpoint = defer_checkpoint;
    jobq__sqlite_free_reserved_space_if_low(store);
    reset_transaction_state(store);
    return rc ? rc : jobq__sqlite_execute(store, SQL_BEGIN, NO_ARGS);
}

static int begin_write_and_protect_leases(sqlite_store *store, bool full_sync,
                                          bool defer_checkpoint)
{
    const int64_t requested_us = jobq__clock_mono_us();
    int rc = begin_write(store, full_sync, defer_checkpoint);

    if (rc < 0) {
        jobq__sqlite_on_lock_failed(store, requested_us);
        return rc;
    }
    rc = jobq__sqlite_on_lock_acquired(store, requested_us);
    if (rc < 0)
        roll_back(store);
    return rc;
}

/* A migration cannot extend leases, because their table may not exist yet. */
int jobq__sqlite_begin_schema(sqlite_store *store)
{
    return begin_write(store, store->full_sync, /* defer_checkpoint */ false);
}

int jobq__sqlite_begin(sqlite_store *store)
{
    return begin_write_and_protect_leases(store, store->full_sync, /* defer_checkpoint */ false);
}

int jobq__sqlite_begin_low_latency(sqlite_store *store, bool sync)
{
    return begin_write_and_protect_leases(store, sync && store->full_sync,
                                          /* defer_checkpoint */ true);
}

/* lock_acquired_us is 0 in reads and migrations, which extend no leases. */
int jobq__sqlite_end_transaction(sqlite_store *store, int rc)
{
    if (rc >= 0 && store->lock_acquired_us)
        rc = jobq__sqlite_before_lock_release(store);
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
    return jobq__sqlite_leave(store, jobq__sqlite_end_transaction(store, rc));
}
