/* SPDX-License-Identifier: MIT
 *
 * Inserts the jobs and journal entries of another store. The values are collected row by row and
 * sent as one array per column, which the query turns back into rows.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/restore.sql.inc"

/* Adds one array parameter for each column of a table, and frees `rows`. That buffer holds the
 * table row by row, with `width` jobq_param values each. The column types are taken from
 * `sample_row`, the caller's row variable, which exists even if the table is empty. */
static void add_columns(pgsql_params *args, jobq__buf *rows, const jobq_param *sample_row,
                        size_t width)
{
    const jobq_param *values = (const void *)rows->p;
    const size_t total = rows->n / sizeof(*values);

    for (size_t column = 0; column < width; column++) {
        const bool is_integer = sample_row[column].type == JOBQ_PARAM_INT;

        jobq__pgsql_add_array(args, is_integer ? PG_INT8 : PG_BYTEA, total / width);
        for (size_t i = column; i < total; i += width)
            if (is_integer)
                jobq__pgsql_append_int(args, values[i].integer);
            else
                jobq__pgsql_append_slice(args, values[i].bytes);
    }
    args->bytes.failed |= rows->failed;
    jobq__buf_free(rows);
}

/* Runs the query, with `queue` as its last parameter. */
static int insert(pgsql_store *store, const char *sql, pgsql_params *args, jobq_slice queue)
{
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(args, queue);
    rc = jobq__pgsql_call(store, sql, args, PG_REPORT_UNKNOWN, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, 0);
}

/* A job can have any number of history entries and attachments, so these are sent as a second
 * table, `parts`. Its columns are the job's position counting from 1, the attachment's key or NULL
 * for a history entry, and the value. */
static int restore_jobs(pgsql_store *store, const jobq_restore *params)
{
    enum { JOB, KEY, VALUE, PART_COLUMNS };
    jobq_param row[JOBQ__SQL_JOB_VALUES] = {{0}}, part[PART_COLUMNS] = {{0}};
    jobq__buf rows = {0}, parts = {0};
    pgsql_params args = {0};

    for (size_t i = 0; i < params->job_count; i++) {
        const jobq_record *job = &params->jobs[i];

        jobq__sql_job_values(job, row);
        jobq__buf_add(&rows, row, sizeof(row));
        part[JOB] = jobq__sql_integer((int64_t)i + 1);
        part[KEY] = jobq__sql_blob(jobq__slice(NULL, 0));
        for (size_t k = 0; k < job->history_count; k++) {
            part[VALUE] = jobq__sql_blob(job->history[k]);
            jobq__buf_add(&parts, part, sizeof(part));
        }
        for (size_t k = 0; k < job->attachment_count; k++) {
            part[KEY] = jobq__sql_blob(job->attachments[k].key);
            part[VALUE] = jobq__sql_blob(job->attachments[k].value);
            jobq__buf_add(&parts, part, sizeof(part));
        }
    }
    add_columns(&args, &rows, row, JOBQ__SQL_JOB_VALUES);
    add_columns(&args, &parts, part, PART_COLUMNS);
    return insert(store, SQL_RESTORE_JOBS, &args, params->queue);
}

static int restore_entries(pgsql_store *store, const jobq_restore *params)
{
    jobq_param row[JOBQ__SQL_ENTRY_VALUES];
    jobq__buf rows = {0};
    pgsql_params args = {0};

    if (params->entry_count == 0)
        return 0;
    for (size_t i = 0; i < params->entry_count; i++) {
        jobq__sql_entry_values(&params->entries[i], row);
        jobq__buf_add(&rows, row, sizeof(row));
    }
    add_columns(&args, &rows, row, JOBQ__SQL_ENTRY_VALUES);
    return insert(store, SQL_RESTORE_ENTRIES, &args, params->queue);
}

int jobq__pgsql_restore(void *store, const jobq_restore *params)
{
    const int rc = params->job_count ? restore_jobs(store, params) : 0;

    return rc < 0 ? rc : restore_entries(store, params);
}
