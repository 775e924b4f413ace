/* SPDX-License-Identifier: MIT
 *
 * Cancels jobs by id, with one script call per queue.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* Whether `hook_queue` is `queue` itself, or the internal queue for its failure hooks, whose name
 * is the same with a one-byte prefix. Only these two are sure to share a Cluster hash slot. */
static bool in_same_hash_slot(jobq_slice hook_queue, jobq_slice queue)
{
    const char *name = hook_queue.p;

    return jobq__slice_equal(hook_queue, queue) ||
           (jobq__queue_is_internal(hook_queue) &&
            jobq__slice_equal(jobq__slice(name + 1, hook_queue.n - 1), queue));
}

/* On a Cluster the script can write only to the cancelled job's hash slot. */
static bool can_store_failure_hook(const rds_store *store, const jobq_cancel_params *job,
                                   jobq_slice queue)
{
    return job->failure_hook &&
           (!store->cluster || in_same_hash_slot(job->failure_hook->queue, queue));
}

static void add_cancel_script(rds_store *store, const void *context, jobq_slice queue,
                              const size_t *positions, size_t count)
{
    enum { FIXED_ARGS = 7, ARGS_PER_JOB = 3 };
    const jobq_cancel_params *jobs = context;
    const jobq_cancel_params *options = &jobs[0]; /* they are the same for all jobs */
    const int request = options->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT;
    rds_conn *conn = &store->conn;
    size_t argc = FIXED_ARGS;

    for (size_t i = 0; i < count; i++)
        argc += ARGS_PER_JOB +
                (can_store_failure_hook(store, &jobs[positions[i]], queue) ? RDS_ITEM_ARGS : 0);

    jobq__redis_begin_script(store, RDS_SCRIPT_CANCEL, &queue, 1, argc);
    jobq__redis_add_int(conn, options->only_waiting ? JOBQ_CANCEL_NONE : request);
    jobq__redis_add_int(conn, options->reason);
    jobq__redis_add_slice(conn, options->history);
    jobq__redis_add_int(conn, options->deletes);
    jobq__redis_add_int(conn, options->only_reserved);
    jobq__redis_add_int(conn, options->withdraws);
    jobq__redis_add_int(conn, options->skip_with_attachments);

    for (size_t i = 0; i < count; i++) {
        const jobq_cancel_params *job = &jobs[positions[i]];
        const bool has_hook = can_store_failure_hook(store, job, queue);

        jobq__redis_add_slice(conn, job->id);
        jobq__redis_add_int(conn, job->keep_ms > 0 ? job->keep_ms : 0); /* 0 = keep forever */
        jobq__redis_add_int(conn, has_hook);
        if (has_hook)
            jobq__redis_add_item(store, job->failure_hook, /* may_replace */ false);
    }
}

/* Makes the store-wide writes that cancel.lua cannot make on a Cluster. */
static int prepare_cluster_cancel(rds_store *store, const jobq_cancel_params *jobs, size_t count,
                                  const rds_names *queues)
{
    size_t hooks = 0;

    /* A failure hook needs a route to be found by its id. */
    for (size_t i = 0; i < count; i++)
        hooks += jobs[i].failure_hook != NULL;
    if (hooks > 0)
        jobq__redis_begin_register(store, hooks);
    for (const jobq_cancel_params *job = jobs; job < jobs + count; job++)
        if (job->failure_hook)
            jobq__redis_add_registration(store, job->failure_hook->queue, job->failure_hook->id);

    /* Maintenance deletes the dead jobs when their retention ends. */
    return jobq__redis_schedule_maintenance_of(store, queues);
}

static int cancel(rds_store *store, jobq_cancel_params *jobs, size_t count)
{
    jobq_slice *ids = RDS_NEW_ARRAY(store, jobq_slice, count);
    const rds_routed_call call = {.add_script = add_cancel_script,
                                  .context = jobs,
                                  .idempotency = RDS_NOT_IDEMPOTENT,
                                  .results = RDS_NEW_ARRAY(store, int, count),
                                  .count = count};
    rds_routes routes = {0};
    int rc;

    if (!ids || !call.results)
        return jobq__error_nomem();

    for (size_t i = 0; i < count; i++)
        ids[i] = jobs[i].id;
    rc = jobq__redis_find_queues(store, ids, count, &routes);
    if (rc == 0 && store->cluster)
        rc = prepare_cluster_cancel(store, jobs, count, &routes.queues);
    rc = rc ? rc : jobq__redis_call_routes(store, &routes, &call);
    for (size_t i = 0; i < count && rc == 0; i++)
        jobs[i].result = call.results[i];
    return rc;
}

int jobq__redis_cancel(void *handle, jobq_cancel_params *jobs, size_t count)
{
    rds_store *store = handle;
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : cancel(store, jobs, count);
    if (rc != 0)
        return rc;

    /* Workers need to hear only of new requests. */
    for (size_t i = 0; i < count; i++)
        if (jobs[i].result == JOBQ_STILL_RESERVED && !jobs[0].only_waiting && !jobs[0].withdraws)
            return jobq__redis_notify_workers(store);
    return 0;
}
