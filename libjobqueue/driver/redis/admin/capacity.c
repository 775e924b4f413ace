/* SPDX-License-Identifier: MIT
 *
 * Reads and sets a queue's capacity. The push scripts enforce it.
 */
#include "driver/redis/redis.h"

int jobq__redis_capacity(void *handle, jobq_capacity_params *params)
{
    rds_store *store = handle;
    rds_reply **replies;
    size_t script_index;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    /* Setting a capacity also adds the queue to the list of queues, even if it has no jobs. */
    if (!params->read)
        jobq__redis_register(store, params->queue, jobq__slice(NULL, 0));
    script_index = store->conn.commands;
    jobq__redis_begin_script(store, RDS_SCRIPT_CAPACITY, &params->queue, 1, /* argc */ 2);
    jobq__redis_add_int(&store->conn, params->value);
    jobq__redis_add_string(&store->conn, params->read ? "read" : "set");

    rc = jobq__redis_flush(store, &replies, params->read ? RDS_IDEMPOTENT : RDS_NOT_IDEMPOTENT);
    if (rc == 0)
        params->capacity = jobq__redis_to_int(replies[script_index]);
    return rc;
}
