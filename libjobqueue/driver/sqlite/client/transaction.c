/* SPDX-License-Identifier: MIT
 *
 * Begins and ends transactions. Each one that may write takes the write lock when it begins.
 */
#include "driver/sqlite/sql/queries/client/connect.sql.inc"
#include "driver/sqlite/sql/queries/jobs/lease.sql.inc"
#include "driver/sqlite/sqlite.h"

/* Rescues are suspended for SUSPEND_US after a delay, so that waiting workers can get the lock.
 * This happens at most once per SUSPEND_INTERVAL_US, so jobs are still rescued on a permanently
 * slow disk. */
enum {
    SLOW_LOCK_US = 50000,   /* shorter waits are normal contention */
    RENEWALS_PER_LEASE = 3, /* a delay shorter than the renewal interval is harmless */
    SUSPEND_US = 200000,
    SUSPEND_INTERVAL_US = 1000000
};

/* ---- a slow write lock ----------------------------------------------------------------------- */

/* Protects leases when the write lock is held for a long time, for example by a stopped process or
 * because of a slow disk. No worker can renew its lease during that time. The first worker to get
 * the lock afterwards would rescue the jobs of healthy workers. A connection that detects such a
 * delay therefore extends the leases that were valid when the delay began, long enough for their
 * workers to renew them. */

/* Gives each worker that may have missed a renewal in the last `locked_us` one more renewal
 * interval. */
static int extend_leases(sqlite_store *store, int64_t locked_us)
{
    return jobq__sqlite_execute(
        store, SQL_EXTEND_LEASES,
        ARGS(BOOT_AND_UPTIME(store), INTEGER(locked_us / 1000), INTEGER(RENEWALS_PER_LEASE)));
}

/* Records when the first failed attempt to get the lock began, so that the next successful
 * transaction measures its wait from that time. */
static void note_failed_lock(sqlite_store *store, int64_t requested_us)
{
    if (store->lock_requested_us == 0)
        store->lock_requested_us = requested_us;
}

/* Handles a delay that another connection caused. */
static int extend_leases_after_wait(sqlite_store *store, int64_t requested_us)
{
    const int64_t now_us = jobq__clock_mono_us();
    const int64_t waited_us =
        now_us - (store->lock_requested_us ? store->lock_requested_us : requested_us);

    store->lock_acquired_us = now_us;
    store->lock_requested_us = 0;
    if (waited_us < SLOW_LOCK_US)
        return 0;
    if (store->rescues_suspended_at_us == 0 ||
        now_us >= store->rescues_suspended_at_us + SUSPEND_INTERVAL_US)
        store->rescues_suspended_at_us = now_us;
    return extend_leases(store, waited_us);
}

/* Handles a delay that this connection caused. */
static int extend_leases_before_commit(sqlite_store *store)
{
    const int64_t locked_us = jobq__clock_mono_us() - store->lock_acquired_us;

    return locked_us < SLOW_LOCK_US ? 0 : extend_leases(store, locked_us);
}

int64_t jobq__sqlite_rescue_suspended_ms(const sqlite_store *store)
{
    const int64_t remaining_us =
        store->rescues_suspended_at_us + SUSPEND_US - jobq__clock_mono_us();

    return store->rescues_suspended_at_us && remaining_us > 0 ? remaining_us / 1000 + 1 : 0;
}

/* ---- transactions ---------------------------------------------------------------------------- */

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
        note_failed_lock(store, requested_us);
        return rc;
    }
    rc = extend_leases_after_wait(store, requested_us);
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
        rc = extend_leases_before_commit(store);
    if (rc >= 0)
        rc = jobq__sqlite_execute(store, SQL_COMMIT, NO_ARGS);
    /* After a failed COMMIT nothing is stored, whether or not the transaction is still open. */
    if (rc < 0)
        roll_back(store);
    return rc;
}
