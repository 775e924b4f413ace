/* SPDX-License-Identifier: MIT
 *
 * Opens and closes a store's SQLite connection.
 */
#include "driver/sqlite/connect.h"
#include "driver/sqlite/sql/queries/connect.sql.inc"
#include "util/rng.h"
#include <string.h>
#include <time.h>

enum { OPEN_FLAGS = SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE };

/* SQLite's busy handler. It sleeps for a random time, so that waiting processes do not retry in
 * step. Returns 1 to try again, or 0 at the call's deadline. */
static int wait_for_lock(void *user_data, int attempts)
{
    enum { MIN_DELAY_US = 300, EARLY_JITTER_US = 900, LATE_JITTER_US = 4700, EARLY_ATTEMPTS = 100 };
    const sqlite_store *store = user_data;
    const int64_t left_us = store->deadline_us - jobq__clock_mono_us();
    const int jitter_us = attempts < EARLY_ATTEMPTS ? EARLY_JITTER_US : LATE_JITTER_US;
    int64_t delay_us;

    if (left_us <= 0)
        return 0;
    delay_us = jobq__min(MIN_DELAY_US + (int64_t)(jobq__rng_unit() * jitter_us), left_us);
    nanosleep(&(struct timespec){.tv_nsec = delay_us * 1000}, NULL);
    return 1;
}

/* The application may have created the file. It must be UTF-8, because strings are read as
 * bytes. */
static int check_encoding(sqlite_store *store)
{
    char encoding[16] = "";

    if (jobq__sqlite_select_once(store, SQL_GET_ENCODING, encoding, sizeof(encoding)) != SQLITE_OK)
        return jobq__sqlite_error(store, "opening the database");
    if (strcmp(encoding, "UTF-8") == 0)
        return 0;
    return jobq__sqlite_file_error(JOBQ_ECONF, JOBQ__FATAL, 0, store,
                                   "the database encoding is UTF-16 (allowed: UTF-8); "
                                   "use a separate file for the queue");
}

/* Switches to WAL mode. That needs an exclusive lock, for which SQLite does not always call the
 * busy handler, so this function retries by itself. */
static int enable_wal(sqlite_store *store)
{
    char mode[16] = "";

    for (int attempts = 0;; attempts++) {
        const int code =
            jobq__sqlite_select_once(store, SQL_ENABLE_WAL, mode, sizeof(mode)) & PRIMARY_CODE_MASK;
        const bool is_locked = code == SQLITE_BUSY || code == SQLITE_LOCKED;

        if (code == SQLITE_OK)
            break;
        if (!is_locked || !wait_for_lock(store, attempts))
            return jobq__sqlite_error(store, "opening the database");
    }
    if (strcmp(mode, "wal") == 0)
        return 0;
    return jobq__sqlite_file_error(JOBQ_ECONF, JOBQ__FATAL, 0, store,
                                   "cannot enable write-ahead logging; use a file on a local disk");
}

static int configure_and_ensure_schema(sqlite_store *store, bool may_migrate)
{
    int rc;

    sqlite3_extended_result_codes(store->db, 1);
    sqlite3_busy_handler(store->db, wait_for_lock, store);
    if (sqlite3_exec(store->db, SQL_CONFIGURE_CONNECTION, NULL, NULL, NULL) != SQLITE_OK)
        return jobq__sqlite_error(store, "opening the database");

    rc = check_encoding(store);
    rc = rc < 0 ? rc : enable_wal(store);
    if (rc < 0)
        return rc;

    jobq__sqlite_enable_checkpoints(store);
    rc = jobq__sqlite_set_sync(store, store->full_sync);
    if (rc == 0)
        rc = jobq__sqlite_remember_inode(store);
    if (rc < 0)
        return rc;
    return may_migrate ? jobq__sqlite_migrate(store) : jobq__sqlite_check_schema(store);
}

/* Creating or migrating the schema needs the write lock. The application's own open transaction may
 * be what blocks it, so the message explains how to avoid that. */
static int setup_locked_error(const sqlite_store *store)
{
    struct jobq_error cause;

    jobq__error_save(&cause);
    return jobq__error_set_driver(
        JOBQ_EBUSY, JOBQ__RETRYABLE, "sqlite", cause.native,
        "sqlite: %s: cannot create or migrate the schema: the database is locked; if this "
        "program's own transaction holds the lock, migrate before it begins "
        "(`jobqueue migrate`, Queue::migrate(), Queue.migrate())",
        store->path);
}

static int connect_to_file(sqlite_store *store, bool may_migrate)
{
    int rc = jobq__sqlite_prepare_file(store, may_migrate);

    if (rc < 0)
        return rc;
    jobq__sqlite_free_reserved_space_if_low(store);
    if (sqlite3_open_v2(store->path, &store->db, OPEN_FLAGS, jobq__sqlite_vfs()))
        rc = jobq__sqlite_error(store, "opening the database");
    else
        rc = configure_and_ensure_schema(store, may_migrate);
    return rc == JOBQ_EBUSY ? setup_locked_error(store) : rc;
}

static int create_in_memory(sqlite_store *store)
{
    if (sqlite3_open_v2(store->path, &store->db, OPEN_FLAGS, NULL) ||
        sqlite3_extended_result_codes(store->db, 1) ||
        sqlite3_exec(store->db, SQL_CONFIGURE_CONNECTION, NULL, NULL, NULL))
        return jobq__sqlite_error(store, "opening the database");
    return jobq__sqlite_migrate(store);
}

int jobq__sqlite_connect(sqlite_store *store, bool force_migration)
{
    const bool may_migrate = store->migrate || force_migration;
    const int rc = store->in_memory ? create_in_memory(store) : connect_to_file(store, may_migrate);

    if (rc < 0)
        jobq__sqlite_disconnect(store);
    return rc;
}

/* Suppose that someone has renamed jobs.db to old.db and restored a backup as jobs.db. SQLite would
 * apply the old jobs.db-wal to the backup and corrupt it. This function copies the WAL's content to
 * old.db (a checkpoint) and deletes the WAL.
 *
 * The connection must still be open: the WAL is recognized as the old file's by a lock that the
 * connection holds (jobq__sqlite_is_shm_of_other_file). */
static void remove_wal_of_replaced_file(sqlite_store *store)
{
    sqlite3_wal_checkpoint_v2(store->db, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    jobq__sqlite_remove_orphaned_wal(store);
}

void jobq__sqlite_disconnect(sqlite_store *store)
{
    jobq__sqlite_finalize_statements(store);
    if (store->db && store->inode && !jobq__sqlite_is_same_file(store))
        remove_wal_of_replaced_file(store);

    sqlite3_close(store->db);
    store->schema_cookie = 0;
    store->polled_data_version = -1;
    store->db = NULL;
    store->broken = false;
    store->queue_cache_insertions = 0;
}
