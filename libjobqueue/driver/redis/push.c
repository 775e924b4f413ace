/* SPDX-License-Identifier: MIT
 *
 * Stores a batch of jobs with one script. At maxmemory Redis rejects the script's first write, so
 * it never stores part of a batch.
 *
 * Batches of ordinary jobs use push.lua, and all others push_checked.lua. A route is an entry that
 * maps a job id to its queue. Generated ids need none, because they contain a hash of the queue
 * name.
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

#define PARTLY_STORED "other queues of the batch were stored"

/* ---- ids on a Cluster ------------------------------------------------------------------------ */

static bool has_generated_id(const jobq_push *item)
{
    return item->fresh_id && jobq__id_has_queue_tag(item->id, item->queue);
}

/* A job with a generated id needs no route, so one such job registers its queue for all. */
static bool needs_registration(const jobq_push *items, size_t i)
{
    if (!has_generated_id(&items[i]))
        return true;
    for (size_t k = i; k-- > 0;)
        if (jobq__slice_equal(items[k].queue, items[i].queue))
            return false;
    return true;
}

static void add_registrations(rds_store *store, const jobq_push *items, size_t n)
{
    size_t count = 0;

    for (size_t i = 0; i < n; i++)
        count += needs_registration(items, i);
    jobq__redis_begin_register(store, count);
    for (size_t i = 0; i < n; i++)
        if (needs_registration(items, i))
            jobq__redis_add_registration(store, items[i].queue, items[i].id);
}

static bool is_in_other_queue(const rds_routes *routes, size_t i, jobq_push *const *custom)
{
    return !jobq__slice_equal(custom[routes->id_index[i]]->queue, routes->queues.names[i]);
}

/* Registers the items' queues and routes, and rejects custom ids that exist in other queues. One
 * node does this for the whole Cluster, so jobs with generated ids must cost it nothing. */
static int register_items(rds_store *store, jobq_push *items, size_t n)
{
    jobq_slice *ids = RDS_NEW_ARRAY(store, jobq_slice, n);
    jobq_push **custom = RDS_NEW_ARRAY(store, jobq_push *, n);
    size_t custom_count = 0;
    rds_routes routes = {0};
    rds_reply **replies;
    int rc;

    if (!ids || !custom)
        return jobq__error_nomem();

    for (size_t i = 0; i < n; i++)
        if (!items[i].fresh_id) {
            ids[custom_count] = items[i].id;
            custom[custom_count++] = &items[i];
        }
    add_registrations(store, items, n);
    rc = jobq__redis_find_queues(store, ids, custom_count, &routes);
    if (rc < 0)
        return rc;

    for (size_t i = 0; i < routes.queues.count; i++)
        if (is_in_other_queue(&routes, i, custom)) {
            jobq__redis_begin_script(store, RDS_SCRIPT_HAS_JOB, &routes.queues.names[i], 1,
                                     /* argc */ 1);
            jobq__redis_add_slice(&store->conn, ids[routes.id_index[i]]);
        }
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    for (size_t i = 0; i < routes.queues.count && rc == 0; i++)
        if (is_in_other_queue(&routes, i, custom) && (*replies++)->integer)
            custom[routes.id_index[i]]->result = JOBQ_EEXISTS;
    return rc;
}

/* ---- pushes with checks ---------------------------------------------------------------------- */

static void add_job(rds_store *store, const jobq_push *item)
{
    jobq__redis_write_job(jobq__redis_scratch(store), item);
    jobq__redis_add_buf(&store->conn, &store->scratch);
}

void jobq__redis_add_item(rds_store *store, const jobq_push *item, bool may_replace)
{
    rds_conn *conn = &store->conn;
    char priority[32] = {(char)('0' + item->priority)};

    /* A replacing push appends "r" and its maximum wait to the priority digit. */
    if (may_replace && item->unique.p && item->on_duplicate == JOBQ_DUPLICATE_REPLACE)
        snprintf(priority + 1, sizeof(priority) - 1, "r%lld",
                 (long long)(item->max_wait_ms > 0 ? item->max_wait_ms : 0));
    jobq__redis_add_buf(&store->conn, jobq__redis_queue_key(store, item->queue, ""));
    jobq__redis_add_string(conn, priority);
    jobq__redis_add_slice(conn, item->id);
    jobq__redis_add_int(conn, item->at_ms > 0 ? item->at_ms : 0);
    jobq__redis_add_int(conn, item->at_ms > 0 || item->delay_ms < 0 ? 0 : item->delay_ms);
    jobq__redis_add_slice(conn, item->unique);
    add_job(store, item);
}

