/* SPDX-License-Identifier: MIT
 *
 * Gives waiting jobs another priority or due time, in one transaction. One query locks the jobs and
 * says which of them can change. Those are then updated together.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/reschedule.sql.inc"
#include "driver/mysql/sql/queries/admin/update.sql.inc"

/* The columns of SQL_JOBS_TO_RESCHEDULE_LOCK. */
enum {
    ID_INDEX, /* the job's position in params->ids */
    RESULT,   /* 0, or an error code that says why the job cannot change */
    SEQ,
    FIRST_JOURNAL_COLUMN
};

typedef struct {
    jobq_slice ids[MYSQL_MAX_BATCH];
    int64_t seqs[MYSQL_MAX_BATCH];
    size_t count;
} accepted_jobs;

/* Sets the result of the job in `row`, and reports the end of its admission if it is accepted. */
static int add_if_accepted(mysql_store *store, const jobq_reschedule_params *params,
                           const jobq__sql_rows *row, accepted_jobs *jobs)
{
    const size_t i = (size_t)row->integer(row, ID_INDEX);
    mysql_journal_job job;
    int rc;

    if (i >= params->count)
        return jobq__mysql_missing_result_error();
    params->results[i] = (int)row->integer(row, RESULT);
    if (params->results[i] != 0)
        return 0;

    rc = jobq__mysql_read_journal_job(store, row, FIRST_JOURNAL_COLUMN, &job);
    if (rc < 0)
        return rc;
    jobq__mysql_journal_end_admission(store, &job);
    jobs->ids[jobs->count] = params->ids[i];
    jobs->seqs[jobs->count++] = row->integer(row, SEQ);
    return 0;
}

static int reschedule_jobs(mysql_store *store, void *context)
{
    const jobq_reschedule_params *params = context;
    const mysql_arg ids = bytes_list_arg(params->ids, params->count);
    const mysql_arg due_at = int_arg(params->due_at_ms);
    int64_t found_seqs[MYSQL_MAX_BATCH];
    accepted_jobs jobs = {0};
    jobq__sql_rows *rows;
    /* Reserved jobs are left out before any lock is taken, because a handler's transaction can keep
     * its job locked for a long time. */
    const int found_count = jobq__mysql_select_ints(store, SQL_UNRESERVED_JOBS_FIND, ARGS(ids),
                                                    found_seqs, params->count);
    int rc;

    for (size_t i = 0; i < params->count; i++)
        params->results[i] = JOBQ_ENOTFOUND;
    if (found_count <= 0)
        return found_count;

    rc =
        jobq__mysql_select(store, SQL_JOBS_TO_RESCHEDULE_LOCK,
                           ARGS(ids, int_list_arg(found_seqs, (size_t)found_count), due_at), &rows);
    while (rc == 0 && jobs.count < params->count && rows->next(rows))
        rc = add_if_accepted(store, params, rows, &jobs);
    if (rc < 0 || jobs.count == 0)
        return rc;

    rc = jobq__mysql_run(
        store, SQL_JOBS_RESCHEDULE,
        ARGS(int_list_arg(jobs.seqs, jobs.count), int_arg(jobq__sql_new_rank(params)), due_at));
    return rc < 0 ? rc : jobq__mysql_journal_if_blocked(store, jobs.ids, jobs.count);
}

int jobq__mysql_reschedule(void *handle, jobq_reschedule_params *params)
{
    return jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN,
                                     reschedule_jobs, params);
}
