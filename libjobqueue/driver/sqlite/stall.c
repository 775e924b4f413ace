/* SPDX-License-Identifier: MIT
 *
 * Protects leases when the write lock is held for a long time, for example by a stopped process or
 * because of a slow disk. No worker can renew during such a stall, and the first to get the lock
 * afterwards would rescue the jobs of healthy workers. A connection that detects a stall therefore
 * extends the leases that were valid when it began, long enough for their owners to renew.
 */
#include "driver/sqlite/sqlite.h"
#include "util/clock.h"
#include "util/error.h"

/* Rescues are suspended for GRACE_US after a stall, so that waiting workers can get the lock. This
 * happens at most once per GRACE_INTERVAL_US, so jobs are still rescued on a permanently slow
 * disk. */
enum {
    STALL_US = 50000,       /* shorter waits are normal contention */
    RENEWALS_PER_LEASE = 3, /* a stall shorter than the renewal interval is harmless */
    GRACE_US = 200000,
    GRACE_INTERVAL_US = 1000000
};

#define EXTEND_LEASES                               \
    "UPDATE jobqueue_worker "                       \
    "SET lease_expires_at=?2+lease/?4 "             \
    "WHERE boot=?1 AND rescued=0 AND lease<=?3*?4 " \
    "AND lease_expires_at>?2-?3 AND lease_expires_at<?2+lease/?4"

static int extend_leases(sqlite_store *store, int64_t stall_us)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_EXTEND_LEASES, EXTEND_LEASES);

    if (!stmt)
        return jobq__error_code();
    jobq__sqlite_bind(stmt, 1, jobq__slice_text(store->boot));
    sqlite3_bind_int64(stmt, 2, jobq__clock_boot_ms());
    sqlite3_bind_int64(stmt, 3, stall_us / 1000);
    sqlite3_bind_int64(stmt, 4, RENEWALS_PER_LEASE);
    return jobq__sqlite_run(store, stmt);
}

/* Records a lock timeout, so that the next transaction measures the stall from the first
 * attempt. */
void jobq__sqlite_record_lock_timeout(sqlite_store *store, int64_t requested_us)
{
    if (store->waiting_us == 0)
        store->waiting_us = requested_us;
}

int jobq__sqlite_check_lock_wait(sqlite_store *store, int64_t requested_us)
{
    int64_t stall_us;

    store->begun_us = jobq__clock_mono_us();
    stall_us = store->begun_us - (store->waiting_us ? store->waiting_us : requested_us);
    store->waiting_us = 0;
    if (stall_us < STALL_US)
        return 0;
    if (store->begun_us >= store->stalled_us + GRACE_INTERVAL_US || store->stalled_us == 0)
        store->stalled_us = store->begun_us;
    return extend_leases(store, stall_us);
}

int jobq__sqlite_check_lock_duration(sqlite_store *store)
{
    const int64_t held_us = jobq__clock_mono_us() - store->begun_us;

    return held_us < STALL_US ? 0 : extend_leases(store, held_us);
}

int64_t jobq__sqlite_stall_grace_ms(const sqlite_store *store)
{
    const int64_t left_us = store->stalled_us + GRACE_US - jobq__clock_mono_us();

    return store->stalled_us && left_us > 0 ? left_us / 1000 + 1 : 0;
}
