/* SPDX-License-Identifier: MIT
 *
 * A job that has no group and is not journaled adds no entries. For a job with a group:
 *
 *     the job               entry                    the coordinator learns
 *     becomes due           ARRIVAL                  one more job of the group is blocked
 *     is admitted           none
 *     fails, to be retried  CHANGE, ADMITTED to 0    another job of the group may run
 *     is due for its retry  ARRIVAL                  it must be admitted again
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/journal.sql.inc"

int jobq__mysql_read_journal_job(mysql_store *store, const jobq__sql_rows *row, int first,
                                 mysql_journal_job *out)
{
    enum { QUEUE, ID, GROUP, ADMISSION, JOURNALED, HEADER };

    *out = (mysql_journal_job){.admission = (uint8_t)row->integer(row, first + ADMISSION),
                               .journaled = row->integer(row, first + JOURNALED)};
    if (!row->copy(row, first + QUEUE, &store->scratch, &out->queue) ||
        !row->copy(row, first + ID, &store->scratch, &out->id) ||
        !row->copy(row, first + GROUP, &store->scratch, &out->group) ||
        !row->copy(row, first + HEADER, &store->scratch, &out->header))
        return jobq__error_nomem();
    return 0;
}

void jobq__mysql_journal_change(mysql_store *store, mysql_journal_job *job,
                                jobq_journal_entry change)
{
    const bool reports_event = job->journaled && change.event != JOBQ_JOB_EVENT_NONE;
    jobq_journal_entry entry = {0};

    if (!reports_event && change.new_admission == job->admission)
        return;
    if (reports_event) {
        entry = change; /* the event with its details, such as the job's result */
        entry.id = job->id;
        entry.header = job->header;
    }
    entry.kind = JOBQ_JOURNAL_CHANGE;
    entry.group = job->group;
    entry.old_admission = job->admission;
    entry.new_admission = change.new_admission;
    jobq__mysql_journal_add(store, job->queue, entry);
    job->admission = change.new_admission;
}

void jobq__mysql_journal_end_admission(mysql_store *store, mysql_journal_job *job)
{
    jobq__mysql_journal_change(store, job, (jobq_journal_entry){.new_admission = 0});
}

void jobq__mysql_journal_available(mysql_store *store, mysql_journal_job *job)
{
    if (!job->group.p)
        return;
    jobq__mysql_journal_end_admission(store, job);
    jobq__mysql_journal_arrival(store, job->queue, job->group, job->id);
}

static void journal_dead_deleted(mysql_store *store, mysql_journal_job *job)
{
    jobq__mysql_journal_change(store, job,
                               (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DEAD_DELETED});
}

static int journal_selected(mysql_store *store, const char *sql, mysql_arg list,
                            void (*report)(mysql_store *, mysql_journal_job *))
{
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, sql, ARGS(list), &rows);

    while (rc == 0 && rows->next(rows)) {
        mysql_journal_job job;

        rc = jobq__mysql_read_journal_job(store, rows, 0, &job);
        if (rc == 0)
            report(store, &job);
    }
    return rc;
}

int jobq__mysql_journal_if_blocked(mysql_store *store, const jobq_slice *ids, size_t count)
{
    return journal_selected(store, SQL_BLOCKED_JOBS_GET, bytes_list_arg(ids, count),
                            jobq__mysql_journal_available);
}

int jobq__mysql_journal_promotions(mysql_store *store, const int64_t *seqs, size_t count)
{
    return journal_selected(store, SQL_JOURNAL_JOBS_LOCK, int_list_arg(seqs, count),
                            jobq__mysql_journal_available);
}

int jobq__mysql_journal_expiries(mysql_store *store, const int64_t *seqs, size_t count)
{
    return journal_selected(store, SQL_EXPIRED_DEAD_LOCK, int_list_arg(seqs, count),
                            journal_dead_deleted);
}
