/* SPDX-License-Identifier: MIT
 *
 * Converts between jobs and rows. Columns have the names of jobq_record's fields, except that
 * `lane` is its `group`.
 */
#ifndef JOBQ_DRIVER_SQL_JOBS_H
#define JOBQ_DRIVER_SQL_JOBS_H

#include "driver/sql/rows.h"

/* Reads a job's counters from the current row, starting at `first_column`. Columns:
 *
 *     deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for,
 *     fence, enqueued_at, deadline_base, suspensions */
enum { JOBQ__SQL_COUNTER_COLUMNS = 12 };
void jobq__sql_read_counters(const jobq__sql_rows *rows, int first_column, jobq_record *job);

/* Reads the result of `find`. Columns:
 *
 *     queue, state (JOBQ_READY, ...), rank, available_at, id, name, version, unique_key
 *     the columns of jobq__sql_read_counters
 *     died_at, reason, rescued, reserved_by, reserved_until, cancel
 *     header, body, error, history, result, keep_until
 *     lane, admission, journaled, tracked, dedup_ms, unique_role, goes_first
 *     has_attachments, awaited, seq, omitted_bytes */
int jobq__sql_read_jobs(jobq__sql_rows *rows, jobq_batch *out);

/* Listings use keyset pagination: a page starts after the sort key of the previous page's last job.
 * One type of key serves all states. For example, ready jobs are sorted by rank, then by the time
 * when they became due, and then by seq. A part that a state does not use is 0. */
typedef struct {
    int64_t rank, time, seq;
    jobq_slice lane; /* only for blocked jobs, which are sorted by this first */
} jobq__sql_sort_key;

/* Resets the output of a listing and decodes its cursor. The driver then selects up to
 * list->limit + 1 jobs whose key is greater than *after_out; the extra job reveals a next page. For
 * the first page, the parts of *after_out are lower than any real value. A query that sorts in
 * descending order can negate them without overflow. */
int jobq__sql_begin_page(jobq_list_params *list, jobq__sql_sort_key *after_out);
/* Reads the jobs that the driver has selected, and sets the cursor for the next page. Columns:
 * those of jobq__sql_read_jobs, then the sort key's rank, time and seq. */
int jobq__sql_read_page(jobq__sql_rows *rows, jobq_list_params *list);

/* Columns: id, queue, the token's seq, nonce and uses_journal, cancel. */
int jobq__sql_read_reserved_jobs(jobq__sql_rows *rows, jobq_batch *out);

/* Columns:
 *
 *     the index in peek->ranges; rows with the same index must be adjacent
 *     id, name, header, lane, admission, was_attempted, enqueued_at
 *     goes_first, rank, available_at, seq  the job's position in its lane
 *     body */
int jobq__sql_read_peeked_jobs(jobq__sql_rows *rows, jobq_peek *peek);

/* The caller has already advanced to the first row. Columns: key, value. */
int jobq__sql_read_attachments(jobq__sql_rows *rows, jobq_attachments *params);

/* Converts a job to the parameters of the INSERT with which `jobqueue copy` restores it.
 * Integers are never NULL. Parameters:
 *
 *     id, name, unique_key, group_name, header, body, awaited, error, result
 *     the columns of jobq__sql_read_counters
 *     state, rank, version, available_at, died_at, keep_until, reason, rescued, cancel
 *     admission, journaled, tracked, dedup_ms, unique_role, goes_first, has_attachments */
enum { JOBQ__SQL_JOB_VALUES = 37 };
void jobq__sql_job_values(const jobq_record *job, jobq_param out[JOBQ__SQL_JOB_VALUES]);

#endif
