/* SPDX-License-Identifier: MIT
 *
 * Finds which of a worker's many queues have work, with one query.
 */
#include "driver/common/watch.h"
#include "driver/sqlite/sql/queries/jobs/watch.sql.inc"
#include "driver/sqlite/sqlite.h"

int jobq__sqlite_find_work(sqlite_store *store, jobq_watch *watch)
{
    sqlite_rows rows = jobq__sqlite_query(
        store, SQL_FIND_WORK,
        ARGS(INTEGER(jobq__sqlite_clock_ms(store)), INTEGER(JOBQ__WATCH_AHEAD_MS)));

    return jobq__sqlite_end_query(&rows, jobq__sql_read_work(&rows.base, watch));
}

int jobq__sqlite_watch(void *store, jobq_watch *watch)
{
    const int rc = jobq__sqlite_enter(store);

    return rc ? rc : jobq__sqlite_leave(store, jobq__sqlite_find_work(store, watch));
}
