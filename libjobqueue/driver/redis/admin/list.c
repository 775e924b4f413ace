/* SPDX-License-Identifier: MIT
 *
 * Finds jobs by id, and lists those in one state. A cursor is the position of the last job.
 *
 * A page is the reply of one script call. Most listings need one page, but dead jobs are special:
 *
 * - They can be listed across queues. One round trip then returns several pages (on a Cluster, one
 *   per queue), which are merged newest first.
 * - They can be filtered, and a script examines only a limited number of them. If it stops early,
 *   its page ends with a cursor in place of a job, and another round trip continues from there.
 */
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

/* ---- decoding a job's description ------------------------------------------------------------ */

static bool copy_details(const rds_details *details, jobq_batch *out, jobq_record *record)
{
    const size_t count = details->history_count;

    if (count > 0) {
        record->history = jobq_batch_alloc(out, count * sizeof(jobq_slice));
        if (!record->history)
            return false;
    }
    for (size_t i = 0; i < count; i++)
        if (!jobq__batch_copy_slice(out, &record->history[i], details->history[i]))
            return false;
    record->history_count = count;
    return jobq__batch_copy_slice(out, &record->error, details->error);
}

static int read_details(jobq_slice compressed, jobq_slice later_history, jobq_batch *out,
                        jobq_record *record)
{
    jobq__buf buffer = {0};
    rds_details details;
    const bool ok = jobq__redis_read_details(compressed, later_history, &buffer, &details) == 0 &&
                    copy_details(&details, out, record);

    jobq__buf_free(&buffer);
    return ok ? 0 : jobq__error_nomem();
}

/* Copies a value that may be absent. The scripts send "" for an absent value, and otherwise "="
 * followed by the value. */
static int read_optional_string(jobq_slice string, jobq_batch *out, jobq_slice *to)
{
    if (string.n == 0)
        return 0;
    *to = jobq_batch_copy(out, (const char *)string.p + 1, string.n - 1);
    return to->p ? 0 : jobq__error_nomem();
}

/* The values of a job's description that must still be copied or decoded. */
typedef struct {
    rds_stored_job stored;
    jobq_slice cursor, id, queue, history;
    jobq_slice worker; /* empty unless the job is reserved */
    int64_t lease_expires_at;
    /* These are in the form that read_optional_string() decodes. */
    jobq_slice compressed_error, result;
    /* Describes the job's attachments:
     *
     *   ""      it has none
     *   "="     it has some
     *   "=KEY"  it has some, and waits for the one with this key */
    jobq_slice awaited;
} job_info;

/* One number of the description has a meaning that depends on the job's state. */
static void set_state_value(jobq_record *record, int64_t value)
{
    if (record->state == JOBQ_DEAD)
        record->died_at_ms = value;
    else if (record->state == JOBQ_BLOCKED)
        record->goes_first = value != 0;
}

/* Splits a job's description. Plain numbers go directly into `record`, and the rest is returned. */
static job_info parse_job_info(const rds_reply *reply, jobq_record *record)
{
    rds_iter iter = {reply, 0};
    job_info info = {0};

    info.cursor = jobq__redis_next_string(&iter);
    record->state = (uint8_t)jobq__redis_next_int(&iter);
    info.queue = jobq__redis_next_string(&iter);
    info.id = jobq__redis_next_string(&iter);
    info.stored.stream = (uint8_t)jobq__redis_next_int(&iter);
    info.stored.entry_id = jobq__redis_next_string(&iter);
    info.stored.deliveries = jobq__redis_next_int(&iter);
    info.worker = jobq__redis_next_string(&iter);
    info.lease_expires_at = jobq__redis_next_int(&iter);
    info.stored.meta = jobq__redis_next_string(&iter);
    record->reason = (uint8_t)jobq__redis_next_int(&iter);
    set_state_value(record, jobq__redis_next_int(&iter));
    info.stored.job = jobq__redis_next_string(&iter);
    info.stored.rescue_counters = jobq__redis_next_string(&iter);
    info.compressed_error = jobq__redis_next_string(&iter);
    info.history = jobq__redis_next_string(&iter);
    info.stored.cancel_request = jobq__redis_next_string(&iter);
    record->keep_until_ms = jobq__redis_next_int(&iter);
    info.result = jobq__redis_next_string(&iter);
    record->unique_role = (uint8_t)jobq__redis_next_int(&iter);
    info.awaited = jobq__redis_next_string(&iter);
    record->omitted_bytes = (uint32_t)jobq__redis_next_int(&iter);
    info.stored.has_attachments = info.awaited.n > 0;
    return info;
}

