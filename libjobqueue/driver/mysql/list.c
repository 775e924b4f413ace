/* SPDX-License-Identifier: MIT
 *
 * Finds and lists jobs without reserving them.
 *
 * The query of a listing combines a SELECT clause for the form, that is, how much of each job is
 * read, with a subquery for the keys of the jobs to list (sql/queries/list_page.sql). Prepared
 * statements are cached by the address of their SQL, so every combination is a constant in
 * page_queries.
 */
#include <jobqueue/inspect.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/find.sql.inc"
#include "driver/mysql/sql/queries/list.sql.inc"
#include "driver/mysql/sql/queries/list_blocked.sql.inc"
#include "driver/mysql/sql/queries/list_dead.sql.inc"
#include "driver/mysql/sql/queries/list_page.sql.inc"

/* The forms. KEYS_ONLY omits the payload, error, history and result. WITHOUT_LARGE omits only a
 * large body or result. */
enum { WHOLE_JOBS, KEYS_ONLY, WITHOUT_LARGE, LISTING_FORMS };
#define PAGE_QUERY(select, keys, order) select " FROM (" keys ") page " SQL_PAGE_JOIN " " order
#define PAGE_QUERIES(keys, order)                                 \
    PAGE_QUERY(SQL_PAGE_SELECT, keys, order),                     \
        PAGE_QUERY(SQL_PAGE_SELECT_WITHOUT_PAYLOAD, keys, order), \
        PAGE_QUERY(SQL_PAGE_SELECT_WITHOUT_LARGE, keys, order)

/* page_queries is indexed by job state. These further listings are numbered after the states. A
 * blocked job is one that waits for a concurrency or rate limit. */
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

typedef struct {
    jobq_slice id, queue; /* an absent queue matches any queue */
    bool omits_large;
    jobq_batch *out;
} find_call;

static int find(mysql_store *store, void *context)
{
    const find_call *call = context;
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(
        store, call->omits_large ? SQL_JOB_FIND_WITHOUT_LARGE : SQL_JOB_FIND,
        ARGS(int_arg(store->server_start_ms), bytes_arg(call->id), bytes_arg(call->queue)), &rows);

    return rc ? rc : jobq__sql_read_job(rows, call->id, call->out);
}

int jobq__mysql_find(void *handle, jobq_slice queue, jobq_slice id, bool omits_large,
                     jobq_batch *out)
{
    return jobq__mysql_run_operation(handle, MYSQL_NEEDS_SERVER_START, find,
                                     &(find_call){id, queue, omits_large, out});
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
        return KEYS_ONLY;
    return params->omits_large ? WITHOUT_LARGE : WHOLE_JOBS;
}

/* Reads one page. `after` is the sort key of the previous page's last job. All listings get the
 * same arguments, and each uses those that it needs. */
static int list(mysql_store *store, void *context)
{
    jobq_list_params *params = context;
    const int listing = choose_listing(params);
    const int form = choose_form(params);
    jobq__sql_sort_key after;
    jobq__sql_rows *rows;
    int rc = jobq__sql_begin_page(params, &after);
    const mysql_arg *args =
        ARGS(int_arg(store->server_start_ms), bytes_arg(params->queue),
             int_arg((int64_t)params->limit + 1 /* reveals a next page */), int_arg(after.rank),
             int_arg(after.time), int_arg(after.seq), int_arg(params->reason),
             int_arg(params->older_than_ms > 0 ? params->older_than_ms : 0), bytes_arg(after.lane),
             bytes_arg(params->group));

    rc = rc ? rc : jobq__mysql_select(store, page_queries[listing][form], args, &rows);
    return rc ? rc : jobq__sql_read_page(rows, params);
}

int jobq__mysql_list(void *handle, jobq_list_params *params)
{
    return jobq__mysql_run_operation(handle, MYSQL_NEEDS_SERVER_START, list, params);
}
