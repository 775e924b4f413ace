/* SPDX-License-Identifier: MIT
 *
 * Writes and reads the journal (doc/internals/coordination.md).
 */
#ifndef JOBQ_DRIVER_MYSQL_COORDINATOR_JOURNAL_H
#define JOBQ_DRIVER_MYSQL_COORDINATOR_JOURNAL_H

#include "driver/mysql/store.h"

/* ---- adding entries -------------------------------------------------------------------------- */

/* These add entries to the current transaction. The slices must stay valid until its commit, which
 * also reports a failed allocation. The job's row must be locked. */
void jobq__mysql_journal_add(mysql_store *store, jobq_slice queue, jobq_journal_entry entry);
/* Reports that a job has become blocked. */
void jobq__mysql_journal_arrival(mysql_store *store, jobq_slice queue, jobq_slice group,
                                 jobq_slice id);
/* Whether the current transaction has entries for the queue that are not flushed (inserted) yet. */
bool jobq__mysql_journal_is_pending(const mysql_store *store, jobq_slice queue);
int jobq__mysql_flush_journal(mysql_store *store);

/* ---- the entries for a change to a job ------------------------------------------------------- */

/* What the journal needs to know about a job. The slices are in store->scratch. */
typedef struct {
    jobq_slice queue, id, group, header;
    uint8_t admission;
    bool journaled;
} mysql_journal_job;
/* Fills *out from a row that has the SQL fragment {journal_columns} from the column `first` on. */
int jobq__mysql_read_journal_job(mysql_store *store, const jobq__sql_rows *row, int first,
                                 mysql_journal_job *out);

/* Reports up to two things about the job:
 * - change.event, such as its end, if the job is `journaled`;
 * - change.new_admission, if that differs from job->admission, which is then updated. */
void jobq__mysql_journal_change(mysql_store *store, mysql_journal_job *job,
                                jobq_journal_entry change);
void jobq__mysql_journal_end_admission(mysql_store *store, mysql_journal_job *job);
/* Reports that a job is due. If it has a group, it loses its admission and arrives as blocked. */
void jobq__mysql_journal_available(mysql_store *store, mysql_journal_job *job);
/* Queries which of the jobs are blocked, and reports their arrival. Use it if only the server's
 * clock decides whether a job has become blocked or is still delayed. */
int jobq__mysql_journal_if_blocked(mysql_store *store, const jobq_slice *ids, size_t count);
/* These lock the jobs and report what the caller is about to do: make due jobs available, or delete
 * dead jobs whose retention has ended. */
int jobq__mysql_journal_promotions(mysql_store *store, const int64_t *seqs, size_t count);
int jobq__mysql_journal_expiries(mysql_store *store, const int64_t *seqs, size_t count);

/* ---- reading --------------------------------------------------------------------------------- */

int jobq__mysql_read_journal(mysql_store *store, jobq_kv_read *request);
int jobq__mysql_delete_entries(mysql_store *store, const jobq_kv_commit *commit);
/* Returns an error that makes jobq__mysql_run_operation start again. A read that takes several
 * queries calls this if another process has deleted rows between them. */
int jobq__mysql_fail_and_retry_read(mysql_store *store);

#endif
