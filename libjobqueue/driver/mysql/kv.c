/* SPDX-License-Identifier: MIT
 *
 * The claim is stored in a row, so no transaction stays open while the coordinator computes.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/kv.sql.inc"

/* To save round trips, SQL_KEYS_GET returns three kinds of row, which the column PART tells apart:
 *
 *     PART                  the row is                   its columns
 *     SQL_PART_STATUS (-2)  the coordinator's status     NOW, CLAIM, WAKE_AT, FLAGS
 *     SQL_PART_KEY (-1)     a requested key              NAME, VALUE
 *     0, 1, ...             an item of that key range    NAME, VALUE, VALUE_SIZE
 *
 * A large VALUE in a range is returned as NULL, because it may exceed request->max_bytes. If the
 * item turns out to be wanted, a further query requests it as a key. */
enum { PART, NAME, VALUE, VALUE_SIZE, NOW, CLAIM, WAKE_AT, FLAGS };

typedef struct {
    jobq_kv_read *request;
    /* The keys whose values are fetched by name: request->keys, and then the items of ranges whose
     * values were too large to come with the range. */
    jobq_kv **wanted;
    size_t wanted_count;
    size_t fetched_count;                   /* how many of them have been queried so far */
    size_t range_bytes[JOBQ_KV_MAX_RANGES]; /* the size of each range's items so far */
} read_call;

static void read_status(const jobq__sql_rows *row, jobq_kv_read *request)
{
    request->claim_refused = request->claim && row->integer(row, CLAIM) != request->claim;
    request->now_ms = row->integer(row, NOW);
    request->wake_at_ms = request->claim_refused ? 0 : row->integer(row, WAKE_AT);
    request->flags = request->claim_refused ? 0 : (uint8_t)row->integer(row, FLAGS);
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
    jobq_kv_range *range = &call->request->ranges[index];
    jobq_kv *item;

    if (range->count == range->limit ||
        (range->count > 0 && call->range_bytes[index] >= call->request->max_bytes)) {
        range->more = true;
        return 0;
    }
    item = &range->items[range->count++];
    if (!row->copy(row, NAME, call->request->out, &item->key) ||
        !row->copy(row, VALUE, call->request->out, &item->value))
        return jobq__error_nomem();
    call->range_bytes[index] += item->key.n + (size_t)row->integer(row, VALUE_SIZE);
    if (!item->value.p) /* too large to come with the range */
        call->wanted[call->wanted_count++] = item;
    return 0;
}

static int select_keys(mysql_store *store, const jobq_kv_read *request, jobq_kv **keys,
                       size_t key_count, size_t range_count, jobq__sql_rows **rows_out)
{
    jobq_slice names[MYSQL_KEYS_PER_QUERY], starts[JOBQ_KV_MAX_RANGES], ends[JOBQ_KV_MAX_RANGES];
    int64_t indexes[JOBQ_KV_MAX_RANGES], limits[JOBQ_KV_MAX_RANGES];
    const mysql_call query = {
        .sql = SQL_KEYS_GET,
        .args = ARGS(bytes_arg(request->queue), bytes_list_arg(names, key_count),
                     int_list_arg(indexes, range_count), bytes_list_arg(starts, range_count),
                     bytes_list_arg(ends, range_count), int_list_arg(limits, range_count)),
        .repeat = range_count}; /* the query has one UNION branch per range */

    for (size_t i = 0; i < key_count; i++)
        names[i] = keys[i]->key;
    for (size_t i = 0; i < range_count; i++) {
        indexes[i] = (int64_t)i;
        starts[i] = request->ranges[i].from.p ? request->ranges[i].from : jobq__slice("", 0);
        ends[i] = request->ranges[i].to;
        limits[i] = (int64_t)request->ranges[i].limit + 1; /* reveals whether there are more */
    }
    return jobq__mysql_select_call(store, &query, rows_out);
}

