/* SPDX-License-Identifier: MIT
 *
 * Counts jobs and lists queue names.
 */
#include "driver/sqlite/sql/queries/admin/stats.sql.inc"
#include "driver/sqlite/sqlite.h"

/* An unknown queue gets the id 0, which matches no job. */
int jobq__sqlite_counts(void *store, jobq_slice queue, jobq_counts *counts_out)
{
    int64_t queue_id;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_queue_id(store, queue, /* create */ false, &queue_id);
    if (rc == 0) {
        sqlite_rows rows = jobq__sqlite_query(
            store, SQL_COUNT_JOBS,
            ARGS(BOOT_AND_UPTIME(store), INTEGER(jobq__sqlite_clock_ms(store)), INTEGER(queue_id)));

        rc = jobq__sqlite_end_query(&rows, jobq__sql_read_counts(&rows.base, counts_out));
    }
    return jobq__sqlite_leave(store, rc);
}

int jobq__sqlite_count_backlog(void *store, jobq_backlog_page *page)
{
    static const char *const queries[JOBQ_BACKLOG_PARTS] = {
        [JOBQ_BACKLOG_READY] = SQL_COUNT_READY_PAGE,
        [JOBQ_BACKLOG_DELAYED] = SQL_COUNT_DELAYED_PAGE,
        [JOBQ_BACKLOG_BLOCKED] = SQL_COUNT_BLOCKED_PAGE,
        [JOBQ_BACKLOG_OTHER] = SQL_COUNT_OTHER_PAGE};
    int64_t queue_id;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_queue_id(store, page->queue, /* create */ false, &queue_id);
    if (rc == 0) {
        sqlite_rows rows =
            jobq__sqlite_query(store, queries[page->part],
                               ARGS(INTEGER(queue_id), INTEGER(page->limit), INTEGER(page->time),
                                    INTEGER(page->seq), INTEGER(page->rank), STRING(page->lane)));

        rc = jobq__sqlite_end_query(&rows, jobq__sql_read_backlog_page(&rows.base, page));
    }
    return jobq__sqlite_leave(store, rc);
}

static int list_queues(sqlite_store *store, const char *sql, jobq_batch *out)
{
    sqlite_rows rows;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rows = jobq__sqlite_query(store, sql, NO_ARGS);
    rc = jobq__sqlite_end_query(&rows, jobq__sql_read_queue_names(&rows.base, out));
    return jobq__sqlite_leave(store, rc);
}

int jobq__sqlite_queues(void *store, jobq_batch *out)
{
    return list_queues(store, SQL_LIST_QUEUES, out);
}

int jobq__sqlite_deferred_queues(void *store, jobq_batch *out)
{
    return list_queues(store, SQL_DEFERRED_QUEUES, out);
}
