/* SPDX-License-Identifier: MIT
 *
 * Deletes one batch of a queue's waiting jobs.
 */
#include "driver/redis/redis.h"

int jobq__redis_clear(void *handle, jobq_clear_params *params)
{
    rds_store *store = handle;
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_CLEAR, &params->queue, 1, /* argc */ 2);
    jobq__redis_add_int(&store->conn,
                        (int64_t)(params->limit < RDS_BATCH ? params->limit : RDS_BATCH));
    jobq__redis_add_int(&store->conn, params->keeps_attached);
    rc = jobq__redis_call_array(store, &iter, RDS_NOT_IDEMPOTENT);
    if (rc < 0)
        return rc;
    params->cleared = (size_t)jobq__redis_next_int(&iter);
    params->more = jobq__redis_next_int(&iter) != 0;
    return 0;
}
