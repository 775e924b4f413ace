/* SPDX-License-Identifier: MIT
 *
 * Deletes index entries that disagree with their job's state, as left by manual edits or partial
 * restores. Reserving such an entry can violate the primary key of jobqueue_reserved, which would
 * block the rest of the queue.
 */
#include "driver/sqlite/sqlite.h"
#include "util/error.h"

#define DELETE_STALE(table)                                                                 \
    "DELETE FROM " table " WHERE queue=?1 AND NOT EXISTS(SELECT 1 FROM jobqueue_job j "     \
    "WHERE j.seq=" table ".seq AND j.state=0 AND j.queue=" table ".queue AND j.rank=" table \
    ".rank AND j.available_at=" table ".available_at AND NOT EXISTS(SELECT 1 FROM "         \
    "jobqueue_reserved h WHERE h.seq=j.seq))"
/* If a job is in both indexes, its rescued entry is kept. */
#define ALSO_RESCUED                                                                       \
    "DELETE FROM jobqueue_ready WHERE queue=?1 AND EXISTS(SELECT 1 FROM jobqueue_rescued " \
    "t WHERE t.queue=?1 AND t.rank=jobqueue_ready.rank AND "                               \
    "t.available_at=jobqueue_ready.available_at AND t.seq=jobqueue_ready.seq)"

/* Returns the number of deleted rows, or an error. */
static int delete_entries(sqlite_store *store, sqlite_statement which, const char *sql,
                          int64_t queue)
{
    const int rc = jobq__sqlite_run_on(store, which, sql, queue);

    return rc < 0 ? rc : sqlite3_changes(store->db);
}

static int repair_queue(sqlite_store *store, jobq_slice name)
{
    int64_t queue = 0;
    int ready, rescued, duplicates, rc = jobq__sqlite_queue_key(store, name, false, &queue);

    if (rc < 0 || queue == 0)
        return rc;
    ready = delete_entries(store, ST_DELETE_STALE_READY, DELETE_STALE("jobqueue_ready"), queue);
    rescued = ready < 0 ? ready
                        : delete_entries(store, ST_DELETE_STALE_RESCUED,
                                         DELETE_STALE("jobqueue_rescued"), queue);
    duplicates =
        rescued < 0 ? rescued : delete_entries(store, ST_ALSO_RESCUED, ALSO_RESCUED, queue);
    return duplicates < 0 ? duplicates : ready + rescued + duplicates;
}

int jobq__sqlite_repair_entries(sqlite_store *store, const jobq_slice *queues, size_t n)
{
    int deleted = 0, rc = jobq__sqlite_begin(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n && rc >= 0; i++) {
        rc = repair_queue(store, queues[i]);
        deleted += rc > 0 ? rc : 0;
    }
    rc = jobq__sqlite_finish(store, rc < 0 ? rc : 0);
    return rc < 0 ? rc : deleted;
}
