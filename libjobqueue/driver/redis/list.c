/* SPDX-License-Identifier: MIT
 *
 * Lists the jobs in one state, without reserving them. A cursor is the position of the last job
 * returned.
 *
 * A page is the reply of one script call. Most listings need one page, but dead jobs are special:
 *
 * - They can be listed across queues. One round trip then returns several pages (on a Cluster, one
 *   per queue), which are merged newest first.
 * - They can be filtered, and a script examines only a limited number of them. If it stops early,
 *   its page ends with a cursor in place of a job, and another round trip continues from there.
 */
#include <string.h>

#include "driver/redis/job_info.h"
#include "driver/redis/redis.h"
#include "util/error.h"

/* Checks the syntax of a cursor: "number.number.string", or "number.string" for dead jobs. */
static bool is_cursor(jobq_slice string, uint8_t job_state)
{
    const int number_count = job_state == JOBQ_DEAD ? 1 : 2;
    const char *p = string.p, *end = p + string.n;

    for (int i = 0; i < number_count; i++) {
        const char *start = p;

        while (p < end && *p >= '0' && *p <= '9')
            p++;
        if (p == start || p == end || *p++ != '.')
            return false;
    }
    return p < end;
}

typedef struct {
    jobq_list_params *params;
    size_t returned;
    jobq_slice after;        /* cursor to continue from */
    const rds_reply **pages; /* replies of the current round trip */
    size_t *positions;       /* index of the next item in each page */
    size_t page_count, page_size;
    bool more;          /* a job beyond the requested limit was seen */
    bool scan_complete; /* false if a script stopped at its scan limit */
} list_state;

/* Adds the three arguments that list.lua and list_dead.lua share. */
static void add_page_args(rds_conn *conn, const list_state *state)
{
    int form = RDS_FORM_WHOLE;

    if (state->params->keys_only)
        form = RDS_FORM_KEYS_ONLY;
    else if (state->params->omits_large)
        form = RDS_FORM_WITHOUT_LARGE;
    jobq__redis_add_int(conn, (int64_t)state->page_size);
    jobq__redis_add_int(conn, form);
    jobq__redis_add_slice(conn, state->after);
}

static void add_page_script(const rds_visit *visit)
{
    const list_state *state = visit->context;
    const jobq_list_params *params = state->params;
    rds_conn *conn = &visit->store->conn;

    if (params->state == JOBQ_DEAD) {
        jobq__redis_begin_visit_script(visit, RDS_SCRIPT_LIST_DEAD, /* argc */ 5 + visit->count);
        jobq__redis_add_int(conn, params->reason);
        jobq__redis_add_int(conn, params->older_than_ms > 0 ? params->older_than_ms : 0);
        add_page_args(conn, state);
        for (size_t i = 0; i < visit->count; i++)
            jobq__redis_add_slice(conn, visit->queues[i]);
    } else {
        jobq__redis_begin_visit_script(visit, RDS_SCRIPT_LIST, /* argc */ 6);
        jobq__redis_add_slice(conn, visit->queues[0]);
        jobq__redis_add_int(conn, params->retrying ? RDS_LIST_RETRYING : params->state);
        add_page_args(conn, state);
        jobq__redis_add_slice(conn, params->group);
    }
}

static int collect_page(const rds_visit *visit, const rds_reply *reply)
{
    list_state *state = visit->context;

    state->positions[state->page_count] = 0;
    state->pages[state->page_count++] = reply;
    return 0;
}

/* A job in a page is an array that starts with its cursor. A bare cursor marks where the script
 * stopped early. */
static bool is_end_of_scan(const rds_reply *item)
{
    return item->type == RDS_STRING;
}

/* Returns the cursor of the page's next job, or the position at which the script stopped scanning.
 * Returns a NULL slice at the end of the page. */
static jobq_slice next_cursor(const list_state *state, size_t page)
{
    const rds_reply *item;
    rds_iter iter;

    if (state->positions[page] >= state->pages[page]->count)
        return (jobq_slice){0};
    item = state->pages[page]->item[state->positions[page]];
    iter = (rds_iter){item, 0};
    return is_end_of_scan(item) ? jobq__slice(item->p, item->n) : jobq__redis_next_string(&iter);
}

