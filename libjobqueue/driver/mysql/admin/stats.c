/* SPDX-License-Identifier: MIT
 *
 * Counts the jobs of a queue and lists the queues.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/stats.sql.inc"
#include "driver/mysql/sql/queries/common.sql.inc"

/* Fetching the next queue name is one index lookup. Fetching a page of names saves round trips, but
 * uses DISTINCT, which reads the index entries of all jobs if the table statistics are stale. The
 * first names are therefore fetched one at a time, so that a store with a few large queues never
 * runs that query. */
enum { QUEUES_FETCHED_SINGLY = 32 };

typedef struct {
    jobq_slice queue;
    jobq_counts *counts;
} count_call;

static int count_jobs(mysql_store *store, void *context)
{
    const count_call *call = context;
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(
        store, SQL_COUNTS, ARGS(int_arg(store->estimated_start_ms), bytes_arg(call->queue)), &rows);

    return rc ? rc : jobq__sql_read_counts(rows, call->counts);
}

int jobq__mysql_counts(void *handle, jobq_slice queue, jobq_counts *counts_out)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, count_jobs,
                                     &(count_call){queue, counts_out});
}

static int count_backlog(mysql_store *store, void *context)
{
    static const int states[JOBQ_BACKLOG_PARTS] = {[JOBQ_BACKLOG_READY] = SQL_STATE_READY,
                                                   [JOBQ_BACKLOG_DELAYED] = SQL_STATE_DELAYED,
                                                   [JOBQ_BACKLOG_BLOCKED] = SQL_STATE_BLOCKED};
    jobq_backlog_page *page = context;
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(
        store, page->part == JOBQ_BACKLOG_OTHER ? SQL_BACKLOG_OTHER : SQL_BACKLOG_PAGE,
        ARGS(bytes_arg(page->queue), int_arg(states[page->part]), int_arg(page->limit),
             bytes_arg(page->lane), int_arg(page->rank), int_arg(page->time), int_arg(page->seq)),
        &rows);

    return rc ? rc : jobq__sql_read_backlog_page(rows, page);
}

int jobq__mysql_count_backlog(void *handle, jobq_backlog_page *page)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, count_backlog, page);
}

int jobq__mysql_queues(void *handle, jobq_batch *out)
{
    for (jobq_slice previous = {"", 0};; previous = out->last->queue) {
        const size_t count = out->count;
        const int rc = jobq__mysql_run_query_operation(
            handle, count < QUEUES_FETCHED_SINGLY ? SQL_NEXT_QUEUE : SQL_NEXT_QUEUES,
            ARGS(bytes_arg(previous)), jobq__sql_read_queue_names, out);

        if (rc < 0 || out->count == count)
            return rc;
    }
}

int jobq__mysql_deferred_queues(void *handle, jobq_batch *out)
{
    return jobq__mysql_run_query_operation(handle, SQL_DEFERRED_QUEUES, NULL,
                                           jobq__sql_read_queue_names, out);
}
