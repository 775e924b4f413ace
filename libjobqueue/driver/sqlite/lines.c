/* SPDX-License-Identifier: MIT
 *
 * Places that are not their job's own (rule C6): an entry of a line whose job is held, dead, done
 * or stands elsewhere, as hands make them, and restores of single tables. To take it is refused
 * by the key of the hand-outs; so it goes, and what stands behind it comes.
 */
#include "driver/sqlite/sqlite.h"
#include "util/error.h"

#define STRANGE(table)                                                                      \
    "DELETE FROM " table " WHERE queue=?1 AND NOT EXISTS(SELECT 1 FROM jobqueue_job j "     \
    "WHERE j.seq=" table ".seq AND j.state=0 AND j.queue=" table ".queue AND j.rank=" table \
    ".rank AND j.available_at=" table ".available_at AND NOT EXISTS(SELECT 1 FROM "         \
    "jobqueue_reserved h WHERE h.seq=j.seq))"
/* Marked as taken back, it goes before: there it stays. */
#define ALSO_TAKEN                                                                         \
    "DELETE FROM jobqueue_ready WHERE queue=?1 AND EXISTS(SELECT 1 FROM jobqueue_rescued " \
    "t WHERE t.queue=?1 AND t.rank=jobqueue_ready.rank AND "                               \
    "t.available_at=jobqueue_ready.available_at AND t.seq=jobqueue_ready.seq)"

/* How many went. */
static int drop(sqlite_store *store, sqlite_statement which, const char *sql, int64_t queue)
{
    const int rc = jobq__sqlite_run_on(store, which, sql, queue);

    return rc < 0 ? rc : sqlite3_changes(store->db);
}

static int mend_queue(sqlite_store *store, jobq_slice name)
{
    int64_t queue = 0;
    int ready, taken, twice, rc = jobq__sqlite_queue_key(store, name, false, &queue);

    if (rc < 0 || queue == 0)
        return rc;
    ready = drop(store, ST_STRANGE_READY, STRANGE("jobqueue_ready"), queue);
    taken = ready < 0 ? ready : drop(store, ST_STRANGE_TAKEN, STRANGE("jobqueue_rescued"), queue);
    twice = taken < 0 ? taken : drop(store, ST_ALSO_TAKEN, ALSO_TAKEN, queue);
    return twice < 0 ? twice : ready + taken + twice;
}

int jobq__sqlite_mend_lines(sqlite_store *store, const jobq_slice *queues, size_t n)
{
    int gone = 0, rc = jobq__sqlite_begin(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n && rc >= 0; i++) {
        rc = mend_queue(store, queues[i]);
        gone += rc > 0 ? rc : 0;
    }
    rc = jobq__sqlite_finish(store, rc < 0 ? rc : 0);
    return rc < 0 ? rc : gone;
}
