/* SPDX-License-Identifier: MIT
 *
 * Reads jobs by id. One pipeline runs find.lua for each id, on each queue that may have it.
 */
#include "driver/redis/job_info.h"
#include "driver/redis/redis.h"

static void add_find_script(rds_store *store, const jobq_find_params *params, jobq_slice queue,
                            jobq_slice id)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_FIND, &queue, 1, /* argc */ 4);
    jobq__redis_add_slice(&store->conn, queue);
    jobq__redis_add_slice(&store->conn, id);
    jobq__redis_add_int(&store->conn,
                        params->omits_large ? RDS_FORM_WITHOUT_LARGE : RDS_FORM_WHOLE);
    /* This lets the script follow a job that has just been moved to another queue. */
    jobq__redis_add_int(&store->conn, /* searches other queues */ !params->queue.p);
}

/* `id_index` says which id each reply is for, or is NULL if each id has one reply. The replies for
 * an id are adjacent, and several of them can have the job. */
static int read_jobs(rds_store *store, const size_t *id_index, jobq_batch *out)
{
    const size_t scripts = store->conn.commands;
    size_t last_found = SIZE_MAX;
    rds_reply **replies;
    int rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);

    for (size_t i = 0; i < scripts && rc == 0; i++) {
        const size_t position = id_index ? id_index[i] : i;
        jobq_slice cursor;

        if (replies[i]->count == 0 || position == last_found)
            continue;
        last_found = position;
        rc = jobq__redis_read_job_info(replies[i]->item[0], /* keys_only */ false, out, &cursor);
    }
    return rc;
}

int jobq__redis_find(void *store, jobq_find_params *params)
{
    rds_routes routes = {0};
    int rc = jobq__redis_begin_operation(store);

    if (params->queue.p) {
        for (size_t i = 0; i < params->count && rc == 0; i++)
            add_find_script(store, params, params->queue, params->ids[i]);
    } else {
        rc = rc ? rc : jobq__redis_find_queues(store, params->ids, params->count, &routes);
        for (size_t i = 0; i < routes.queues.count && rc == 0; i++)
            add_find_script(store, params, routes.queues.names[i], params->ids[routes.id_index[i]]);
    }
    return rc ? rc : read_jobs(store, routes.id_index, params->out);
}
