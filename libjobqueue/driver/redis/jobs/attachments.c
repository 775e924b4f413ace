/* SPDX-License-Identifier: MIT
 *
 * Changes and reads a job's attachments.
 */
#include <jobqueue/sys/array.h>
#include <stdlib.h>

#include "driver/redis/redis.h"
#include "util/error.h"

enum { FIXED_ARGS = 8, ARGS_PER_WRITE = 2 };
enum { REPLY_RESULT, REPLY_TIME, REPLY_AWAITED_VALUE, REPLY_ITEMS, REPLY_SIZE };

static void add_script(rds_store *store, const jobq_attachments *params, const rds_token *token)
{
    rds_conn *conn = &store->conn;

    jobq__redis_begin_script(store, RDS_SCRIPT_ATTACHMENTS, &params->queue, 1,
                             FIXED_ARGS + ARGS_PER_WRITE * params->write_count);
    jobq__redis_add_slice(conn, params->id);
    jobq__redis_add_int(conn, params->only_new);
    jobq__redis_add_int(conn, params->read);
    jobq__redis_add_slice(conn, params->awaited);
    if (params->worker.p)
        jobq__redis_add_consumer(store, params->worker);
    else
        jobq__redis_add_string(conn, "");
    jobq__redis_add_int(conn, token->stream);
    jobq__redis_add_entry_id(conn, token->entry);
    jobq__redis_add_int(conn, token->deliveries);
    for (size_t i = 0; i < params->write_count; i++) {
        const jobq_kv *change = &params->writes[i];
        jobq__buf *value = jobq__redis_scratch(store);

        if (change->value.p) {
            jobq__buf_addc(value, '='); /* distinguishes an empty value from a deletion */
            jobq__buf_add(value, change->value.p, change->value.n);
        }
        jobq__redis_add_slice(conn, change->key);
        jobq__redis_add_buf(conn, value);
    }
}

/* The keys are sorted here, because Lua compares strings by the server's locale. */
static int read_items(const rds_reply *fields, jobq_attachments *params)
{
    /* Keys and values alternate. Rounding up leaves room for a malformed reply's lone last key. */
    const size_t pair_count = (fields->count + 1) / 2;
    rds_iter iter = {fields, 0};

    params->items = jobq_batch_alloc(params->out, pair_count * sizeof(jobq_kv));
    if (!params->items)
        return jobq__error_nomem();

    while (jobq__redis_has_next(&iter)) {
        const jobq_slice key = jobq__redis_next_string(&iter);
        const jobq_slice value = jobq__redis_next_string(&iter);
        jobq_kv *item = &params->items[params->item_count];

        if (key.n == 0)
            continue; /* not an attachment: the unnamed field says which key the job awaits */
        if (!jobq__batch_copy_slice(params->out, &item->key, key) ||
            !jobq__batch_copy_slice(params->out, &item->value, value))
            return jobq__error_nomem();
        params->item_count++;
    }
    qsort(params->items, params->item_count, sizeof(jobq_kv), jobq__compare_kv_keys);
    return 0;
}

static int read_reply(rds_store *store, const rds_reply *reply, jobq_attachments *params)
{
    static const int results[] = {[RDS_ATTACHMENTS_OK] = 0,
                                  [RDS_ATTACHMENTS_LEASE_LOST] = JOBQ_ELEASE,
                                  [RDS_ATTACHMENTS_KEY_EXISTS] = JOBQ_EEXISTS,
                                  [RDS_ATTACHMENTS_NOT_FOUND] = JOBQ_ENOTFOUND};
    rds_iter iter = {reply, 0};
    const rds_reply *awaited, *items;
    const uint64_t result = (uint64_t)jobq__redis_next_int(&iter);

    if (result >= JOBQ_ARRAY_LENGTH(results) ||
        (result == RDS_ATTACHMENTS_OK && reply->count != REPLY_SIZE))
        return jobq__redis_protocol_error(store);

    params->result = results[result];
    params->now_ms = jobq__redis_next_int(&iter);
    if (params->result)
        return 0;

    awaited = reply->item[REPLY_AWAITED_VALUE];
    items = reply->item[REPLY_ITEMS];
    if (awaited->type == RDS_STRING && !jobq__batch_copy_slice(params->out, &params->awaited_value,
                                                               jobq__slice(awaited->p, awaited->n)))
        return jobq__error_nomem();
    return items->count > 0 ? read_items(items, params) : 0;
}

static int protect_against_failover(rds_store *store, jobq_slice queue)
{
    int rc = 0;

    if (store->wait_replicas > 0)
        rc = jobq__redis_wait_for_replicas(store, queue, jobq__redis_replica_timeout_ms(store));
    return rc ? rc : jobq__redis_confirm_master(store);
}

int jobq__redis_attachments(void *handle, jobq_attachments *params)
{
    const rds_token token = jobq__redis_token_parts(params->token);
    rds_store *store = handle;
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;

    /* A token from another queue is rejected here. Otherwise read_reply replaces this result. */
    params->result = JOBQ_ELEASE;
    if (params->worker.p && !jobq__redis_is_token_of(&token, params->queue))
        return 0;

    add_script(store, params, &token);
    rc = jobq__redis_call(store, &reply, params->write_count ? RDS_NOT_IDEMPOTENT : RDS_IDEMPOTENT);
    rc = rc ? rc : read_reply(store, reply, params);
    if (rc < 0 || params->write_count == 0)
        return rc;

    /* JOBQ_EEXISTS (from `only_new`) also tells the caller that the key is stored. The caller may
     * be repeating a write that timed out, and that has reached the master but no replica. */
    if (params->result == 0 || params->result == JOBQ_EEXISTS)
        return protect_against_failover(store, params->queue);
    return 0;
}
