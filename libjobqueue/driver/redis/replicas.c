/* SPDX-License-Identifier: MIT
 *
 * Implements the option wait_replicas. Redis replicates asynchronously, so a failover can lose a
 * write unless the client waits for replicas to acknowledge it.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* WAIT covers the replication stream only up to the connection's last write. A repeated push that
 * found its id already stored has written nothing, so WAIT could succeed before the job is
 * replicated. A dummy write before each WAIT prevents that. */
int jobq__redis_wait_for_replicas(rds_store *store, jobq_slice queue, int64_t timeout_ms)
{
    const uint32_t connection_count = store->connection_count;
    rds_conn *conn = &store->conn;
    rds_reply **replies;
    int rc;

    jobq__redis_begin_command(conn, "PSETEX", 3);
    jobq__redis_add_buf(conn, jobq__redis_queue_key(store, queue, ":noop"));
    jobq__redis_add_string(conn, "1000"); /* lifetime in milliseconds */
    jobq__redis_add_string(conn, "");
    jobq__redis_begin_command(conn, "WAIT", 2);
    jobq__redis_add_int(conn, store->wait_replicas);
    jobq__redis_add_int(conn, timeout_ms + 1); /* 0 would wait forever */
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    if (rc == 0 && store->connection_count != connection_count)
        rc = jobq__error_set(
            JOBQ_EIO, "redis: the connection changed before replicas acknowledged the write");
    if (rc == 0 && replies[1]->integer < store->wait_replicas)
        rc = jobq__error_set(JOBQ_ETIMEOUT,
                             "redis: %lld of %lld replicas acknowledged the write in time",
                             (long long)replies[1]->integer, (long long)store->wait_replicas);
    return rc ? jobq__redis_unknown_outcome("wait_replicas: a failover may lose it") : 0;
}