/* The items of one script call: the whole batch, or on a Cluster the items of one queue. */
typedef struct {
    jobq_push **items;
    size_t count;
} push_group;

/* The reply lists the items that were not simply inserted: position, result, job id. */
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

static bool share_script(const rds_store *store, const jobq_push *a, const jobq_push *b)
{
    return !store->cluster || jobq__slice_equal(a->queue, b->queue);
}

/* Groups the items that have not been rejected yet, preserving their order. The groups point into
 * `sorted`. Returns the number of groups. */
static size_t group_items(const rds_store *store, jobq_push *items, size_t n, push_group *groups,
                          jobq_push **sorted)
{
    size_t count = 0;

    for (size_t i = 0; i < n; i++) {
        size_t g = 0;

        while (g < count && !share_script(store, groups[g].items[0], &items[i]))
            g++;
        if (g < count || items[i].result != 0)
            continue; /* the item is already in a group, or rejected */

        groups[count++].items = sorted;
        for (size_t k = i; k < n; k++)
            if (items[k].result == 0 && share_script(store, &items[i], &items[k]))
                sorted[groups[g].count++] = &items[k];
        sorted += groups[g].count;
    }
    return count;
}

static bool is_delayed(const jobq_push *item)
{
    return item->at_ms > 0 || item->delay_ms > 0;
}

static void add_groups(rds_store *store, const push_group *groups, size_t count, bool registered)
{
    for (size_t g = 0; g < count; g++)
        jobq__redis_add_checked_push(store, groups[g].items, groups[g].count, registered);
    /* On a Cluster the script cannot schedule the maintenance that promotes a delayed job. */
    for (size_t g = 0; g < count && store->cluster; g++)
        for (size_t i = 0; i < groups[g].count; i++)
            if (is_delayed(groups[g].items[i]) ||
                groups[g].items[i]->on_duplicate == JOBQ_DUPLICATE_REPLACE) {
                jobq__redis_schedule_maintenance(store, groups[g].items[i]->queue);
                break;
            }
}

static int push_checked(rds_store *store, jobq_push *items, size_t n, bool registered)
{
    push_group *groups = RDS_NEW_ARRAY(store, push_group, n);
    rds_reply **replies = RDS_NEW_ARRAY(store, rds_reply *, 2 * n); /* two scripts per group */
    jobq_push **sorted = RDS_NEW_ARRAY(store, jobq_push *, n);
    size_t count, stored_groups = 0;
    int rc, first_error = 0;

    if (!groups || !replies || !sorted)
        return jobq__error_nomem();

    count = group_items(store, items, n, groups, sorted);
    if (count == 0)
        return 0;

    add_groups(store, groups, count, registered);
    rc = jobq__redis_round_trip(store, replies, store->conn.commands, RDS_NOT_IDEMPOTENT);
    for (size_t g = 0; g < count && rc == 0; g++) {
        int result =
            jobq__redis_read_push_results(store, replies[g], groups[g].items, groups[g].count);

        stored_groups += result == 0;
        first_error = first_error ? first_error : result;
    }
    if (rc == 0 && first_error && stored_groups)
        return jobq__redis_unknown_outcome(PARTLY_STORED);
    return rc ? rc : first_error;
}

/* ---- ordinary jobs --------------------------------------------------------------------------- */

/* All items have generated ids and go to one queue. */
static bool need_no_routes(const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!has_generated_id(&items[i]) || !jobq__slice_equal(items[i].queue, items[0].queue))
            return false;
    return true;
}

/* All items have custom ids and go to one queue. push.lua checks such ids together, and leaves the
 * batch to push_checked.lua if one may be in use. A single job would gain nothing from that. */
static bool can_check_ids_together(const rds_store *store, const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (items[i].fresh_id || !jobq__slice_equal(items[i].queue, items[0].queue))
            return false;
    return n > 1 && !store->cluster;
}

/* Whether push.lua can store the items: they use none of the features that it lacks, have the same
 * priority, and either all or none have a group. */
static bool need_no_checks(const jobq_push *items, size_t n)
{
    for (const jobq_push *item = items; item < items + n; item++) {
        if (item->unique.p || item->guard || is_delayed(item) || item->body.n > RDS_LARGE_JOB_SIZE)
            return false;
        if (item->priority != items[0].priority ||
            (item->group.p == NULL) != (items[0].group.p == NULL))
            return false;
    }
    return true;
}

