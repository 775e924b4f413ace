/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs in the cheapest way. push.lua is fast, but takes only ordinary jobs for one existing
 * queue. push_checked.lua takes any job, such as one with a delay, a unique key or a guard.
 *
 *     the batch                                      single server      Cluster
 *     one queue, tagged ids, ordinary jobs           push.lua           push.lua
 *     one queue, tagged ids, other jobs              push_checked.lua   push_checked.lua
 *     one queue, several custom ids, ordinary jobs   push.lua           as below
 *     any other                                      push_checked.lua   the same, after registering
 *
 * In the first three rows, a script may decline the batch (RDS_NOT_STORED), for example because the
 * queue is new. The last row then applies.
 *
 * At maxmemory Redis rejects a script's first write, so a call never stores only some of its jobs.
 * On a Cluster, however, a batch takes one call per queue, and can be partly stored.
 */
#include "driver/redis/redis.h"

static bool are_tagged_for_one_queue(const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!jobq__redis_has_generated_tagged_id(&items[i]) ||
            !jobq__slice_equal(items[i].queue, items[0].queue))
            return false;
    return true;
}

/* Whether push.lua can take a batch of custom ids, which requires one queue on a single server. It
 * checks them all at once, and stores nothing if one may be in use. A single job would gain nothing
 * from that. */
static bool can_check_ids_together(const rds_store *store, const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (items[i].fresh_id || !jobq__slice_equal(items[i].queue, items[0].queue))
            return false;
    return n > 1 && !store->cluster;
}

/* Whether push.lua can store the items. */
static bool are_ordinary(const jobq_push *items, size_t n)
{
    for (const jobq_push *item = items; item < items + n; item++) {
        if (item->unique.p || item->guard || jobq__redis_is_delayed(item) ||
            item->body.n > RDS_LARGE_JOB_SIZE)
            return false;
        if (item->priority != items[0].priority ||
            (item->group.p == NULL) != (items[0].group.p == NULL))
            return false;
    }
    return true;
}

/* Stores the items with push.lua, which replies with the number that fit into the queue. Returns 0,
 * an error, or RDS_NOT_STORED if push_checked.lua must take over. */
static int push_ordinary(rds_store *store, jobq_push *items, size_t n)
{
    rds_reply *reply;
    size_t stored_count;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_PUSH, &items[0].queue, 1, 2 + 2 * n);
    jobq__redis_add_int(&store->conn, items[0].priority);
    jobq__redis_add_int(&store->conn, (items[0].group.p ? RDS_ALL_HAVE_GROUPS : 0) |
                                          (items[0].fresh_id ? 0 : RDS_ALL_HAVE_CUSTOM_IDS));
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_slice(&store->conn, items[i].id);
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_job(store, &items[i]);
    rc = jobq__redis_call(store, &reply, RDS_NOT_IDEMPOTENT);
    if (rc < 0)
        return rc;
    if (reply->type != RDS_INTEGER)
        return RDS_NOT_STORED;

    stored_count = (size_t)reply->integer;
    for (size_t i = stored_count; i < n; i++)
        items[i].result = JOBQ_EFULL;
    return 0;
}

/* Handles the first three rows of the table. Returns RDS_NOT_STORED if the last row applies. */
static int try_single_call(rds_store *store, jobq_push *items, size_t n)
{
    if (are_tagged_for_one_queue(items, n))
        return are_ordinary(items, n)
                   ? push_ordinary(store, items, n)
                   : jobq__redis_push_checked(store, items, n, /* registered */ false);
    if (can_check_ids_together(store, items, n) && are_ordinary(items, n))
        return push_ordinary(store, items, n);
    return RDS_NOT_STORED;
}

static int store_items(rds_store *store, jobq_push *items, size_t n)
{
    int rc = try_single_call(store, items, n);

    if (rc != RDS_NOT_STORED)
        return rc;

    if (store->cluster)
        rc = jobq__redis_push_on_cluster(store, items, n);
    else /* on a single server the script can register, and ignores the flag */
        rc = jobq__redis_push_checked(store, items, n, /* registered */ true);
    return rc == RDS_NOT_STORED ? jobq__redis_protocol_error(store) : rc;
}

/* On a Cluster each queue may be on another server. */
static int wait_for_all_replicas(rds_store *store, const jobq_push *items, size_t n)
{
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        if (i == 0 || !jobq__redis_belong_in_same_call(store, &items[i], &items[i - 1]))
            rc = jobq__redis_wait_for_replicas(store, items[i].queue,
                                               jobq__redis_replica_timeout_ms(store));
    return rc;
}

int jobq__redis_push(void *handle, jobq_push *items, size_t n)
{
    rds_store *store = handle;
    int rc = jobq__redis_begin_operation(store);

    for (size_t i = 0; i < n; i++)
        items[i].result = 0;
    rc = rc ? rc : store_items(store, items, n);
    if (rc == 0 && store->wait_replicas > 0)
        rc = wait_for_all_replicas(store, items, n);
    return rc ? rc : jobq__redis_confirm_master(store);
}
