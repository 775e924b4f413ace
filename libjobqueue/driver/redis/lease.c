/* SPDX-License-Identifier: MIT
 *
 * Renews a worker's leases. A worker has a separate lease in each of its queues, because on a
 * Cluster the queues may be on different servers.
 *
 * A renewal sends three kinds of script in one pipeline:
 *
 * 1. register_worker.lua updates what monitoring shows about the worker.
 * 2. track_worker.lua stores the list of its queues.
 * 3. renew.lua, once for each queue, extends the lease and stores which jobs are running.
 */
#include "driver/redis/lease.h"
#include "driver/redis/exchange.h"
#include "util/error.h"

void jobq__redis_track_worker(rds_store *store, jobq_slice worker, int64_t lease_ms)
{
    const rds_names *queues = &store->local.queues;

    jobq__redis_begin_script(store, RDS_SCRIPT_TRACK_WORKER, NULL, 0, 2 + queues->count);
    jobq__redis_add_slice(&store->conn, worker);
    jobq__redis_add_int(&store->conn, lease_ms);
    for (size_t i = 0; i < queues->count; i++)
        jobq__redis_add_slice(&store->conn, queues->names[i]);
}

/* Another connection may have reserved jobs for this worker, such as that of an earlier
 * dispatcher. */
int jobq__redis_load_worker_queues(rds_store *store, jobq_slice worker)
{
    rds_reply *reply;
    rds_names queues = {0};
    int rc;

    jobq__redis_add_worker_command(store, "SMEMBERS", ":worker_queues:", worker, /* argc */ 1);
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    rc = rc ? rc : jobq__redis_copy_names(store, reply, &queues);
    return rc ? rc : jobq__redis_track_queues(store, queues.names, queues.count);
}

/* If renewal->host is absent, the stored description is kept. */
static void add_worker_description(rds_store *store, const jobq_renewal *renewal)
{
    enum { LEASE_ARGS = 3, DESCRIPTION_ARGS = 8 };
    rds_conn *conn = &store->conn;

    jobq__redis_begin_script(store, RDS_SCRIPT_REGISTER_WORKER, NULL, 0,
                             LEASE_ARGS + (renewal->host.p ? DESCRIPTION_ARGS : 0));
    jobq__redis_add_slice(conn, renewal->worker);
    jobq__redis_add_int(conn, renewal->lease_ms);
    jobq__redis_add_int(conn, (int64_t)renewal->running_count);
    if (!renewal->host.p)
        return;
    jobq__redis_add_slice(conn, renewal->host);
    jobq__redis_add_slice(conn, renewal->queues);
    jobq__redis_add_slice(conn, renewal->handlers);
    jobq__redis_add_slice(conn, renewal->label);
    jobq__redis_add_slice(conn, renewal->status);
    jobq__redis_add_slice(conn, renewal->schedules);
    jobq__redis_add_int(conn, renewal->pid);
    jobq__redis_add_int(conn, renewal->processes);
}

typedef struct {
    jobq_renewal *renewal;
    bool expired; /* the result: the lease had expired in some queue */
} renewal_state;

static void add_renew_script(const rds_visit *visit)
{
    const renewal_state *state = visit->context;
    const jobq_renewal *renewal = state->renewal;

    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_RENEW, /* argc */ 3);
    jobq__redis_add_slice(&visit->store->conn, renewal->worker);
    jobq__redis_add_int(&visit->store->conn, renewal->lease_ms);

    /* The third argument is the queue's running list. */
    jobq__buf_reset(&visit->store->scratch);
    jobq__redis_append_tokens(visit->store, renewal->running, renewal->running_count,
                              visit->queues[0]);
    jobq__redis_add_buf(&visit->store->conn, &visit->store->scratch);
}

static void read_registration_replies(rds_store *store, rds_reply **replies, void *context)
{
    enum { REGISTER_WORKER, TRACK_WORKER };
    const renewal_state *state = context;
    rds_iter iter = {replies[REGISTER_WORKER], 0};

    state->renewal->now_ms = jobq__redis_next_bounded(&iter);
    state->renewal->control_version = store->control_version = jobq__redis_next_int(&iter);
    state->renewal->reserved = 0; /* read_renew_reply adds the jobs of each queue */
    /* track_worker.lua reports whether store-wide maintenance is more than a minute overdue. */
    store->maintenance_overdue = replies[TRACK_WORKER]->integer != 0;
}

static int read_renew_reply(const rds_visit *visit, const rds_reply *reply)
{
    renewal_state *state = visit->context;
    rds_iter iter = {reply, /* position, after the server's time */ 1};
    const int64_t reserved = jobq__redis_next_bounded(&iter);
    const bool had_expired = jobq__redis_next_int(&iter);

    state->renewal->reserved += reserved;
    state->expired |= had_expired;
    return 0;
}

int jobq__redis_renew(void *handle, jobq_renewal *renewal)
{
    static const rds_visitor visitor = {.add_script = add_renew_script,
                                        .read = read_renew_reply,
                                        .read_earlier = read_registration_replies,
                                        .idempotency = RDS_IDEMPOTENT};
    rds_store *store = handle;
    rds_worker *worker = jobq__redis_local_worker(store, renewal->worker, /* create */ true);
    renewal_state state = {.renewal = renewal};
    const rds_names *queues = &store->local.queues;
    int rc = jobq__redis_begin_operation(store);

    if (!worker)
        return jobq__error_nomem();
    if (rc == 0 && !worker->knows_all_queues)
        rc = jobq__redis_load_worker_queues(store, renewal->worker);
    if (rc < 0)
        return rc;

    add_worker_description(store, renewal);
    jobq__redis_track_worker(store, renewal->worker, renewal->lease_ms);
    rc = jobq__redis_visit_queues(store, &visitor, queues, &state);
    if (rc < 0)
        return rc;

    /* Remember what Redis now has, so that later calls need not read or write it again. */
    worker->knows_all_queues = true;
    worker->stored_queue_count = queues->count;
    worker->lease_ms = renewal->lease_ms;
    worker->until_ms = renewal->now_ms + renewal->lease_ms;
    return state.expired ? jobq__error_lease_expired("redis", renewal->worker) : 0;
}
