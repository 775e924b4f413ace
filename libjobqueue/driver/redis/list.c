/* SPDX-License-Identifier: MIT
 *
 * Finds and lists jobs without reserving them. scripts/includes/job_info.lua defines the reply
 * format. A cursor is the position of the last job returned.
 */
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

/* ---- decoding a job -------------------------------------------------------------------------- */

static uint32_t read_length(const unsigned char *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

/* Each entry is prefixed with its length. */
static int read_history(jobq_slice packed, jobq_batch *out, jobq_record *r)
{
    const unsigned char *p = packed.p;
    size_t left = packed.n;

    if (left < 4)
        return 0;
    r->history = jobq_batch_alloc(out, JOBQ__HISTORY_MAX * sizeof(jobq_slice));
    if (!r->history)
        return jobq__error_nomem();
    while (left >= 4 && r->history_count < JOBQ__HISTORY_MAX) {
        size_t n = read_length(p);

        if (n > left - 4)
            break;
        r->history[r->history_count] = jobq_batch_copy(out, p + 4, n);
        if (!r->history[r->history_count++].p)
            return jobq__error_nomem();
        p += 4 + n;
        left -= 4 + n;
    }
    return 0;
}

/* A one-byte prefix distinguishes an empty value from an absent one. */
static int read_optional_string(jobq_slice text, jobq_batch *out, jobq_slice *to)
{
    if (text.n == 0)
        return 0;
    *to = jobq_batch_copy(out, (const char *)text.p + 1, text.n - 1);
    return to->p ? 0 : jobq__error_nomem();
}

static int read_detail(rds_walk *walk, jobq_batch *out, jobq_record *r)
{
    int rc = read_optional_string(jobq__redis_next_string(walk), out, &r->error);

    return rc ? rc : read_history(jobq__redis_next_string(walk), out, r);
}

static int read_job_info(const rds_value *value, bool keys_only, jobq_batch *out,
                         jobq_slice *cursor)
{
    jobq_record *r = jobq_batch_add(out);
    rds_walk walk = {value, 0}, detail;
    rds_stored stored = {0};
    jobq_slice id, queue, worker, outcome;
    int64_t until;
    uint8_t flags;
    int rc;

    if (!r)
        return jobq__error_nomem();
    *cursor = jobq__redis_next_string(&walk);
    r->state = (uint8_t)jobq__redis_next_int(&walk);
    queue = jobq__redis_next_string(&walk);
    id = jobq__redis_next_string(&walk);
    stored.priority = (uint8_t)jobq__redis_next_int(&walk);
    stored.entry = jobq__redis_next_string(&walk);
    stored.count = jobq__redis_next_int(&walk);
    worker = jobq__redis_next_string(&walk);
    until = jobq__redis_next_int(&walk);
    stored.s = jobq__redis_next_string(&walk);
    r->reason = (uint8_t)jobq__redis_next_int(&walk);
    r->died_at_ms = jobq__redis_next_int(&walk);
    stored.j = jobq__redis_next_string(&walk);
    stored.mark = jobq__redis_next_string(&walk);
    detail = walk;
    walk.at += 2;
    stored.cancel_request = (uint8_t)jobq__redis_next_int(&walk);
    r->keep_until_ms = jobq__redis_next_int(&walk);
    outcome = jobq__redis_next_string(&walk);
    r->id = jobq_batch_copy(out, id.p, id.n);
    r->queue = jobq_batch_copy(out, queue.p, queue.n);
    rc = r->id.p && r->queue.p ? jobq__redis_read_job(&stored, keys_only, out, r, &flags)
                               : jobq__error_nomem();
    if (rc == 0 && worker.n) {
        r->reserved_until_ms = until;
        r->reserved_by = jobq_batch_copy(out, worker.p, worker.n);
        rc = r->reserved_by.p ? 0 : jobq__error_nomem();
    }
    if (r->state != RDS_DEAD)
        r->died_at_ms = 0; /* the stored field has other meanings in other states */
    rc = rc ? rc : read_optional_string(outcome, out, &r->stored_result);
    return rc ? rc : read_detail(&detail, out, r);
}

/* ---- find ------------------------------------------------------------------------------------ */

typedef struct {
    jobq_slice id;
    jobq_batch *out;
    bool found;
} search;

static void add_find_script(rds_store *store, const jobq_slice *queues, size_t n, void *context)
{
    const search *s = context;

    jobq__redis_begin_script(store, RDS_SCRIPT_FIND, queues, n, 2);
    jobq__redis_add_arg(&store->link, queues[0].p, queues[0].n);
    jobq__redis_add_arg(&store->link, s->id.p, s->id.n);
}

static int read_find(rds_store *store, const jobq_slice *queues, size_t n, const rds_value *reply,
                     void *context)
{
    search *s = context;
    jobq_slice cursor;

    (void)store;
    (void)queues;
    (void)n;
    if (reply->count == 0 || s->found)
        return 0;
    s->found = true;
    return read_job_info(reply->item[0], false, s->out, &cursor);
}

int jobq__redis_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out)
{
    static const rds_visitor visit = {
        .add_script = add_find_script, .read = read_find, .kind = RDS_READS};
    rds_store *store = handle;
    search s = {.id = id, .out = out};
    rds_routes routes = {.queues = {&queue, 1}};
    int rc = jobq__redis_begin_operation(store);

    if (rc == 0 && !queue.p)
        rc = jobq__redis_route(store, &id, 1, &routes);
    rc = rc ? rc : jobq__redis_visit_queues(store, &visit, &routes.queues, &s);
    return rc || s.found ? rc : jobq__error_job_not_found(id);
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* A cursor is "number.number.string", or "number.string" for dead jobs. */
static bool is_cursor(jobq_slice text, int numbers)
{
    const char *p = text.p, *end = p + text.n;

    for (int i = 0; i < numbers; i++) {
        const char *start = p;

        while (p < end && *p >= '0' && *p <= '9')
            p++;
        if (p == start || p == end || *p++ != '.')
            return false;
    }
    return p < end;
}

/* The state of a listing. Dead jobs may be merged from several pages, each sorted newest first. */
typedef struct {
    jobq_list_params *l;
    size_t returned;
    jobq_slice after;         /* cursor to continue from */
    const rds_value **pages;  /* replies of the current round trip */
    size_t *at, count, limit; /* position in each page; number of pages; page size */
    bool more;                /* a further job was seen */
    bool ended;
} page_state;

static void add_dead_script(rds_store *store, const page_state *s, const jobq_slice *queues,
                            size_t n)
{
    const jobq_list_params *l = s->l;
    rds_link *link = &store->link;

    jobq__redis_begin_script(store, RDS_SCRIPT_LIST_DEAD, queues, n, 6 + n);
    jobq__redis_add_arg(link, l->name.p ? l->name.p : "", l->name.n);
    jobq__redis_add_int(link, l->reason);
    jobq__redis_add_int(link, l->older_than_ms > 0 ? l->older_than_ms : 0);
    jobq__redis_add_int(link, (int64_t)s->limit);
    jobq__redis_add_string(link, l->keys_only ? "1" : "0");
    jobq__redis_add_arg(link, s->after.p ? s->after.p : "", s->after.n);
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_arg(link, queues[i].p, queues[i].n);
}

static void add_page_script(rds_store *store, const jobq_slice *queues, size_t n, void *context)
{
    const page_state *s = context;
    rds_link *link = &store->link;

    if (s->l->state == RDS_DEAD) {
        add_dead_script(store, s, queues, n);
        return;
    }
    jobq__redis_begin_script(store, RDS_SCRIPT_LIST, queues, n, 5);
    jobq__redis_add_arg(link, queues[0].p, queues[0].n);
    jobq__redis_add_int(link, s->l->state);
    jobq__redis_add_int(link, (int64_t)s->limit);
    jobq__redis_add_string(link, s->l->keys_only ? "1" : "0");
    jobq__redis_add_arg(link, s->after.p ? s->after.p : "", s->after.n);
}

static int take_page(rds_store *store, const jobq_slice *queues, size_t n, const rds_value *reply,
                     void *context)
{
    page_state *s = context;

    (void)store;
    (void)queues;
    (void)n;
    s->at[s->count] = 0;
    s->pages[s->count++] = reply;
    return 0;
}

static int copy_cursor(rds_store *store, jobq_slice *to, jobq_slice from)
{
    to->p = jobq__arena_copy(&store->arena, from.p, from.n);
    to->n = from.n;
    return to->p ? 0 : jobq__error_nomem();
}

/* Returns the cursor of the page's next job, or the position at which the script stopped
 * scanning. */
static jobq_slice next_cursor(const page_state *s, size_t page)
{
    const rds_value *one;
    rds_walk walk;

    if (s->at[page] >= s->pages[page]->count)
        return (jobq_slice){0};
    one = s->pages[page]->item[s->at[page]];
    walk = (rds_walk){one, 0};
    return one->type == RDS_TEXT ? jobq__slice(one->p, one->n) : jobq__redis_next_string(&walk);
}

/* Orders "time.id" cursors by descending time, then by descending id. */
static bool sorts_before(jobq_slice a, jobq_slice b)
{
    const char *dot_a = memchr(a.p, '.', a.n), *dot_b = memchr(b.p, '.', b.n);
    size_t time_a = dot_a ? (size_t)(dot_a - (const char *)a.p) : a.n;
    size_t time_b = dot_b ? (size_t)(dot_b - (const char *)b.p) : b.n;
    int order;

    if (time_a != time_b)
        return time_a > time_b;
    order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);
    return order ? order > 0 : a.n > b.n;
}

