/* SPDX-License-Identifier: MIT
 *
 * Handles a push whose id or unique key is in use.
 *
 * A replacing push overwrites an owner that is merely waiting. If the owner is reserved or has
 * attachments, the push creates or overwrites its successor instead. A trigger passes the key on
 * when the owner releases it. In both cases, item->key_owner is the id of the job that now has the
 * pushed payload.
 *
 * Any other push is a duplicate, or the successor of an ending owner (JOBQ_DUPLICATE_KEEP).
 */
#include <stdio.h>

#include "driver/sqlite/sql/queries/jobs/job.sql.inc"
#include "driver/sqlite/sql/queries/jobs/push.sql.inc"
#include "driver/sqlite/sql/queries/jobs/unique.sql.inc"
#include "driver/sqlite/sqlite.h"

typedef struct {
    int64_t seq;
    int64_t enqueued_at_ms;
    bool is_successor, is_reserved, has_attachments;
    char id[JOBQ_ID_SIZE];
} existing_job;

typedef enum { ID_UNUSED, ID_IN_USE, ID_FREED } id_status;

/* ---- replacing a job ------------------------------------------------------------------------- */

/* Finds the key's successor, or else its owner. The caller's insert has just violated a unique
 * index, so finding neither is an error. */
static int find_job_to_replace(sqlite_store *store, const jobq_push *item, int64_t queue,
                               existing_job *job)
{
    enum { SEQ, ID, ENQUEUED_AT, IS_SUCCESSOR, IS_RESERVED, HAS_ATTACHMENTS };
    sqlite_rows rows = jobq__sqlite_query(store, SQL_FIND_JOB_TO_REPLACE,
                                          ARGS(INTEGER(queue), STRING(item->unique)));
    const int rc = jobq__sqlite_next(&rows);

    if (rc <= 0)
        return jobq__sqlite_end_query(&rows, rc ? rc : jobq__sqlite_constraint_error());
    job->seq = sqlite3_column_int64(rows.stmt, SEQ);
    sqlite3_snprintf(sizeof(job->id), job->id, "%s", sqlite3_column_text(rows.stmt, ID));
    job->enqueued_at_ms = sqlite3_column_int64(rows.stmt, ENQUEUED_AT);
    job->is_successor = sqlite3_column_int(rows.stmt, IS_SUCCESSOR);
    job->is_reserved = sqlite3_column_int(rows.stmt, IS_RESERVED);
    job->has_attachments = sqlite3_column_int(rows.stmt, HAS_ATTACHMENTS);
    return jobq__sqlite_end_query(&rows, 0);
}

/* Returns the new due time. With max_wait_ms, repeated replacements (debouncing) cannot postpone a
 * job for longer than that after its first push. */
static int64_t limit_postponement(const jobq_push *item, const existing_job *job, int64_t due_ms,
                                  int64_t now_ms)
{
    const int64_t latest_ms = job->enqueued_at_ms + item->max_wait_ms;

    if (item->max_wait_ms <= 0 || due_ms <= latest_ms)
        return due_ms;
    return latest_ms > now_ms ? latest_ms : now_ms;
}

/* The job's position changes, so its index entry is replaced. A successor has none. */
static int replace_waiting(sqlite_store *store, jobq_push *item, const existing_job *job,
                           int64_t due_ms, int64_t now_ms)
{
    int rc = job->is_successor ? 0 : jobq__sqlite_remove_index_entry(store, job->seq);

    due_ms = limit_postponement(item, job, due_ms, now_ms);
    /* The admission must end first, because the new job may have another group. */
    rc = rc ? rc : jobq__sqlite_revoke_admission(store, job->seq);
    if (rc == 0)
        rc = jobq__sqlite_execute(
            store, SQL_REPLACE_JOB,
            ARGS(INTEGER(job->seq), STRING(item->name), INTEGER(item->version),
                 INTEGER(jobq__sql_rank(item->priority)), BLOB(item->header), BLOB(item->body),
                 INTEGER(due_ms), INTEGER(now_ms), STRING(item->group), INTEGER(item->tracked)));
    /* The old job's progress is stored as its result. Only a successor has attachments here. */
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_RESULT, ARGS(INTEGER(job->seq)));
    if (rc == 0 && job->has_attachments)
        rc = jobq__sqlite_delete_attachments(store, job->seq);
    if (rc == 0 && !job->is_successor)
        rc = jobq__sqlite_add_index_entry(store, job->seq,
                                          due_ms > now_ms ? ENTRY_DELAYED : ENTRY_READY);
    snprintf(item->key_owner, sizeof(item->key_owner), "%s", job->id);
    item->result = JOBQ_PUSH_REPLACED;
    return rc;
}