static int push_plain(rds_store *store, jobq_push *items, size_t n)
{
    rds_reply *reply;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_PUSH, &items[0].queue, 1, 2 + 2 * n);
    jobq__redis_add_int(&store->conn, items[0].priority);
    jobq__redis_add_int(&store->conn, (items[0].group.p ? RDS_ALL_HAVE_GROUPS : 0) |
                                          (items[0].fresh_id ? 0 : RDS_ALL_HAVE_CUSTOM_IDS));
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_slice(&store->conn, items[i].id);
    for (size_t i = 0; i < n; i++)
        add_job(store, &items[i]);
    rc = jobq__redis_call(store, &reply, RDS_NOT_IDEMPOTENT);
    if (rc < 0)
        return rc;
    if (reply->type != RDS_INTEGER)
        return RDS_NOT_STORED;

    for (size_t i = (size_t)reply->integer; i < n; i++)
        items[i].result = JOBQ_EFULL;
    return 0;
}

/* Two jobs with the same id may go to different Cluster nodes, which cannot detect the duplicate,
 * so such a batch is pushed one job at a time. */
static bool has_duplicate_ids(const jobq_push *items, size_t n)
{
    for (size_t i = 1; i < n; i++)
        for (size_t k = 0; k < i && !items[i].fresh_id; k++)
            if (jobq__slice_equal(items[i].id, items[k].id))
                return true;
    return false;
}

static int push_on_cluster(rds_store *store, jobq_push *items, size_t n)
{
    const size_t step = has_duplicate_ids(items, n) ? 1 : n;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i += step) {
        rc = register_items(store, &items[i], step);
        rc = rc ? rc : push_checked(store, &items[i], step, /* registered */ true);
        if (rc < 0 && i > 0)
            rc = jobq__redis_unknown_outcome(PARTLY_STORED);
    }
    return rc;
}

/* WAIT covers the replication stream only up to the connection's last write. A repeated push that
 * found its id already stored has written nothing, so WAIT could succeed before the job is
 * replicated. A dummy write before each WAIT prevents that. */
int jobq__redis_wait_for_replicas(rds_store *store, jobq_slice queue, int64_t timeout_ms)
{
    const uint32_t connection_count = store->connection_count;
    rds_conn *conn = &store->conn;
    rds_reply **replies;
    int rc;

    jobq__redis_begin_command(conn, "PSETEX", 3);
    jobq__redis_add_buf(conn, jobq__redis_queue_key(store, queue, ":noop"));
    jobq__redis_add_string(conn, "1000"); /* lifetime in milliseconds */
    jobq__redis_add_string(conn, "");
    jobq__redis_begin_command(conn, "WAIT", 2);
    jobq__redis_add_int(conn, store->wait_replicas);
    jobq__redis_add_int(conn, timeout_ms + 1); /* 0 would wait forever */
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    if (rc == 0 && store->connection_count != connection_count)
        rc = jobq__error_set(
            JOBQ_EIO, "redis: the connection changed before replicas acknowledged the write");
    if (rc == 0 && replies[1]->integer < store->wait_replicas)
        rc = jobq__error_set(JOBQ_ETIMEOUT,
                             "redis: %lld of %lld replicas acknowledged the write in time",
                             (long long)replies[1]->integer, (long long)store->wait_replicas);
    return rc ? jobq__redis_unknown_outcome("wait_replicas: a failover may lose it") : 0;
}

/* On a Cluster each queue may be on another server. */
static int wait_for_all_replicas(rds_store *store, const jobq_push *items, size_t n)
{
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        if (i == 0 || !share_script(store, &items[i], &items[i - 1]))
            rc = jobq__redis_wait_for_replicas(store, items[i].queue,
                                               store->config->read_timeout_ms / 2);
    return rc;
}

/* Uses the cheapest way that applies. Each shortcut returns RDS_NOT_STORED if it finds that the
 * queue or stream is new, or that an id may be in use. */
static int store_items(rds_store *store, jobq_push *items, size_t n)
{
    const bool needs_routes = !need_no_routes(items, n);
    int rc = RDS_NOT_STORED;

    if ((!needs_routes || can_check_ids_together(store, items, n)) && need_no_checks(items, n))
        rc = push_plain(store, items, n);
    else if (!needs_routes)
        rc = push_checked(store, items, n, /* registered */ false);
    if (rc != RDS_NOT_STORED)
        return rc;

    if (store->cluster)
        rc = push_on_cluster(store, items, n);
    else
        rc = push_checked(store, items, n, /* registered */ true);
    return rc == RDS_NOT_STORED ? jobq__redis_protocol_error(store) : rc;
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
