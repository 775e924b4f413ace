/* SPDX-License-Identifier: MIT
 *
 * Finds jobs by id, and lists jobs by state.
 */
#include <jobqueue/inspect.h>

#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"
#include "driver/pgsql/sql/queries/reads.sql.inc"

int jobq__pgsql_find(void *store, jobq_find_params *params)
{
    enum { SORT_KEY_COLUMNS = 3 }; /* job_info() also serves listings */
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text_array(&args, params->ids, params->count);
    jobq__pgsql_add_text(&args, params->queue);
    jobq__pgsql_add_bool(&args, params->omits_large);
    rc = jobq__pgsql_read(store, SQL_READ_JOBS, SQL_FIND_JOBS, &args, &rows);
    return rc ? rc
              : jobq__pgsql_free_rows(
                    &rows, jobq__sql_read_jobs(&rows.base, SORT_KEY_COLUMNS, params->out));
}

/* Blocked jobs need a query of their own, because they are sorted by lane first. */
int jobq__pgsql_list(void *store, jobq_list_params *params)
{
    const bool is_blocked = params->state == JOBQ_BLOCKED;
    pgsql_params args = {0};
    pgsql_rows rows;
    jobq__sql_sort_key after;
    int rc = jobq__sql_begin_page(params, &after);

    if (rc < 0)
        return rc;
    if (!is_blocked)
        jobq__pgsql_add_int(&args, params->retrying ? PG_LIST_RETRYING : params->state);
    jobq__pgsql_add_text(&args, params->queue);
    jobq__pgsql_add_int(&args, (int64_t)params->limit + 1 /* reveals a next page */);
    jobq__pgsql_add_int(&args, after.rank);
    jobq__pgsql_add_int(&args, after.time);
    jobq__pgsql_add_int(&args, after.seq);
    if (is_blocked) {
        jobq__pgsql_add_bytes(&args, after.lane);
        jobq__pgsql_add_bytes(&args, params->group);
    } else {
        jobq__pgsql_add_int(&args, params->reason);
        jobq__pgsql_add_int(&args, params->older_than_ms);
    }
    jobq__pgsql_add_bool(&args, params->keys_only);
    jobq__pgsql_add_bool(&args, params->omits_large);
    rc = jobq__pgsql_call(store, is_blocked ? SQL_LIST_BLOCKED : SQL_LIST_JOBS, &args,
                          PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_page(&rows.base, params));
}
