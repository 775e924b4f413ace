/* SPDX-License-Identifier: MIT
 *
 * kv_read: takes a queue's claim, and reads the keys and the journal of its coordinator
 * (doc/internals/coordination.md). The claim is a lock that expires. It is stored in a row, so no
 * transaction stays open while the coordinator computes. kv_commit.c stores the outcome.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/kv.sql.inc"

/* The columns of SQL_KEYS_GET. The last four belong to the status row. */
enum { PART, NAME, VALUE, VALUE_SIZE, NOW, CLAIM, WAKE_AT, FLAGS };

typedef struct {
    jobq_kv_read *r;
    /* The keys whose values are still to be read: r->keys, and then the items of ranges whose
     * values were too large to come with the range. */
    jobq_kv **unread;
    size_t unread_count;
    size_t range_bytes[JOBQ_KV_MAX_RANGES];
} read_call;

static void read_status(const jobq__sql_rows *row, jobq_kv_read *r)
{
    r->busy = r->claim && row->integer(row, CLAIM) != r->claim;
    r->now_ms = row->integer(row, NOW);
    r->wake_at_ms = r->busy ? 0 : row->integer(row, WAKE_AT);
    r->flags = r->busy ? 0 : (uint8_t)row->integer(row, FLAGS);
}

/* A key may have been requested more than once. */
static int read_value(const jobq__sql_rows *row, jobq_kv **keys, size_t count, jobq_batch *out)
{
    char buffer[JOBQ_KV_MAX_KEY + 1];
    const jobq_slice name = {buffer, jobq__mysql_read_string(row, NAME, buffer, sizeof(buffer))};

    for (size_t i = 0; i < count; i++)
        if (jobq__slice_equal(keys[i]->key, name) && !row->copy(row, VALUE, out, &keys[i]->value))
            return jobq__error_nomem();
    return 0;
}

static int read_range_item(const jobq__sql_rows *row, read_call *call, size_t index)
{
    jobq_kv_range *range = &call->r->ranges[index];
    jobq_kv *item;

    if (range->count == range->limit ||
        (range->count > 0 && call->range_bytes[index] >= call->r->max_bytes)) {
        range->more = true;
        return 0;
    }
    item = &range->items[range->count++];
    if (!row->copy(row, NAME, call->r->out, &item->key) ||
        !row->copy(row, VALUE, call->r->out, &item->value))
        return jobq__error_nomem();
    call->range_bytes[index] += item->key.n + (size_t)row->integer(row, VALUE_SIZE);
    if (!item->value.p)
        call->unread[call->unread_count++] = item;
    return 0;
}

static int select_keys(mysql_store *store, const jobq_kv_read *r, jobq_kv **keys, size_t key_count,
                       size_t range_count, jobq__sql_rows **rows_out)
{
    jobq_slice names[MYSQL_KEYS_PER_QUERY], starts[JOBQ_KV_MAX_RANGES], ends[JOBQ_KV_MAX_RANGES];
    int64_t indexes[JOBQ_KV_MAX_RANGES], limits[JOBQ_KV_MAX_RANGES];
    const mysql_call query = {
        .sql = SQL_KEYS_GET,
        .args = ARGS(bytes_arg(r->queue), bytes_list_arg(names, key_count),
                     int_list_arg(indexes, range_count), bytes_list_arg(starts, range_count),
                     bytes_list_arg(ends, range_count), int_list_arg(limits, range_count)),
        .repeat = range_count};

    for (size_t i = 0; i < key_count; i++)
        names[i] = keys[i]->key;
    for (size_t i = 0; i < range_count; i++) {
        indexes[i] = (int64_t)i;
        starts[i] = r->ranges[i].from.p ? r->ranges[i].from : jobq__slice("", 0);
        ends[i] = r->ranges[i].to;
        limits[i] = (int64_t)r->ranges[i].limit + 1; /* reveals whether there are more */
    }
    return jobq__mysql_first_result(store, &query, rows_out);
}

/* Reads some of the unread keys, starting at *next, and advances that. The first query also reads
 * the status and the ranges. */
static int read_part(mysql_store *store, read_call *call, size_t *next, bool is_first)
{
    jobq_kv_read *r = call->r;
    jobq_kv **keys = call->unread + *next;
    const size_t left = call->unread_count - *next;
    const size_t count = left < MYSQL_KEYS_PER_QUERY ? left : MYSQL_KEYS_PER_QUERY;
    jobq__sql_rows *rows = NULL;
    int rc = select_keys(store, r, keys, count, is_first ? r->range_count : 0, &rows);

    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    *next += count;
    for (rc = 0; rc == 0 && !r->busy && rows->next(rows);) {
        const int64_t part = rows->integer(rows, PART);

        if (part == SQL_PART_STATUS && is_first)
            read_status(rows, r);
        else if (part == SQL_PART_KEY)
            rc = read_value(rows, keys, count, r->out);
        else if ((size_t)part < r->range_count)
            rc = read_range_item(rows, call, (size_t)part);
    }
    return rc;
}

/* Resets the output, which a failed attempt may have written. */
static int prepare_output(mysql_store *store, read_call *call)
{
    jobq_kv_read *r = call->r;
    size_t max_unread = r->key_count + 1; /* never 0 */

    r->busy = false;
    r->entry_count = r->arrival_count = 0;
    for (size_t i = 0; i < r->range_count; i++) {
        jobq_kv_range *range = &r->ranges[i];

        range->count = 0;
        range->more = false;
        range->items = jobq_batch_alloc(r->out, (range->limit + 1) * sizeof(*range->items));
        if (!range->items)
            return jobq__error_nomem();
        max_unread += range->limit;
    }
    call->unread = jobq_batch_alloc(&store->scratch, max_unread * sizeof(jobq_kv *));
    if (!call->unread)
        return jobq__error_nomem();
    for (size_t i = 0; i < r->key_count; i++) {
        r->keys[i].value = jobq__slice(NULL, 0);
        call->unread[call->unread_count++] = &r->keys[i];
    }
    return 0;
}

static int read_keys(mysql_store *store, jobq_kv_read *r)
{
    read_call call = {.r = r};
    size_t next = 0;
    int rc = prepare_output(store, &call);

    rc = rc ? rc : read_part(store, &call, &next, /* is_first */ true);
    while (rc == 0 && !r->busy && next < call.unread_count)
        rc = read_part(store, &call, &next, /* is_first */ false);
    for (size_t i = r->key_count; i < call.unread_count && rc == 0; i++)
        if (!call.unread[i]->value.p)
            rc = jobq__mysql_repeat_read(store);
    return rc;
}

/* The query that reads the keys also tells whether the claim was free. */
static int read_queue(mysql_store *store, void *context)
{
    jobq_kv_read *r = context;
    int rc = 0;

    if (r->claim)
        rc = jobq__mysql_run(
            store, SQL_CLAIM_TAKE,
            ARGS(bytes_arg(r->queue), int_arg(r->claim), int_arg(r->claim_ms), int_arg(r->force)));
    /* Another process is stuck in its commit. That is no reason to report an outage. */
    if (rc < 0 && jobq__mysql_last_error_is(MYSQL_LOCK_WAIT_TIMEOUT) && !store->broken) {
        jobq__error_clear();
        store->should_retry = false;
        rc = 0;
    }
    rc = rc ? rc : read_keys(store, r);
    return rc < 0 || r->busy ? rc : jobq__mysql_read_journal(store, r);
}

int jobq__mysql_kv_read(void *handle, jobq_kv_read *r)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, read_queue, r);
}
