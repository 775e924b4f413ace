/* SPDX-License-Identifier: MIT
 *
 * Reads the state of queues and workers from query results, for all SQL drivers. Each function
 * lists the columns that the driver's query must have, in order. rows.h describes how a driver
 * passes its result.
 */
#ifndef JOBQ_DRIVER_SQL_STATS_H
#define JOBQ_DRIVER_SQL_STATS_H

#include "driver/sql/rows.h"

/* Reads the list of queues. Column: name. */
int jobq__sql_read_queue_names(jobq__sql_rows *rows, jobq_batch *out);

/* Reads a queue's numbers of jobs by state, from one row. Columns: now, ready, delayed, reserved,
 * dead, oldest_ready_at, capacity, blocked (waiting for a limit), cancelled, retrying. */
int jobq__sql_read_counts(jobq__sql_rows *rows, jobq_counts *counts_out);

/* A queue's unfinished jobs can be counted in pages, so that no query takes long. This reads one
 * page. Columns: the count, and the last job's sort key, after which the next page starts: lane,
 * rank, time, seq (jobq__sql_sort_key in jobs.h). An empty page needs no row. */
int jobq__sql_read_backlog_page(jobq__sql_rows *rows, jobq_backlog_page *page);

/* Reads which of an idle worker's queues have work: a ready job, or a background task such as
 * firing a schedule. Columns:
 *
 *     queue
 *     due_in_ms       when the work is due, counted from now
 *     claimed_for_ms  how much longer another worker holds the lock that the task needs, or 0 */
int jobq__sql_read_work(jobq__sql_rows *rows, jobq_watch *watch);

/* Reads the list of workers. Columns: id, host, queues, handlers, label, status, schedules, pid,
 * processes, started_at, lease_expires_at, lease, running_count, reserved_count. */
int jobq__sql_read_workers(jobq__sql_rows *rows, jobq_batch *out);

/* Reads what operators have asked of the workers. There is one row per active pause, or one row
 * with a NULL queue if there is none. Columns:
 *
 *     now
 *     control_version  counts pauses, restarts and cancel requests, so that workers notice them
 *     generation       counts only restarts
 *     queue, until     the paused queue ("" for all queues), and the end of the pause
 *     attribution      who has paused it and why */
int jobq__sql_read_control(jobq__sql_rows *rows, jobq_control *control);

/* Reads entries of the activity log, the time series behind the dashboard. Columns:
 *
 *     queue, label, time  what was measured and when; the label is, for example, a job name
 *     weight              its size, usually 1; reading stops when these add up to range->weight
 *     sums                JOBQ_ACTIVITY_SUMS columns of totals, such as the total run time
 *     peak                a maximum, such as the longest run time
 *     data                bytes that the driver does not interpret */
int jobq__sql_read_activity(jobq__sql_rows *rows, jobq_activity_range *range);

#endif
