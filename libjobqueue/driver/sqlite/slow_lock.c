/* SPDX-License-Identifier: MIT
 *
 * Protects leases when the write lock is held for a long time, for example by a stopped process or
 * because of a slow disk. No worker can renew its lease during that time. The first worker to get
 * the lock afterwards would rescue the jobs of healthy workers. A connection that detects such a
 * delay therefore extends the leases that were valid when the delay began, long enough for their
 * workers to renew them.
 */
#include "driver/sqlite/sql/queries/lease.sql.inc"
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
void jobq__sqlite_on_lock_failed(sqlite_store *store, int64_t requested_us)
{
    if (store->lock_requested_us == 0)
        store->lock_requested_us = requested_us;
}

/* Handles a delay that another connection caused. */
int jobq__sqlite_on_lock_acquired(sqlite_store *store, int64_t requested_us)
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
int jobq__sqlite_before_lock_release(sqlite_store *store)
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
