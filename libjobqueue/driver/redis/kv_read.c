/* SPDX-License-Identifier: MIT
 *
 * Takes a queue's claim, and reads its keys and journal.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* Positions in the reply of kv_read.lua, after the time, the wake-up time and the flags. */
enum { VALUES_INDEX = 3, RANGES_INDEX, ENTRIES_INDEX, ARRIVALS_INDEX, READ_REPLY_SIZE };

static void add_read_script(rds_store *store, const jobq_kv_read *params)
{
    enum { READ_FIXED_ARGS = 8, RANGE_ARGS = 3 };
    rds_conn *conn = &store->conn;

    jobq__redis_begin_script(store, RDS_SCRIPT_KV_READ, &params->queue, 1,
                             READ_FIXED_ARGS + RANGE_ARGS * params->range_count +
                                 params->key_count);
    jobq__redis_add_int(conn, params->claim);
    jobq__redis_add_int(conn, params->claim_ms);
    jobq__redis_add_int(conn, params->force);
    jobq__redis_add_int(conn, (int64_t)params->max_entries);
    jobq__redis_add_int(conn, (int64_t)params->max_arrivals);
    jobq__redis_add_slice(conn, params->arrivals_after);
    jobq__redis_add_int(conn,
                        params->max_bytes < INT32_MAX ? (int64_t)params->max_bytes : INT32_MAX);
    jobq__redis_add_int(conn, (int64_t)params->range_count);
    for (size_t i = 0; i < params->range_count; i++) {
        jobq__redis_add_slice(conn, params->ranges[i].from);
        jobq__redis_add_slice(conn, params->ranges[i].to);
        jobq__redis_add_int(conn, (int64_t)params->ranges[i].limit);
    }
    for (size_t i = 0; i < params->key_count; i++)
        jobq__redis_add_slice(conn, params->keys[i].key);
}

/* A nil reply becomes an absent slice. */
static int copy_string(jobq_batch *out, const rds_reply *reply, jobq_slice *to)
{
    return jobq__batch_copy_slice(out, to, jobq__slice(reply->p, reply->n)) ? 0
                                                                            : jobq__error_nomem();
}

/* The reply tells whether more keys follow, and then has pairs of key and value. */
static int read_range(const rds_reply *reply, jobq_batch *out, jobq_kv_range *range)
{
    rds_iter iter = {reply, 0};
    int rc = 0;

    range->more = jobq__redis_next_int(&iter) != 0;
    range->count = reply->count > 0 ? (reply->count - 1) / 2 : 0;
    range->items = jobq_batch_alloc(out, range->count * sizeof(*range->items));
    if (!range->items)
        return jobq__error_nomem();
    for (size_t i = 0; i < range->count && rc == 0; i++) {
        rc = copy_string(out, reply->item[1 + 2 * i], &range->items[i].key);
        rc = rc ? rc : copy_string(out, reply->item[2 + 2 * i], &range->items[i].value);
    }
    return rc;
}

static int read_data(rds_store *store, const rds_reply *reply, jobq_kv_read *params)
{
    rds_reply *const *parts = reply->item;
    int rc = 0;

    if (reply->count != READ_REPLY_SIZE || parts[VALUES_INDEX]->count != params->key_count ||
        parts[RANGES_INDEX]->count != params->range_count)
        return jobq__redis_protocol_error(store);
    for (size_t i = 0; i < params->key_count && rc == 0; i++)
        rc = copy_string(params->out, parts[VALUES_INDEX]->item[i], &params->keys[i].value);
    for (size_t i = 0; i < params->range_count && rc == 0; i++)
        rc = read_range(parts[RANGES_INDEX]->item[i], params->out, &params->ranges[i]);
    return rc ? rc
              : jobq__redis_read_journal(store, parts[ENTRIES_INDEX], parts[ARRIVALS_INDEX],
                                         params);
}

int jobq__redis_kv_read(void *store, jobq_kv_read *params)
{
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;

    add_read_script(store, params);
    /* If the reply is lost after the claim was taken, the claim simply expires. */
    rc = jobq__redis_call_array(store, &iter, RDS_IDEMPOTENT);
    if (rc != 0)
        return rc;

    params->now_ms = jobq__redis_next_int(&iter);
    /* If another process has the claim, the script reads nothing and returns only the time. */
    params->claim_refused = iter.array->count == 1;
    params->entry_count = params->arrival_count = 0;
    if (params->claim_refused)
        return 0;

    params->wake_at_ms = jobq__redis_next_int(&iter);
    params->flags = (uint8_t)jobq__redis_next_int(&iter);
    return read_data(store, iter.array, params);
}
