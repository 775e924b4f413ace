/* SPDX-License-Identifier: MIT
 *
 * Pauses queues, restarts workers, cancels jobs and clears queues. A change that concerns workers
 * increments the control version, a counter that each worker compares with the last value it saw. A
 * restart request also increments the generation, a counter that tells workers to restart.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* ---- pauses and restart requests ------------------------------------------------------------- */

static jobq_pause *read_pause(rds_iter *iter, jobq_batch *out)
{
    jobq_pause *pause = jobq_batch_alloc(out, sizeof(*pause));
    jobq_slice queue = jobq__redis_next_string(iter);

    if (!pause || (queue.n > 0 && !jobq__batch_copy_slice(out, &pause->queue, queue)))
        return NULL;
    pause->until_ms = jobq__redis_next_int(iter);
    return pause;
}

enum { CANCEL_REQUESTED = 4 }; /* an action of control.lua, in addition to JOBQ_CONTROL_* */

static void add_control_script(rds_store *store, int action, jobq_slice queue, int64_t ttl_ms)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_CONTROL, NULL, 0, /* argc */ 3);
    jobq__redis_add_int(&store->conn, action);
    jobq__redis_add_slice(&store->conn, queue);
    jobq__redis_add_int(&store->conn, ttl_ms);
}

int jobq__redis_control(void *handle, jobq_control *params)
{
    rds_store *store = handle;
    jobq_pause **tail = &params->pauses;
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    add_control_script(store, params->action, params->queue, params->ttl_ms);
    rc = jobq__redis_call_array(
        store, &iter, params->action == JOBQ_CONTROL_READ ? RDS_IDEMPOTENT : RDS_NOT_IDEMPOTENT);
    if (rc < 0)
        return rc;
    params->now_ms = jobq__redis_next_int(&iter);
    params->control_version = store->control_version = jobq__redis_next_int(&iter);
    params->generation = jobq__redis_next_int(&iter);
    params->pauses = NULL;
    while (jobq__redis_has_next(&iter)) {
        *tail = read_pause(&iter, params->out);
        if (!*tail)
            return jobq__error_nomem();
        tail = &(*tail)->next;
    }
    return 0;
}

/* ---- cancel ---------------------------------------------------------------------------------- */

/* A failure hook is a job that is pushed when another job becomes dead. On a Cluster the script can
 * store it only in the cancelled job's hash slot. That slot holds the job's queue and the internal
 * queue for its failure hooks, whose name is the same with a one-byte prefix. */
static bool in_same_hash_slot(jobq_slice hook_queue, jobq_slice queue)
{
    const char *name = hook_queue.p;

    return jobq__slice_equal(hook_queue, queue) ||
           (jobq__queue_is_internal(hook_queue) &&
            jobq__slice_equal(jobq__slice(name + 1, hook_queue.n - 1), queue));
}

static void add_cancel_script(const rds_visit *visit)
{
    const jobq_cancel_params *params = visit->context;
    const bool with_failure_hook =
        params->failure_hook && (!visit->store->cluster ||
                                 in_same_hash_slot(params->failure_hook->queue, visit->queues[0]));
    rds_conn *conn = &visit->store->conn;

    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_CANCEL,
                                   6 + (with_failure_hook ? RDS_ITEM_ARGS : 0));
    jobq__redis_add_slice(conn, params->id);
    jobq__redis_add_int(conn, params->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT);
    jobq__redis_add_int(conn, params->reason);
    jobq__redis_add_slice(conn, params->history);
    jobq__redis_add_int(conn, params->keep_ms > 0 ? params->keep_ms : 0);
    jobq__redis_add_int(conn, params->deletes);
    if (with_failure_hook)
        jobq__redis_add_item(visit->store, params->failure_hook, /* may_replace */ false);
}

/* At most one of the candidate queues has the job. */
static int read_cancel(const rds_visit *visit, const rds_reply *reply)
{
    jobq_cancel_params *params = visit->context;

    if (reply->integer != RDS_CANCEL_NOT_FOUND)
        params->result = reply->integer == RDS_CANCEL_REQUESTED ? JOBQ_EEXISTS : 0;
    return 0;
}

/* Increments the control version so that the job's worker notices the cancel request. */
static int notify_worker(rds_store *store)
{
    add_control_script(store, CANCEL_REQUESTED, jobq__slice(NULL, 0), /* ttl_ms */ 0);
    return jobq__redis_flush(store, NULL, RDS_NOT_IDEMPOTENT);
}

/* On a Cluster cancel.lua cannot write store-wide keys. The client therefore registers the
 * failure-hook job's id and schedules the maintenance that later deletes the cancelled job. */
static int prepare_cluster_cancel(rds_store *store, const jobq_cancel_params *params,
                                  const rds_names *queues)
{
    if (params->failure_hook)
        jobq__redis_register(store, params->failure_hook->queue, params->failure_hook->id);
    for (size_t i = 0; i < queues->count; i++)
        jobq__redis_schedule_maintenance(store, queues->names[i]);
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}

int jobq__redis_cancel(void *handle, jobq_cancel_params *params)
{
    static const rds_visitor visitor = {
        .add_script = add_cancel_script, .read = read_cancel, .idempotency = RDS_NOT_IDEMPOTENT};
    rds_store *store = handle;
    rds_routes routes = {0};
    int rc = jobq__redis_begin_operation(store);

    params->result = JOBQ_ENOTFOUND;
    rc = rc ? rc : jobq__redis_find_queues(store, &params->id, 1, &routes);
    if (rc == 0 && store->cluster)
        rc = prepare_cluster_cancel(store, params, &routes.queues);
    rc = rc ? rc : jobq__redis_visit_queues(store, &visitor, &routes.queues, params);
    return rc == 0 && params->result == JOBQ_EEXISTS ? notify_worker(store) : rc;
}

/* ---- clear ----------------------------------------------------------------------------------- */

int jobq__redis_clear(void *handle, jobq_clear_params *params)
{
    rds_store *store = handle;
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_CLEAR, &params->queue, 1, /* argc */ 1);
    jobq__redis_add_int(&store->conn,
                        (int64_t)(params->limit < RDS_BATCH ? params->limit : RDS_BATCH));
    rc = jobq__redis_call_array(store, &iter, RDS_NOT_IDEMPOTENT);
    if (rc < 0)
        return rc;
    params->cleared = (size_t)jobq__redis_next_int(&iter);
    params->more = jobq__redis_next_int(&iter) != 0;
    return 0;
}
