/* SPDX-License-Identifier: MIT
 *
 * Changes and reads a job's attachments in one transaction. A call that only reads takes no lock.
 */
#include "driver/sqlite/sql/queries/attachments.sql.inc"
#include "driver/sqlite/sqlite.h"

typedef struct {
    int64_t queue, seq;
    bool has_attachments, is_waiting;
} owner;

static int set_has_attachments(sqlite_store *store, int64_t seq, bool value)
{
    return jobq__sqlite_execute(store, SQL_SET_HAS_ATTACHMENTS, ARGS(INTEGER(seq), INTEGER(value)));
}

int jobq__sqlite_delete_attachments(sqlite_store *store, int64_t seq)
{
    const int rc = jobq__sqlite_execute(store, SQL_DELETE_ATTACHMENTS, ARGS(INTEGER(seq)));

    return rc ? rc : set_has_attachments(store, seq, false);
}

int jobq__sqlite_execute_without_attachments(sqlite_store *store, const char *sql, int64_t seq)
{
    int rc = jobq__sqlite_execute(store, sql, ARGS(INTEGER(seq)));

    if (rc < 0 || sqlite3_changes(store->db) > 0)
        return rc;
    rc = jobq__sqlite_delete_attachments(store, seq);
    return rc ? rc : jobq__sqlite_execute(store, sql, ARGS(INTEGER(seq)));
}

/* Sets a->result if the call must not proceed. */
static int find_owner(sqlite_store *store, jobq_attachments *a, owner *job)
{
    enum { QUEUE, SEQ, IS_DONE, HAS_ATTACHMENTS, IS_WAITING, COLUMNS };
    int64_t row[COLUMNS] = {0};
    int rc = jobq__sqlite_select(store, SQL_FIND_ATTACHMENT_OWNER,
                                 ARGS(STRING(a->id), STRING(a->queue), STRING(a->worker),
                                      INTEGER(jobq__sql_token_seq(a->token)),
                                      INTEGER(jobq__sql_token_nonce(a->token))),
                                 row, COLUMNS);

    if (rc <= 0 || (row[IS_DONE] && a->write_count > 0)) {
        a->result = a->worker.p ? JOBQ_ELEASE : JOBQ_ENOTFOUND;
        return rc < 0 ? rc : 0;
    }
    *job = (owner){.queue = row[QUEUE],
                   .seq = row[SEQ],
                   .has_attachments = row[HAS_ATTACHMENTS],
                   .is_waiting = row[IS_WAITING]};
    rc = 0;
    for (size_t i = 0; a->only_new && job->has_attachments && i < a->write_count && rc == 0; i++)
        rc = jobq__sqlite_select(
            store, SQL_GET_ATTACHMENT,
            ARGS(INTEGER(job->queue), INTEGER(job->seq), BLOB(a->writes[i].key)), NULL, 0);
    a->result = rc > 0 ? JOBQ_EEXISTS : 0;
    return rc < 0 ? rc : 0;
}

/* Ends the wait if the job awaits `key`, and makes the job due if it is delayed. */
static int end_wait(sqlite_store *store, owner *job, jobq_slice key, int64_t now_ms)
{
    int rc = jobq__sqlite_execute(store, SQL_END_WAIT, ARGS(INTEGER(job->seq), BLOB(key)));

    if (rc < 0 || sqlite3_changes(store->db) == 0)
        return rc;
    return jobq__sqlite_end_delay(store, job->seq, now_ms);
}

static int write_all(sqlite_store *store, const jobq_attachments *a, owner *job)
{
    int rc = 0;

    /* SQLite reuses primary keys. The job must not inherit the attachments of an earlier job whose
     * row was deleted by hand. */
    if (!job->has_attachments) {
        rc = jobq__sqlite_execute(store, SQL_DELETE_ATTACHMENTS, ARGS(INTEGER(job->seq)));
        rc = rc ? rc : set_has_attachments(store, job->seq, true);
        job->has_attachments = true;
    }
    for (size_t i = 0; i < a->write_count && rc == 0; i++) {
        const jobq_kv *item = &a->writes[i];

        rc = jobq__sqlite_execute(
            store, item->value.p ? SQL_PUT_ATTACHMENT : SQL_DELETE_ATTACHMENT,
            ARGS(INTEGER(job->queue), INTEGER(job->seq), BLOB(item->key), BLOB(item->value)));
        if (rc == 0 && job->is_waiting)
            rc = end_wait(store, job, item->key, a->now_ms);
    }
    return rc;
}

static int set_awaited(sqlite_store *store, jobq_attachments *a, const owner *job)
{
    int rc = 0;

    if (a->awaited.p && job->has_attachments)
        rc = jobq__sqlite_select_bytes(
            store, SQL_GET_ATTACHMENT,
            ARGS(INTEGER(job->queue), INTEGER(job->seq), BLOB(a->awaited)), a->out,
            &a->awaited_value);
    if (rc < 0 || (!a->awaited.p && !job->is_waiting))
        return rc;
    return jobq__sqlite_execute(
        store, SQL_SET_AWAITED,
        ARGS(INTEGER(job->seq), BLOB(a->awaited_value.p ? NO_DATA : a->awaited)));
}

static int read_all(sqlite_store *store, jobq_attachments *a, const owner *job)
{
    sqlite_rows rows = jobq__sqlite_query(store, SQL_GET_ATTACHMENTS,
                                          ARGS(INTEGER(job->queue), INTEGER(job->seq)));
    const int rc = jobq__sqlite_next(&rows);

    return jobq__sqlite_end_query(&rows, rc > 0 ? jobq__sql_read_attachments(&rows.base, a) : rc);
}

/* A worker may use the disk's last free space, because finishing its job releases space. */
static int change(sqlite_store *store, jobq_attachments *a, owner *job)
{
    const int rc = a->write_count > 0 ? write_all(store, a, job) : 0;

    if (rc < 0)
        return rc;
    return a->worker.p ? set_awaited(store, a, job) : jobq__sqlite_check_room(store);
}

int jobq__sqlite_attachments(void *store, jobq_attachments *a)
{
    const bool changes = a->write_count > 0 || a->awaited.p;
    owner job = {0};
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = changes ? jobq__sqlite_begin(store) : jobq__sqlite_begin_read(store);
    if (rc < 0)
        return jobq__sqlite_leave(store, rc);
    a->now_ms = jobq__sqlite_clock_ms(store);
    rc = find_owner(store, a, &job);
    if (rc == 0 && a->result == 0 && changes)
        rc = change(store, a, &job);
    if (rc == 0 && a->result == 0 && a->read && job.has_attachments)
        rc = read_all(store, a, &job);
    return jobq__sqlite_leave_transaction(store, rc);
}
