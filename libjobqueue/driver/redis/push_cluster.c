/* SPDX-License-Identifier: MIT
 *
 * Does on a Cluster what the push script cannot: registers the jobs, and rejects custom ids that
 * other queues use.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* Whether item i needs a route, or is the first item of its queue. */
static bool needs_registration(const jobq_push *items, size_t i)
{
    if (!jobq__redis_has_generated_tagged_id(&items[i]))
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

int jobq__redis_push_on_cluster(rds_store *store, jobq_push *items, size_t n)
{
    const size_t items_per_push = has_duplicate_ids(items, n) ? 1 : n;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i += items_per_push) {
        rc = register_and_reject_used_ids(store, &items[i], items_per_push);
        rc = rc ? rc
                : jobq__redis_push_checked(store, &items[i], items_per_push, /* registered */ true);
        if (rc < 0 && i > 0)
            rc = jobq__redis_unknown_outcome(RDS_PARTLY_STORED);
    }
    return rc;
}
