/* SPDX-License-Identifier: MIT
 *
 * Reads the state of queues and workers from rows.
 */
#ifndef JOBQ_DRIVER_SQL_STATS_H
#define JOBQ_DRIVER_SQL_STATS_H

#include "driver/sql/rows.h"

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
