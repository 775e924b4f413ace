/* SPDX-License-Identifier: MIT
 *
 * Finds the queue of a job id. A generated id carries its queue's tag (driver/queue_tag.h), which
 * {prefix}:tags resolves. Every other id has an entry in {prefix}:routes.
 *
 * On a single server the scripts update both hashes atomically with the job. On a Cluster the
 * hashes are in another slot, so the client writes an entry before it stores the job, and
 * maintenance removes the entry after the job is gone. An entry can therefore be stale, but not
 * missing.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

int jobq__redis_route(rds_store *store, const jobq_slice *ids, size_t n, rds_routes *out)
{
    const size_t pipelined = store->link.commands;
    rds_value **replies, *reply;
    rds_walk walk;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_FIND_QUEUES, NULL, 0, n);
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_arg(&store->link, ids[i].p, ids[i].n);
    rc = jobq__redis_flush(store, &replies, RDS_READS);
    if (rc < 0)
        return rc;
    reply = replies[pipelined];
    out->queues.count = reply->count / 2;
    out->queues.names =
        jobq__arena_alloc(&store->arena, (out->queues.count + 1) * sizeof(jobq_slice));
    out->id_index = jobq__arena_alloc(&store->arena, (out->queues.count + 1) * sizeof(size_t));
    if (!out->queues.names || !out->id_index)
        return jobq__error_nomem();
    walk = (rds_walk){reply, 0};
    for (size_t i = 0; i < out->queues.count; i++) {
        jobq_slice *queue = &out->queues.names[i];

        out->id_index[i] = (size_t)jobq__redis_next_int(&walk);
        *queue = jobq__redis_next_string(&walk);
        queue->p = jobq__arena_copy(&store->arena, queue->p, queue->n);
        if (!queue->p)
            return jobq__error_nomem();
        if (out->id_index[i] >= n)
            return jobq__redis_protocol_error(store);
    }
    return 0;
}

void jobq__redis_begin_register(rds_store *store, size_t count)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_REGISTER_QUEUES, NULL, 0, 2 * count);
}

void jobq__redis_add_registration(rds_store *store, jobq_slice queue, jobq_slice id)
{
    jobq__redis_add_arg(&store->link, queue.p, queue.n);
    if (id.p && !jobq__id_has_queue_tag(id, queue))
        jobq__redis_add_arg(&store->link, id.p, id.n);
    else
        jobq__redis_add_string(&store->link, "");
}

void jobq__redis_schedule(rds_store *store, jobq_slice queue)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_SCHEDULE_MAINTENANCE, NULL, 0, 1);
    jobq__redis_add_arg(&store->link, queue.p, queue.n);
}
