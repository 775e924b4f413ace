/* SPDX-License-Identifier: MIT
 *
 * The operations on the activity log.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

enum { NUMBERS_PER_ENTRY = JOBQ_ACTIVITY_SUMS + 4 }; /* also the kind, time, weight and peak */

int jobq__pgsql_add_activity(void *store, const jobq_activity *entries, size_t count)
{
    pgsql_params args = {0};

    jobq__pgsql_add_array(&args, PG_TEXT, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(&args, entries[i].queue);
    jobq__pgsql_add_array(&args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(&args, entries[i].label);
    jobq__pgsql_add_array(&args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(&args, entries[i].data);

    /* The integers of all entries share one array. */
    jobq__pgsql_add_array(&args, PG_INT8, count * NUMBERS_PER_ENTRY);
    for (size_t i = 0; i < count; i++) {
        jobq__pgsql_append_int(&args, entries[i].kind);
        jobq__pgsql_append_int(&args, entries[i].at_ms);
        jobq__pgsql_append_int(&args, entries[i].weight);
        for (int k = 0; k < JOBQ_ACTIVITY_SUMS; k++)
            jobq__pgsql_append_int(&args, entries[i].sums[k]);
        jobq__pgsql_append_int(&args, entries[i].peak);
    }
    return jobq__pgsql_call_integers(store, SQL_ADD_ACTIVITY, &args, PG_REPORT_UNKNOWN, NULL, 0);
}

static void add_range(pgsql_params *args, const jobq_activity_range *range)
{
    jobq__pgsql_add_int(args, range->kind);
    jobq__pgsql_add_text(args, range->queue);
    jobq__pgsql_add_int(args, range->from_ms);
    jobq__pgsql_add_int(args, range->weight);
}

int jobq__pgsql_read_activity(void *store, jobq_activity_range *range)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    add_range(&args, range);
    jobq__pgsql_add_int(&args, range->before_ms);
    rc = jobq__pgsql_call(store, SQL_GET_ACTIVITY, &args, PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_activity(&rows.base, range));
}

int jobq__pgsql_trim_activity(void *store, const jobq_activity_range *range)
{
    pgsql_params args = {0};

    add_range(&args, range);
    jobq__pgsql_add_int(&args, JOBQ__EXPIRED_PER_TRIM);
    return jobq__pgsql_call_integers(store, SQL_TRIM_ACTIVITY, &args, PG_SAFE_TO_RETRY, NULL, 0);
}

int jobq__pgsql_pop_activity(void *store, jobq_activity_range *range)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_int(&args, range->kind);
    jobq__pgsql_add_text(&args, range->queue);
    jobq__pgsql_add_int(&args, range->weight);
    jobq__pgsql_add_int(&args, JOBQ__ENTRIES_PER_POP);
    rc = jobq__pgsql_call(store, SQL_POP_ACTIVITY, &args, PG_REPORT_UNKNOWN, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_activity(&rows.base, range));
}
