/* SPDX-License-Identifier: MIT
 *
 * Stores a batch of jobs ("items") with one script call, or on a Cluster with one per queue. At
 * maxmemory Redis rejects a script's first write, so a call never stores only some of its jobs.
 *
 * push.lua is the fast path for ordinary jobs. push_checked.lua handles everything else, such as
 * delays, unique keys and guards (the application's conditions for a push).
 *
 * A job must be findable by its id alone. An id that the library generated (`fresh_id`) normally
 * contains a hash of the queue name, its tag. Any other id, such as the custom id "invoice-7",
 * needs a route: an entry that maps the id to its queue.
 *
 * Registering a job stores its route and adds its queue to the list of queues. On a single server
 * the push script does that. On a Cluster those keys are in another hash slot, so the client must
 * register before it pushes. store_items(), near the end, chooses among these paths.
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

#define PARTLY_STORED "other queues of the batch were stored"

/* ---- ids on a Cluster ------------------------------------------------------------------------ */

static bool has_generated_tagged_id(const jobq_push *item)
{
    return item->fresh_id && jobq__id_has_queue_tag(item->id, item->queue);
}

/* Whether item i needs a route, or is the first item of its queue. */
static bool needs_registration(const jobq_push *items, size_t i)
{
    if (!has_generated_tagged_id(&items[i]))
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

/* Whether route i names another queue than the one to which its id is being pushed. `custom` has
 * the items whose ids were looked up, and route i belongs to the item at id_index[i]. */
static bool is_in_other_queue(const rds_routes *routes, size_t i, jobq_push *const *custom)
{
    return !jobq__slice_equal(custom[routes->id_index[i]]->queue, routes->queues.names[i]);
}

/* Sets the result JOBQ_EEXISTS for the items whose id exists in another queue. A route can outlive
 * its job, so the route's queue is asked whether it still has the job. */
static int reject_ids_in_other_queues(rds_store *store, const rds_routes *routes,
                                      jobq_push *const *custom)
{
    rds_reply **replies;
    int rc;

    for (size_t i = 0; i < routes->queues.count; i++)
        if (is_in_other_queue(routes, i, custom)) {
            jobq__redis_begin_script(store, RDS_SCRIPT_HAS_JOB, &routes->queues.names[i], 1,
                                     /* argc */ 1);
            jobq__redis_add_slice(&store->conn, custom[routes->id_index[i]]->id);
        }
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    for (size_t i = 0; i < routes->queues.count && rc == 0; i++)
        if (is_in_other_queue(routes, i, custom) && (*replies++)->integer)
            custom[routes->id_index[i]]->result = JOBQ_EEXISTS;
    return rc;
}

/* Registers the items, and rejects custom ids that other queues use. Generated ids are not looked
 * up, because one node serves these lookups for the whole Cluster. */
static int register_and_reject_used_ids(rds_store *store, jobq_push *items, size_t n)
{
    jobq_slice *ids = RDS_NEW_ARRAY(store, jobq_slice, n);
    jobq_push **custom = RDS_NEW_ARRAY(store, jobq_push *, n);
    size_t custom_count = 0;
    rds_routes routes = {0};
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

    return reject_ids_in_other_queues(store, &routes, custom);
}

/* ---- pushes with checks ---------------------------------------------------------------------- */

static void add_job(rds_store *store, const jobq_push *item)
{
    jobq__redis_write_job(jobq__redis_scratch(store), item);
    jobq__redis_add_buf(&store->conn, &store->scratch);
}

/* Adds the RDS_ITEM_ARGS script arguments of one job (scripts/includes/push_item.lua).
 * `may_replace` allows it to replace the job that has its unique key, if the push asks for that. */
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
} push_call;

/* Sets the items' results. The reply lists the items that were not simply inserted: position,
 * result, job id. Returns 0, an error, or RDS_NOT_STORED if the queue must be registered first. */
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

static bool belong_in_same_call(const rds_store *store, const jobq_push *a, const jobq_push *b)
{
    return !store->cluster || jobq__slice_equal(a->queue, b->queue);
}

static bool has_call_for(const rds_store *store, const push_call *calls, size_t count,
                         const jobq_push *item)
{
    for (size_t c = 0; c < count; c++)
        if (belong_in_same_call(store, calls[c].items[0], item))
            return true;
    return false;
}

/* Distributes the items that have not been rejected yet over script calls, preserving their order.
 * `sorted` is memory for n pointers, which holds the calls' lists of items. Returns the number of
 * calls. */
