/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs with one statement per call. A batch is sent as arrays, and the result lists only the
 * items that were not simply inserted. Pushes with a guard are in user_statement.c.
 */
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/error.h"

#define PUSH                              \
    "SELECT item, result, owner_id FROM " \
    "@.push_items($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)"
#define PUSH_SINGLE \
    "SELECT result, owner_id FROM @.push_single($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)"

#define PUSH_PLAIN "SELECT @.push_plain($1, $2, $3, $4, $5, $6, $7, $8)"

typedef jobq_slice (*slice_of)(const jobq_push *item);

static jobq_slice id_of(const jobq_push *item)
{
    return item->id;
}

static jobq_slice queue_of(const jobq_push *item)
{
    return item->queue;
}

static jobq_slice name_of(const jobq_push *item)
{
    return item->name;
}

static jobq_slice unique_of(const jobq_push *item)
{
    return item->unique;
}

static jobq_slice header_of(const jobq_push *item)
{
    return item->header;
}

static jobq_slice body_of(const jobq_push *item)
{
    return item->body;
}

static bool is_same(jobq_slice a, jobq_slice b)
{
    return !a.p == !b.p && jobq__slice_equal(a, b);
}

static void put_slices(pgsql_params *p, Oid type, const jobq_push *items, size_t n, slice_of get)
{
    jobq__pgsql_array(p, type, n);
    for (size_t i = 0; i < n; i++)
        jobq__pgsql_put_slice(p, get(&items[i]));
    jobq__pgsql_end(p);
}

/* Sends a single element if all items have the same value. */
static void put_compacted(pgsql_params *p, Oid type, const jobq_push *items, size_t n, slice_of get)
{
    size_t same = 1;

    while (same < n && is_same(get(&items[0]), get(&items[same])))
        same++;
    put_slices(p, type, items, same == n ? 1 : n, get);
}

static void put_versions(pgsql_params *p, const jobq_push *items, size_t n)
{
    size_t same = 1;

    while (same < n && items[0].version == items[same].version)
        same++;
    n = same == n ? 1 : n;
    jobq__pgsql_array(p, PG_INT4, n);
    for (size_t i = 0; i < n; i++)
        jobq__pgsql_put_int4(p, items[i].version);
    jobq__pgsql_end(p);
}

static void put_ranks(pgsql_params *p, const jobq_push *items, size_t n)
{
    size_t same = 1;

    while (same < n && items[0].priority == items[same].priority)
        same++;
    n = same == n ? 1 : n;
    jobq__pgsql_array(p, PG_INT2, n);
    for (size_t i = 0; i < n; i++)
        jobq__pgsql_put_int2(p, (int16_t)(JOBQ__TOP_PRIORITY - items[i].priority));
    jobq__pgsql_end(p);
}

/* Sends the delays and the timestamps. Each array is empty if no item uses it. */
static void put_times(pgsql_params *p, const jobq_push *items, size_t n)
{
    bool delays = false, timestamps = false;

    for (size_t i = 0; i < n; i++) {
        delays |= items[i].delay_ms > 0;
        timestamps |= items[i].at_ms > 0;
    }
    jobq__pgsql_array(p, PG_INT8, delays ? n : 0);
    for (size_t i = 0; i < n && delays; i++)
        jobq__pgsql_put_int8(p, items[i].delay_ms > 0 ? items[i].delay_ms : 0);
    jobq__pgsql_end(p);
    jobq__pgsql_array(p, PG_INT8, timestamps ? n : 0);
    for (size_t i = 0; i < n && timestamps; i++)
        jobq__pgsql_put_int8(p, items[i].at_ms > 0 ? items[i].at_ms : 0);
    jobq__pgsql_end(p);
}

/* Returns -1 if the push does not replace, and otherwise its max_wait_ms (0 = no limit). */
static int64_t wait_of(const jobq_push *item)
{
    if (!item->unique.p || item->on_duplicate != JOBQ_DUPLICATE_REPLACE)
        return -1;
    return item->max_wait_ms > 0 ? item->max_wait_ms : 0;
}

static void put_waits(pgsql_params *p, const jobq_push *items, size_t n)
{
    bool any = false;

    for (size_t i = 0; i < n; i++)
        any |= wait_of(&items[i]) >= 0;
    if (!any) {
        jobq__pgsql_null(p, PG_INT8_ARRAY);
        return;
    }
    jobq__pgsql_array(p, PG_INT8, n);
    for (size_t i = 0; i < n; i++)
        if (wait_of(&items[i]) >= 0)
            jobq__pgsql_put_int8(p, wait_of(&items[i]));
        else
            jobq__pgsql_put_slice(p, jobq__slice(NULL, 0));
    jobq__pgsql_end(p);
}

