/* SPDX-License-Identifier: MIT
 *
 * Gives held jobs of one queue their own due times, with one script call.
 */
#include "driver/redis/redis.h"

int jobq__redis_release_holds(void *handle, jobq_slice queue, const jobq_hold *holds, size_t n)
{
    enum { ARGS_PER_JOB = 4 };
    rds_store *store = handle;
    bool has_delays = false;
    const int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_RELEASE_HOLDS, &queue, 1, ARGS_PER_JOB * n);
    for (size_t i = 0; i < n; i++) {
        jobq__redis_add_string(&store->conn, holds[i].id);
        jobq__redis_add_int(&store->conn, holds[i].hold_ms);
        jobq__redis_add_int(&store->conn, holds[i].delay_ms);
        jobq__redis_add_int(&store->conn, holds[i].max_wait_ms);
        has_delays = has_delays || holds[i].delay_ms > 0;
    }
    /* On a Cluster the script cannot schedule the maintenance that promotes a delayed job. */
    if (store->cluster && has_delays)
        jobq__redis_schedule_maintenance(store, queue);
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}
