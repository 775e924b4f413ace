/* SPDX-License-Identifier: MIT
 *
 * The blocked jobs of a group run in the order of available_at. If job A is blocked at 10:05, and
 * the server's clock is then set back to 10:00, a new job B would overtake A. B therefore gets its
 * group's latest time, here 10:05, before its transaction commits.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/blocked_order.sql.inc"

int jobq__mysql_move_behind_groups(mysql_store *store, const jobq_slice *ids, size_t id_count)
{
    enum { SEQ, LATEST };
    int64_t seqs[MYSQL_MAX_BATCH], times[MYSQL_MAX_BATCH];
    size_t count = 0;
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, SQL_OVERTAKING_JOBS_GET, ARGS(bytes_list_arg(ids, id_count)),
                                &rows);

    for (; rc == 0 && count < id_count && rows->next(rows); count++) {
        seqs[count] = rows->integer(rows, SEQ);
        times[count] = rows->integer(rows, LATEST);
    }

    /* Consecutive jobs that get the same time share one statement. */
    for (size_t first = 0, end = 0; first < count && rc == 0; first = end) {
        while (end < count && times[end] == times[first])
            end++;
        rc = jobq__mysql_run(store, SQL_AVAILABLE_AT_SET,
                             ARGS(int_list_arg(seqs + first, end - first), int_arg(times[first])));
    }
    return rc;
}
