/* SPDX-License-Identifier: MIT
 *
 * A query result in a form that is the same for SQLite, PostgreSQL and MySQL. A driver runs its own
 * query, wraps the result in a jobq__sql_rows, and passes it to a shared reader such as
 * jobq__sql_read_jobs(). The reader copies the values to a batch. The driver then frees the result.
 *
 * Each reader lists the columns that it expects, in order. NULL is read as 0 or as an absent slice.
 * Times are milliseconds since 1970 on the store's clock. A reader returns 0, or sets the last
 * error and returns its code.
 */
#ifndef JOBQ_DRIVER_SQL_ROWS_H
#define JOBQ_DRIVER_SQL_ROWS_H

#include "driver/common.h"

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
};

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

#endif