/* Adds the job that `reply` describes to `out`, and points *cursor to its paging cursor. With
 * `keys_only`, the reply has no payload, error or history. */
static int read_job_info(const rds_reply *reply, bool keys_only, jobq_batch *out,
                         jobq_slice *cursor)
{
    jobq_record *record = jobq_batch_add(out);
    jobq_slice compressed_error = {0};
    job_info info;
    uint8_t unused_flags;
    int rc;

    if (!record)
        return jobq__error_nomem();

    info = parse_job_info(reply, record);
    *cursor = info.cursor;
    record->id = jobq_batch_copy(out, info.id.p, info.id.n);
    record->queue = jobq_batch_copy(out, info.queue.p, info.queue.n);
    if (!record->id.p || !record->queue.p)
        return jobq__error_nomem();

    rc = jobq__redis_read_job(&info.stored, keys_only, out, record, &unused_flags);
    if (rc == 0 && info.worker.n) {
        record->reserved_until_ms = info.lease_expires_at;
        record->reserved_by = jobq_batch_copy(out, info.worker.p, info.worker.n);
        rc = record->reserved_by.p ? 0 : jobq__error_nomem();
    }
    if (rc == 0 && info.awaited.n > strlen("="))
        rc = read_optional_string(info.awaited, out, &record->awaited);
    rc = rc ? rc : read_optional_string(info.result, out, &record->stored_result);
    rc = rc ? rc : read_optional_string(info.compressed_error, out, &compressed_error);
    return rc ? rc : read_details(compressed_error, info.history, out, record);
}

/* ---- finding --------------------------------------------------------------------------------- */

static void add_find_script(rds_store *store, const jobq_find_params *params, jobq_slice queue,
                            jobq_slice id)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_FIND, &queue, 1, /* argc */ 4);
    jobq__redis_add_slice(&store->conn, queue);
    jobq__redis_add_slice(&store->conn, id);
    jobq__redis_add_int(&store->conn,
                        params->omits_large ? RDS_FORM_WITHOUT_LARGE : RDS_FORM_WHOLE);
    /* This lets the script follow a job that has just been moved to another queue. */
    jobq__redis_add_int(&store->conn, /* searches other queues */ !params->queue.p);
}

/* `id_index` says which id each reply is for, or is NULL if each id has one reply. The replies for
 * an id are adjacent, and several of them can have the job. */
static int read_jobs(rds_store *store, const size_t *id_index, jobq_batch *out)
{
    const size_t scripts = store->conn.commands;
    size_t last_found = SIZE_MAX;
    rds_reply **replies;
    int rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);

    for (size_t i = 0; i < scripts && rc == 0; i++) {
        const size_t position = id_index ? id_index[i] : i;
        jobq_slice cursor;

        if (replies[i]->count == 0 || position == last_found)
            continue;
        last_found = position;
        rc = read_job_info(replies[i]->item[0], /* keys_only */ false, out, &cursor);
    }
    return rc;
}

int jobq__redis_find(void *store, jobq_find_params *params)
{
    rds_routes routes = {0};
    int rc = jobq__redis_begin_operation(store);

    if (params->queue.p) {
        for (size_t i = 0; i < params->count && rc == 0; i++)
            add_find_script(store, params, params->queue, params->ids[i]);
    } else {
        rc = rc ? rc : jobq__redis_find_queues(store, params->ids, params->count, &routes);
        for (size_t i = 0; i < routes.queues.count && rc == 0; i++)
            add_find_script(store, params, routes.queues.names[i], params->ids[routes.id_index[i]]);
    }
    return rc ? rc : read_jobs(store, routes.id_index, params->out);
}

/* ---- listing --------------------------------------------------------------------------------- */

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
    int rc = read_job_info(info, params->keys_only, params->out, &cursor);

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