static size_t split_into_calls(const rds_store *store, jobq_push *items, size_t n, push_call *calls,
                               jobq_push **sorted)
{
    size_t count = 0;

    for (size_t i = 0; i < n; i++) {
        push_call call = {.items = sorted};

        if (items[i].result != 0 || has_call_for(store, calls, count, &items[i]))
            continue;
        for (size_t k = i; k < n; k++)
            if (items[k].result == 0 && belong_in_same_call(store, &items[i], &items[k]))
                call.items[call.count++] = &items[k];
        sorted += call.count;
        calls[count++] = call;
    }
    return count;
}

static bool is_delayed(const jobq_push *item)
{
    return item->at_ms > 0 || item->delay_ms > 0;
}

/* Maintenance makes a delayed job ready when it is due. On a Cluster the script cannot schedule
 * maintenance, so the client does if the call delays or replaces a job. */
static void schedule_maintenance_if_needed(rds_store *store, const push_call *call)
{
    for (size_t i = 0; i < call->count; i++) {
        const jobq_push *item = call->items[i];

        if (is_delayed(item) || item->on_duplicate == JOBQ_DUPLICATE_REPLACE) {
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

/* Stores the items with push_checked.lua. On a Cluster, returns RDS_NOT_STORED if the queue is new
 * and the caller has not `registered` it. A single server ignores `registered`. */
static int push_checked(rds_store *store, jobq_push *items, size_t n, bool registered)
{
    push_call *calls = RDS_NEW_ARRAY(store, push_call, n);
    rds_reply **replies = RDS_NEW_ARRAY(store, rds_reply *, 2 * n); /* see add_calls() */
    jobq_push **sorted = RDS_NEW_ARRAY(store, jobq_push *, n);
    size_t count, successful_calls = 0;
    int rc, first_error = 0;

    if (!calls || !replies || !sorted)
        return jobq__error_nomem();

    count = split_into_calls(store, items, n, calls, sorted);
    if (count == 0)
        return 0;

    add_calls(store, calls, count, registered);
    rc = jobq__redis_round_trip(store, replies, store->conn.commands, RDS_NOT_IDEMPOTENT);
    for (size_t c = 0; c < count && rc == 0; c++) {
        int result =
            jobq__redis_read_push_results(store, replies[c], calls[c].items, calls[c].count);

        successful_calls += result == 0;
        first_error = first_error ? first_error : result;
    }
    if (rc == 0 && first_error && successful_calls)
        return jobq__redis_unknown_outcome(PARTLY_STORED);
    return rc ? rc : first_error;
}

/* ---- ordinary jobs --------------------------------------------------------------------------- */

/* Whether all items go to one queue, and have generated ids with its tag. */
static bool are_tagged_for_one_queue(const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!has_generated_tagged_id(&items[i]) ||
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

/* Whether push.lua can store the items: they use none of the features that it lacks, have the same
 * priority, and either all or none have a group (are subject to a limit). */
static bool are_ordinary(const jobq_push *items, size_t n)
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

/* Stores the items with push.lua, which replies with the number that fit into the queue. Returns 0,
 * an error, or RDS_NOT_STORED if push_checked.lua must take over. */
static int push_ordinary(rds_store *store, jobq_push *items, size_t n)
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

/* ---- batches on a Cluster -------------------------------------------------------------------- */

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
        rc = register_and_reject_used_ids(store, &items[i], step);
        rc = rc ? rc : push_checked(store, &items[i], step, /* registered */ true);
        if (rc < 0 && i > 0)
            rc = jobq__redis_unknown_outcome(PARTLY_STORED);
    }
    return rc;
}

/* ---- replication ----------------------------------------------------------------------------- */

/* Waits until enough replicas have the writes to the queue's server, or returns JOBQ_EUNKNOWN.
 *
 * WAIT covers the replication stream only up to the connection's last write. A repeated push that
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
        if (i == 0 || !belong_in_same_call(store, &items[i], &items[i - 1]))
            rc = jobq__redis_wait_for_replicas(store, items[i].queue,
                                               jobq__redis_replica_timeout_ms(store));
    return rc;
}

/* ---- choosing the path ----------------------------------------------------------------------- */

/* Handles the common batches with one script call, on the assumption that their queue exists.
 * Returns RDS_NOT_STORED for any other batch, or if the script declines, as it may for a new
 * queue. */
static int try_single_call(rds_store *store, jobq_push *items, size_t n)
{
    if (are_tagged_for_one_queue(items, n))
        return are_ordinary(items, n) ? push_ordinary(store, items, n)
                                      : push_checked(store, items, n, /* registered */ false);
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
