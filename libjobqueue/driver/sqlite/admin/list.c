/* SPDX-License-Identifier: MIT
 *
 * Finds jobs by id, and lists jobs by state. All listing queries take the same parameters.
 */
#include "driver/sqlite/sql/queries/admin/find.sql.inc"
#include "driver/sqlite/sql/queries/admin/list.sql.inc"
#include "driver/sqlite/sqlite.h"

int jobq__sqlite_find(void *store, jobq_find_params *params)
{
    const bool keys_only = false;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < params->count && rc == 0; i++) {
        sqlite_rows rows = jobq__sqlite_query(
            store, SQL_FIND_JOB,
            ARGS(BOOT_AND_UPTIME(store), INTEGER(jobq__sqlite_clock_ms(store)), INTEGER(keys_only),
                 INTEGER(params->omits_large), STRING(params->ids[i]), STRING(params->queue)));

        rc = jobq__sqlite_end_query(
            &rows, jobq__sql_read_jobs(&rows.base, /* extra_columns */ 0, params->out));
    }
    return jobq__sqlite_leave(store, rc);
}

static const char *list_query(const jobq_list_params *params)
{
    static const char *const by_state[] = {[JOBQ_READY] = SQL_LIST_READY,
                                           [JOBQ_DELAYED] = SQL_LIST_DELAYED,
                                           [JOBQ_RESERVED] = SQL_LIST_RESERVED,
                                           [JOBQ_DONE] = SQL_LIST_DONE,
                                           [JOBQ_BLOCKED] = SQL_LIST_BLOCKED};

    if (params->retrying)
        return SQL_LIST_RETRYING;
    if (params->state != JOBQ_DEAD)
        return by_state[params->state];
    return params->queue.p ? SQL_LIST_DEAD : SQL_LIST_DEAD_IN_ALL_QUEUES;
}

static int list_jobs(sqlite_store *store, jobq_list_params *params)
{
    jobq__sql_sort_key after;
    sqlite_rows rows;
    int64_t queue = 0;
    int rc = jobq__sql_begin_page(params, &after);

    if (rc == 0 && params->queue.p)
        rc = jobq__sqlite_queue_id(store, params->queue, /* create */ false, &queue);
    if (rc < 0 || (params->queue.p && queue == 0))
        return rc;

    rows = jobq__sqlite_query(
        store, list_query(params),
        ARGS(BOOT_AND_UPTIME(store), INTEGER(jobq__sqlite_clock_ms(store)),
             INTEGER(params->keys_only), INTEGER(params->omits_large), INTEGER(queue),
             INTEGER((int64_t)params->limit + 1 /* reveals a next page */), INTEGER(after.rank),
             INTEGER(after.time), INTEGER(after.seq), INTEGER(params->reason),
             INTEGER(params->older_than_ms), STRING(params->group), STRING(after.lane)));
    return jobq__sqlite_end_query(&rows, jobq__sql_read_page(&rows.base, params));
}

int jobq__sqlite_list(void *store, jobq_list_params *params)
{
    const int rc = jobq__sqlite_enter(store);

    return rc < 0 ? rc : jobq__sqlite_leave(store, list_jobs(store, params));
}
