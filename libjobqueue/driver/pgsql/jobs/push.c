/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs with one statement per call. The result of a bulk push lists only the items that were
 * not simply inserted.
 */
#include <stddef.h>
#include <stdio.h>

#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/jobs.sql.inc"

/* The columns of a result. COLUMN_ITEM is the position in the batch, counting from 1. */
enum { COLUMN_RESULT, COLUMN_OWNER_ID, COLUMN_ITEM };

int64_t jobq__pgsql_encode_due(const jobq_push *item)
{
    if (item->at_ms > 0)
        return item->at_ms;
    return item->delay_ms > 0 ? -item->delay_ms : 0;
}

static bool may_replace(const jobq_push *item)
{
    return item->unique.p && item->on_duplicate == JOBQ_DUPLICATE_REPLACE;
}

static int64_t max_wait_of(const jobq_push *item)
{
    return item->max_wait_ms > 0 ? item->max_wait_ms : 0;
}

static void read_item_result(const PGresult *res, int row, jobq_push *item)
{
    item->result = (int)jobq__pgsql_integer(res, row, COLUMN_RESULT);
    /* A conflict or a replacement. */
    if (item->result > 0)
        snprintf(item->key_owner, sizeof(item->key_owner), "%s",
                 PQgetvalue(res, row, COLUMN_OWNER_ID));
}

/* ---- one job --------------------------------------------------------------------------------- */

/* Adds the parameters with which both queries for a single job begin. */
static void add_leading_params(pgsql_params *args, const jobq_push *item)
{
    jobq__pgsql_add_text(args, item->id);
    jobq__pgsql_add_text(args, item->queue);
    jobq__pgsql_add_text(args, item->name);
    jobq__pgsql_add_int(args, item->version);
    jobq__pgsql_add_int(args, jobq__sql_rank(item->priority));
    jobq__pgsql_add_int(args, jobq__pgsql_encode_due(item));
}

/* Pushes one job with the checks for a duplicate id and a key conflict. */
static int push_checked(pgsql_store *store, jobq_push *item)
{
    pgsql_params args = {0};
    PGresult *res;
    int rc;

    add_leading_params(&args, item);
    jobq__pgsql_add_bytes(&args, item->unique);
    jobq__pgsql_add_bytes(&args, item->header);
    jobq__pgsql_add_bytes(&args, item->body);
    jobq__pgsql_add_optional_int(&args, may_replace(item), max_wait_of(item));
    jobq__pgsql_add_bytes(&args, item->group);
    jobq__pgsql_add_bool(&args, item->journaled);
    jobq__pgsql_add_bool(&args, item->tracked);
    jobq__pgsql_add_optional_int(&args, item->dedup_ms != 0, item->dedup_ms);
    rc = jobq__pgsql_run(store, SQL_PUSH_SINGLE, &args, PG_REPORT_UNKNOWN, &res);
    if (rc < 0)
        return rc;
    read_item_result(res, 0, item);
    PQclear(res);
    return 0;
}

/* A cheaper stored function serves the common case: a job whose id was just generated (fresh_id)
 * and that uses no optional feature. That function relies on the session's search path, so it
 * cannot be used behind a connection pooler. */
static int push_single(pgsql_store *store, jobq_push *item)
{
    const bool uses_features =
        item->unique.p || item->group.p || item->journaled || item->tracked || item->dedup_ms;
    pgsql_params args = {0};
    int64_t result;
    int rc;

    if (!item->fresh_id || uses_features || store->pooled)
        return push_checked(store, item);
    add_leading_params(&args, item);
    jobq__pgsql_add_bytes(&args, item->header);
    jobq__pgsql_add_bytes(&args, item->body);
    rc = jobq__pgsql_run_integers(store, SQL_PUSH_PLAIN, &args, PG_REPORT_UNKNOWN, &result, 1);
    if (rc == 0)
        item->result = (int)result;
    if (rc != JOBQ_EINVAL)
        return rc;

    /* JOBQ_EINVAL may be a unique violation, if the id exists after all. push_checked() reports
     * that as a duplicate. */
    jobq__error_clear();
    return push_checked(store, item);
}

