/* SPDX-License-Identifier: MIT
 *
 * Moves waiting or dead jobs to another queue in one transaction (jobq_queue_change). It locks the
 * jobs, asks the server which of them can move, updates those one by one, and counts them against
 * the target's capacity.
 *
 * Both queues' limits must learn of the move, so it is also reported in their journals of job
 * events (journal.c).
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/capacity.sql.inc"
#include "driver/mysql/sql/queries/change_queue.sql.inc"
#include "driver/mysql/sql/queries/control.sql.inc"

/* The columns of SQL_JOBS_TO_CHANGE_GET. */
enum { INDEX, RESULT, SEQ, HAS_ATTACHMENTS, FENCE, JOURNAL_COLUMNS };

/* Each job needs its own statement, which may fail because of its unique key. */
static int change_job(mysql_store *store, const jobq_queue_change *change,
                      const jobq__sql_rows *row, size_t i)
{
    const mysql_arg seq = int_arg(row->integer(row, SEQ)), target = bytes_arg(change->target);
    const bool has_attachments = row->integer(row, HAS_ATTACHMENTS);
    mysql_journal_job job;
    int rc;

    /* The fence counts deliveries. A job with steps that has run since it was read must stay. */
    if (has_attachments && row->integer(row, FENCE) > change->fences[i])
        return 0;
    change->results[i] = (int)row->integer(row, RESULT);
    if (change->results[i] != 0 || change->dry_run)
        return 0;
    rc = jobq__mysql_read_journal_job(store, row, JOURNAL_COLUMNS, &job);
    if (rc < 0)
        return rc;
    rc = jobq__mysql_run(store, SQL_JOB_QUEUE_SET,
                         ARGS(seq, target, int_arg(change->available_at_ms[i])));
    if (rc == JOBQ_EEXISTS) {
        change->results[i] = JOBQ_EEXISTS;
        jobq__error_clear();
        return 0;
    }
    if (rc < 0)
        return rc;

    jobq__mysql_journal_end_admission(store, &job);
    if (!has_attachments)
        return 0;
    return jobq__mysql_run(store, SQL_ATTACHMENTS_QUEUE_SET, ARGS(seq, target));
}

/* Adds the changed jobs to the target's size estimate (capacity.c) and journal. */
static int record_additions(mysql_store *store, const jobq_queue_change *change)
{
    mysql_quota quota = {.queue = change->target};
    jobq_slice ids[MYSQL_MAX_BATCH];
    int64_t capacity = 0;
    int rc;

    for (size_t i = 0; i < change->count; i++)
        if (change->results[i] == 0)
            ids[quota.added++] = change->ids[i];
    if (quota.added == 0 || change->dry_run)
        return 0;
    rc = jobq__mysql_select_ints(store, SQL_CAPACITY_GET, ARGS(bytes_arg(change->target)),
                                 &capacity, 1);
    if (capacity > 0)
        rc = jobq__mysql_add_size_delta(store, &quota);
    return rc < 0 ? rc : jobq__mysql_journal_if_blocked(store, ids, (size_t)quota.added);
}

static int change_jobs(mysql_store *store, void *context)
{
    const jobq_queue_change *change = context;
    const mysql_arg ids = bytes_list_arg(change->ids, change->count);
    int64_t found[MYSQL_MAX_BATCH];
    mysql_arg seqs;
    jobq__sql_rows *rows;
    const int found_count =
        jobq__mysql_select_ints(store, SQL_UNRESERVED_JOBS_FIND, ARGS(ids), found, change->count);
    int rc;

    for (size_t i = 0; i < change->count; i++)
        change->results[i] = JOBQ_ENOTFOUND;
    if (found_count <= 0)
        return found_count;

    seqs = int_list_arg(found, (size_t)found_count);
    /* Locking is a separate statement, so that the next one sees any job that began to wait for one
     * of the unique keys while this one waited for a lock. */
    rc = jobq__mysql_select(store, SQL_JOBS_TO_CHANGE_LOCK, ARGS(seqs), &rows);
    if (rc < 0)
        return rc;
    rc = jobq__mysql_select(store, SQL_JOBS_TO_CHANGE_GET,
                            ARGS(ids, seqs, bytes_arg(change->source), bytes_arg(change->target),
                                 int_arg(change->dead)),
                            &rows);
    while (rc == 0 && rows->next(rows)) {
        const size_t i = (size_t)rows->integer(rows, INDEX);

        if (i >= change->count)
            return jobq__mysql_missing_result_error();
        rc = change_job(store, change, rows, i);
    }
    return rc < 0 ? rc : record_additions(store, change);
}

int jobq__mysql_change_queue(void *handle, jobq_queue_change *change)
{
    const int flags = change->dry_run ? MYSQL_AUTOCOMMIT : MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN;

    return jobq__mysql_run_operation(handle, flags, change_jobs, change);
}