static int add_successor(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                         int64_t now_ms)
{
    /* This precedes the insert, because a successor's row counts against the capacity. */
    const int rc = jobq__sqlite_take_capacity(store, queue, item->ignore_capacity);
    int inserted;

    if (rc == JOBQ_EFULL) {
        item->result = JOBQ_EFULL;
        return 0;
    }
    if (rc < 0)
        return rc;

    inserted = jobq__sqlite_insert_job(store, item, queue, due_ms, now_ms, SQL_KEY_AWAITED);
    if (inserted < 0)
        return inserted;
    if (!inserted)
        return jobq__sqlite_constraint_error();
    snprintf(item->key_owner, sizeof(item->key_owner), "%.*s", (int)item->id.n,
             (const char *)item->id.p);
    item->result =
        item->on_duplicate == JOBQ_DUPLICATE_REPLACE ? JOBQ_PUSH_REPLACED : JOBQ_PUSH_STORED;
    return 0;
}

static int replace_job(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                       int64_t now_ms)
{
    existing_job job = {0};
    const int rc = find_job_to_replace(store, item, queue, &job);

    if (rc < 0)
        return rc;
    /* Overwriting an owner that has attachments would lose them. */
    if (job.is_reserved || (job.has_attachments && !job.is_successor))
        return add_successor(store, item, queue, due_ms, now_ms);
    return replace_waiting(store, item, &job, due_ms, now_ms);
}

/* ---- conflicts ------------------------------------------------------------------------------- */

/* A done or dead job keeps its id until its retention ends. This deletes such a job if it has
 * expired, so that a push can reuse the id without waiting for the periodic cleanup. */
static int free_id_if_expired(sqlite_store *store, jobq_slice id, int64_t now_ms,
                              id_status *status_out)
{
    enum { SEQ, IS_EXPIRED, COLUMNS };
    int64_t job[COLUMNS];
    const int found =
        jobq__sqlite_select(store, SQL_FIND_ID, ARGS(STRING(id), INTEGER(now_ms)), job, COLUMNS);

    *status_out = found > 0 ? ID_IN_USE : ID_UNUSED;
    if (found < 0)
        return found;
    if (!found || !job[IS_EXPIRED])
        return 0;
    *status_out = ID_FREED;
    return jobq__sqlite_delete_job(store, job[SEQ], JOBQ_JOB_EVENT_DEAD_DELETED, NO_DATA);
}

/* If the key has no owner, the insert has violated some other index, which is an error. */
static int keep_or_add_successor(sqlite_store *store, jobq_push *item, int64_t queue,
                                 int64_t due_ms, int64_t now_ms)
{
    sqlite_rows rows =
        jobq__sqlite_query(store, SQL_FIND_KEY_OWNER, ARGS(INTEGER(queue), STRING(item->unique)));
    int rc = jobq__sqlite_next(&rows);

    if (rc <= 0)
        return jobq__sqlite_end_query(&rows, rc ? rc : jobq__sqlite_constraint_error());
    if (sqlite3_column_type(rows.stmt, 0) == SQLITE_NULL) {
        rc = jobq__sqlite_end_query(&rows, 0);
        return rc < 0 ? rc : add_successor(store, item, queue, due_ms, now_ms);
    }
    item->result = JOBQ_PUSH_CONFLICT;
    sqlite3_snprintf(sizeof(item->key_owner), item->key_owner, "%s",
                     sqlite3_column_text(rows.stmt, 0));
    return jobq__sqlite_end_query(&rows, 0);
}

int jobq__sqlite_resolve_push_conflict(sqlite_store *store, jobq_push *item, int64_t queue,
                                       int64_t due_ms, int64_t now_ms, bool *can_retry_out)
{
    id_status status;
    const int rc = free_id_if_expired(store, item->id, now_ms, &status);

    if (rc < 0 || status != ID_UNUSED) {
        item->result = JOBQ_EEXISTS; /* a second attempt overwrites this */
        *can_retry_out = status == ID_FREED;
        return rc;
    }

    /* No job has the id, so the conflict is about the unique key. */
    if (item->on_duplicate == JOBQ_DUPLICATE_REPLACE)
        return replace_job(store, item, queue, due_ms, now_ms);
    return keep_or_add_successor(store, item, queue, due_ms, now_ms);
}