/* ---- a batch --------------------------------------------------------------------------------- */

/* The jobs of a batch are usually alike, so most arrays can be shortened. For three jobs:
 *
 *     ids      {a, b, c}   one element per job
 *     queues   {mail}      a single element applies to all jobs
 *     delays   {}          no job has a delay */

static jobq_slice field_at(const jobq_push *item, size_t offset)
{
    return *(const jobq_slice *)((const char *)item + offset);
}

/* Adds an array with one field of each item. `offset` is that of a jobq_slice in jobq_push. */
static void add_field(pgsql_params *args, Oid type, const jobq_push *items, size_t count,
                      size_t offset)
{
    jobq__pgsql_add_array(args, type, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, field_at(&items[i], offset));
}

/* Like add_field, but sends a single element if all items have the same value. */
static void add_compact_field(pgsql_params *args, Oid type, const jobq_push *items, size_t count,
                              size_t offset)
{
    bool differs = false;

    for (size_t i = 1; i < count && !differs; i++) {
        const jobq_slice first = field_at(items, offset), value = field_at(&items[i], offset);

        differs = (value.p == NULL) != (first.p == NULL) || !jobq__slice_equal(value, first);
    }
    add_field(args, type, items, count > 0 && !differs ? 1 : count, offset);
}

static void add_versions_and_ranks(pgsql_params *args, const jobq_push *items, size_t count)
{
    size_t version_count = count > 0 ? 1 : 0, rank_count = count > 0 ? 1 : 0;

    for (size_t i = 1; i < count; i++) {
        if (items[i].version != items[0].version)
            version_count = count;
        if (items[i].priority != items[0].priority)
            rank_count = count;
    }
    jobq__pgsql_add_array(args, PG_INT4, version_count);
    for (size_t i = 0; i < version_count; i++)
        jobq__pgsql_append_int(args, items[i].version);
    jobq__pgsql_add_array(args, PG_INT2, rank_count);
    for (size_t i = 0; i < rank_count; i++)
        jobq__pgsql_append_int(args, jobq__sql_rank(items[i].priority));
}

static void add_delays_and_times(pgsql_params *args, const jobq_push *items, size_t count)
{
    size_t delay_count = 0, time_count = 0;

    for (size_t i = 0; i < count; i++) {
        if (items[i].delay_ms > 0)
            delay_count = count;
        if (items[i].at_ms > 0)
            time_count = count;
    }
    jobq__pgsql_add_array(args, PG_INT8, delay_count);
    for (size_t i = 0; i < delay_count; i++)
        jobq__pgsql_append_int(args, items[i].delay_ms > 0 ? items[i].delay_ms : 0);
    jobq__pgsql_add_array(args, PG_INT8, time_count);
    for (size_t i = 0; i < time_count; i++)
        jobq__pgsql_append_int(args, items[i].at_ms > 0 ? items[i].at_ms : 0);
}

/* Adds max_wait_of() for each item that may replace a job, and NULL for the others. The whole array
 * is NULL if there is no such item, which lets the server insert the batch with one statement. */
static void add_max_waits(pgsql_params *args, const jobq_push *items, size_t count)
{
    bool any_replaces = false;

    for (size_t i = 0; i < count; i++)
        any_replaces |= may_replace(&items[i]);
    if (!any_replaces) {
        jobq__pgsql_add_null(args, PG_INT8_ARRAY);
        return;
    }
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        if (may_replace(&items[i]))
            jobq__pgsql_append_int(args, max_wait_of(&items[i]));
        else
            jobq__pgsql_append_slice(args, jobq__slice(NULL, 0)); /* a NULL element */
}

static int flags_of(const jobq_push *item)
{
    return (item->journaled ? PG_ITEM_JOURNALED : 0) | (item->tracked ? PG_ITEM_TRACKED : 0) |
           (item->ignore_capacity ? PG_ITEM_IGNORES_CAPACITY : 0);
}

