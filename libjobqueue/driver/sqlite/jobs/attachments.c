/* SPDX-License-Identifier: MIT
 *
 * Changes and reads a job's attachments in one transaction. A call that only reads takes no lock.
 */
#include "driver/sqlite/sql/queries/jobs/attachments.sql.inc"
#include "driver/sqlite/sqlite.h"

typedef struct {
    int64_t queue, seq;
    bool has_attachments;
    bool awaits_key; /* it awaited a key when this call began */
} job_row;

/* Fills *job. Sets params->result instead if the job is missing, is not reserved by the calling
 * worker, or is done and therefore cannot be written. */
static int find_job(sqlite_store *store, jobq_attachments *params, job_row *job)
{
    enum { QUEUE, SEQ, IS_DONE, HAS_ATTACHMENTS, AWAITS_KEY, COLUMNS };
    int64_t row[COLUMNS] = {0};
    const int found =
        jobq__sqlite_select(store, SQL_FIND_ATTACHMENT_OWNER,
                            ARGS(STRING(params->id), STRING(params->queue), STRING(params->worker),
                                 INTEGER(jobq__sql_token_seq(params->token)),
                                 INTEGER(jobq__sql_token_nonce(params->token))),
                            row, COLUMNS);

    if (found <= 0 || (row[IS_DONE] && params->write_count > 0)) {
        params->result = params->worker.p ? JOBQ_ELEASE : JOBQ_ENOTFOUND;
        return found < 0 ? found : 0;
    }
    *job = (job_row){.queue = row[QUEUE],
                     .seq = row[SEQ],
                     .has_attachments = row[HAS_ATTACHMENTS],
                     .awaits_key = row[AWAITS_KEY]};
    params->result = 0;
    return 0;
}

static int check_keys_are_new(sqlite_store *store, jobq_attachments *params, const job_row *job)
{
    for (size_t i = 0; i < params->write_count && params->result == 0; i++) {
        const int found = jobq__sqlite_select(
            store, SQL_GET_ATTACHMENT,
            ARGS(INTEGER(job->queue), INTEGER(job->seq), BLOB(params->writes[i].key)), NULL, 0);

        if (found < 0)
            return found;
        if (found)
            params->result = JOBQ_EEXISTS;
    }
    return 0;
}

static int wake_if_awaited(sqlite_store *store, job_row *job, jobq_slice key, int64_t now_ms)
{
    int rc = jobq__sqlite_execute(store, SQL_END_WAIT, ARGS(INTEGER(job->seq), BLOB(key)));

    if (rc < 0 || sqlite3_changes(store->db) == 0)
        return rc;
    return jobq__sqlite_end_delay(store, job->seq, now_ms);
}

static int write_attachments(sqlite_store *store, const jobq_attachments *params, job_row *job)
{
    int rc = 0;

    /* SQLite reuses primary keys. The job must not inherit the attachments of an earlier job whose
     * row was deleted by hand. */
    if (!job->has_attachments) {
        rc = jobq__sqlite_execute(store, SQL_DELETE_ATTACHMENTS, ARGS(INTEGER(job->seq)));
        rc = rc ? rc : jobq__sqlite_set_has_attachments(store, job->seq, true);
        job->has_attachments = true;
    }
    for (size_t i = 0; i < params->write_count && rc == 0; i++) {
        const jobq_kv *item = &params->writes[i];

        rc = jobq__sqlite_execute(
            store, item->value.p ? SQL_PUT_ATTACHMENT : SQL_DELETE_ATTACHMENT,
            ARGS(INTEGER(job->queue), INTEGER(job->seq), BLOB(item->key), BLOB(item->value)));
        if (rc == 0 && job->awaits_key)
            rc = wake_if_awaited(store, job, item->key, params->now_ms);
    }
    return rc;
}

/* If the awaited key exists already, the job need not wait, and the caller gets its value. */
static int set_awaited(sqlite_store *store, jobq_attachments *params, const job_row *job)
{
    jobq_slice key = params->awaited; /* NO_DATA: the job awaits nothing from now on */
    int rc = 0;

    if (!key.p && !job->awaits_key)
        return 0;

    if (key.p && job->has_attachments)
        rc = jobq__sqlite_select_bytes(store, SQL_GET_ATTACHMENT,
                                       ARGS(INTEGER(job->queue), INTEGER(job->seq), BLOB(key)),
                                       params->out, &params->awaited_value);
    if (rc < 0)
        return rc;
    if (params->awaited_value.p)
        key = NO_DATA;
    return jobq__sqlite_execute(store, SQL_SET_AWAITED, ARGS(INTEGER(job->seq), BLOB(key)));
}

static int read_attachments(sqlite_store *store, jobq_attachments *params, const job_row *job)
{
    sqlite_rows rows = jobq__sqlite_query(store, SQL_GET_ATTACHMENTS,
                                          ARGS(INTEGER(job->queue), INTEGER(job->seq)));
    const int rc = jobq__sqlite_next(&rows);

    return jobq__sqlite_end_query(
        &rows, rc > 0 ? jobq__sql_read_attachments(&rows.base, /* extra_columns */ 0, params) : rc);
}

/* Writes the attachments, and for a worker also the awaited key. Other callers fail if the disk is
 * nearly full. A worker does not, because finishing its job releases space. */
static int apply_changes(sqlite_store *store, jobq_attachments *params, job_row *job)
{
    const int rc = params->write_count > 0 ? write_attachments(store, params, job) : 0;

    if (rc < 0)
        return rc;
    return params->worker.p ? set_awaited(store, params, job)
                            : jobq__sqlite_require_disk_space(store);
}

int jobq__sqlite_attachments(void *store, jobq_attachments *params)
{
    const bool has_changes = params->write_count > 0 || params->awaited.p;
    job_row job = {0};
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;

    rc = has_changes ? jobq__sqlite_begin(store) : jobq__sqlite_begin_read(store);
    if (rc < 0)
        return jobq__sqlite_leave(store, rc);
    params->now_ms = jobq__sqlite_clock_ms(store);
    rc = find_job(store, params, &job);
    if (rc == 0 && params->only_new && job.has_attachments)
        rc = check_keys_are_new(store, params, &job);
    if (rc < 0 || params->result != 0)
        return jobq__sqlite_leave_transaction(store, rc);

    if (has_changes)
        rc = apply_changes(store, params, &job);
    if (rc == 0 && params->read && job.has_attachments)
        rc = read_attachments(store, params, &job);
    return jobq__sqlite_leave_transaction(store, rc);
}
