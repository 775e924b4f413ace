/* SPDX-License-Identifier: MIT
 *
 * Inserts jobs and journal entries that were read from another store.
 */
#include "driver/sqlite/sql/queries/admin/restore.sql.inc"
#include "driver/sqlite/sql/queries/jobs/attachments.sql.inc"
#include "driver/sqlite/sql/queries/jobs/job.sql.inc"
#include "driver/sqlite/sqlite.h"

/* A trigger counts each insert into jobqueue_blocked as an arrival. The other store has counted
 * this job already, so the new arrival is deleted again. */
static int add_to_blocked(sqlite_store *store, int64_t queue, int64_t seq, const jobq_record *job)
{
    const jobq_journal_entry arrival = {.group = job->group, .count = 1};
    const jobq_kv_commit processed = {.arrivals = &arrival, .arrival_count = 1};
    const int rc = jobq__sqlite_execute(store, SQL_ADD_TO_BLOCKED,
                                        ARGS(INTEGER(seq), INTEGER(job->goes_first)));

    return rc ? rc : jobq__sqlite_update_journal(store, queue, &processed);
}

/* Done jobs, dead jobs and successors have no index entry. */
static int add_to_state_table(sqlite_store *store, int64_t queue, int64_t seq,
                              const jobq_record *job)
{
    if (job->state == JOBQ_READY)
        return jobq__sqlite_add_index_entry(store, seq,
                                            job->was_rescued ? ENTRY_RESCUED : ENTRY_READY);
    if (job->state == JOBQ_DELAYED && job->unique_role != JOBQ_UNIQUE_SUCCESSOR)
        return jobq__sqlite_add_index_entry(store, seq, ENTRY_DELAYED);
    if (job->state == JOBQ_BLOCKED)
        return add_to_blocked(store, queue, seq, job);
    return 0;
}

static int restore_job(sqlite_store *store, int64_t queue, const jobq_record *job)
{
    /* The parameters that all SQL drivers share are followed by two of this driver. */
    enum { QUEUE = JOBQ__SQL_JOB_VALUES, HAS_DETAIL, COUNT };
    const bool has_detail = job->error.p || job->stored_result.p || job->history_count;
    jobq_param values[COUNT] = {[QUEUE] = INTEGER(queue), [HAS_DETAIL] = INTEGER(has_detail)};
    int64_t seq;
    int rc;

    jobq__sql_job_values(job, values);
    rc = jobq__sqlite_execute(store, SQL_RESTORE_JOB, (sqlite_args){values, COUNT});
    seq = sqlite3_last_insert_rowid(store->db);
    if (rc == 0 && job->error.p)
        rc = jobq__sqlite_execute(store, SQL_SET_ERROR, ARGS(INTEGER(seq), BLOB(job->error)));
    if (rc == 0 && job->stored_result.p)
        rc = jobq__sqlite_execute(store, SQL_SET_RESULT,
                                  ARGS(INTEGER(seq), BLOB(job->stored_result)));
    for (size_t i = 0; i < job->history_count && rc == 0; i++)
        rc = jobq__sqlite_add_history(store, seq, job->history[i]);
    for (size_t i = 0; i < job->attachment_count && rc == 0; i++)
        rc = jobq__sqlite_execute(store, SQL_PUT_ATTACHMENT,
                                  ARGS(INTEGER(queue), INTEGER(seq), BLOB(job->attachments[i].key),
                                       BLOB(job->attachments[i].value)));
    return rc ? rc : add_to_state_table(store, queue, seq, job);
}

static int restore_journal_entry(sqlite_store *store, int64_t queue,
                                 const jobq_journal_entry *entry)
{
    enum { QUEUE = JOBQ__SQL_ENTRY_VALUES, COUNT };
    const char *sql = entry->kind == JOBQ_JOURNAL_ARRIVAL ? SQL_RESTORE_ARRIVAL : SQL_RESTORE_ENTRY;
    jobq_param values[COUNT] = {[QUEUE] = INTEGER(queue)};

    jobq__sql_entry_values(entry, values);
    return jobq__sqlite_execute(store, sql, (sqlite_args){values, COUNT});
}

int jobq__sqlite_restore(void *store, const jobq_restore *params)
{
    int64_t queue;
    int rc = jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_queue_id(store, params->queue, /* create */ true, &queue);
    for (size_t i = 0; i < params->job_count && rc == 0; i++)
        rc = restore_job(store, queue, &params->jobs[i]);
    for (size_t i = 0; i < params->entry_count && rc == 0; i++)
        rc = restore_journal_entry(store, queue, &params->entries[i]);
    return jobq__sqlite_leave_transaction(store, rc ? rc : jobq__sqlite_require_disk_space(store));
}
