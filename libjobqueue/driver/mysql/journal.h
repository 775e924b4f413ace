/* SPDX-License-Identifier: MIT
 *
 * The journal is a table of job events. It is read by the coordinator, the code that workers take
 * turns to run in order to apply limits and to advance batches and chains. Each entry is written in
 * the same transaction as the change that it reports.
 *
 * For example, a job is pushed for a group, such as a tenant, that has a concurrency limit. The job
 * is "blocked" at first, and an entry reports its "arrival". When the limit allows, the coordinator
 * "admits" the job, which makes it ready. When the job ends, another entry reports the end of its
 * admission, so that the coordinator can admit the next job.
 */
#ifndef JOBQ_DRIVER_MYSQL_JOURNAL_H
#define JOBQ_DRIVER_MYSQL_JOURNAL_H

#include "driver/mysql/store.h"

/* ---- adding entries (journal.c) -------------------------------------------------------------- */

/* These add entries to the current transaction. The slices must stay valid until its commit, which
 * also reports a failed allocation. The job's row must be locked. */
void jobq__mysql_journal_add(mysql_store *store, jobq_slice queue, jobq_journal_entry entry);
/* Reports that a job has become blocked. */
void jobq__mysql_journal_arrival(mysql_store *store, jobq_slice queue, jobq_slice group,
                                 jobq_slice id);
/* Whether the current transaction has entries for the queue that are not flushed (inserted) yet. */
bool jobq__mysql_journal_is_pending(const mysql_store *store, jobq_slice queue);
int jobq__mysql_flush_journal(mysql_store *store);

/* ---- the entries for a change to a job (journal_jobs.c) -------------------------------------- */

/* What the journal needs to know about a job. The slices are in store->scratch. */
typedef struct {
    jobq_slice queue, id, group, header;
    uint8_t admission; /* JOBQ_ADMISSION_*: how the job counts against limits */
    bool journaled;    /* its end must be reported, for example to its batch */
} mysql_journal_job;
/* Fills *out from a row that has the SQL fragment {journal_columns} from the column `first` on. */
int jobq__mysql_read_journal_job(mysql_store *store, const jobq__sql_rows *row, int first,
                                 mysql_journal_job *out);

/* Reports up to two things about the job:
 * - change.event, such as its end, if the job is `journaled`;
 * - change.new_admission, if that differs from job->admission, which is then updated. */
void jobq__mysql_journal_change(mysql_store *store, mysql_journal_job *job,
                                jobq_journal_entry change);
/* Reports that the job no longer counts against the limits of its group. */
void jobq__mysql_journal_end_admission(mysql_store *store, mysql_journal_job *job);
/* Reports that a job is due, for example for its retry. A job with a group must then pass its
 * limits again, so it loses its admission and becomes blocked. */
void jobq__mysql_journal_available(mysql_store *store, mysql_journal_job *job);
/* Queries which of the jobs are blocked, and reports their arrival. Use it if only the server's
 * clock decides whether a job has become blocked or is still delayed. */
int jobq__mysql_journal_if_blocked(mysql_store *store, const jobq_slice *ids, size_t count);
/* These lock the jobs and report what the caller is about to do: make due jobs available, or delete
 * dead jobs whose retention has ended. */
int jobq__mysql_journal_promotions(mysql_store *store, const int64_t *seqs, size_t count);
int jobq__mysql_journal_expiries(mysql_store *store, const int64_t *seqs, size_t count);

/* ---- reading (journal_read.c) ---------------------------------------------------------------- */

/* These read entries for the coordinator, and delete the entries that it has processed. */
int jobq__mysql_read_journal(mysql_store *store, jobq_kv_read *request);
int jobq__mysql_delete_entries(mysql_store *store, const jobq_kv_commit *commit);
/* Returns an error that makes jobq__mysql_run_operation start again. A read that takes several
 * queries calls this if another process has deleted rows between them. */
int jobq__mysql_fail_and_retry_read(mysql_store *store);

#endif
