/* SPDX-License-Identifier: MIT
 *
 * Retries, deletes or ends the delay of jobs by id, with one script call per queue.
 */
#include "driver/redis/redis.h"

static void add_update_script(rds_store *store, const void *context, jobq_slice queue,
                              const size_t *positions, size_t count)
{
    enum { FIXED_ARGS = 9 };
    const jobq_update_params *params = context;
    const size_t fence_count = params->fences ? count : 0;

    jobq__redis_begin_script(store, RDS_SCRIPT_UPDATE_JOBS, &queue, 1,
                             FIXED_ARGS + count + fence_count);
    jobq__redis_add_int(&store->conn, params->action);
    jobq__redis_add_int(&store->conn, params->states);
    jobq__redis_add_int(&store->conn, params->only_plain);
    jobq__redis_add_int(&store->conn, params->dry_run);
    jobq__redis_add_int(&store->conn, params->fresh);
    jobq__redis_add_int(&store->conn, (int64_t)count);
    jobq__redis_add_slice(&store->conn, params->edit.header);
    jobq__redis_add_slice(&store->conn, params->edit.body);
    jobq__redis_add_slice(&store->conn, params->edit.history);
    for (size_t i = 0; i < count; i++)
        jobq__redis_add_slice(&store->conn, params->ids[positions[i]]);
    for (size_t i = 0; i < fence_count; i++)
        jobq__redis_add_int(&store->conn, params->fences[positions[i]]);
}

int jobq__redis_update_jobs(void *handle, jobq_update_params *params)
{
    const rds_routed_call call = {.add_script = add_update_script,
                                  .context = params,
                                  .idempotency =
                                      params->dry_run ? RDS_IDEMPOTENT : RDS_NOT_IDEMPOTENT,
                                  .results = params->results,
                                  .count = params->count};
    rds_store *store = handle;
    rds_routes routes = {0};
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : jobq__redis_find_queues(store, params->ids, params->count, &routes);
    if (rc == 0 && store->cluster && params->action == JOBQ_UPDATE_RETRY && !params->dry_run)
        rc = jobq__redis_schedule_maintenance_of(store, &routes.queues);
    return rc ? rc : jobq__redis_call_routes(store, &routes, &call);
}
