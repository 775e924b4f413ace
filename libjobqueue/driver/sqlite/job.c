/* SPDX-License-Identifier: MIT
 *
 * Steps that several operations share: looking up a queue's id, adding and removing a job's index
 * entry, appending to its history, and deleting it. A job's index entry is its row in
 * jobqueue_ready, jobqueue_rescued, jobqueue_delayed or jobqueue_blocked. `seq` is the job's
 * primary key.
 */
#include <string.h>

#include "driver/sqlite/sql/queries/job.sql.inc"
#include "driver/sqlite/sqlite.h"

static void cache_queue_id(sqlite_store *store, jobq_slice name, int64_t id)
{
    sqlite_queue *queue = &store->queues[store->queue_count % CACHED_QUEUES];

    if (name.n >= sizeof(queue->name))
        return;
    store->queue_count++;
    memcpy(queue->name, name.p, name.n);
    queue->name_length = name.n;
    queue->id = id;
}

static int64_t cached_queue_id(const sqlite_store *store, jobq_slice name)
{
    for (size_t i = 0; i < store->queue_count && i < CACHED_QUEUES; i++)
        if (store->queues[i].name_length == name.n &&
            memcmp(store->queues[i].name, name.p, name.n) == 0)
            return store->queues[i].id;
    return 0;
}

int jobq__sqlite_queue_id(sqlite_store *store, jobq_slice name, bool create, int64_t *id_out)
{
    int rc;

    /* The cache is valid only within a transaction, because maintenance deletes unused queues. */
    *id_out = sqlite3_get_autocommit(store->db) ? 0 : cached_queue_id(store, name);
    if (*id_out)
        return 0;

    rc = jobq__sqlite_select_integer(store, SQL_FIND_QUEUE, ARGS(STRING(name)), id_out);
    if (rc == 0 && *id_out == 0 && create) {
        rc = jobq__sqlite_execute(store, SQL_INSERT_QUEUE, ARGS(STRING(name)));
        *id_out = sqlite3_last_insert_rowid(store->db);
    }
    if (rc == 0 && *id_out)
        cache_queue_id(store, name, *id_out);
    return rc;
}

int jobq__sqlite_add_index_entry(sqlite_store *store, int64_t seq, sqlite_entry entry)
{
    static const char *const statements[] = {[ENTRY_READY] = SQL_ADD_TO_READY,
                                             [ENTRY_RESCUED] = SQL_ADD_TO_RESCUED,
                                             [ENTRY_DELAYED] = SQL_ADD_TO_DELAYED};
    const int rc = jobq__sqlite_execute(store, statements[entry], ARGS(INTEGER(seq)));

    /* The statement inserts nothing for a job that must first pass the limits of its group. */
    if (rc == 0 && entry == ENTRY_READY && sqlite3_changes(store->db) == 0)
        return jobq__sqlite_block(store, seq);
    return rc;
}

/* The job's row does not say which table has its entry, so this tries each in turn. */
int jobq__sqlite_remove_index_entry(sqlite_store *store, int64_t seq)
{
    static const char *const statements[] = {SQL_REMOVE_FROM_READY, SQL_REMOVE_FROM_DELAYED,
                                             SQL_REMOVE_FROM_BLOCKED, SQL_REMOVE_FROM_RESCUED,
                                             NULL};

    for (const char *const *sql = statements; *sql; sql++) {
        const int rc = jobq__sqlite_execute(store, *sql, ARGS(INTEGER(seq)));

        if (rc < 0 || sqlite3_changes(store->db) > 0)
            return rc;
    }
    return 0;
}

int jobq__sqlite_end_delay(sqlite_store *store, int64_t seq, int64_t now_ms)
{
    int rc = jobq__sqlite_execute(store, SQL_REMOVE_FROM_DELAYED, ARGS(INTEGER(seq)));

    if (rc < 0 || sqlite3_changes(store->db) == 0)
        return rc;
    rc = jobq__sqlite_execute(store, SQL_MAKE_DUE, ARGS(INTEGER(seq), INTEGER(now_ms)));
    return rc ? rc : jobq__sqlite_add_index_entry(store, seq, ENTRY_READY);
}

int jobq__sqlite_add_history(sqlite_store *store, int64_t seq, jobq_slice entry)
{
    int rc;

    if (!entry.p)
        return 0;
    rc = jobq__sqlite_execute(store, SQL_APPEND_HISTORY, ARGS(INTEGER(seq), BLOB(entry)));
    return rc ? rc : jobq__sqlite_execute(store, SQL_TRIM_HISTORY, ARGS(INTEGER(seq)));
}

int jobq__sqlite_release_key(sqlite_store *store, int64_t seq)
{
    return jobq__sqlite_execute(store, SQL_RELEASE_KEY, ARGS(INTEGER(seq)));
}

/* Most jobs are simple: they have no unique key and no rows in other tables. One statement deletes
 * such a job, unless its end must first be reported in the journal (journal.c). Running the extra
 * statements for other jobs in a DELETE trigger would reduce the throughput of all jobs by a
 * fifth. */
int jobq__sqlite_delete_job(sqlite_store *store, int64_t seq, jobq_job_event event, jobq_slice data)
{
    const sqlite_change change = {.event = event, .data = data, .is_deletion = true};
    int rc = jobq__sqlite_execute(store, SQL_DELETE_SIMPLE_JOB,
                                  ARGS(INTEGER(seq), INTEGER(/* is_reported */ false)));

    if (rc < 0 || sqlite3_changes(store->db) > 0)
        return rc;

    rc = jobq__sqlite_journal_change(store, seq, change);
    if (rc == 0)
        rc = jobq__sqlite_execute(store, SQL_DELETE_SIMPLE_JOB,
                                  ARGS(INTEGER(seq), INTEGER(/* is_reported */ true)));
    if (rc < 0 || sqlite3_changes(store->db) > 0)
        return rc;

    rc = jobq__sqlite_release_key(store, seq);
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_ERROR, ARGS(INTEGER(seq)));
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_HISTORY, ARGS(INTEGER(seq)));
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_RESULT, ARGS(INTEGER(seq)));
    return rc ? rc : jobq__sqlite_execute_without_attachments(store, SQL_DELETE_JOB, seq);
}

int jobq__sqlite_delete_waiting_job(sqlite_store *store, int64_t seq)
{
    const int rc = jobq__sqlite_remove_index_entry(store, seq);

    return rc ? rc : jobq__sqlite_delete_job(store, seq, JOBQ_JOB_EVENT_CLEARED, NO_DATA);
}
