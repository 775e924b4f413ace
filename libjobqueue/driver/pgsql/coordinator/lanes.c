/* SPDX-License-Identifier: MIT
 *
 * Reads the first jobs of some lanes.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/coordinator.sql.inc"

int jobq__pgsql_peek(void *store, jobq_peek *peek)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(&args, peek->queue);
    jobq__pgsql_add_array(&args, PG_BYTEA, peek->range_count);
    for (size_t i = 0; i < peek->range_count; i++)
        jobq__pgsql_append_slice(&args, peek->ranges[i].lane);
    jobq__pgsql_add_array(&args, PG_INT8, peek->range_count);
    for (size_t i = 0; i < peek->range_count; i++)
        jobq__pgsql_append_int(&args, (int64_t)peek->ranges[i].limit);
    /* Used only by a range without a lane, which is then the only range. */
    jobq__pgsql_add_int(&args, peek->ranges[0].below_priority);
    jobq__pgsql_add_bool(&args, peek->with_bodies);
    rc = jobq__pgsql_call(store, SQL_PEEK, &args, PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_peeked_jobs(&rows.base, peek));
}
