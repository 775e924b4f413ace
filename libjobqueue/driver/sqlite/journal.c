/* SPDX-License-Identifier: MIT
 *
 * Holds back jobs for concurrency and rate limits, and keeps each queue's journal, a log of job
 * events. The driver does not know the limits. The library's coordinator reads the journal and
 * decides which jobs may run (doc/internals/coordination.md):
 *
 * 1. A job that has a group, such as a customer's name, is blocked instead of ready. The journal
 *    counts it as an "arrival" of that group.
 * 2. The coordinator "admits" some jobs of the group: they become ready and get admission flags. If
 *    the group has fewer jobs than it asked for, a "shortfall" entry reports the difference.
 * 3. When an admitted job ends, it loses its flags. A "change" entry reports that, so that the
 *    coordinator can admit the next job. Such entries also report the end of a batch's jobs.
 *
 * `seq` is a job's primary key.
 */
#include "driver/sqlite/sql/queries/journal.sql.inc"
#include "driver/sqlite/sqlite.h"

/* ---- changing jobs --------------------------------------------------------------------------- */

/* Writes a "change" entry and updates the job's admission flags: it keeps change.kept_flags and
 * gains change.added_flags. Does nothing if the flags stay the same and there is no event to
 * report. */
int jobq__sqlite_journal_change(sqlite_store *store, int64_t seq, sqlite_change change)
{
    const sqlite_args args =
        ARGS(INTEGER(seq), INTEGER(change.kept_flags), INTEGER(change.added_flags),
             INTEGER(change.event), BLOB(change.data));
    const int rc = jobq__sqlite_execute(store, SQL_INSERT_CHANGE, args);

    if (rc < 0 || change.is_deletion || sqlite3_changes(store->db) == 0)
        return rc;
    return jobq__sqlite_execute(store, SQL_SET_ADMISSION, args);
}

/* Clears the job's admission flags, so that it no longer counts against its limits. */
int jobq__sqlite_revoke_admission(sqlite_store *store, int64_t seq)
{
    return jobq__sqlite_journal_change(store, seq, (sqlite_change){.kept_flags = 0});
}

/* Keeps jobs that are about to be blocked from overtaking their group after the system clock was
 * set back, by raising their due time to that of the last blocked job. */
int jobq__sqlite_keep_group_order(sqlite_store *store, int64_t first_seq, int64_t last_seq)
{
    return jobq__sqlite_execute(
        store, SQL_KEEP_GROUP_ORDER,
        ARGS(INTEGER(first_seq), INTEGER(last_seq), INTEGER(jobq__sqlite_clock_ms(store))));
}

/* Makes a job wait for an admission. A job that had one goes to the front of its group, so its
 * flags are cleared only afterwards. A trigger counts the arrival. */
int jobq__sqlite_block(sqlite_store *store, int64_t seq)
{
    int rc = jobq__sqlite_keep_group_order(store, seq, seq);

    rc = rc ? rc : jobq__sqlite_execute(store, SQL_BLOCK_JOB, ARGS(INTEGER(seq)));
    return rc ? rc : jobq__sqlite_revoke_admission(store, seq);
}

/* Admits the group's first blocked job and increments *admitted. A row of jobqueue_blocked whose
 * job no longer matches is only deleted. Returns 1 if there was a row, 0 if not, or an error. */
static int admit_first(sqlite_store *store, int64_t queue, const jobq_admission *admission,
                       int64_t now_ms, int64_t *admitted)
{
    enum { RANK, AVAILABLE_AT, SEQ, COLUMNS }; /* the sort key; RANK encodes the priority */
    int64_t blocked[COLUMNS];
    sqlite_args args;
    int rc = jobq__sqlite_select(store, SQL_FIRST_BLOCKED,
                                 ARGS(INTEGER(queue), STRING(admission->group)), blocked, COLUMNS);

    if (rc <= 0)
        return rc;

    args = ARGS(INTEGER(queue), STRING(admission->group), INTEGER(blocked[RANK]),
                INTEGER(blocked[AVAILABLE_AT]), INTEGER(blocked[SEQ]), INTEGER(admission->flags),
                INTEGER(now_ms));
    rc = jobq__sqlite_execute(store, SQL_DELETE_BLOCKED, args);
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_ADMIT_JOB, args);
    if (rc == 0 && sqlite3_changes(store->db) > 0) {
        *admitted += 1;
        rc = jobq__sqlite_add_index_entry(store, blocked[SEQ], ENTRY_READY);
    }
    return rc < 0 ? rc : 1;
}

