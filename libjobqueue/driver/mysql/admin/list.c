/* SPDX-License-Identifier: MIT
 *
 * Finds and lists jobs without reserving them.
 *
 * The query for a page of a listing has two parts. A subquery, such as SQL_READY_KEYS, finds the
 * primary keys of the page's jobs. The SELECT around it reads those jobs in one of three forms.
 * Prepared statements are cached by the address of their SQL, so every combination is a constant in
 * page_queries.
 */
#include <jobqueue/inspect.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/find.sql.inc"
#include "driver/mysql/sql/queries/admin/list.sql.inc"

/* How much of each job is read. */
enum {
    WHOLE_JOBS,
    WITHOUT_PAYLOAD, /* no payload, error, history or result */
    WITHOUT_LARGE,   /* no body or result that is large */
    LISTING_FORMS
};

#define PAGE_QUERY(select, keys, order) select " FROM (" keys ") page " SQL_PAGE_JOIN " " order
#define PAGE_QUERIES(keys, order)                                                 \
    [WHOLE_JOBS] = PAGE_QUERY(SQL_PAGE_SELECT, keys, order),                      \
    [WITHOUT_PAYLOAD] = PAGE_QUERY(SQL_PAGE_SELECT_WITHOUT_PAYLOAD, keys, order), \
    [WITHOUT_LARGE] = PAGE_QUERY(SQL_PAGE_SELECT_WITHOUT_LARGE, keys, order)

/* page_queries is indexed by job state. These further listings are numbered after the states. */
enum { DEAD_IN_ALL_QUEUES = JOBQ_STATES, BLOCKED_IN_GROUP, RETRYING };

static const char *const page_queries[][LISTING_FORMS] = {
    [JOBQ_READY] = {PAGE_QUERIES(SQL_READY_KEYS, SQL_PAGE_ORDER)},
    [JOBQ_DELAYED] = {PAGE_QUERIES(SQL_DELAYED_KEYS, SQL_PAGE_ORDER)},
    [JOBQ_RESERVED] = {PAGE_QUERIES(SQL_RESERVED_KEYS, SQL_PAGE_ORDER)},
    [JOBQ_DONE] = {PAGE_QUERIES(SQL_DONE_KEYS, SQL_PAGE_ORDER)},
    [JOBQ_DEAD] = {PAGE_QUERIES(SQL_DEAD_KEYS, SQL_PAGE_ORDER)},
    [JOBQ_BLOCKED] = {PAGE_QUERIES(SQL_BLOCKED_KEYS, SQL_PAGE_ORDER_BY_GROUP)},
    [BLOCKED_IN_GROUP] = {PAGE_QUERIES(SQL_BLOCKED_KEYS_IN_GROUP, SQL_PAGE_ORDER_BY_GROUP)},
    [RETRYING] = {PAGE_QUERIES(SQL_RETRYING_KEYS, SQL_PAGE_ORDER)},
    [DEAD_IN_ALL_QUEUES] = {PAGE_QUERIES(SQL_DEAD_KEYS_IN_ALL_QUEUES, SQL_PAGE_ORDER)},
};

static int find(mysql_store *store, void *context)
{
    const jobq_find_params *params = context;
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(
        store, params->omits_large ? SQL_JOBS_FIND_WITHOUT_LARGE : SQL_JOBS_FIND,
        ARGS(int_arg(store->estimated_start_ms), bytes_list_arg(params->ids, params->count),
             bytes_arg(params->queue)),
        &rows);

    return rc ? rc : jobq__sql_read_jobs(rows, /* extra_columns */ 0, params->out);
}

int jobq__mysql_find(void *handle, jobq_find_params *params)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, find, params);
}

static int choose_listing(const jobq_list_params *params)
{
    if (params->retrying)
        return RETRYING;
    if (params->state == JOBQ_DEAD && !params->queue.p)
        return DEAD_IN_ALL_QUEUES;
    return params->state == JOBQ_BLOCKED && params->group.p ? BLOCKED_IN_GROUP : params->state;
}

static int choose_form(const jobq_list_params *params)
{
    if (params->keys_only)
        return WITHOUT_PAYLOAD;
    return params->omits_large ? WITHOUT_LARGE : WHOLE_JOBS;
}

static int list(mysql_store *store, void *context)
{
    jobq_list_params *params = context;
    const int listing = choose_listing(params);
    const int form = choose_form(params);
    jobq__sql_sort_key after;
    jobq__sql_rows *rows;
    int rc = jobq__sql_begin_page(params, &after);
    const mysql_arg *args =
        ARGS(int_arg(store->estimated_start_ms), bytes_arg(params->queue),
             int_arg((int64_t)params->limit + 1 /* reveals a next page */), int_arg(after.rank),
             int_arg(after.time), int_arg(after.seq), int_arg(params->reason),
             int_arg(jobq__max(params->older_than_ms, 0)), bytes_arg(after.lane),
             bytes_arg(params->group));

    rc = rc ? rc : jobq__mysql_select(store, page_queries[listing][form], args, &rows);
    return rc ? rc : jobq__sql_read_page(rows, params);
}

int jobq__mysql_list(void *handle, jobq_list_params *params)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, list, params);
}
