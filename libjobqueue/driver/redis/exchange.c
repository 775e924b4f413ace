/* SPDX-License-Identifier: MIT
 *
 * Implements the exchange, a worker's main call: it settles jobs (records their outcomes) and
 * reserves new ones, normally in one round trip. The pipeline holds, as far as they are needed:
 *
 * 1. settle.lua for each queue that has outcomes
 * 2. set_running.lua, which stores the jobs that the worker has started
 * 3. a GET of the control version, a counter of pauses, restarts and cancel requests
 * 4. reserve.lua, which reserves jobs
 * 5. the "direct read", an XREADGROUP that reserves jobs faster than a script can (fetch.c)
 * 6. end_idle.lua, if the worker was waiting for jobs
 *
 * `exchange` has the caller's request, such as `want` jobs, and receives the results. `fetch`
 * collects what the replies have reported so far.
 */
#include "driver/redis/exchange.h"

#include "util/error.h"

/* Identifies the worker's list of queues, to notice when it changes between exchanges. */
static uint32_t hash_queues(const jobq_exchange *exchange)
{
    uint32_t hash = (uint32_t)exchange->queue_count;

    for (size_t i = 0; i < exchange->queue_count; i++)
        hash = hash * 31 + jobq__redis_queue_hash(exchange->queues[i]);
    return hash;
}

/* Initializes `fetch`, and remembers its queues for lease renewals and maintenance. */
static int init_fetch(rds_fetch *fetch)
{
    rds_store *store = fetch->store;
    jobq_exchange *exchange = fetch->exchange;

    fetch->queues_hash = hash_queues(exchange);
    /* The first round trip reads all queues, but on a Cluster a script can read only one. */
    fetch->range_end = store->cluster && exchange->queue_count > 1 ? 1 : exchange->queue_count;
    fetch->exhausted = true; /* until a reply shows that ready jobs remain */
    if (exchange->out) {     /* a failure restores the caller's list of jobs to this state */
        fetch->first_before = exchange->out->first;
        fetch->last_before = exchange->out->last;
        fetch->count_before = exchange->out->count;
    }

    /* Each fetch chooses the stream for the next direct read. If that choice was made for the same
     * queues, they are remembered already. */
    if (store->direct.is_chosen && store->direct.queues_hash == fetch->queues_hash)
        return 0;
    if (exchange->want == 0)
        return 0;
    return jobq__redis_track_queues(store, exchange->queues, exchange->queue_count);
}

/* Pipelines steps 3 to 5, and returns whether step 5 is among them. If there are no queues, TIME
 * replaces step 4. */
static bool add_reads(const rds_fetch *fetch)
{
    jobq__redis_add_get(fetch->store, ":control");
    if (fetch->exchange->queue_count > 0)
        return jobq__redis_add_fetch(fetch);
    jobq__redis_begin_command(&fetch->store->conn, "TIME", 0);
    return false;
}

/* Reads the replies to add_reads(), and completes the reservation. */
static int process_reads(rds_fetch *fetch, rds_reply **replies, bool read_directly)
{
    rds_iter time_reply = {replies[1], 0};

    if (replies[0]->type == RDS_ERROR)
        return jobq__redis_reply_error(fetch->store, replies[0]);
    fetch->store->control_version = jobq__redis_to_int(replies[0]);
    if (fetch->exchange->queue_count > 0)
        return jobq__redis_finish_fetch(fetch, replies + 1, read_directly);
    /* Without queues, there is only the server's time to store in fetch->now_ms. */
    jobq__redis_merge_due_time(fetch, jobq__redis_next_time(&time_reply), /* due_ms */ 0);
    return 0;
}

/* Reads the replies of set_running.lua. It refuses the list of running jobs if the worker's lease
 * has expired and its jobs were made ready for others. exchange->running_stored is then false,
 * which tells the worker not to start them. */
static int read_set_running_replies(rds_fetch *fetch, rds_reply **replies, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (replies[i]->type == RDS_ERROR)
            return jobq__redis_reply_error(fetch->store, replies[i]);
        fetch->exchange->running_stored &= replies[i]->integer == 1;
    }
    return 0;
}

/* Adds steps 2 to 6 to the settle scripts that are already pipelined, sends them all, and processes
 * the replies. */
