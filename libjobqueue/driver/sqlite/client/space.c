/* SPDX-License-Identifier: MIT
 *
 * Keeps room on the disk for finishing and deleting jobs. SQLite needs free space for every write,
 * and even to open a database that has no -shm file. Two measures provide it:
 *
 * - The reserve, a file named DATABASE-reserve, occupies space, and is deleted when the disk is
 *   nearly full.
 * - Calls that add work fail before they have used the last of the free space.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "driver/sqlite/sql/queries/client/connect.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "util/os/platform.h"

/* Sizes in bytes. */
enum {
    MIN_RESERVE = 512 << 10,
    MAX_RESERVE = 32 << 20, /* twice the size of a full WAL */
    MAX_MARGIN = 8 << 20    /* the most room that a call which adds work must leave */
};

static int64_t file_size(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? st.st_size : 0;
}

/* Returns 0 if the query fails. */
static int64_t select_number(sqlite_store *store, const char *sql)
{
    char text[24] = "";

    jobq__sqlite_select_once(store, sql, text, sizeof(text));
    return strtoll(text, NULL, 10);
}

/* The size includes the pages that are only in the WAL so far. */
static int64_t database_size(sqlite_store *store)
{
    return select_number(store, SQL_GET_PAGE_COUNT) * select_number(store, SQL_GET_PAGE_SIZE);
}

void jobq__sqlite_free_reserved_space_if_low(sqlite_store *store)
{
    store->free_bytes = jobq__sqlite_free_bytes(store);
    if (store->free_bytes >= MAX_RESERVE ||
        store->free_bytes >= (uint64_t)file_size(store->reserve_path))
        return;
    unlink(store->reserve_path);
    store->free_bytes = jobq__sqlite_free_bytes(store);
}

/* After a checkpoint, the next transaction overwrites the WAL instead of appending to it. A large
 * one, such as the deletion of many jobs, may need that room. */
void jobq__sqlite_checkpoint_if_space_low(sqlite_store *store)
{
    if (jobq__sqlite_free_bytes(store) < MAX_RESERVE)
        sqlite3_wal_checkpoint_v2(store->db, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
}

/* The reserve should be twice as large as the database, but take at most a third of the free space.
 * The file is replaced rather than extended, because it may belong to another user. Its size is a
 * power of two, so that this happens rarely. */
void jobq__sqlite_grow_reserve_file(sqlite_store *store)
{
    const int64_t current = file_size(store->reserve_path);
    int64_t wanted, size = MIN_RESERVE;
    int fd;

    if (current >= MAX_RESERVE)
        return;
    wanted = 2 * database_size(store);
    while (size < wanted && size < MAX_RESERVE)
        size *= 2;
    if (current >= size || jobq__sqlite_free_bytes(store) / 3 < (uint64_t)size)
        return;

    unlink(store->reserve_path);
    fd = open(store->reserve_path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    if (jobq__os_allocate(fd, size) != 0)
        unlink(store->reserve_path);
    close(fd);
}

/* The room must be at least the size of the database or MAX_MARGIN, whichever is less. Unused pages
 * count as room, because deleting jobs does not shrink the file. */
int jobq__sqlite_require_disk_space(sqlite_store *store)
{
    int64_t size, pending_growth, unused, room;

    /* With plenty of free space, skip the queries below. */
    if (store->free_bytes >= 2 * (uint64_t)MAX_RESERVE)
        return 0;

    size = database_size(store);
    pending_growth = size - file_size(store->path); /* pages that are only in the WAL */
    unused = select_number(store, SQL_GET_UNUSED_PAGES) * select_number(store, SQL_GET_PAGE_SIZE);
    room = (int64_t)store->free_bytes - pending_growth + unused;
    if (room >= MAX_MARGIN || room >= size)
        return 0;
    return jobq__sqlite_file_error(JOBQ_EIO, JOBQ__RETRYABLE, SQLITE_FULL, store,
                                   "the disk is full; the remaining space is kept for finishing "
                                   "and deleting jobs");
}

/* Twice the margin leaves time for an alert. Unused pages do not count here, because a push into
 * them still needs room in the WAL. */
bool jobq__sqlite_is_disk_nearly_full(sqlite_store *store)
{
    const uint64_t free_bytes = jobq__sqlite_free_bytes(store);
    int64_t pending_growth;

    if (free_bytes > INT64_MAX / 2) /* unknown */
        return false;
    pending_growth = database_size(store) - file_size(store->path);
    return (int64_t)free_bytes - pending_growth < 2 * (int64_t)MAX_MARGIN;
}
