/* SPDX-License-Identifier: MIT
 *
 * Converts between jobs and table rows, for all SQL drivers. Each function lists the columns that
 * the driver's query must have, in order. A column is named after the field of jobq_record
 * (driver/interface/) that it fills. rows.h describes how a driver passes its result.
 */
#ifndef JOBQ_DRIVER_SQL_JOBS_H
#define JOBQ_DRIVER_SQL_JOBS_H

#include "driver/sql/rows.h"

/* Reads a job's counters from the current row, starting at `first_column`. Columns:
 *
 *     deliveries, failures, crashes, releases
 *     stalls                      deliveries whose lease expired before the job started
 *     snoozes                     postponements by workers that had no handler for the job
 *     snoozed_since, snoozed_for  how long it has waited for a handler
 *     fence                       a fencing token: like deliveries, but never reset
 *     enqueued_at, deadline_base  relative deadlines count from the latter
 *     suspensions                 runs that ended to wait, for example for child jobs */
enum { JOBQ__SQL_COUNTER_COLUMNS = 12 };
void jobq__sql_read_counters(const jobq__sql_rows *rows, int first_column, jobq_record *job);

/* Reads the result of a lookup by id. Returns JOBQ_ENOTFOUND if it has no row. Columns:
 *
 *     queue, state (JOBQ_READY, ...), rank, available_at, id, name, version, unique_key
 *     the columns of jobq__sql_read_counters
 *     died_at, reason    when and why the job became dead
 *     rescued            it was taken back from a worker whose lease had expired
 *     reserved_by, reserved_until
 *     cancel             a pending request to cancel it
 *     header, body       its encoded options and its payload
 *     error, history, result, keep_until
 *     group, admission   whose limits it shares, such as a customer's, and how it counts in them
 *     journaled          its end must be logged, for example for its batch
 *     tracked, dedup_ms  the push options track and idempotent_for
 *     unique_role        whether it owns its unique key or waits for it
 *     goes_first         it waits for a limit, ahead of the rest of its group
 *     has_attachments    named values, such as intermediate results, are stored with it
 *     awaited            the name of such a value for which it waits
 *     seq                its primary key
 *     omitted_bytes      the size of a large body that the query has left out */
int jobq__sql_read_job(jobq__sql_rows *rows, jobq_slice id, jobq_batch *out);

/* Listings are paged by this key, in ascending order. `rank` encodes the job's priority, and `seq`
 * is its primary key. Unused parts are 0. */
typedef struct {
    int64_t rank, time, seq;
    /* Only for jobs that wait for a limit: the name of the line in which they wait, such as a
     * customer's. They are sorted by this first. */
    jobq_slice lane;
} jobq__sql_sort_key;

/* Resets the output of a listing and decodes its cursor. The driver then selects up to
 * list->limit + 1 jobs whose key is greater than *after_out; the extra job reveals a next page. For
 * the first page, the parts of *after_out are lower than any real value. A query that sorts in
 * descending order can negate them without overflow. */
int jobq__sql_begin_page(jobq_list_params *list, jobq__sql_sort_key *after_out);
/* Reads the jobs that the driver has selected, and sets the cursor for the next page. Columns:
 * those of jobq__sql_read_job, then the sort key's rank, time and seq. */
int jobq__sql_read_page(jobq__sql_rows *rows, jobq_list_params *list);

/* Reads a worker's reservations. Columns:
 *
 *     id, queue
 *     seq, nonce, uses_journal  the parts of the token that identifies the reservation (token.h)
 *     cancel */
int jobq__sql_read_reserved_jobs(jobq__sql_rows *rows, jobq_batch *out);

/* Reads the result of a peek, which looks at waiting jobs without reserving them. Each element of
 * peek->ranges asks for some jobs, such as the first 10 of one lane. Columns:
 *
 *     the index in peek->ranges; rows with the same index must be adjacent
 *     id, name, header, lane, admission, was_attempted, enqueued_at
 *     goes_first, rank, available_at, seq  the job's position in its lane
 *     body */
int jobq__sql_read_peeked_jobs(jobq__sql_rows *rows, jobq_peek *peek);

/* Reads the named values that are stored with a job into params->items. The caller has already
 * advanced to the first row. Columns: key, value. */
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
