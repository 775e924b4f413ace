/* SPDX-License-Identifier: MIT
 *
 * Finds the queue of a job id. A generated id contains a tag, a short hash of its queue's name
 * (driver/queue_tag.h). The Redis hash {prefix}:tags maps tags to queue names. Every other id has
 * a route: an entry in {prefix}:routes that names its queue.
 *
 * On a single server the scripts update both hashes atomically with the job. On a Cluster the
 * hashes may be on another node, so the client writes an entry before it stores the job, and
 * maintenance removes the entry after the job is gone. An entry can therefore be stale, but not
 * missing.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* Lists the candidate queues of the ids: out->queues.names[i] may hold ids[out->id_index[i]]. An id
 * can have several candidates, because tags can collide and routes can be stale. Commands that are
 * already pipelined are sent in the same round trip. */
int jobq__redis_find_queues(rds_store *store, const jobq_slice *ids, size_t n, rds_routes *out)
{
    const size_t pipelined = store->conn.commands;
    rds_reply **replies, *reply;
    rds_iter iter;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_FIND_QUEUES, NULL, 0, n);
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_slice(&store->conn, ids[i]);
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    reply = replies[pipelined];
    out->queues.count = reply->count / 2;
    out->queues.names = RDS_NEW_ARRAY(store, jobq_slice, out->queues.count);
    out->id_index = RDS_NEW_ARRAY(store, size_t, out->queues.count);
    if (!out->queues.names || !out->id_index)
        return jobq__error_nomem();

    iter = (rds_iter){reply, 0};
    for (size_t i = 0; i < out->queues.count; i++) {
        out->id_index[i] = (size_t)jobq__redis_next_int(&iter);
        if (jobq__redis_copy_slice(&store->arena, jobq__redis_next_string(&iter),
                                   &out->queues.names[i]) < 0)
            return JOBQ_ENOMEM;
        if (out->id_index[i] >= n)
            return jobq__redis_protocol_error(store);
    }
    return 0;
}

/* Pipelines one script per queue. `order` receives the positions of the ids as they are sent. The
 * queue names in `routes` are set to NULL to mark them as done. */
static void add_scripts(rds_store *store, rds_routes *routes, const rds_routed_call *call,
                        size_t *order)
{
    jobq_slice *queues = routes->queues.names;

    for (size_t i = 0; i < routes->queues.count; i++) {
        const jobq_slice queue = queues[i];
        size_t count = 0;

        if (!queue.p)
            continue; /* already sent */
        for (size_t k = i; k < routes->queues.count; k++)
            if (queues[k].p && jobq__slice_equal(queues[k], queue)) {
                order[count++] = routes->id_index[k];
                queues[k].p = NULL;
            }
        call->add_script(store, call->context, queue, order, count);
        order += count;
    }
}

/* Runs a script on each candidate queue with its ids, and stores one result per id in
 * call->results. `routes` cannot be used again. */
int jobq__redis_call_routes(rds_store *store, rds_routes *routes, const rds_routed_call *call)
{
    size_t *order = RDS_NEW_ARRAY(store, size_t, routes->queues.count);
    size_t scripts, position = 0;
    rds_reply **replies;
    int rc;

    if (!order)
        return jobq__error_nomem();

    for (size_t i = 0; i < call->count; i++)
        call->results[i] = JOBQ_ENOTFOUND;
    add_scripts(store, routes, call, order);
    scripts = store->conn.commands;
    rc = jobq__redis_flush(store, &replies, call->idempotency);
    for (size_t i = 0; i < scripts && rc == 0; i++)
        for (size_t k = 0; k < replies[i]->count && position < routes->queues.count;
             k++, position++) {
            const int result = (int)replies[i]->item[k]->integer;

            if (result != JOBQ_ENOTFOUND) /* at most one of its candidate queues has the job */
                call->results[order[position]] = result;
        }
    return rc;
}

/* Starts a script call that adds queues to the list of queues and stores routes. The caller then
 * adds `count` registrations. */
void jobq__redis_begin_register(rds_store *store, size_t count)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_REGISTER_QUEUES, NULL, 0, 2 * count);
}

/* Registers the queue, and a route for `id` unless that is absent or has the queue's tag. */
void jobq__redis_add_registration(rds_store *store, jobq_slice queue, jobq_slice id)
{
    jobq__redis_add_slice(&store->conn, queue);
    jobq__redis_add_slice(&store->conn,
                          id.p && jobq__id_has_queue_tag(id, queue) ? jobq__slice(NULL, 0) : id);
}

void jobq__redis_register(rds_store *store, jobq_slice queue, jobq_slice id)
{
    jobq__redis_begin_register(store, 1);
    jobq__redis_add_registration(store, queue, id);
}

/* Pipelines a script that makes the queue due for maintenance (maintain.c). */
void jobq__redis_schedule_maintenance(rds_store *store, jobq_slice queue)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_SCHEDULE_MAINTENANCE, NULL, 0, /* argc */ 1);
    jobq__redis_add_slice(&store->conn, queue);
}
