/* SPDX-License-Identifier: MIT
 *
 * Finds the queue of a job id through the hashes :tags and :routes.
 *
 * On a single server the scripts update both hashes atomically with the job. On a Cluster the
 * hashes may be on another node, so the client writes an entry before it stores the job, and
 * maintenance removes the entry after the job is gone. An entry can therefore be stale, but not
 * missing.
 */
#include "driver/redis/jobs/exchange.h"
#include "util/error.h"

int jobq__redis_find_queues(rds_store *store, const jobq_slice *ids, size_t n, rds_routes *out)
{
    const size_t pipelined = store->conn.commands;
    rds_reply **replies, *reply;
    rds_iter iter;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_FIND_QUEUES, NULL, 0, /* argc */ n);
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_slice(&store->conn, ids[i]);
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    reply = replies[pipelined]; /* a flat list of pairs: an index into `ids`, and a queue's name */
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

/* Removes every candidate that has the same queue as candidate number `first`, by setting its name
 * to NULL. Writes the indexes of their ids to `id_indexes`, and returns their number. */
static size_t take_ids_of_queue(rds_routes *routes, size_t first, size_t *id_indexes)
{
    const jobq_slice queue = routes->queues.names[first];
    size_t count = 0;

    for (size_t i = first; i < routes->queues.count; i++) {
        jobq_slice *candidate = &routes->queues.names[i];

        if (candidate->p && jobq__slice_equal(*candidate, queue)) {
            id_indexes[count++] = routes->id_index[i];
            candidate->p = NULL;
        }
    }
    return count;
}

/* Pipelines one script per queue. `send_order` receives the indexes of the ids as they are sent.
 * For example, if the ids 0 and 2 are in "mail" and id 1 is in "video", it becomes {0, 2, 1}. */
static void add_scripts(rds_store *store, rds_routes *routes, const rds_routed_call *call,
                        size_t *send_order)
{
    size_t sent = 0;

    for (size_t i = 0; i < routes->queues.count; i++) {
        const jobq_slice queue = routes->queues.names[i];
        size_t count;

        if (!queue.p)
            continue; /* an earlier script has taken this candidate */
        count = take_ids_of_queue(routes, i, send_order + sent);
        call->add_script(store, call->context, queue, send_order + sent, count);
        sent += count;
    }
}

/* Each script replies with one code per id. Stores these codes in the original order of the ids. */
static void read_results(rds_reply **replies, size_t reply_count, const size_t *send_order,
                         size_t sent, int *results)
{
    size_t received = 0;

    for (size_t i = 0; i < reply_count; i++) {
        for (size_t k = 0; k < replies[i]->count && received < sent; k++) {
            const size_t id_index = send_order[received++];
            const int result = (int)replies[i]->item[k]->integer;

            /* A wrong candidate must not overwrite the result of the queue that has the job. */
            if (result != JOBQ_ENOTFOUND)
                results[id_index] = result;
        }
    }
}

int jobq__redis_call_routes(rds_store *store, rds_routes *routes, const rds_routed_call *call)
{
    size_t *send_order = RDS_NEW_ARRAY(store, size_t, routes->queues.count);
    size_t scripts;
    rds_reply **replies;
    int rc;

    if (!send_order)
        return jobq__error_nomem();

    for (size_t i = 0; i < call->count; i++)
        call->results[i] = JOBQ_ENOTFOUND;
    add_scripts(store, routes, call, send_order);
    scripts = store->conn.commands;
    rc = jobq__redis_flush(store, &replies, call->idempotency);
    if (rc == 0)
        read_results(replies, scripts, send_order, routes->queues.count, call->results);
    return rc;
}

/* ---- writing tags and routes ----------------------------------------------------------------- */

void jobq__redis_begin_register(rds_store *store, size_t count)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_REGISTER_QUEUES, NULL, 0, /* argc */ 2 * count);
}

void jobq__redis_add_registration(rds_store *store, jobq_slice queue, jobq_slice id)
{
    const bool is_found_by_tag = id.p && jobq__id_has_queue_tag(id, queue);
    const jobq_slice no_route = jobq__slice(NULL, 0);

    jobq__redis_add_slice(&store->conn, queue);
    jobq__redis_add_slice(&store->conn, is_found_by_tag ? no_route : id);
}

void jobq__redis_register(rds_store *store, jobq_slice queue, jobq_slice id)
{
    jobq__redis_begin_register(store, 1);
    jobq__redis_add_registration(store, queue, id);
}

void jobq__redis_schedule_maintenance(rds_store *store, jobq_slice queue)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_SCHEDULE_MAINTENANCE, NULL, 0, /* argc */ 1);
    jobq__redis_add_slice(&store->conn, queue);
}

int jobq__redis_schedule_maintenance_of(rds_store *store, const rds_names *queues)
{
    /* The list may have an entry per job. Repeating a queue is harmless, so only neighbours are
     * compared. */
    for (size_t i = 0; i < queues->count; i++)
        if (i == 0 || !jobq__slice_equal(queues->names[i], queues->names[i - 1]))
            jobq__redis_schedule_maintenance(store, queues->names[i]);
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}