static int run_pipeline(rds_fetch *fetch, size_t settle_scripts, rds_settle_batch *batch)
{
    jobq_exchange *exchange = fetch->exchange;
    bool read_directly;
    size_t running_scripts, read_commands, idle_scripts, commands;
    rds_reply **replies, **running_replies, **read_replies;
    struct jobq_error cause;
    int rc;

    running_scripts =
        jobq__redis_add_set_running(fetch->store, exchange, &exchange->running_stored);
    fetch->streams_in_use = RDS_NEW_ARRAY(fetch->store, jobq_slice, exchange->queue_count);
    read_directly = add_reads(fetch);
    read_commands = read_directly ? 3 : 2; /* steps 3 to 5, or only 3 and 4 */
    idle_scripts = jobq__redis_end_idle(fetch->store);
    commands = settle_scripts + running_scripts + read_commands + idle_scripts;
    replies = RDS_NEW_ARRAY(fetch->store, rds_reply *, commands);
    if (!replies || !fetch->streams_in_use)
        return jobq__error_nomem();

    rc = jobq__redis_round_trip(fetch->store, replies, commands,
                                exchange->settle_count ? RDS_NOT_IDEMPOTENT : RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    running_replies = replies + settle_scripts;
    read_replies = running_replies + running_scripts;
    rc = jobq__redis_read_settle_replies(fetch, batch, replies);
    exchange->settled = rc == 0;
    if (rc == 0)
        rc = read_set_running_replies(fetch, running_replies, running_scripts);
    if (rc == 0)
        return process_reads(fetch, read_replies, read_directly);

    jobq__error_save(&cause);
    /* The call has failed, but the same pipeline may have reserved jobs. Read them, so that
     * jobq__redis_exchange() can requeue them. */
    process_reads(fetch, read_replies, read_directly);
    return jobq__error_restore(&cause);
}

/* A worker may keep its jobs until its lease expires, and each of its queues has a copy of the
 * lease. This pipelines a restart of it in every queue that this connection has served. */
static void add_lease_restarts(rds_store *store, const jobq_exchange *exchange)
{
    const rds_names *queues = &store->local.queues;

    for (size_t i = 0; i < queues->count; i++) {
        jobq__redis_begin_script(store, RDS_SCRIPT_RESTART_LEASE, &queues->names[i], 1,
                                 /* argc */ 2);
        jobq__redis_add_slice(&store->conn, exchange->worker);
        jobq__redis_add_int(&store->conn, exchange->lease_ms);
    }
}

/* reserve.lua may have given the worker a new lease (lease_started), or extended its lease to a
 * further queue (joined_queue). This updates the two other records of that: this process's copy of
 * the lease, and the server's list of the worker's queues. */
static int sync_lease(rds_fetch *fetch)
{
    rds_store *store = fetch->store;
    const jobq_exchange *exchange = fetch->exchange;
    rds_worker *worker = jobq__redis_local_worker(store, exchange->worker, /* create */ true);
    const rds_names *queues = &store->local.queues;
    int64_t remaining_ms;
    int rc;

    if (!worker)
        return jobq__error_nomem();
    if (!fetch->lease_started && !fetch->joined_queue &&
        worker->stored_queue_count == queues->count)
        return 0; /* the lease is unchanged, and the server's list is complete */

    if (fetch->lease_started) {
        const bool replaces_expired_lease = worker->until_ms > 0;

        if (replaces_expired_lease) /* the worker must be alive in all its queues or in none */
            add_lease_restarts(store, exchange);
        worker->lease_ms = exchange->lease_ms;
        worker->until_ms = fetch->now_ms + exchange->lease_ms;
    }

    /* Store the list, and have maintenance check these queues when the lease would expire. */
    remaining_ms = worker->until_ms - fetch->now_ms;
    jobq__redis_track_worker(store, exchange->worker,
                             remaining_ms > 0 ? remaining_ms : exchange->lease_ms);
    rc = jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
    worker->stored_queue_count = rc == 0 ? queues->count : 0; /* 0: store the list again */
    return rc;
}

/* Returns when the caller should next run maintenance, which makes delayed jobs ready and recovers
 * the jobs of expired leases. An exchange that reads no queues (for example, because all are
 * paused) learns no new time, so the last known one is used. */
static int64_t next_due(const rds_fetch *fetch)
{
    rds_store *store = fetch->store;
    int64_t due_ms;

    if (fetch->exchange->queue_count > 0)
        store->next_due_ms = fetch->due_ms;
    due_ms = jobq__earliest(fetch->due_ms, store->next_due_ms);
    return store->maintenance_overdue ? jobq__earliest(due_ms, fetch->now_ms) : due_ms;
}

int jobq__redis_exchange(void *handle, jobq_exchange *exchange)
{
    rds_store *store = handle;
    rds_settle_batch *batch = NULL;
    size_t scripts = 0;
    rds_fetch fetch = {.store = store, .exchange = exchange};
    int rc = jobq__redis_begin_operation(store);

    exchange->settled = false;
    rc = rc ? rc : init_fetch(&fetch);
    /* On a Cluster, a job is found by its id through a "route" to its queue. Routes are in another
     * hash slot, so settle.lua cannot write those that the outcomes need. */
    rc = rc ? rc : jobq__redis_store_settle_routes(store, exchange);
    rc = rc ? rc : jobq__redis_add_settle_scripts(store, exchange, &batch, &scripts);
    rc = rc ? rc : run_pipeline(&fetch, scripts, batch);
    if (rc == 0 && (fetch.lease_started || fetch.joined_queue || fetch.count > 0))
        rc = sync_lease(&fetch);
    if (rc < 0) {
        jobq__redis_requeue_all(&fetch);
        return rc;
    }
    exchange->now_ms = fetch.now_ms;
    exchange->control_version = store->control_version;
    exchange->next_due_ms = next_due(&fetch);
    exchange->exhausted = fetch.exhausted && exchange->want > 0 && exchange->queue_count > 0;
    return 0;
}
