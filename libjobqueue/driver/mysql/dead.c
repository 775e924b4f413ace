/* SPDX-License-Identifier: MIT
 *
 * Retries or deletes dead jobs. The result for a job that cannot be retried is JOBQ_ELIMIT if its
 * retention has ended, or JOBQ_EEXISTS if another job now owns its unique key.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/control.sql.inc"

enum { SEQ, KEEP_UNTIL, IS_EXPIRED, HAS_ATTACHMENTS, JOURNAL_COLUMNS }; /* of SQL_DEAD_JOB_GET */

static int journal_update(mysql_store *store, const jobq__sql_rows *row, bool retry)
{
    const uint8_t event = retry ? JOBQ_JOB_EVENT_RETRIED : JOBQ_JOB_EVENT_DEAD_DELETED;
    mysql_journal_job job;
    const int rc = jobq__mysql_read_journal_job(store, row, JOURNAL_COLUMNS, &job);

    if (rc < 0)
        return rc;
    jobq__mysql_journal_change(store, &job, (jobq_journal_entry){.event = event});
    if (retry)
        jobq__mysql_journal_available(store, &job);
    return 0;
}

static int retry_job(mysql_store *store, const jobq__sql_rows *job, bool fresh)
{
    const int64_t seq = job->integer(job, SEQ);
    const int rc = jobq__mysql_run(store, SQL_DEAD_JOB_RETRY, ARGS(int_arg(seq)));

    if (rc < 0 || !fresh || !job->integer(job, HAS_ATTACHMENTS))
        return rc;
    return jobq__mysql_delete_attachments(store, seq);
}

static int update_dead_job(mysql_store *store, const jobq_update_dead_params *params, jobq_slice id,
                           int *result_out)
{
    const bool retry = params->action == JOBQ_UPDATE_DEAD_RETRY;
    const char *find = params->dry_run ? SQL_DEAD_JOB_GET : SQL_DEAD_JOB_GET " FOR UPDATE";
    jobq__sql_rows *job;
    mysql_arg seq, keep_until;
    int rc = jobq__mysql_select_row(store, find, ARGS(bytes_arg(id)), &job);

    *result_out = JOBQ_ENOTFOUND;
    if (rc <= 0)
        return rc;
    seq = int_arg(job->integer(job, SEQ));
    keep_until = int_arg(job->integer(job, KEEP_UNTIL));
    if (retry && job->integer(job, IS_EXPIRED)) {
        *result_out = JOBQ_ELIMIT;
        return 0;
    }
    rc = retry ? jobq__mysql_select_row(store, SQL_DEAD_JOB_KEY_IN_USE, ARGS(seq), NULL) : 0;
    *result_out = rc > 0 ? JOBQ_EEXISTS : 0;
    if (rc != 0 || params->dry_run)
        return rc;
    rc = retry ? retry_job(store, job, params->fresh)
               : jobq__mysql_run(store, SQL_JOB_DELETE, ARGS(seq));
    if (rc == JOBQ_EEXISTS) { /* a concurrent push took the unique key */
        *result_out = JOBQ_EEXISTS;
        jobq__error_clear();
        return 0;
    }
    if (rc == 0 && keep_until.integer)
        rc = jobq__mysql_run(store, SQL_EXPIRY_DELETE, ARGS(seq, keep_until));
    return rc ? rc : journal_update(store, job, retry);
}

static int update_dead_jobs(mysql_store *store, void *context)
{
    const jobq_update_dead_params *params = context;
    int rc = 0;

    for (size_t i = 0; i < params->count && rc >= 0; i++)
        rc = update_dead_job(store, params, params->ids[i], &params->results[i]);
    return rc;
}

int jobq__mysql_update_dead(void *handle, jobq_update_dead_params *params)
{
    const int flags = params->dry_run ? MYSQL_AUTOCOMMIT : MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN;

    return jobq__mysql_run_operation(handle, flags, update_dead_jobs, params);
}
