/* SPDX-License-Identifier: MIT
 *
 * Ends a worker's leases: all of them when it stops, or those in queues that have no work.
 */
#include "driver/redis/lease.h"
#include "driver/redis/redis.h"
#include "util/error.h"

typedef struct {
    jobq_slice worker;
    bool dry_run;
    bool has_jobs; /* the result: the worker has reserved jobs in some queue */
} deregistration;

static void add_deregister_script(const rds_visit *visit)
{
    const deregistration *query = visit->context;

    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_DEREGISTER, /* argc */ 2);
    jobq__redis_add_slice(&visit->store->conn, query->worker);
    jobq__redis_add_int(&visit->store->conn, query->dry_run);
}

static int read_deregister_reply(const rds_visit *visit, const rds_reply *reply)
{
    deregistration *query = visit->context;

    query->has_jobs = query->has_jobs || reply->integer != 0;
    return 0;
}

static int delete_worker_keys(rds_store *store, jobq_slice worker)
{
    jobq__redis_begin_command(&store->conn, "ZREM", 2);
    jobq__redis_add_buf(&store->conn, jobq__redis_prefix_key(store, ":workers"));
    jobq__redis_add_slice(&store->conn, worker);
    jobq__redis_add_worker_command(store, "DEL", ":worker:", worker, /* argc */ 1);
    jobq__redis_add_worker_command(store, "DEL", ":worker_queues:", worker, /* argc */ 1);
    jobq__redis_end_idle(store); /* pushes must no longer try to wake this worker */
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}

/* Deletes a worker's leases and description, unless it still has reserved jobs in any queue. A dry
 * run over all queues checks that first. Leases in queues that this handle does not know are left
 * to expire. */
int jobq__redis_deregister(void *handle, jobq_slice worker)
{
    static const rds_visitor visitor = {.add_script = add_deregister_script,
                                        .read = read_deregister_reply,
                                        .idempotency = RDS_IDEMPOTENT};
    rds_store *store = handle;
    deregistration check = {.worker = worker, .dry_run = true};
    deregistration removal = {.worker = worker};
    rds_worker *local = jobq__redis_local_worker(store, worker, /* create */ false);
    const rds_names *queues = &store->local.queues;
    int rc = jobq__redis_begin_operation(store);

    if (rc == 0 && !local)
        rc = jobq__redis_load_worker_queues(store, worker);
    rc = rc ? rc : jobq__redis_visit_queues(store, &visitor, queues, &check);
    if (rc == 0 && !check.has_jobs)
        rc = jobq__redis_visit_queues(store, &visitor, queues, &removal);
    if (rc < 0 || check.has_jobs || removal.has_jobs)
        return rc;

    if (local) /* a later reservation starts a new lease */
        local->lease_ms = local->until_ms = 0;
    return delete_worker_keys(store, worker);
}