/* Orders "time.id" cursors by descending time, then by descending id. A time with more digits is
 * later, and times of equal length can be compared as text. */
static bool sorts_before(jobq_slice a, jobq_slice b)
{
    const char *dot_a = memchr(a.p, '.', a.n), *dot_b = memchr(b.p, '.', b.n);
    size_t digits_a = dot_a ? (size_t)(dot_a - (const char *)a.p) : a.n;
    size_t digits_b = dot_b ? (size_t)(dot_b - (const char *)b.p) : b.n;

    if (digits_a != digits_b)
        return digits_a > digits_b;
    return jobq__slice_compare(a, b) > 0;
}

/* Returns the page whose next job sorts first, or -1 if all are consumed. */
static int page_with_next_job(const list_state *state)
{
    jobq_slice best_cursor = {0};
    int best = -1;

    for (size_t i = 0; i < state->page_count; i++) {
        jobq_slice cursor = next_cursor(state, i);

        if (cursor.p && (best < 0 || sorts_before(cursor, best_cursor))) {
            best = (int)i;
            best_cursor = cursor;
        }
    }
    return best;
}

/* Adds a job to the result, and copies its cursor: to state->after for the next round trip, and to
 * params->last and the job's record for the caller. */
static int output_job(rds_store *store, list_state *state, const rds_reply *info)
{
    jobq_list_params *params = state->params;
    jobq_slice cursor = {0};
    int rc = jobq__redis_read_job_info(info, params->keys_only, params->out, &cursor);

    rc = rc ? rc : jobq__redis_copy_slice(&store->arena, cursor, &state->after);
    if (rc < 0)
        return rc;

    params->last = jobq_batch_copy(params->out, cursor.p, cursor.n);
    params->out->last->cursor = params->last;
    state->returned++;
    return params->last.p ? 0 : jobq__error_nomem();
}

static int merge_pages(rds_store *store, list_state *state)
{
    state->scan_complete = true;
    for (int page = page_with_next_job(state); page >= 0; page = page_with_next_job(state)) {
        const rds_reply *item = state->pages[page]->item[state->positions[page]++];
        int rc;

        /* The jobs that this script did not examine may be newer than the rest of the other pages.
         * All queues are therefore read again from here. */
        if (is_end_of_scan(item)) {
            state->scan_complete = false;
            return jobq__redis_copy_slice(&store->arena, jobq__slice(item->p, item->n),
                                          &state->after);
        }
        if (state->returned == state->params->limit) {
            state->more = true;
            return 0;
        }
        rc = output_job(store, state, item);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int list(rds_store *store, jobq_list_params *params, const rds_names *queues)
{
    static const rds_visitor visitor = {.add_script = add_page_script,
                                        .read = collect_page,
                                        .multi_queue = true,
                                        .idempotency = RDS_IDEMPOTENT};
    list_state state = {.params = params, .after = params->after};
    int rc = 0;

    state.pages = RDS_NEW_ARRAY(store, rds_reply *, queues->count);
    state.positions = RDS_NEW_ARRAY(store, size_t, queues->count);
    if (!state.pages || !state.positions)
        return jobq__error_nomem();

    while (rc == 0 && !state.scan_complete && !state.more) {
        state.page_count = 0;
        /* One extra job shows whether the listing continues beyond the limit. */
        state.page_size = params->limit - state.returned + 1;
        rc = jobq__redis_visit_queues(store, &visitor, queues, &state);
        rc = rc ? rc : merge_pages(store, &state);
    }
    if (rc == 0 && state.more)
        params->next = params->last;
    return rc;
}

int jobq__redis_list(void *store, jobq_list_params *params)
{
    rds_names queues = {&params->queue, 1};
    int rc;

    params->next = params->last = jobq__slice(NULL, 0);
    if (params->after.p && !is_cursor(params->after, params->state))
        return jobq__error_invalid_cursor();
    rc = jobq__redis_begin_operation(store);
    if (rc == 0 && !params->queue.p)
        rc = jobq__redis_read_queue_set(store, ":queues", &queues);
    return rc ? rc : list(store, params, &queues);
}
