/* SPDX-License-Identifier: MIT
 *
 * Decides when to run a WAL checkpoint.
 */
#include "driver/sqlite/connect.h"

enum { CHECKPOINT_FRAMES = 2000, FRAME_BYTES = 4096 /* with the default page size */ };

/* Whether the WAL has half the size of the free space. A checkpoint at this point stops the WAL's
 * growth while the database still has room for the pages that are copied into it. */
static bool is_wal_filling_disk(const sqlite_store *store, int frames)
{
    return (uint64_t)frames * FRAME_BYTES >= jobq__sqlite_free_bytes(store) / 2;
}

/* SQLite calls this after each commit, in place of its automatic checkpoint. A checkpoint delays
 * the commit that triggers it. Transactions that should be fast, such as pushes and reservations,
 * therefore set defer_checkpoint, which normally leaves it to a worker that acknowledges jobs. */
static int checkpoint_if_needed(void *user_data, sqlite3 *db, const char *name, int frames)
{
    sqlite_store *store = user_data;
    const int max_frames = store->defer_checkpoint ? 2 * CHECKPOINT_FRAMES : CHECKPOINT_FRAMES;

    store->wal_frames = frames; /* for grow_reserve_file_if_due */
    if (frames >= max_frames || is_wal_filling_disk(store, frames))
        sqlite3_wal_checkpoint_v2(db, name, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    return SQLITE_OK; /* the commit succeeded; a failed checkpoint is retried later */
}

void jobq__sqlite_enable_checkpoints(sqlite_store *store)
{
    sqlite3_wal_hook(store->db, checkpoint_if_needed, store);
}
