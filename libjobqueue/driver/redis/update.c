/* SPDX-License-Identifier: MIT
 *
 * Retries, deletes or ends the delay of jobs by id. The ids are first mapped to their queues (the
 * "routes"), and then update_jobs.lua runs once per queue.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* Pipelines one script per queue. `order` receives the positions of the ids as they are sent. */
static void add_update_scripts(rds_store *store, const jobq_update_params *params,
                               rds_routes *routes, size_t *order)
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
        jobq__redis_begin_script(store, RDS_SCRIPT_UPDATE_JOBS, &queue, 1, 5 + count);
        jobq__redis_add_int(&store->conn, params->action);
        jobq__redis_add_int(&store->conn, params->states);
        jobq__redis_add_int(&store->conn, params->only_plain);
        jobq__redis_add_int(&store->conn, params->dry_run);
        jobq__redis_add_int(&store->conn, params->fresh);
        for (; count > 0; count--, order++)
            jobq__redis_add_slice(&store->conn, params->ids[*order]);
    }
}

int jobq__redis_update_jobs(void *handle, jobq_update_params *params)
{
    rds_store *store = handle;
    rds_routes routes = {0};
    rds_reply **replies;
    size_t *order, scripts, position = 0;
    int rc = jobq__redis_begin_operation(store);

    for (size_t i = 0; i < params->count; i++)
        params->results[i] = JOBQ_ENOTFOUND;
    rc = rc ? rc : jobq__redis_find_queues(store, params->ids, params->count, &routes);
    if (rc < 0)
        return rc;
    order = RDS_NEW_ARRAY(store, size_t, routes.queues.count);
    if (!order)
        return jobq__error_nomem();
    add_update_scripts(store, params, &routes, order);
    scripts = store->conn.commands;
    rc = jobq__redis_flush(store, &replies, params->dry_run ? RDS_IDEMPOTENT : RDS_NOT_IDEMPOTENT);
    for (size_t i = 0; i < scripts && rc == 0; i++)
        for (size_t k = 0; k < replies[i]->count && position < routes.queues.count;
             k++, position++) {
            const int result = (int)replies[i]->item[k]->integer;

            if (result != JOBQ_ENOTFOUND)
                params->results[order[position]] = result;
        }
    return rc;
}
