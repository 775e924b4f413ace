/* SPDX-License-Identifier: MIT
 *
 * The exchange normally takes one round trip, a pipeline of up to six steps:
 *
 * 1. settle.lua records the outcomes, with one call per queue.
 * 2. set_running.lua stores which jobs count as crashed if the worker dies.
 * 3. A GET reads the control version.
 * 4. reserve.lua reserves jobs.
 * 5. The direct read reserves more jobs.
 * 6. end_idle.lua records that the worker no longer waits for jobs.
 *
 * If step 4 has changed the worker's lease, another round trip follows (sync_lease).
 */
#include "driver/redis/jobs/exchange.h"

#include "util/clock.h"
#include "util/error.h"

static uint32_t hash_queues(const jobq_exchange *exchange)
{
    uint32_t hash = (uint32_t)exchange->queue_count;

    for (size_t i = 0; i < exchange->queue_count; i++)
        hash = hash * 31 + jobq__redis_queue_hash(exchange->queues[i]);
    return hash;
}

static int init_fetch(rds_fetch *fetch)
{
    rds_store *store = fetch->store;
    jobq_exchange *exchange = fetch->exchange;

    fetch->queues_hash = hash_queues(exchange);
    /* The first round trip reads the queues before range_end. A Cluster allows one per script. */
    fetch->range_end = store->cluster && exchange->queue_count > 1 ? 1 : exchange->queue_count;
    fetch->exhausted = true; /* until a reply shows that ready jobs remain */
    if (exchange->out) {
        fetch->first_before = exchange->out->first;
        fetch->last_before = exchange->out->last;
        fetch->count_before = exchange->out->count;
    }

    /* The previous fetch has left its hash in store->direct. The same queues need no tracking. */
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

/* set_running.lua refuses the list if the worker's jobs were rescued. running_stored is then false,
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

/* A worker's lease is recorded in three places:
 *
 *   in each of its queues, in Redis   the expiry time
 *   once per worker, in Redis         the list of those queues
 *   in this process (rds_worker)      the expiry time, and the length of the stored list
 *
 * reserve.lua writes only the first, so the next two functions complete its work. For example:
 *
 *   the worker reserves                   fetch reports   what remains to be done
 *   its first job, from mail              lease_started   note the expiry time, store the list
 *   its first job from video              joined_queue    store the list
 *   from mail, after the lease expired    lease_started   as at first, and restart it in video
 */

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

/* Returns when the caller should next run maintenance. An exchange that reads no queues (for
 * example, because all are paused) learns no new time, so the last known one is used. */
static int64_t next_due(const rds_fetch *fetch)
{
    rds_store *store = fetch->store;
    int64_t due_ms;

    if (fetch->exchange->queue_count > 0)
        store->next_due_ms = fetch->due_ms;
    due_ms = jobq__earliest(fetch->due_ms, store->next_due_ms);
    return store->maintenance_overdue ? jobq__earliest(due_ms, fetch->now_ms) : due_ms;
}

/* A master that was frozen during a failover still answers when it resumes. The new master would
 * hand out the same jobs with the same fences, and lacks the settlements. */
static int confirm_master(rds_store *store, jobq_exchange *exchange)
{
    const int rc = jobq__redis_confirm_master(store);

    if (rc == 0)
        return 0;
    exchange->settled = false;
    if (exchange->settle_count > 0)
        return rc;
    /* As after a lost reply, the caller must look for jobs that were reserved all the same. */
    return jobq__error_set_driver(JOBQ_EIO, JOBQ__RETRYABLE, "redis", 0,
                                  "redis: the sentinels replaced the master during the call");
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
    rc = rc ? rc : jobq__redis_store_settle_routes(store, exchange);
    rc = rc ? rc : jobq__redis_add_settle_scripts(store, exchange, &batch, &scripts);
    rc = rc ? rc : run_pipeline(&fetch, scripts, batch);
    if (rc == 0 && (fetch.lease_started || fetch.joined_queue || fetch.count > 0))
        rc = sync_lease(&fetch);
    rc = rc ? rc : confirm_master(store, exchange);
    if (rc < 0) {
        jobq__redis_requeue_all(&fetch);
        return rc;
    }
    if (fetch.count > 0 || exchange->settle_count > 0)
        store->last_job_ms = jobq__clock_mono_ms();
    exchange->now_ms = fetch.now_ms;
    exchange->control_version = store->control_version;
    exchange->next_due_ms = next_due(&fetch);
    exchange->exhausted = fetch.exhausted && exchange->want > 0 && exchange->queue_count > 0;
    return 0;
}
