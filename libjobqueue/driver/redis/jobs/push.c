/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs in the cheapest way. push.lua is fast, but takes only ordinary jobs for one existing
 * queue. push_checked.lua takes any job, such as one with a due time, a unique key or a guard.
 *
 *     the batch                                      single server      Cluster
 *     one queue, tagged ids, ordinary jobs           push.lua           push.lua
 *     one queue, tagged ids, other jobs              push_checked.lua   push_checked.lua
 *     one queue, custom ids, ordinary jobs           push.lua           as below
 *     any other                                      push_checked.lua   the same, after registering
 *
 * In the first three rows, a script may decline the batch (RDS_NOT_STORED), for example because the
 * queue is new. The last row then applies.
 *
 * At maxmemory Redis rejects a script's first write, so a call never stores only some of its jobs.
 * On a Cluster, however, a batch takes one call per queue, and can be partly stored.
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

/* Explains the error of a batch that has failed on only some nodes of a Cluster. */
#define RDS_PARTLY_STORED "other queues of the batch were stored"

/* ---- any job, with push_checked.lua ---------------------------------------------------------- */

static void add_job(rds_store *self, const jobq_push *item)
{
    jobq__redis_write_job(jobq__redis_scratch(self), item);
    jobq__redis_add_buf(&self->conn, &self->scratch);
}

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
    add_job(store, item);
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
        return jobq__redis_write_error(store, reply);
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

/* Whether one script call can store both items. On a Cluster, a call can reach only one queue. */
static bool belong_in_same_call(const rds_store *self, const jobq_push *a, const jobq_push *b)
{
    return !self->cluster || jobq__slice_equal(a->queue, b->queue);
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
            if (items[k].result == 0 && belong_in_same_call(store, &items[i], &items[k]))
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

/* `registered` says that the caller has just registered the queue. */
static void add_checked_push(rds_store *store, jobq_push *const *items, size_t n, bool registered)
{
    enum { FIXED_ARGS = 2, ARGS_PER_GUARD = 3 };
    rds_conn *conn = &store->conn;
    size_t argc = FIXED_ARGS + RDS_ITEM_ARGS * n;

    for (size_t i = 0; i < n; i++)
        argc += items[i]->guard ? ARGS_PER_GUARD + items[i]->guard->param_count : 0;
    jobq__redis_begin_script(store, RDS_SCRIPT_PUSH_CHECKED, &items[0]->queue, 1, argc);
    jobq__redis_add_int(conn, registered);
    jobq__redis_add_int(conn, (int64_t)n);
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_item(store, items[i], /* may_replace */ true);
    for (size_t i = 0; i < n; i++) {
        const jobq_statement *guard = items[i]->guard;

        if (!guard)
            continue;
        jobq__redis_add_int(conn, (int64_t)i);
        jobq__redis_add_slice(conn, guard->text);
        jobq__redis_add_int(conn, (int64_t)guard->param_count);
        jobq__redis_add_params(store, guard);
    }
}

/* Pipelines the push scripts, followed by at most one further command for each. */
static void add_calls(rds_store *store, const push_call *calls, size_t count, bool registered)
{
    for (size_t c = 0; c < count; c++)
        add_checked_push(store, calls[c].items, calls[c].count, registered);
    for (size_t c = 0; c < count && store->cluster; c++)
        schedule_maintenance_if_needed(store, &calls[c]);
}

/* Stores the items with push_checked.lua. On a Cluster, returns RDS_NOT_STORED if the queue is new
 * and the caller has not `registered` it. A single server ignores `registered`. */
static int push_checked(rds_store *store, jobq_push *items, size_t n, bool registered)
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

/* ---- registering on a Cluster ---------------------------------------------------------------- */

/* Such a job needs no route. */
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

/* A route can outlive its job, so the route's queue is asked whether it still has the job. */
static int reject_ids_in_other_queues(rds_store *store, const rds_routes *routes,
                                      jobq_push *const *custom)
{
    rds_reply **replies;
    size_t next_reply = 0;
    int rc;

    for (size_t i = 0; i < routes->queues.count; i++)
        if (is_in_other_queue(routes, i, custom)) {
            jobq__redis_begin_script(store, RDS_SCRIPT_HAS_JOB, &routes->queues.names[i], 1,
                                     /* argc */ 1);
            jobq__redis_add_slice(&store->conn, custom[routes->id_index[i]]->id);
        }
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    for (size_t i = 0; i < routes->queues.count && rc == 0; i++)
        if (is_in_other_queue(routes, i, custom)) {
            const bool has_job = replies[next_reply++]->integer != 0;

            if (has_job)
                custom[routes->id_index[i]]->result = JOBQ_EEXISTS;
        }
    return rc;
}

/* Generated ids are not looked up, because one node serves these lookups for the whole Cluster. */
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
    add_registrations(store, items, n); /* sent in the same round trip as the lookup */
    rc = jobq__redis_find_queues(store, ids, custom_count, &routes);
    if (rc < 0)
        return rc;

    return reject_ids_in_other_queues(store, &routes, custom);
}

