/* SPDX-License-Identifier: MIT
 *
 * Translates SQLite's result codes to the library's errors.
 */
#include <errno.h>
#include <unistd.h>

#include "driver/sqlite/sqlite.h"

static const char locked_message[] =
    "the database is locked by another connection; timed out waiting";

/* If `disconnect` is set, the connection is closed after the call and the next call reopens it. */
static const struct {
    int primary_code, code, flags;
    bool disconnect;
    const char *message; /* NULL: SQLite's own message */
} error_map[] = {
    {SQLITE_BUSY, JOBQ_EBUSY, JOBQ__RETRYABLE, false, locked_message},
    {SQLITE_LOCKED, JOBQ_EBUSY, JOBQ__RETRYABLE, false, locked_message},
    {SQLITE_FULL, JOBQ_EIO, JOBQ__RETRYABLE, true, "the disk is full"},
    {SQLITE_READONLY, JOBQ_EIO, 0, true, "the file or its directory is read-only"},
    {SQLITE_PERM, JOBQ_EIO, 0, true, "permission denied"},
    {SQLITE_AUTH, JOBQ_EIO, 0, true, "permission denied"},
    {SQLITE_CANTOPEN, JOBQ_ECONNECT, JOBQ__RETRYABLE, true,
     "cannot open the database or its -wal or -shm file"},
    {SQLITE_IOERR, JOBQ_EIO, JOBQ__RETRYABLE, true, NULL},
    {SQLITE_PROTOCOL, JOBQ_EBUSY, JOBQ__RETRYABLE, true, NULL},
    {SQLITE_CORRUPT, JOBQ_EIO, 0, true, "the file is corrupt; run `PRAGMA integrity_check`"},
    {SQLITE_NOTADB, JOBQ_ECONF, JOBQ__FATAL, true, "the file is not an SQLite database"},
    {SQLITE_NOMEM, JOBQ_ENOMEM, 0, false, "out of memory"},
    {SQLITE_TOOBIG, JOBQ_EINVAL, 0, false, "a value exceeds SQLite's size limit"},
    {SQLITE_CONSTRAINT, JOBQ_EINVAL, 0, false, NULL},
    {SQLITE_MISMATCH, JOBQ_EINVAL, 0, false, NULL},
    {SQLITE_RANGE, JOBQ_EBUG, 0, false, NULL},
    {SQLITE_MISUSE, JOBQ_EBUG, 0, true, NULL},
    {SQLITE_INTERRUPT, JOBQ_EINTR, JOBQ__RETRYABLE, false, NULL},
    {SQLITE_ERROR, JOBQ_EIO, 0, true, NULL}, /* the last entry also applies to all other codes */
};

static bool is_read_only(const sqlite_store *store)
{
    return access(store->directory, W_OK) != 0 && (errno == EROFS || errno == EACCES);
}

static bool is_disk_full(const sqlite_store *store)
{
    enum { MIN_FREE_BYTES = 64 * 1024 };

    return jobq__sqlite_free_bytes(store) < MIN_FREE_BYTES;
}

/* Returns a more specific result code if the state of the disk explains the failure. SQLite reports
 * only "cannot open" for a read-only file system, and "I/O error" for a full one. */
static int refine_code(const sqlite_store *store, int native)
{
    const int primary = native & PRIMARY_CODE_MASK;

    if (primary == SQLITE_CANTOPEN && is_read_only(store))
        return SQLITE_READONLY;
    if ((primary == SQLITE_CANTOPEN || primary == SQLITE_IOERR) && is_disk_full(store))
        return SQLITE_FULL;
    return native;
}

/* Also sets store->broken and store->disk_full, on which jobq__sqlite_leave acts. */
int jobq__sqlite_error(sqlite_store *store, const char *activity)
{
    /* store->db is NULL if opening ran out of memory. SQLite then returns SQLITE_NOMEM. */
    const int native = refine_code(store, sqlite3_extended_errcode(store->db));
    const int primary = native & PRIMARY_CODE_MASK;
    size_t i = 0;

    /* If the file was replaced, that is the likely cause of any error except a lock timeout. The
     * inode is 0 until the file has been opened. */
    if (store->db && primary != SQLITE_BUSY && store->inode && !jobq__sqlite_is_same_file(store))
        return jobq__sqlite_file_replaced_error(store, native);
    while (error_map[i].primary_code != primary && error_map[i].primary_code != SQLITE_ERROR)
        i++;
    store->broken |= error_map[i].disconnect;
    store->disk_full |= primary == SQLITE_FULL;
    return jobq__error_set_driver(
        error_map[i].code, error_map[i].flags, "sqlite", native, "sqlite: %s: %s (while %s)",
        store->path, error_map[i].message ? error_map[i].message : sqlite3_errmsg(store->db),
        activity);
}

int jobq__sqlite_file_replaced_error(sqlite_store *store, int native)
{
    store->broken = true;
    return jobq__sqlite_file_error(JOBQ_EIO, JOBQ__RETRYABLE, native, store,
                                   "the file was deleted or replaced while it was in use");
}

int jobq__sqlite_constraint_error(void)
{
    return jobq__error_set_driver(JOBQ_EINVAL, 0, "sqlite", 0,
                                  "sqlite: cannot insert the job: it violates a unique index");
}
