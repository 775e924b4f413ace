/* SPDX-License-Identifier: MIT
 *
 * Moves jobs to another queue. One script call changes both queues atomically.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

int jobq__redis_change_queue(void *handle, jobq_queue_change *change)
{
    enum { FIXED_ARGS = 2, ARGS_PER_JOB = 3 };
    const jobq_slice queues[] = {change->source, change->target};
    rds_store *store = handle;
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    if (store->cluster)
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "cannot move jobs on Redis Cluster, which cannot change two queues "
                               "atomically; start a worker for queue \"%.*s\", or limit its jobs",
                               (int)change->source.n, (const char *)change->source.p);
    jobq__redis_begin_script(store, RDS_SCRIPT_CHANGE_QUEUE, queues, 2,
                             FIXED_ARGS + ARGS_PER_JOB * change->count);
    jobq__redis_add_int(&store->conn, change->dead);
    jobq__redis_add_int(&store->conn, change->dry_run);
    for (size_t i = 0; i < change->count; i++) {
        jobq__redis_add_slice(&store->conn, change->ids[i]);
        jobq__redis_add_int(&store->conn, change->fences[i]);
        jobq__redis_add_int(&store->conn, change->available_at_ms[i]);
    }
    rc = jobq__redis_call(store, &reply, change->dry_run ? RDS_IDEMPOTENT : RDS_NOT_IDEMPOTENT);
    for (size_t i = 0; rc == 0 && i < change->count && i < reply->count; i++)
        change->results[i] = (int)reply->item[i]->integer;
    return rc;
}
