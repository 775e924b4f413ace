/* SPDX-License-Identifier: MIT
 *
 * Inserts jobs that were read from another store, with their state, counters and history unchanged
 * (jobq_restore in driver/interface/). It also inserts that store's journal entries: the job
 * events that limits and batches have not processed yet (journal.c). `seq` is a job's new primary
 * key.
 */
#include "driver/sqlite/sql/queries/attachments.sql.inc"
#include "driver/sqlite/sql/queries/entries.sql.inc"
#include "driver/sqlite/sql/queries/job_details.sql.inc"
#include "driver/sqlite/sql/queries/restore.sql.inc"
#include "driver/sqlite/sqlite.h"

/* Adds a job to the table of jobs that wait for a limit. A trigger counts each insert into that
 * table in the journal, as an "arrival". The other store has counted this job already, so the new
 * arrival is deleted again, in the same way as one that has been processed. */
static int add_to_blocked(sqlite_store *store, int64_t queue, int64_t seq, const jobq_record *job)
{
    const jobq_journal_entry arrival = {.group = job->group, .count = 1};
    const jobq_kv_commit processed = {.arrivals = &arrival, .arrival_count = 1};
    const int rc = jobq__sqlite_execute(store, SQL_ADD_TO_BLOCKED,
                                        ARGS(INTEGER(seq), INTEGER(job->goes_first)));

    return rc ? rc : jobq__sqlite_update_journal(store, queue, &processed);
}

/* Adds the job to the table of its state. Done and dead jobs have no such table, and neither has a
 * successor, which waits for another job's unique key. Ready jobs that were rescued from a dead
 * worker have their own table. */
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

/* Inserts a job's row, its details (error, result and history) and its attachments (stored
 * key-value pairs), and adds it to the table of its state. */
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
