/* SPDX-License-Identifier: MIT
 *
 * Moves jobs to another queue.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

static void add_int_array(pgsql_params *args, const int64_t *values, size_t count)
{
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, values[i]);
}

int jobq__pgsql_change_queue(void *store, jobq_queue_change *change)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(&args, change->source);
    jobq__pgsql_add_text(&args, change->target);
    jobq__pgsql_add_bool(&args, change->dead);
    jobq__pgsql_add_bool(&args, change->dry_run);
    jobq__pgsql_add_text_array(&args, change->ids, change->count);
    add_int_array(&args, change->fences, change->count);
    add_int_array(&args, change->available_at_ms, change->count);
    rc = jobq__pgsql_call(store, SQL_CHANGE_QUEUE, &args,
                          change->dry_run ? PG_SAFE_TO_RETRY : PG_REPORT_UNKNOWN, &rows);
    if (rc < 0)
        return rc;
    for (int i = 0; i < (int)change->count && i < PQntuples(rows.res); i++)
        change->results[i] = (int)jobq__pgsql_integer(rows.res, i, 0);
    return jobq__pgsql_free_rows(&rows, 0);
}