/* Two jobs with the same id may go to different Cluster nodes, which cannot detect the duplicate,
 * so such a batch is pushed one job at a time. */
static bool has_duplicate_ids(const jobq_push *items, size_t n)
{
    for (size_t i = 1; i < n; i++) {
        if (items[i].fresh_id)
            continue;
        for (size_t k = 0; k < i; k++)
            if (jobq__slice_equal(items[i].id, items[k].id))
                return true;
    }
    return false;
}

static int push_on_cluster(rds_store *store, jobq_push *items, size_t n)
{
    const size_t items_per_push = has_duplicate_ids(items, n) ? 1 : n;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i += items_per_push) {
        rc = register_and_reject_used_ids(store, &items[i], items_per_push);
        rc = rc ? rc : push_checked(store, &items[i], items_per_push, /* registered */ true);
        if (rc < 0 && i > 0)
            rc = jobq__redis_unknown_outcome(RDS_PARTLY_STORED);
    }
    return rc;
}

/* ---- choosing the script --------------------------------------------------------------------- */

static bool are_tagged_for_one_queue(const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!has_generated_tagged_id(&items[i]) ||
            !jobq__slice_equal(items[i].queue, items[0].queue))
            return false;
    return true;
}

/* Whether push.lua can take a batch of custom ids, which requires one queue on a single server. It
 * checks them all at once, and stores nothing if one may be in use. It would always decline an id
 * with the queue's tag, which could equal a generated one. */
static bool can_check_ids_together(const rds_store *store, const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (items[i].fresh_id || !jobq__slice_equal(items[i].queue, items[0].queue))
            return false;
    return !store->cluster && !jobq__id_has_queue_tag(items[0].id, items[0].queue);
}

/* Whether push.lua can store the items. On a Cluster, a delay takes a further command. */
static bool are_ordinary(const rds_store *store, const jobq_push *items, size_t n)
{
    for (const jobq_push *item = items; item < items + n; item++) {
        if (item->unique.p || item->guard || item->at_ms > 0 || item->body.n > RDS_LARGE_JOB_SIZE)
            return false;
        if (item->priority != items[0].priority || item->delay_ms != items[0].delay_ms ||
            (item->group.p == NULL) != (items[0].group.p == NULL))
            return false;
    }
    return !store->cluster || !jobq__redis_is_delayed(&items[0]);
}

/* Stores the items with push.lua, which replies with the number that fit into the queue. Returns 0,
 * an error, or RDS_NOT_STORED if push_checked.lua must take over. */
static int push_ordinary(rds_store *store, jobq_push *items, size_t n)
{
    rds_reply *reply;
    size_t stored_count;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_PUSH, &items[0].queue, 1, 3 + 2 * n);
    jobq__redis_add_int(&store->conn, items[0].priority);
    jobq__redis_add_int(&store->conn, (items[0].group.p ? RDS_ALL_HAVE_GROUPS : 0) |
                                          (items[0].fresh_id ? 0 : RDS_ALL_HAVE_CUSTOM_IDS));
    jobq__redis_add_int(&store->conn, jobq__max(items[0].delay_ms, 0));
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_slice(&store->conn, items[i].id);
    for (size_t i = 0; i < n; i++)
        add_job(store, &items[i]);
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
        return are_ordinary(store, items, n)
                   ? push_ordinary(store, items, n)
                   : push_checked(store, items, n, /* registered */ false);
    if (can_check_ids_together(store, items, n) && are_ordinary(store, items, n))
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
    else /* on a single server the script can register, and ignores the flag */
        rc = push_checked(store, items, n, /* registered */ true);
    return rc == RDS_NOT_STORED ? jobq__redis_protocol_error(store) : rc;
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