/* Returns the page whose next job sorts first, or -1 if all are consumed. */
static int best_page(const page_state *s)
{
    jobq_slice best_cursor = {0};
    int best = -1;

    for (size_t i = 0; i < s->count; i++) {
        jobq_slice cursor = next_cursor(s, i);

        if (cursor.p && (best < 0 || sorts_before(cursor, best_cursor))) {
            best = (int)i;
            best_cursor = cursor;
        }
    }
    return best;
}

static int read_pages(rds_store *store, page_state *s)
{
    int rc = 0, page;

    s->ended = true;
    while (rc == 0 && s->ended && !s->more && (page = best_page(s)) >= 0) {
        const rds_value *one = s->pages[page]->item[s->at[page]++];
        jobq_slice cursor = {0};

        if (one->type == RDS_TEXT) { /* the script reached its scan limit */
            s->ended = false;
            rc = copy_cursor(store, &s->after, jobq__slice(one->p, one->n));
        } else if (s->returned == s->l->limit) {
            s->more = true;
        } else {
            rc = read_job_info(one, s->l->keys_only, s->l->out, &cursor);
            rc = rc ? rc : copy_cursor(store, &s->after, cursor);
            if (rc < 0)
                return rc;
            s->l->last = s->l->out->last->cursor = jobq_batch_copy(s->l->out, cursor.p, cursor.n);
            if (!s->l->last.p)
                return jobq__error_nomem();
            s->returned++;
        }
    }
    return rc;
}

