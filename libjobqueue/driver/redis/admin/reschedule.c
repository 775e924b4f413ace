/* SPDX-License-Identifier: MIT
 *
 * Gives waiting jobs another priority or due time, with one script call per queue.
 */
#include "driver/redis/redis.h"

static void add_reschedule_script(rds_store *store, const void *context, jobq_slice queue,
                                  const size_t *positions, size_t count)
{
    enum { FIXED_ARGS = 2 };
    const jobq_reschedule_params *params = context;

    jobq__redis_begin_script(store, RDS_SCRIPT_RESCHEDULE, &queue, 1, FIXED_ARGS + count);
    jobq__redis_add_int(&store->conn, params->has_priority ? params->priority : -1);
    jobq__redis_add_int(&store->conn, params->due_at_ms);
    for (size_t i = 0; i < count; i++)
        jobq__redis_add_slice(&store->conn, params->ids[positions[i]]);
}

int jobq__redis_reschedule(void *handle, jobq_reschedule_params *params)
{
    const rds_routed_call call = {.add_script = add_reschedule_script,
                                  .context = params,
                                  .idempotency = RDS_NOT_IDEMPOTENT,
                                  .results = params->results,
                                  .count = params->count};
    rds_store *store = handle;
    rds_routes routes = {0};
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : jobq__redis_find_queues(store, params->ids, params->count, &routes);
    if (rc == 0 && store->cluster && params->due_at_ms)
        rc = jobq__redis_schedule_maintenance_of(store, &routes.queues);
    return rc ? rc : jobq__redis_call_routes(store, &routes, &call);
}
