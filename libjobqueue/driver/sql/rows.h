/* SPDX-License-Identifier: MIT
 *
 * A query result in a form that is the same for SQLite, PostgreSQL and MySQL. A driver runs its own
 * query, wraps the result in a jobq__sql_rows, and passes it to a shared reader such as
 * jobq__sql_read_jobs(). The reader copies the values to a batch. The driver then frees the result.
 *
 * Each reader lists the columns that it expects, in order, and refuses a row with more or fewer.
 * NULL is read as 0 or as an absent slice. Times are milliseconds since 1970 on the store's clock.
 * A reader returns 0, or sets the last error and returns its code.
 */
#ifndef JOBQ_DRIVER_SQL_ROWS_H
#define JOBQ_DRIVER_SQL_ROWS_H

#include "driver/common/common.h"

/* A query result, positioned before its first row. A driver can make this the first member of a
 * larger struct. Columns are numbered from 0. */
typedef struct jobq__sql_rows jobq__sql_rows;
struct jobq__sql_rows {
    /* Advances to the next row. Returns 1, 0 after the last row, or an error. */
    int (*next)(jobq__sql_rows *rows);
    int64_t (*integer)(const jobq__sql_rows *rows, int column); /* also reads booleans */
    /* Copies a string or blob into the batch. Returns false if out of memory. */
    bool (*copy)(const jobq__sql_rows *rows, int column, jobq_batch *out, jobq_slice *to);
    /* Sets job->history from a job's `history` column, whose format is up to the driver. */
    int (*history)(const jobq__sql_rows *rows, int column, jobq_batch *out, jobq_record *job);
    int (*column_count)(const jobq__sql_rows *rows);
};

/* Returns 0, or JOBQ_EPROTO unless the rows have `count` columns. Columns are read by position, so
 * one too many or too few would put values into the wrong fields. `subject` says what the rows
 * describe, such as "jobs". */
int jobq__sql_check_columns(const jobq__sql_rows *rows, int count, const char *subject);
/* Like rows->next, and checks the columns of the row. */
int jobq__sql_next(jobq__sql_rows *rows, int count, const char *subject);

/* For a reader that has collected an unknown number of rows in a growing array. Returns a copy of
 * `array` in the batch, or NULL if it is empty, and frees the original. Sets *rc if out of memory,
 * and copies nothing if *rc is already an error. */
void *jobq__sql_move_to_batch(jobq__buf *array, jobq_batch *out, int *rc);

/* A saved position in a batch. If a transaction fails after it has reserved jobs, the driver
 * truncates the batch to this position to drop them. The batch may be NULL. */
typedef struct {
    jobq_record *last;
    size_t count;
} jobq__sql_batch_end;
jobq__sql_batch_end jobq__sql_end_of_batch(const jobq_batch *batch);
void jobq__sql_truncate_batch(jobq_batch *batch, jobq__sql_batch_end end);

/* ---- jobs ------------------------------------------------------------------------------------ */

/* Columns have the names of jobq_record's fields, except that `lane` is its `group`. */

/* Reads a job's counters from the current row, starting at `first_column`. Columns:
 *
 *     deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for,
 *     due_since, fence, enqueued_at, deadline_base, suspensions */
enum { JOBQ__SQL_COUNTER_COLUMNS = 13 };
void jobq__sql_read_counters(const jobq__sql_rows *rows, int first_column, jobq_record *job);

/* Reads the result of `find`. Columns:
 *
 *     queue, state (JOBQ_READY, ...), rank, available_at, id, name, version, unique_key
 *     the columns of jobq__sql_read_counters
 *     died_at, reason, rescued, reserved_by, reserved_until, cancel
 *     header, body, error, history, result, keep_until
 *     lane, admission, journaled, tracked, dedup_ms, unique_role, goes_first
 *     has_attachments, awaited, seq, omitted_bytes
 *     `extra_columns`, which are ignored */
int jobq__sql_read_jobs(jobq__sql_rows *rows, int extra_columns, jobq_batch *out);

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
 *     id, name, header, lane, admission, was_attempted, enqueued_at, due_since
 *     goes_first, rank, available_at, seq  the job's position in its lane
 *     body */
int jobq__sql_read_peeked_jobs(jobq__sql_rows *rows, jobq_peek *peek);

/* The caller has already advanced to the first row. Columns: key, value, and `extra_columns` that
 * the caller reads. */
int jobq__sql_read_attachments(jobq__sql_rows *rows, int extra_columns, jobq_attachments *params);

/* Converts a job to the parameters of the INSERT with which `jobqueue copy` restores it.
 * Integers are never NULL. Parameters:
 *
 *     id, name, unique_key, group_name, header, body, awaited, error, result
 *     the columns of jobq__sql_read_counters
 *     state, rank, version, available_at, died_at, keep_until, reason, rescued, cancel
 *     admission, journaled, tracked, dedup_ms, unique_role, goes_first, has_attachments */
enum { JOBQ__SQL_JOB_VALUES = 38 };
void jobq__sql_job_values(const jobq_record *job, jobq_param out[JOBQ__SQL_JOB_VALUES]);

/* ---- the journal ----------------------------------------------------------------------------- */

/* Reads the current row. Columns: seq, kind, group_name, old_admission, new_admission, event,
 * reason, job_count, mark, id, header, data, and `extra_columns` that the caller reads. */
int jobq__sql_read_entry(const jobq__sql_rows *row, int extra_columns, jobq_batch *out,
                         jobq_journal_entry *entry);

/* Converts an entry to the parameters of the INSERT that copies it into another store:
 * group_name, id, header, data, kind, old_admission, new_admission, event, reason, job_count,
 * mark. */
enum { JOBQ__SQL_ENTRY_VALUES = 11 };
void jobq__sql_entry_values(const jobq_journal_entry *e, jobq_param out[JOBQ__SQL_ENTRY_VALUES]);

/* ---- queues and workers ---------------------------------------------------------------------- */

/* Column: name. */
int jobq__sql_read_queue_names(jobq__sql_rows *rows, jobq_batch *out);

/* One row. Columns: now, ready, delayed, reserved, dead, oldest_ready_at, capacity, blocked,
 * cancelled, retrying. */
int jobq__sql_read_counts(jobq__sql_rows *rows, jobq_counts *counts_out);

/* Columns: the count, and the last job's lane, rank, time and seq. An empty page needs no row. */
int jobq__sql_read_backlog_page(jobq__sql_rows *rows, jobq_backlog_page *page);

/* Columns: queue, due_in_ms, claimed_ms (see jobq__watch_report). */
int jobq__sql_read_work(jobq__sql_rows *rows, jobq_watch *watch);

/* Columns: id, host, queues, handlers, label, status, schedules, pid, processes, started_at,
 * lease_expires_at, lease, running_count, reserved_count. */
int jobq__sql_read_workers(jobq__sql_rows *rows, jobq_batch *out);

/* One row per active pause, or one row with a NULL queue if there is none. Columns: now,
 * control_version, generation, queue ("" for all queues), until, attribution. */
int jobq__sql_read_control(jobq__sql_rows *rows, jobq_control *control);

/* Stops when the weights add up to range->weight. Columns: queue, label, time, weight,
 * JOBQ_ACTIVITY_SUMS sums, peak, data. */
int jobq__sql_read_activity(jobq__sql_rows *rows, jobq_activity_range *range);

#endif