static int list(rds_store *store, jobq_list_params *l, const rds_names *queues)
{
    static const rds_visitor visit = {
        .add_script = add_page_script, .read = take_page, .multi_queue = true, .kind = RDS_READS};
    page_state s = {.l = l, .after = l->after};
    int rc = 0;

    s.pages = jobq__arena_alloc(&store->arena, (queues->count + 1) * sizeof(rds_value *));
    s.at = jobq__arena_alloc(&store->arena, (queues->count + 1) * sizeof(*s.at));
    if (!s.pages || !s.at)
        return jobq__error_nomem();
    while (rc == 0 && !s.ended && !s.more) {
        s.count = 0;
        s.limit = l->limit - s.returned + 1;
        rc = jobq__redis_visit_queues(store, &visit, queues, &s);
        rc = rc ? rc : read_pages(store, &s);
    }
    if (rc == 0 && s.more)
        l->next = l->last;
    return rc;
}

int jobq__redis_list(void *handle, jobq_list_params *l)
{
    rds_store *store = handle;
    rds_names queues = {&l->queue, 1};
    int rc;

    l->next = l->last = jobq__slice(NULL, 0);
    if (l->after.p && !is_cursor(l->after, l->state == RDS_DEAD ? 1 : 2))
        return jobq__error_invalid_cursor();
    rc = jobq__redis_begin_operation(store);
    if (rc == 0 && !l->queue.p)
        rc = jobq__redis_read_queue_set(store, ":queues", &queues);
    return rc ? rc : list(store, l, &queues);
}