/* Runs one query for the next wanted keys. The first also reads the status and the ranges. */
static int read_next_keys(mysql_store *store, read_call *call, bool is_first)
{
    jobq_kv_read *request = call->request;
    jobq_kv **keys = call->wanted + call->fetched_count;
    const size_t left = call->wanted_count - call->fetched_count;
    const size_t count = left < MYSQL_KEYS_PER_QUERY ? left : MYSQL_KEYS_PER_QUERY;
    jobq__sql_rows *rows = NULL;
    int rc = select_keys(store, request, keys, count, is_first ? request->range_count : 0, &rows);

    if (rc < 0)
        return rc;
    call->fetched_count += count;
    while (rc == 0 && !request->claim_refused && rows->next(rows)) {
        const int64_t part = rows->integer(rows, PART);

        if (part == SQL_PART_STATUS && is_first)
            read_status(rows, request);
        else if (part == SQL_PART_KEY)
            rc = read_value(rows, keys, count, request->out);
        else if (part >= 0 && (size_t)part < request->range_count)
            rc = read_range_item(rows, call, (size_t)part);
    }
    return rc;
}

/* Resets the output, which a failed attempt may have written, and lists the requested keys as
 * wanted. Each array has a spare element, to avoid an empty allocation. */
static int prepare_output(mysql_store *store, read_call *call)
{
    jobq_kv_read *request = call->request;
    size_t max_wanted = request->key_count + 1;

    request->claim_refused = false;
    request->entry_count = request->arrival_count = 0;
    for (size_t i = 0; i < request->range_count; i++) {
        jobq_kv_range *range = &request->ranges[i];

        range->count = 0;
        range->more = false;
        range->items = jobq_batch_alloc(request->out, (range->limit + 1) * sizeof(*range->items));
        if (!range->items)
            return jobq__error_nomem();
        max_wanted += range->limit;
    }
    call->wanted = jobq_batch_alloc(&store->scratch, max_wanted * sizeof(jobq_kv *));
    if (!call->wanted)
        return jobq__error_nomem();
    for (size_t i = 0; i < request->key_count; i++) {
        request->keys[i].value = jobq__slice(NULL, 0);
        call->wanted[call->wanted_count++] = &request->keys[i];
    }
    return 0;
}

static int read_keys(mysql_store *store, jobq_kv_read *request)
{
    read_call call = {.request = request};
    int rc = prepare_output(store, &call);

    rc = rc ? rc : read_next_keys(store, &call, /* is_first */ true);
    while (rc == 0 && !request->claim_refused && call.fetched_count < call.wanted_count)
        rc = read_next_keys(store, &call, /* is_first */ false);

    /* A key of a range has no value if it was deleted between two of the queries. */
    for (size_t i = request->key_count; i < call.wanted_count && rc == 0; i++)
        if (!call.wanted[i]->value.p)
            rc = jobq__mysql_fail_and_retry_read(store);
    return rc;
}

/* SQL_CLAIM_TAKE does nothing if another process holds the claim. read_keys() finds that out and
 * sets request->claim_refused. */
static int claim_and_read(mysql_store *store, void *context)
{
    jobq_kv_read *request = context;
    int rc = 0;

    if (request->claim)
        rc = jobq__mysql_run(store, SQL_CLAIM_TAKE,
                             ARGS(bytes_arg(request->queue), int_arg(request->claim),
                                  int_arg(request->claim_ms), int_arg(request->force)));
    /* A lock timeout means that the claim's holder is stuck in its commit. The store itself works,
     * so the read goes on and reports the claim as refused. */
    if (rc < 0 && jobq__mysql_last_error_is(MYSQL_LOCK_WAIT_TIMEOUT) && !store->broken) {
        jobq__error_clear();
        store->should_retry = false;
        rc = 0;
    }
    rc = rc ? rc : read_keys(store, request);
    return rc < 0 || request->claim_refused ? rc : jobq__mysql_read_journal(store, request);
}

int jobq__mysql_kv_read(void *handle, jobq_kv_read *request)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, claim_and_read, request);
}