static void read_item_result(const PGresult *res, int row, int column, jobq_push *item)
{
    size_t length = (size_t)PQgetlength(res, row, column + 1);

    item->result = (int)jobq__pgsql_get(res, row, column);
    if (item->result > 0 && length < sizeof(item->key_owner)) {
        memcpy(item->key_owner, PQgetvalue(res, row, column + 1), length);
        item->key_owner[length] = '\0';
    }
}

static void read_item_results(const PGresult *res, jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        items[i].result = 0;
    for (int row = 0; row < PQntuples(res); row++) {
        int64_t at = jobq__pgsql_get(res, row, 0) - 1;

        if (at >= 0 && at < (int64_t)n)
            read_item_result(res, row, 1, &items[at]);
    }
}

int64_t jobq__pgsql_due_of(const jobq_push *item)
{
    return item->at_ms > 0 ? item->at_ms : item->delay_ms > 0 ? -item->delay_ms : 0;
}

/* The fast path applies to the common case: a generated id, no unique key and no pooler. */
static bool is_plain(const pgsql_store *store, const jobq_push *item)
{
    return item->fresh_id && !item->unique.p && !store->pooled;
}

static void put_head(pgsql_params *p, const jobq_push *item)
{
    jobq__pgsql_text(p, item->id);
    jobq__pgsql_text(p, item->queue);
    jobq__pgsql_text(p, item->name);
    jobq__pgsql_int(p, item->version);
    jobq__pgsql_int(p, JOBQ__TOP_PRIORITY - item->priority);
    jobq__pgsql_int(p, jobq__pgsql_due_of(item));
}

static int push_plain(pgsql_store *store, jobq_push *item)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    put_head(&p, item);
    jobq__pgsql_bytes(&p, item->header);
    jobq__pgsql_bytes(&p, item->body);
    rc = jobq__pgsql_run(store, ST_PUSH_PLAIN, PUSH_PLAIN, &p, true, &res);
    if (rc < 0)
        return rc;
    item->result = (int)jobq__pgsql_get(res, 0, 0);
    PQclear(res);
    return 0;
}

/* Pushes one job with the checks for a duplicate id and a key conflict. */
int jobq__pgsql_push_checked(pgsql_store *store, jobq_push *item)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    put_head(&p, item);
    jobq__pgsql_bytes(&p, item->unique);
    jobq__pgsql_bytes(&p, item->header);
    jobq__pgsql_bytes(&p, item->body);
    if (wait_of(item) >= 0)
        jobq__pgsql_int(&p, wait_of(item));
    else
        jobq__pgsql_null(&p, PG_INT8);
    rc = jobq__pgsql_run(store, ST_PUSH_SINGLE, PUSH_SINGLE, &p, true, &res);
    if (rc < 0)
        return rc;
    read_item_result(res, 0, 0, item);
    PQclear(res);
    return 0;
}

static int push_single(pgsql_store *store, jobq_push *item)
{
    if (is_plain(store, item)) {
        const int rc = push_plain(store, item);

        if (rc != JOBQ_EINVAL)
            return rc;
        jobq__error_clear(); /* the id may exist after all, which the general path reports */
    }
    return jobq__pgsql_push_checked(store, item);
}

static int push(pgsql_store *store, jobq_push *items, size_t n)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    put_slices(&p, PG_TEXT, items, n, id_of);
    put_compacted(&p, PG_TEXT, items, n, queue_of);
    put_compacted(&p, PG_TEXT, items, n, name_of);
    put_versions(&p, items, n);
    put_ranks(&p, items, n);
    put_times(&p, items, n);
    put_compacted(&p, PG_BYTEA, items, n, unique_of);
    put_compacted(&p, PG_BYTEA, items, n, header_of);
    put_slices(&p, PG_BYTEA, items, n, body_of);
    put_waits(&p, items, n);
    rc = jobq__pgsql_run(store, ST_PUSH, PUSH, &p, true, &res);
    if (rc < 0)
        return rc;
    read_item_results(res, items, n);
    PQclear(res);
    return 0;
}

static bool is_guarded(const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (items[i].guard)
            return true;
    return false;
}

int jobq__pgsql_push(void *handle, jobq_push *items, size_t n)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    if (rc < 0)
        return rc;
    if (is_guarded(items, n))
        rc = jobq__pgsql_push_guarded(store, items, n);
    else
        rc = n == 1 ? push_single(store, items) : push(store, items, n);
    return jobq__pgsql_leave(store, rc);
}