/* Admits up to admission->count jobs of a group, and writes a shortfall entry if there are fewer.
 * `mark` is a number that the coordinator wants back in that entry. */
int jobq__sqlite_admit(sqlite_store *store, int64_t queue, const jobq_admission *admission,
                       int64_t now_ms)
{
    int64_t admitted = 0;
    int found = 1;

    while (found > 0 && admitted < admission->count)
        found = admit_first(store, queue, admission, now_ms, &admitted);
    if (found < 0)
        return found;
    if (admitted >= admission->count)
        return 0;
    return jobq__sqlite_execute(
        store, SQL_INSERT_SHORTFALL,
        ARGS(INTEGER(queue), STRING(admission->group), INTEGER(admission->flags),
             INTEGER(admission->count - admitted), INTEGER(admission->mark)));
}

/* ---- reading and updating the journal -------------------------------------------------------- */

/* Copies the rows into an array in params->out, until they reach params->max_bytes. */
static int read_entries(sqlite_rows rows, const jobq_kv_read *params,
                        jobq_journal_entry **entries_out, size_t *count_out)
{
    jobq__buf entries = {0};
    size_t bytes = 0;
    int rc = 0;

    while (rc >= 0 && (bytes == 0 || bytes < params->max_bytes)) {
        jobq_journal_entry entry;

        rc = jobq__sqlite_next(&rows);
        if (rc <= 0)
            break;

        rc = jobq__sql_read_entry(&rows.base, params->out, &entry);
        jobq__buf_add(&entries, &entry, sizeof(entry));
        bytes += entry.header.n + entry.data.n;
    }
    *count_out = entries.n / sizeof(**entries_out);
    *entries_out = jobq__sql_move_to_batch(&entries, params->out, &rc);
    return jobq__sqlite_end_query(&rows, rc < 0 ? rc : 0);
}

int jobq__sqlite_read_journal(sqlite_store *store, int64_t queue, jobq_kv_read *params)
{
    int rc = 0;

    if (params->max_entries > 0)
        rc = read_entries(
            jobq__sqlite_query(store, SQL_GET_JOURNAL,
                               ARGS(INTEGER(queue), INTEGER((int64_t)params->max_entries))),
            params, &params->entries, &params->entry_count);
    if (rc == 0 && params->max_arrivals > 0)
        rc = read_entries(
            jobq__sqlite_query(store, SQL_GET_ARRIVALS,
                               ARGS(INTEGER(queue), INTEGER((int64_t)params->max_arrivals),
                                    STRING(params->arrivals_after))),
            params, &params->arrivals, &params->arrival_count);
    return rc;
}

/* Removes the arrivals that the coordinator has processed. A group has one row that counts them. If
 * more jobs have arrived since it was read, the count is reduced instead of the row being
 * deleted. */
static int delete_arrival(sqlite_store *store, int64_t queue, const jobq_journal_entry *arrival)
{
    const sqlite_args args = ARGS(INTEGER(queue), STRING(arrival->group), INTEGER(arrival->count));
    const int rc = jobq__sqlite_execute(store, SQL_DELETE_ARRIVAL, args);

    if (rc < 0 || sqlite3_changes(store->db) > 0)
        return rc;
    return jobq__sqlite_execute(store, SQL_REDUCE_ARRIVAL, args);
}

/* Deletes the entries and arrivals that the coordinator has processed, and appends messages, which
 * are opaque entries for its next run. position[0] is an entry's primary key. */
int jobq__sqlite_update_journal(sqlite_store *store, int64_t queue, const jobq_kv_commit *commit)
{
    int rc = 0;

    for (size_t i = 0; i < commit->entry_count && rc == 0; i++)
        rc = jobq__sqlite_execute(store, SQL_DELETE_JOURNAL_ENTRY,
                                  ARGS(INTEGER(queue), INTEGER(commit->entries[i].position[0])));
    for (size_t i = 0; i < commit->arrival_count && rc == 0; i++)
        rc = delete_arrival(store, queue, &commit->arrivals[i]);
    for (size_t i = 0; i < commit->message_count && rc == 0; i++)
        rc = jobq__sqlite_execute(store, SQL_INSERT_MESSAGE,
                                  ARGS(INTEGER(queue), BLOB(commit->messages[i])));
    return rc;
}