static void add_flags(pgsql_params *args, const jobq_push *items, size_t count)
{
    size_t flag_count = count > 0 ? 1 : 0;

    for (size_t i = 1; i < count; i++)
        if (flags_of(&items[i]) != flags_of(items))
            flag_count = count;
    jobq__pgsql_add_array(args, PG_INT2, flag_count);
    for (size_t i = 0; i < flag_count; i++)
        jobq__pgsql_append_int(args, flags_of(&items[i]));
}

static void add_dedup_windows(pgsql_params *args, const jobq_push *items, size_t count)
{
    size_t window_count = 0;

    for (size_t i = 0; i < count; i++)
        if (items[i].dedup_ms)
            window_count = count;
    jobq__pgsql_add_array(args, PG_INT8, window_count);
    for (size_t i = 0; i < window_count; i++)
        jobq__pgsql_append_int(args, items[i].dedup_ms);
}

void jobq__pgsql_add_push_batch(pgsql_params *args, const jobq_push *items, size_t count)
{
    add_field(args, PG_TEXT, items, count, offsetof(jobq_push, id));
    add_compact_field(args, PG_TEXT, items, count, offsetof(jobq_push, queue));
    add_compact_field(args, PG_TEXT, items, count, offsetof(jobq_push, name));
    add_versions_and_ranks(args, items, count);
    add_delays_and_times(args, items, count);
    add_compact_field(args, PG_BYTEA, items, count, offsetof(jobq_push, unique));
    add_compact_field(args, PG_BYTEA, items, count, offsetof(jobq_push, header));
    add_field(args, PG_BYTEA, items, count, offsetof(jobq_push, body));
    add_max_waits(args, items, count);
    add_compact_field(args, PG_BYTEA, items, count, offsetof(jobq_push, group));
    add_flags(args, items, count);
    add_dedup_windows(args, items, count);
}

void jobq__pgsql_read_push_batch(const PGresult *res, jobq_push *items, size_t count)
{
    for (size_t i = 0; i < count; i++)
        items[i].result = JOBQ_PUSH_STORED;
    for (int row = 0; row < PQntuples(res); row++) {
        const int64_t index = jobq__pgsql_integer(res, row, COLUMN_ITEM) - 1;

        if (index >= 0 && index < (int64_t)count)
            read_item_result(res, row, &items[index]);
    }
}

static int push_batch(pgsql_store *store, jobq_push *items, size_t count)
{
    pgsql_params args = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_add_push_batch(&args, items, count);
    rc = jobq__pgsql_run(store, SQL_PUSH_BATCH, &args, PG_REPORT_UNKNOWN, &res);
    if (rc < 0)
        return rc;
    jobq__pgsql_read_push_batch(res, items, count);
    PQclear(res);
    return 0;
}

int jobq__pgsql_push(void *store, jobq_push *items, size_t count)
{
    int rc = jobq__pgsql_enter(store);

    if (rc < 0)
        return rc;
    if (count > 0)
        rc = count == 1 ? push_single(store, items) : push_batch(store, items, count);
    return jobq__pgsql_leave(store, rc);
}

/* ---- failure hooks --------------------------------------------------------------------------- */

/* The query that fails or cancels a job also pushes its failure hook, so that a crash cannot lose
 * it. */

/* In the order of PG_HOOK_*. */
void jobq__pgsql_append_hook_numbers(pgsql_params *args, int64_t position, const jobq_push *hook)
{
    jobq__pgsql_append_int(args, position);
    jobq__pgsql_append_int(args, hook->version);
    jobq__pgsql_append_int(args, jobq__sql_rank(hook->priority));
    jobq__pgsql_append_int(args, jobq__pgsql_encode_due(hook));
}

void jobq__pgsql_append_hook_strings(pgsql_params *args, const jobq_push *hook)
{
    const jobq_slice strings[PG_HOOK_STRING_COUNT] = {
        [PG_HOOK_ID] = hook->id,      [PG_HOOK_QUEUE] = hook->queue,   [PG_HOOK_NAME] = hook->name,
        [PG_HOOK_KEY] = hook->unique, [PG_HOOK_HEADER] = hook->header, [PG_HOOK_BODY] = hook->body,
    };

    for (size_t i = 0; i < PG_HOOK_STRING_COUNT; i++)
        jobq__pgsql_append_slice(args, strings[i]);
}
