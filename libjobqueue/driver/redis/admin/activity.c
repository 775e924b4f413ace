/* SPDX-License-Identifier: MIT
 *
 * Writes, reads and trims the activity log. scripts/includes/activity.lua describes its keys.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

int jobq__redis_add_activity(void *handle, const jobq_activity *entries, size_t count)
{
    enum { ARGS_BESIDES_SUMS = 7, ARGS_PER_ENTRY = ARGS_BESIDES_SUMS + JOBQ_ACTIVITY_SUMS };
    rds_store *store = handle;
    rds_conn *conn = &store->conn;
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_ADD_ACTIVITY, NULL, 0, count * ARGS_PER_ENTRY);
    for (const jobq_activity *entry = entries; entry < entries + count; entry++) {
        jobq__redis_add_int(conn, entry->kind);
        jobq__redis_add_slice(conn, entry->queue);
        jobq__redis_add_int(conn, entry->at_ms);
        jobq__redis_add_slice(conn, entry->label);
        jobq__redis_add_int(conn, entry->weight);
        for (int i = 0; i < JOBQ_ACTIVITY_SUMS; i++)
            jobq__redis_add_int(conn, entry->sums[i]);
        jobq__redis_add_int(conn, entry->peak);
        jobq__redis_add_slice(conn, entry->data);
    }
    rc = jobq__redis_call(store, &reply, RDS_NOT_IDEMPOTENT);
    return rc == 0 && reply->integer ? JOBQ_ACTIVITY_STORE_FULL : rc;
}

int jobq__redis_memory_limit(void *handle, int64_t *bytes_out)
{
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(handle);

    if (rc < 0)
        return rc;
    jobq__redis_begin_script(handle, RDS_SCRIPT_MEMORY_LIMIT, NULL, 0, /* argc */ 0);
    rc = jobq__redis_call(handle, &reply, RDS_IDEMPOTENT);
    if (rc == 0)
        *bytes_out = reply->integer;
    return rc;
}

/* The last argument is the end of the time range for a read, and otherwise limits how much one call
 * deletes. */
static void add_range_script(rds_store *store, rds_script_id id, const jobq_activity_range *range)
{
    jobq__redis_begin_script(store, id, NULL, 0, /* argc */ 5);
    jobq__redis_add_int(&store->conn, range->kind);
    jobq__redis_add_slice(&store->conn, range->queue);
    jobq__redis_add_int(&store->conn, range->from_ms);
    jobq__redis_add_int(&store->conn, range->weight);
    if (id == RDS_SCRIPT_READ_ACTIVITY)
        jobq__redis_add_int(&store->conn, range->before_ms);
    else if (id == RDS_SCRIPT_POP_ACTIVITY)
        jobq__redis_add_int(&store->conn, JOBQ__ENTRIES_PER_POP);
    else
        jobq__redis_add_int(&store->conn, JOBQ__EXPIRED_PER_TRIM);
}

/* Returns NULL if out of memory. */
static jobq_activity *read_entry(const rds_reply *reply, const jobq_activity_range *range)
{
    jobq_activity *entry = jobq_batch_alloc(range->out, sizeof(*entry));
    rds_iter iter = {reply, 0};

    if (!entry ||
        !jobq__batch_copy_slice(range->out, &entry->queue, jobq__redis_next_string(&iter)) ||
        !jobq__batch_copy_slice(range->out, &entry->label, jobq__redis_next_string(&iter)))
        return NULL;
    entry->kind = range->kind;
    entry->at_ms = jobq__redis_next_int(&iter);
    entry->weight = jobq__redis_next_int(&iter);
    for (int i = 0; i < JOBQ_ACTIVITY_SUMS; i++)
        entry->sums[i] = jobq__redis_next_int(&iter);
    entry->peak = jobq__redis_next_int(&iter);
    if (!jobq__batch_copy_slice(range->out, &entry->data, jobq__redis_next_string(&iter)))
        return NULL;
    return entry;
}

static int fetch_entries(void *handle, rds_script_id id, jobq_activity_range *range)
{
    jobq_activity **link = &range->entries;
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(handle);

    if (rc < 0)
        return rc;
    add_range_script(handle, id, range);
    rc = jobq__redis_call(handle, &reply,
                          id == RDS_SCRIPT_READ_ACTIVITY ? RDS_IDEMPOTENT : RDS_NOT_IDEMPOTENT);
    for (size_t i = 0; rc == 0 && i < reply->count; i++) {
        *link = read_entry(reply->item[i], range);
        if (!*link)
            return jobq__error_nomem();
        link = &(*link)->next;
    }
    return rc;
}

int jobq__redis_read_activity(void *handle, jobq_activity_range *range)
{
    return fetch_entries(handle, RDS_SCRIPT_READ_ACTIVITY, range);
}

int jobq__redis_pop_activity(void *handle, jobq_activity_range *range)
{
    return fetch_entries(handle, RDS_SCRIPT_POP_ACTIVITY, range);
}

int jobq__redis_trim_activity(void *handle, const jobq_activity_range *range)
{
    rds_store *store = handle;
    const int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    add_range_script(store, RDS_SCRIPT_TRIM_ACTIVITY, range);
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}
