/* SPDX-License-Identifier: MIT
 *
 * Blocks jobs, reports their changes in the queue's journal, and reads that.
 */
#include "driver/sqlite/sql/queries/coordinator/admit.sql.inc"
#include "driver/sqlite/sql/queries/coordinator/journal.sql.inc"
#include "driver/sqlite/sqlite.h"

/* ---- changing jobs --------------------------------------------------------------------------- */

int jobq__sqlite_journal_change(sqlite_store *store, int64_t seq, sqlite_change change)
{
    const sqlite_args args =
        ARGS(INTEGER(seq), INTEGER(change.kept_flags), INTEGER(change.added_flags),
             INTEGER(change.event), BLOB(change.data));
    const int rc = jobq__sqlite_execute(store, SQL_INSERT_CHANGE, args);

    if (rc < 0)
        return rc;
    if (change.is_deletion)
        return rc;
    if (sqlite3_changes(store->db) == 0) /* no entry was needed, so the flags stay the same */
        return rc;
    return jobq__sqlite_execute(store, SQL_SET_ADMISSION, args);
}

int jobq__sqlite_revoke_admission(sqlite_store *store, int64_t seq)
{
    return jobq__sqlite_journal_change(store, seq, (sqlite_change){.kept_flags = 0});
}

int jobq__sqlite_keep_group_order(sqlite_store *store, int64_t first_seq, int64_t last_seq)
{
    return jobq__sqlite_execute(
        store, SQL_KEEP_GROUP_ORDER,
        ARGS(INTEGER(first_seq), INTEGER(last_seq), INTEGER(jobq__sqlite_clock_ms(store))));
}

/* A trigger counts the arrival. The admission flags are cleared last, because SQL_BLOCK_JOB puts a
 * job that has any at the front of its group. */
int jobq__sqlite_block(sqlite_store *store, int64_t seq)
{
    int rc = jobq__sqlite_keep_group_order(store, seq, seq);

    rc = rc ? rc : jobq__sqlite_execute(store, SQL_BLOCK_JOB, ARGS(INTEGER(seq)));
    return rc ? rc : jobq__sqlite_revoke_admission(store, seq);
}

/* ---- reading and updating the journal -------------------------------------------------------- */

/* Copies the rows into an array in params->out, until their headers and data add up to
 * params->max_bytes. A limit of 0 acts as 1, so that the caller always makes progress. */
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

        rc = jobq__sql_read_entry(&rows.base, /* extra_columns */ 0, params->out, &entry);
        jobq__buf_add(&entries, &entry, sizeof(entry));
        bytes += entry.header.n + entry.data.n;
    }
    *count_out = entries.n / sizeof(**entries_out);
    *entries_out = jobq__sql_move_to_batch(&entries, params->out, &rc); /* may set rc */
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

/* A group's arrivals share one row. If the coordinator read 3 and the row now says 5, the row is
 * reduced to 2 and not deleted. */
static int delete_arrival(sqlite_store *store, int64_t queue, const jobq_journal_entry *arrival)
{
    const sqlite_args args = ARGS(INTEGER(queue), STRING(arrival->group), INTEGER(arrival->count));
    const int rc = jobq__sqlite_execute(store, SQL_DELETE_ARRIVAL, args);

    if (rc < 0 || sqlite3_changes(store->db) > 0)
        return rc;
    return jobq__sqlite_execute(store, SQL_REDUCE_ARRIVAL, args);
}

/* position[0] is an entry's primary key. */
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
