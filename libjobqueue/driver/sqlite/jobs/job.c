/* SPDX-License-Identifier: MIT
 *
 * Queue ids, and the changes to a job's rows that several operations share.
 */
#include <string.h>

#include "driver/sqlite/sql/queries/jobs/attachments.sql.inc"
#include "driver/sqlite/sql/queries/jobs/job.sql.inc"
#include "driver/sqlite/sql/queries/jobs/push.sql.inc"
#include "driver/sqlite/sqlite.h"

static void cache_queue_id(sqlite_store *store, jobq_slice name, int64_t id)
{
    sqlite_queue *queue = &store->queue_cache[store->queue_cache_insertions % CACHED_QUEUES];

    if (name.n >= sizeof(queue->name))
        return;
    store->queue_cache_insertions++;
    memcpy(queue->name, name.p, name.n);
    queue->name_length = name.n;
    queue->id = id;
}

/* Returns 0 if the name is not in the cache. */
static int64_t cached_queue_id(const sqlite_store *store, jobq_slice name)
{
    for (size_t i = 0; i < store->queue_cache_insertions && i < CACHED_QUEUES; i++)
        if (store->queue_cache[i].name_length == name.n &&
            memcmp(store->queue_cache[i].name, name.p, name.n) == 0)
            return store->queue_cache[i].id;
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

int jobq__sqlite_insert_job(sqlite_store *store, const jobq_push *item, int64_t queue,
                            int64_t due_ms, int64_t now_ms, int key_state)
{
    sqlite_rows rows = jobq__sqlite_query(
        store, SQL_INSERT_JOB,
        ARGS(INTEGER(queue), INTEGER(jobq__sql_rank(item->priority)), INTEGER(item->version),
             INTEGER(due_ms), INTEGER(now_ms), STRING(item->id), STRING(item->name),
             STRING(item->unique), BLOB(item->header), BLOB(item->body), INTEGER(key_state),
             STRING(item->group), INTEGER(item->journaled), INTEGER(item->tracked),
             INTEGER(item->dedup_ms)));
    int code;

    if (!rows.stmt)
        return jobq__error_code();
    code = sqlite3_step(rows.stmt);
    if (code != SQLITE_DONE && code != SQLITE_CONSTRAINT_UNIQUE)
        return jobq__sqlite_end_query(&rows, jobq__sqlite_error(store, "pushing a job"));
    return jobq__sqlite_end_query(&rows, code == SQLITE_DONE);
}

int jobq__sqlite_add_index_entry(sqlite_store *store, int64_t seq, sqlite_entry entry)
{
    static const char *const statements[] = {[ENTRY_READY] = SQL_ADD_TO_READY,
                                             [ENTRY_RESCUED] = SQL_ADD_TO_RESCUED,
                                             [ENTRY_DELAYED] = SQL_ADD_TO_DELAYED};
    const int rc = jobq__sqlite_execute(store, statements[entry], ARGS(INTEGER(seq)));

    /* SQL_ADD_TO_READY inserts nothing for a job that needs an admission. */
    if (rc == 0 && entry == ENTRY_READY && sqlite3_changes(store->db) == 0)
        return jobq__sqlite_block(store, seq);
    return rc;
}

int jobq__sqlite_add_entry_by_due_time(sqlite_store *store, int64_t seq, int64_t now_ms)
{
    int64_t is_due = 0;
    const int rc = jobq__sqlite_select_integer(store, SQL_IS_JOB_DUE,
                                               ARGS(INTEGER(seq), INTEGER(now_ms)), &is_due);

    return rc ? rc : jobq__sqlite_add_index_entry(store, seq, is_due ? ENTRY_READY : ENTRY_DELAYED);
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

int jobq__sqlite_release_unique_key(sqlite_store *store, int64_t seq)
{
    return jobq__sqlite_execute(store, SQL_RELEASE_KEY, ARGS(INTEGER(seq)));
}

int jobq__sqlite_set_has_attachments(sqlite_store *store, int64_t seq, bool value)
{
    return jobq__sqlite_execute(store, SQL_SET_HAS_ATTACHMENTS, ARGS(INTEGER(seq), INTEGER(value)));
}

int jobq__sqlite_delete_attachments(sqlite_store *store, int64_t seq)
{
    const int rc = jobq__sqlite_execute(store, SQL_DELETE_ATTACHMENTS, ARGS(INTEGER(seq)));

    return rc ? rc : jobq__sqlite_set_has_attachments(store, seq, false);
}

int jobq__sqlite_delete_attachments_and_execute(sqlite_store *store, const char *sql, int64_t seq)
{
    int rc = jobq__sqlite_execute(store, sql, ARGS(INTEGER(seq)));

    if (rc < 0 || sqlite3_changes(store->db) > 0)
        return rc;
    rc = jobq__sqlite_delete_attachments(store, seq);
    return rc ? rc : jobq__sqlite_execute(store, sql, ARGS(INTEGER(seq)));
}

/* Deletes the job only if it has no unique key and no rows in other tables. A job whose end must be
 * reported also stays, unless `is_reported` is set. sqlite3_changes tells whether it is gone. */
static int try_delete_simple_job(sqlite_store *store, int64_t seq, bool is_reported)
{
    return jobq__sqlite_execute(store, SQL_DELETE_SIMPLE_JOB,
                                ARGS(INTEGER(seq), INTEGER(is_reported)));
}

/* The cases are tried from the cheapest to the most expensive. A DELETE trigger would be simpler,
 * but would reduce the throughput of all jobs by a fifth. */
int jobq__sqlite_delete_job(sqlite_store *store, int64_t seq, jobq_job_event event, jobq_slice data)
{
    const sqlite_change change = {.event = event, .data = data, .is_deletion = true};
    /* Most jobs need only this statement. */
    int rc = try_delete_simple_job(store, seq, /* is_reported */ false);

    if (rc < 0 || sqlite3_changes(store->db) > 0)
        return rc;

    /* Others only need their end to be reported. */
    rc = jobq__sqlite_journal_change(store, seq, change);
    if (rc == 0)
        rc = try_delete_simple_job(store, seq, /* is_reported */ true);
    if (rc < 0 || sqlite3_changes(store->db) > 0)
        return rc;

    rc = jobq__sqlite_release_unique_key(store, seq);
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_ERROR, ARGS(INTEGER(seq)));
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_HISTORY, ARGS(INTEGER(seq)));
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_RESULT, ARGS(INTEGER(seq)));
    return rc ? rc : jobq__sqlite_delete_attachments_and_execute(store, SQL_DELETE_JOB, seq);
}

int jobq__sqlite_delete_waiting_job(sqlite_store *store, int64_t seq)
{
    const int rc = jobq__sqlite_remove_index_entry(store, seq);

    return rc ? rc : jobq__sqlite_delete_job(store, seq, JOBQ_JOB_EVENT_CLEARED, NO_DATA);
}
