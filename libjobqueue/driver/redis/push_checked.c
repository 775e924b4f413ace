/* SPDX-License-Identifier: MIT
 *
 * Stores jobs with push_checked.lua, which accepts or rejects each one separately.
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

void jobq__redis_add_item(rds_store *store, const jobq_push *item, bool may_replace)
{
    rds_conn *conn = &store->conn;
    const bool has_due_time = item->at_ms > 0; /* overrides the delay */
    char priority[32] = {(char)('0' + item->priority)};

    /* The priority is a digit, such as "5". "5r60000" also asks to replace (debounce) the job,
     * which must still be due at most 60000 ms after its first push. */
    if (may_replace && item->unique.p && item->on_duplicate == JOBQ_DUPLICATE_REPLACE)
        snprintf(priority + 1, sizeof(priority) - 1, "r%lld",
                 (long long)jobq__max(item->max_wait_ms, 0));
    jobq__redis_add_buf(&store->conn, jobq__redis_queue_key(store, item->queue, ""));
    jobq__redis_add_string(conn, priority);
    jobq__redis_add_slice(conn, item->id);
    jobq__redis_add_int(conn, has_due_time ? item->at_ms : 0);
    jobq__redis_add_int(conn, has_due_time ? 0 : jobq__max(item->delay_ms, 0));
    jobq__redis_add_slice(conn, item->unique);
    jobq__redis_add_job(store, item);
}

/* The reply lists the items that were not simply inserted: position, result, and the owner of the
 * unique key. */
int jobq__redis_read_push_results(rds_store *store, const rds_reply *reply, jobq_push *const *items,
                                  size_t n)
{
    static const int results[] = {
        [RDS_PUSH_STORED] = JOBQ_PUSH_STORED,     [RDS_PUSH_CONFLICT] = JOBQ_PUSH_CONFLICT,
        [RDS_PUSH_REPLACED] = JOBQ_PUSH_REPLACED, [RDS_PUSH_ID_EXISTS] = JOBQ_EEXISTS,
        [RDS_PUSH_QUEUE_FULL] = JOBQ_EFULL,       [RDS_PUSH_GUARD_FALSE] = JOBQ_EGUARD,
    };

    if (reply->type == RDS_ERROR)
        return jobq__redis_reply_error(store, reply);
    if (reply->type == RDS_NIL)
        return RDS_NOT_STORED;

    for (size_t i = 0; i + 2 < reply->count; i += 3) {
        rds_iter iter = {reply, i};
        size_t position = (size_t)jobq__redis_next_int(&iter);
        size_t result = (size_t)jobq__redis_next_int(&iter);
        jobq_slice key_owner = jobq__redis_next_string(&iter);
        jobq_push *item = position < n ? items[position] : NULL;

        if (!item || key_owner.n >= sizeof(item->key_owner) || result >= JOBQ_ARRAY_LENGTH(results))
            return jobq__redis_protocol_error(store);
        item->result = results[result];
        memcpy(item->key_owner, key_owner.p, key_owner.n);
        item->key_owner[key_owner.n] = '\0';
    }
    return 0;
}

/* The items of one script call: the whole batch, or on a Cluster the items of one queue. */
typedef struct {
    jobq_push **items;
    size_t count;
} push_call;

static bool has_call_for(const rds_store *store, const push_call *calls, size_t count,
                         const jobq_push *item)
{
    for (size_t c = 0; c < count; c++)
        if (jobq__redis_belong_in_same_call(store, calls[c].items[0], item))
            return true;
    return false;
}

/* Distributes the items that have not been rejected yet over script calls, preserving their order.
 * `storage` is memory for n pointers, which holds the calls' lists of items. Returns the number of
 * calls. */
static size_t split_into_calls(const rds_store *store, jobq_push *items, size_t n, push_call *calls,
                               jobq_push **storage)
{
    size_t count = 0;

    for (size_t i = 0; i < n; i++) {
        push_call call = {.items = storage};

        if (items[i].result != 0 || has_call_for(store, calls, count, &items[i]))
            continue;
        for (size_t k = i; k < n; k++)
            if (items[k].result == 0 &&
                jobq__redis_belong_in_same_call(store, &items[i], &items[k]))
                call.items[call.count++] = &items[k];
        storage += call.count;
        calls[count++] = call;
    }
    return count;
}

/* On a Cluster the script cannot schedule the maintenance that promotes a delayed job. */
static void schedule_maintenance_if_needed(rds_store *store, const push_call *call)
{
    for (size_t i = 0; i < call->count; i++) {
        const jobq_push *item = call->items[i];

        if (jobq__redis_is_delayed(item) || item->on_duplicate == JOBQ_DUPLICATE_REPLACE) {
            jobq__redis_schedule_maintenance(store, item->queue);
            return;
        }
    }
}

/* Pipelines the push scripts, followed by at most one further command for each. */
static void add_calls(rds_store *store, const push_call *calls, size_t count, bool registered)
{
    for (size_t c = 0; c < count; c++)
        jobq__redis_add_checked_push(store, calls[c].items, calls[c].count, registered);
    for (size_t c = 0; c < count && store->cluster; c++)
        schedule_maintenance_if_needed(store, &calls[c]);
}

int jobq__redis_push_checked(rds_store *store, jobq_push *items, size_t n, bool registered)
{
    push_call *calls = RDS_NEW_ARRAY(store, push_call, n);
    rds_reply **replies = RDS_NEW_ARRAY(store, rds_reply *, 2 * n); /* see add_calls() */
    jobq_push **storage = RDS_NEW_ARRAY(store, jobq_push *, n);
    size_t count, successful_calls = 0;
    int rc, first_error = 0;

    if (!calls || !replies || !storage)
        return jobq__error_nomem();

    count = split_into_calls(store, items, n, calls, storage);
    if (count == 0)
        return 0;

    add_calls(store, calls, count, registered);
    rc = jobq__redis_round_trip(store, replies, store->conn.commands, RDS_NOT_IDEMPOTENT);
    if (rc != 0)
        return rc;

    for (size_t c = 0; c < count; c++) {
        int result =
            jobq__redis_read_push_results(store, replies[c], calls[c].items, calls[c].count);

        successful_calls += result == 0;
        first_error = first_error ? first_error : result;
    }
    if (first_error && successful_calls)
        return jobq__redis_unknown_outcome(RDS_PARTLY_STORED);
    return first_error;
}
