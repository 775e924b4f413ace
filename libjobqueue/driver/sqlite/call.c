/* SPDX-License-Identifier: MIT
 *
 * The start and end of a call to the driver.
 */
#include "driver/sqlite/connect.h"
#include "driver/sqlite/fork.h"
#include "driver/sqlite/sql/queries/connect.sql.inc"
#include <stdlib.h>
#include <string.h>

/* A checkpoint makes the WAL's space reusable. It normally follows a commit, but on a full disk no
 * commit succeeds. */
static void checkpoint_if_disk_full(sqlite_store *store)
{
    if (store->disk_full && store->db)
        sqlite3_wal_checkpoint_v2(store->db, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    store->disk_full = false;
}

enum { RESERVE_CHECK_FRAMES = 64 };

/* The reserve file must grow with the database. To save system calls, its size is checked only when
 * the WAL has grown or shrunk by RESERVE_CHECK_FRAMES since the last check. */
static void grow_reserve_file_if_due(sqlite_store *store)
{
    if (abs(store->wal_frames - store->reserve_checked_frames) < RESERVE_CHECK_FRAMES)
        return;
    store->reserve_checked_frames = store->wal_frames;
    jobq__sqlite_grow_reserve_file(store);
}

/* Makes the check due after a new connection's first commit. Until then both numbers are -64, so it
 * is not due. The commit sets wal_frames to the real length, which is at least 64 more. */
static void reset_reserve_check(sqlite_store *store)
{
    store->wal_frames = -RESERVE_CHECK_FRAMES;
    store->reserve_checked_frames = store->wal_frames;
}

/* Locks the store, sets the call's deadline and connects if necessary. After an error the store is
 * unlocked again. With `force_migration`, the file and the tables are created even if automatic
 * migration is off. */
static int enter(sqlite_store *store, bool force_migration)
{
    int rc = 0;

    jobq__sqlite_lock_store(store, /* for_fork */ false);
    store->deadline_us = jobq__clock_mono_us() + store->timeout_ms * 1000;
    if (!store->db) {
        reset_reserve_check(store);
        rc = jobq__sqlite_connect(store, force_migration);
    } else if (!jobq__sqlite_is_same_file(store)) { /* writes would succeed and then be lost */
        rc = jobq__sqlite_file_replaced_error(store, SQLITE_OK);
    }
    if (rc < 0)
        return jobq__sqlite_leave(store, rc);
    /* Statistics from an application's ANALYZE would make the query planner scan tables. */
    jobq__sqlite_discard_statistics(store);
    return 0;
}

int jobq__sqlite_enter(sqlite_store *store)
{
    return enter(store, /* force_migration */ false);
}

static void disconnect_keeping_error(sqlite_store *store)
{
    struct jobq_error saved;

    jobq__error_save(&saved);
    jobq__sqlite_disconnect(store);
    jobq__error_restore(&saved);
}

int jobq__sqlite_leave(sqlite_store *store, int rc)
{
    checkpoint_if_disk_full(store);
    if (rc == 0 && store->db)
        grow_reserve_file_if_due(store);
    if (store->broken && !store->in_memory)
        disconnect_keeping_error(store); /* the next call reconnects */
    jobq__sqlite_unlock_store(store);
    return rc;
}

int jobq__sqlite_schema(void *store)
{
    const int rc = enter(store, /* force_migration */ true);

    return rc < 0 ? rc : jobq__sqlite_leave(store, jobq__sqlite_migrate(store));
}

int jobq__sqlite_now(void *store, int64_t *now_ms_out)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    /* Read from the database, because ping uses this operation to check the store. */
    rc = jobq__sqlite_execute(store, SQL_PING, NO_ARGS);
    if (rc == 0)
        *now_ms_out = jobq__sqlite_clock_ms(store);
    return jobq__sqlite_leave(store, rc);
}

/* Returns whether the connection may stay open between web requests. Frameworks reset their
 * database by truncating the file (Laravel's migrate:fresh). That fails if an idle connection keeps
 * the WAL open. The connection therefore stays open only if the file has none of the application's
 * tables. */
bool jobq__sqlite_can_persist(void *handle)
{
    sqlite_store *store = handle;
    char count[16] = ""; /* as text; stays empty without a connection or after an error */

    jobq__sqlite_lock_store(store, /* for_fork */ false);
    if (store->db)
        jobq__sqlite_select_once(store, SQL_COUNT_APPLICATION_TABLES, count, sizeof(count));
    jobq__sqlite_unlock_store(store);
    return strcmp(count, "0") == 0;
}
