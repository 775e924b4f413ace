/* SPDX-License-Identifier: MIT
 *
 * Runs redis.lua.
 */
#include "audit/drivers.h"

#if JOBQ_WITH_REDIS
#include "driver/redis/redis.h"

static const char script[] =
#include "tests/support/audit/driver/redis/scripts.inc"
    ;

int audit_redis(void *handle, jobq_slice queue)
{
    rds_store *store = handle;
    rds_iter reply;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_command(&store->conn, "EVAL", 3);
    jobq__redis_add_string(&store->conn, script);
    jobq__redis_add_int(&store->conn, 1);
    jobq__redis_add_buf(&store->conn, jobq__redis_queue_key(store, queue, ""));
    rc = jobq__redis_call_array(store, &reply, RDS_IDEMPOTENT);
    while (rc == 0 && jobq__redis_has_next(&reply)) {
        const jobq_slice id = jobq__redis_next_string(&reply);
        const int64_t states = jobq__redis_next_int(&reply);

        audit_report(id, states, jobq__redis_next_int(&reply) != 0);
    }
    return rc;
}
#endif
