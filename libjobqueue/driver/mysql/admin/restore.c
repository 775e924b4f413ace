/* SPDX-License-Identifier: MIT
 *
 * Inserts jobs and journal entries that were read from another store, in one transaction.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/restore.sql.inc"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/jobs/attachments.sql.inc"

/* The parameters of SQL_JOBS_RESTORE are those of jobq__sql_job_values, followed by these. */
enum { QUEUE = JOBQ__SQL_JOB_VALUES, HISTORY, ROW_SIZE };

static int set_job_args(mysql_store *store, const jobq_record *job, mysql_arg *row)
{
    jobq_param values[JOBQ__SQL_JOB_VALUES];
    jobq_slice history = {0};
    int rc = 0;

    jobq__sql_job_values(job, values);
    for (size_t i = 0; i < JOBQ__SQL_JOB_VALUES; i++)
        row[i] = values[i].type == JOBQ_PARAM_INT ? int_arg(values[i].integer)
                                                  : bytes_arg(values[i].bytes);
    for (size_t i = 0; i < job->history_count && rc == 0; i++)
        rc = jobq__mysql_append_history(store, &history, job->history[i]);
    row[QUEUE] = bytes_arg(job->queue);
    row[HISTORY] = bytes_arg(history);
    return rc;
}

/* There may be many large values, so each gets a new timeout. */
static int restore_attachments(mysql_store *store, const jobq_record *job, int64_t seq)
{
    int rc = jobq__mysql_run(store, SQL_ATTACHMENT_BOUNDARIES_ADD,
                             ARGS(int_arg(seq), bytes_arg(job->queue), bytes_arg(job->id)));

    for (size_t i = 0; i < job->attachment_count && rc == 0; i++) {
        const jobq_kv *item = &job->attachments[i];
        const mysql_arg row[] = {int_arg(seq), bytes_arg(item->key), bytes_arg(item->value)};

        jobq__mysql_restart_deadline(store);
        rc = jobq__mysql_insert_rows(store, SQL_ATTACHMENTS_SET, row, /* row_size */ 3,
                                     /* count */ 1);
    }
    return rc;
}

static int restore_jobs(mysql_store *store, const jobq_record *jobs, size_t count)
{
    mysql_arg *args = jobq_batch_alloc(&store->scratch, count * ROW_SIZE * sizeof(*args));
    jobq_slice ids[JOBQ_KV_MAX_ITEMS];
    int64_t seqs[JOBQ_KV_MAX_ITEMS] = {0};
    int found;
    int rc = args ? 0 : jobq__error_nomem();

    for (size_t i = 0; i < count && rc == 0; i++) {
        ids[i] = jobs[i].id;
        rc = set_job_args(store, &jobs[i], args + i * ROW_SIZE);
    }
    rc = rc ? rc : jobq__mysql_insert_rows(store, SQL_JOBS_RESTORE, args, ROW_SIZE, count);
    if (rc < 0)
        return rc;

    /* Attachments and expiry times refer to the primary keys that the jobs have just received. */
    found = jobq__mysql_select_ints(store, SQL_RESTORED_SEQS_GET, ARGS(bytes_list_arg(ids, count)),
                                    seqs, count);
    if (found < 0)
        return found;
    for (size_t i = 0; i < count && rc == 0; i++)
        if (jobs[i].has_attachments)
            rc = restore_attachments(store, &jobs[i], seqs[i]);
    return rc ? rc : jobq__mysql_run(store, SQL_EXPIRY_ADD, ARGS(int_list_arg(seqs, count)));
}

static int restore(mysql_store *store, void *context)
{
    const jobq_restore *params = context;

    for (size_t i = 0; i < params->entry_count; i++)
        jobq__mysql_journal_add(store, params->queue, params->entries[i]);
    return params->job_count ? restore_jobs(store, params->jobs, params->job_count) : 0;
}

int jobq__mysql_restore(void *store, const jobq_restore *params)
{
    jobq_restore copy = *params;

    return jobq__mysql_run_operation(store, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, restore,
                                     &copy);
}
