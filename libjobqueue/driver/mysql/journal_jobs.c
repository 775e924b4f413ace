/* SPDX-License-Identifier: MIT
 *
 * Decides which entries a change to a job adds to the journal. The journal is a table of events for
 * the coordinator, the code that applies limits and advances batches and chains.
 *
 * Limits count jobs by group, such as a tenant. A job with a group is blocked until the coordinator
 * admits it. Its `admission` flags then say how it counts against the limits. For example:
 *
 *     the job               entry                    the coordinator learns
 *     becomes due           ARRIVAL                  one more job of the tenant is blocked
 *     is admitted           none
 *     fails, to be retried  CHANGE, ADMITTED to 0    another job of the tenant may run
 *     is due for its retry  ARRIVAL                  it must be admitted again
 *
 * A member of a batch or chain has the flag `journaled`. Its events, such as its end, are CHANGE
 * entries too. A job that has neither this flag nor a group adds no entries.
 *
 * `seq` is a job's primary key.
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

/* Reports the event of a journaled job, or new admission flags, and updates job->admission. If
 * there is neither, the coordinator has nothing to learn and no entry is added. */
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

/* Reports that the job no longer counts against the limits. */
void jobq__mysql_journal_end_admission(mysql_store *store, mysql_journal_job *job)
{
    jobq__mysql_journal_change(store, job, (jobq_journal_entry){.new_admission = 0});
}

/* Reports that a job has become due, for example for a retry. A job with a group must pass its
 * limits again, so it loses any earlier admission and arrives as a blocked job. */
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

/* Calls `report` for each job that the query returns. */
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

/* Reports an arrival for each of the jobs that is blocked now. */
int jobq__mysql_journal_if_blocked(mysql_store *store, const jobq_slice *ids, size_t count)
{
    return journal_selected(store, SQL_BLOCKED_JOBS_GET, bytes_list_arg(ids, count),
                            jobq__mysql_journal_available);
}

/* Locks and reports delayed jobs whose delay the caller is about to end. */
int jobq__mysql_journal_promotions(mysql_store *store, const int64_t *seqs, size_t count)
{
    return journal_selected(store, SQL_JOURNAL_JOBS_LOCK, int_list_arg(seqs, count),
                            jobq__mysql_journal_available);
}

/* Locks and reports dead jobs that the caller is about to delete because their retention has
 * ended. */
int jobq__mysql_journal_expiries(mysql_store *store, const int64_t *seqs, size_t count)
{
    return journal_selected(store, SQL_EXPIRED_DEAD_LOCK, int_list_arg(seqs, count),
                            journal_dead_deleted);
}
