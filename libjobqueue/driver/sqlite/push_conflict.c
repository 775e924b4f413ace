/* SPDX-License-Identifier: MIT */
#include "driver/sqlite/push_conflict.h"
#include "driver/sqlite/sql/queries/push.sql.inc"

typedef enum { ID_UNUSED, ID_IN_USE, ID_FREED } id_status;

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
static int report_key_owner(sqlite_store *store, jobq_push *item, int64_t queue)
{
    sqlite_rows rows =
        jobq__sqlite_query(store, SQL_FIND_KEY_OWNER, ARGS(INTEGER(queue), STRING(item->unique)));
    const int rc = jobq__sqlite_next(&rows);

    if (rc <= 0)
        return jobq__sqlite_end_query(&rows, rc ? rc : jobq__sqlite_constraint_error());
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
        return jobq__sqlite_replace(store, item, queue, due_ms, now_ms);
    return report_key_owner(store, item, queue);
}
