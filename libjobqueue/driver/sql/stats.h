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
 * page. Columns: the count, and the last job's lane, rank, time and seq. An empty page needs no
 * row. */
int jobq__sql_read_backlog_page(jobq__sql_rows *rows, jobq_backlog_page *page);

/* Reads which of the queues that an idle worker is watching have work. Columns: queue, the
 * milliseconds until the work is due, and the milliseconds for which another process has locked
 * it. */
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

/* Reads entries of the dashboard's activity log until their weights (sizes) add up to
 * range->weight. Columns: queue, label, time, weight, each element of `sums`, peak, data. */
int jobq__sql_read_activity(jobq__sql_rows *rows, jobq_activity_range *range);

#endif
