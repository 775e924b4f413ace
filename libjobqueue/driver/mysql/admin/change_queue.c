/* SPDX-License-Identifier: MIT
 *
 * Moves waiting or dead jobs to another queue in one transaction. It locks the jobs, asks the
 * server which of them can move, and updates those together.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/capacity.sql.inc"
#include "driver/mysql/sql/queries/admin/change_queue.sql.inc"
#include "driver/mysql/sql/queries/admin/update.sql.inc"

/* The columns of SQL_JOBS_TO_CHANGE_GET. */
enum {
    ID_INDEX, /* the job's position in change->ids */
    RESULT,   /* 0, or an error code if its unique key prevents the move */
    SEQ,
    HAS_ATTACHMENTS,
    FENCE,
    FIRST_JOURNAL_COLUMN
};

typedef struct {
    jobq_slice ids[MYSQL_MAX_BATCH];
    int64_t seqs[MYSQL_MAX_BATCH], due_times[MYSQL_MAX_BATCH];
    size_t count;
    bool has_attachments; /* any of them */
} movable_jobs;

/* Sets the result of the job in `row`, which is change->ids[i]. */
static int add_if_movable(mysql_store *store, const jobq_queue_change *change,
                          const jobq__sql_rows *row, size_t i, movable_jobs *jobs)
{
    const bool has_attachments = row->integer(row, HAS_ATTACHMENTS);
    mysql_journal_job job;
    int rc;

    /* The caller has checked that the job's attachments allow a move. If the job has run since
     * then, that check is out of date, so the job stays and is reported as not found. */
    if (has_attachments && row->integer(row, FENCE) > change->fences[i])
        return 0;
    change->results[i] = (int)row->integer(row, RESULT);
    if (change->results[i] != 0 || change->dry_run)
        return 0;

    rc = jobq__mysql_read_journal_job(store, row, FIRST_JOURNAL_COLUMN, &job);
    if (rc < 0)
        return rc;
    jobq__mysql_journal_end_admission(store, &job);

    jobs->has_attachments |= has_attachments;
    jobs->ids[jobs->count] = change->ids[i];
    jobs->due_times[jobs->count] = change->available_at_ms[i];
    jobs->seqs[jobs->count++] = row->integer(row, SEQ);
    return 0;
}

static int set_queue(mysql_store *store, jobq_slice target, const movable_jobs *jobs)
{
    const mysql_call update = {.sql = SQL_JOBS_QUEUE_SET,
                               .args =
                                   ARGS(int_list_arg(jobs->seqs, jobs->count), bytes_arg(target),
                                        int_list_arg(jobs->due_times, jobs->count)),
                               .repeat = jobq__mysql_padded_length(jobs->count)};
    const int rc = jobq__mysql_run_taking_keys(store, &update);

    if (rc < 0 || !jobs->has_attachments)
        return rc;
    return jobq__mysql_run(store, SQL_ATTACHMENTS_QUEUE_SET, update.args);
}

/* Counts the jobs against the target's capacity, and reports those that are blocked there. */
static int report_to_target(mysql_store *store, jobq_slice target, const movable_jobs *jobs)
{
    int64_t capacity = 0;
    int rc =
        jobq__mysql_select_ints(store, SQL_CAPACITY_GET, ARGS(bytes_arg(target)), &capacity, 1);

    if (rc < 0)
        return rc;
    if (capacity > 0) {
        const mysql_quota quota = {.queue = target, .added = (int64_t)jobs->count};

        rc = jobq__mysql_add_size_delta(store, &quota);
    }
    return rc < 0 ? rc : jobq__mysql_journal_if_blocked(store, jobs->ids, jobs->count);
}

static int move_jobs(mysql_store *store, void *context)
{
    const jobq_queue_change *change = context;
    const mysql_arg ids = bytes_list_arg(change->ids, change->count);
    int64_t found_seqs[MYSQL_MAX_BATCH];
    movable_jobs jobs = {0};
    mysql_arg seqs;
    jobq__sql_rows *rows;
    const int found_count = jobq__mysql_select_ints(store, SQL_UNRESERVED_JOBS_FIND, ARGS(ids),
                                                    found_seqs, change->count);
    int rc;

    for (size_t i = 0; i < change->count; i++)
        change->results[i] = JOBQ_ENOTFOUND;
    if (found_count <= 0)
        return found_count;

    seqs = int_list_arg(found_seqs, (size_t)found_count);
    /* A job with a successor cannot move. Locking is a separate statement, so that the next query
     * also sees successors that were added during the lock wait. */
    rc = jobq__mysql_select(store, SQL_JOBS_TO_CHANGE_LOCK, ARGS(seqs), &rows);
    if (rc < 0)
        return rc;
    rc = jobq__mysql_select(store, SQL_JOBS_TO_CHANGE_GET,
                            ARGS(ids, seqs, bytes_arg(change->source), bytes_arg(change->target),
                                 int_arg(change->dead)),
                            &rows);
    while (rc == 0 && jobs.count < change->count && rows->next(rows)) {
        const size_t i = (size_t)rows->integer(rows, ID_INDEX);

        if (i >= change->count)
            return jobq__mysql_missing_result_error();
        rc = add_if_movable(store, change, rows, i, &jobs);
    }
    if (rc < 0 || jobs.count == 0)
        return rc;
    rc = set_queue(store, change->target, &jobs);
    return rc < 0 ? rc : report_to_target(store, change->target, &jobs);
}

int jobq__mysql_change_queue(void *handle, jobq_queue_change *change)
{
    const int flags = change->dry_run ? MYSQL_AUTOCOMMIT : MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN;

    return jobq__mysql_run_operation(handle, flags, move_jobs, change);
}
