/* SPDX-License-Identifier: MIT
 *
 * Job counts, queue names and the server's clock.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"
#include "driver/pgsql/sql/queries/reads.sql.inc"

int jobq__pgsql_counts(void *store, jobq_slice queue, jobq_counts *counts_out)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(&args, queue);
    rc = jobq__pgsql_read(store, SQL_READ_COUNTS, SQL_COUNT_JOBS, &args, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_counts(&rows.base, counts_out));
}

int jobq__pgsql_count_backlog(void *store, jobq_backlog_page *page)
{
    static const char *const parts[JOBQ_BACKLOG_PARTS] = {"ready", "delayed", "blocked", "other"};
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(&args, page->queue);
    jobq__pgsql_add_text(&args, jobq__slice_text(parts[page->part]));
    jobq__pgsql_add_int(&args, page->limit);
    jobq__pgsql_add_bytes(&args, page->lane);
    jobq__pgsql_add_int(&args, page->rank);
    jobq__pgsql_add_int(&args, page->time);
    jobq__pgsql_add_int(&args, page->seq);
    rc = jobq__pgsql_call(store, SQL_COUNT_BACKLOG, &args, PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_backlog_page(&rows.base, page));
}

int jobq__pgsql_queues(void *store, jobq_batch *out)
{
    pgsql_rows rows;
    const int rc = jobq__pgsql_call(store, SQL_LIST_QUEUES, NULL, PG_SAFE_TO_RETRY, &rows);

    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_queue_names(&rows.base, out));
}

int jobq__pgsql_deferred_queues(void *store, jobq_batch *out)
{
    pgsql_rows rows;
    const int rc =
        jobq__pgsql_read(store, SQL_READ_DEFERRED_QUEUES, SQL_DEFERRED_QUEUES, NULL, &rows);

    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_queue_names(&rows.base, out));
}

int jobq__pgsql_now(void *store, int64_t *now_ms_out)
{
    return jobq__pgsql_call_integers(store, SQL_NOW, NULL, PG_SAFE_TO_RETRY, now_ms_out, 1);
}
