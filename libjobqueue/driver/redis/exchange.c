/* SPDX-License-Identifier: MIT
 *
 * Implements the exchange, a worker's main call: it settles jobs (records their outcomes) and
 * reserves new ones, normally in one round trip. The entry point is at the end of the file.
 *
 * Ready jobs are in Redis streams, several per queue. They must be taken in order of precedence:
 * earlier queues first, and then higher priorities. reserve.lua can do all of that, but passing job
 * bodies through Lua is slow. Each exchange therefore guesses which stream will supply the next
 * jobs (store->direct), and the next exchange reads that stream with a plain XREADGROUP, the
 * "direct read". For example, a worker that has just filled its batch from "mail" at priority 0
 * reads that stream directly, and reserve.lua only checks that nothing more urgent has arrived.
 *
 * The pipeline holds, as far as they are needed:
 *
 * 1. settle.lua for each queue that has outcomes (settle.c)
 * 2. set_running.lua, which stores the jobs that the worker has started (running_list.c)
 * 3. a GET that tells whether there are new pauses, restarts or cancel requests
 * 4. reserve.lua, for all jobs that take precedence over those of step 5 (reserve.c)
 * 5. the direct read
 * 6. end_idle.lua, if the worker was waiting for jobs (wait.c)
 *
 * If steps 4 and 5 together return too many jobs, a second round trip gives the surplus back. If
 * they return too few, it reads the streams of lower precedence.
 *
 * `exchange` has the caller's request, such as `want` jobs, and receives the results. `fetch`
 * (exchange.h) has the progress so far, and reserve.c updates it from each reply.
 */
#include "driver/redis/exchange.h"

#include "util/error.h"

enum {
    MIN_DIRECT_BATCH = 2,    /* fewer jobs than this are left to reserve.lua */
    ASSUMED_BODY_SIZE = 4096 /* sizes a direct read until real jobs have been seen */
};

/* Identifies the worker's list of queues, to notice when it changes between exchanges. */
static uint32_t hash_queues(const jobq_exchange *exchange)
{
    uint32_t hash = (uint32_t)exchange->queue_count;

    for (size_t i = 0; i < exchange->queue_count; i++)
        hash = hash * 31 + jobq__redis_queue_hash(exchange->queues[i]);
    return hash;
}

/* ---- building commands ----------------------------------------------------------------------- */

/* Adds the worker, the lease length that it requests, and its current lease. Leases are stored per
 * queue, and reserve.lua copies the current one to a queue that the worker has not used before. */
static void add_lease_args(rds_store *store, const jobq_exchange *exchange)
{
    const rds_worker *worker = jobq__redis_local_worker(store, exchange->worker, /* create */ true);

    jobq__redis_add_slice(&store->conn, exchange->worker);
    jobq__redis_add_int(&store->conn, exchange->lease_ms);
    jobq__redis_add_int(&store->conn, worker ? worker->lease_ms : 0);
    jobq__redis_add_int(&store->conn, worker ? worker->until_ms : 0);
}

/* Returns how many more body bytes may be reserved, or 0 for no limit. A limit that is used up is
 * therefore returned as 1. */
static size_t remaining_bytes(const rds_fetch *fetch)
{
    const size_t limit = fetch->exchange->want_bytes;

    if (limit == 0)
        return 0;
    return limit > fetch->bytes ? limit - fetch->bytes : 1;
}

/* Pipelines reserve.lua for the current range of the worker's queues, from fetch->range_start up to
 * range_end. On a single server, that is all of them. On a Cluster a script can access only one
 * queue, so the range is one queue and advances with each round trip. */
static void add_reserve_script(const rds_fetch *fetch, size_t want, bool read_directly)
{
    rds_store *store = fetch->store;
    rds_conn *conn = &store->conn;
    const jobq_exchange *exchange = fetch->exchange;
    const size_t range_size = fetch->range_end - fetch->range_start;
    /* Jobs that were rescued from a dead worker have a limit of their own. */
    const size_t want_rescued = exchange->want_rescued - fetch->rescued_count;
    /* The queue of the direct read, as an index into the script's KEYS, which start at 1.
     * 0 means that there is no direct read. */
    const int64_t direct_key_index =
        read_directly ? (int64_t)(store->direct.queue - fetch->range_start) + 1 : 0;
    const bool wants_status = exchange->status != NULL; /* see read_status_of_later_queues */

    jobq__redis_begin_script(store, RDS_SCRIPT_RESERVE, exchange->queues + fetch->range_start,
                             range_size, /* argc */ 11);
    add_lease_args(store, exchange);
    jobq__redis_add_int(conn, (int64_t)want);
    jobq__redis_add_int(conn, (int64_t)want_rescued);
    jobq__redis_add_int(conn, (int64_t)remaining_bytes(fetch));
    jobq__redis_add_int(conn, direct_key_index);
    jobq__redis_add_int(conn, store->direct.stream);
    jobq__redis_add_int(conn, store->started_at_ms); /* when Redis started */
    jobq__redis_add_int(conn, wants_status);
}

static void add_direct_read(const rds_fetch *fetch)
{
    rds_store *store = fetch->store;
    rds_conn *conn = &store->conn;

    jobq__redis_begin_command(conn, "XREADGROUP GROUP workers", /* argc */ 6);
    jobq__redis_add_consumer(store, fetch->exchange->worker);
    jobq__redis_add_string(conn, "COUNT");
    jobq__redis_add_int(conn, (int64_t)jobq__redis_direct_read_count(fetch));
    jobq__redis_add_string(conn, "STREAMS");
    jobq__redis_add_stream_key(store, fetch->exchange->queues[store->direct.queue],
                               store->direct.stream);
    jobq__redis_add_string(conn, ">");
}

/* ---- choosing the direct read ---------------------------------------------------------------- */

/* A queue has up to 20 streams. Streams 0 to 9 have the ordinary jobs of those priorities. Streams
 * 10 to 19 have the jobs of the same priorities that have already waited for a concurrency or rate
 * limit, and therefore go first within their priority. */

static bool can_read_directly(const rds_fetch *fetch)
{
    const rds_direct_stream *direct = &fetch->store->direct;
    const bool has_same_queues = direct->queue_count == fetch->exchange->queue_count &&
                                 direct->queues_hash == fetch->queues_hash;
    const bool is_in_range =
        direct->queue >= fetch->range_start && direct->queue < fetch->range_end;

    /* script_only is set while a queue has large jobs, or jobs that workers have returned. A plain
     * read could neither limit the bytes nor let the returned jobs go first. */
    if (!direct->is_chosen || direct->script_only)
        return false;
    return has_same_queues && is_in_range && fetch->exchange->want >= MIN_DIRECT_BATCH;
}

/* reserve.lua reports which streams each queue uses as a string, fetch->streams_in_use[queue]. This
 * decodes one character: '0' to '9' are the streams 0 to 9, and 'A' to 'J' are 10 to 19. Returns -1
 * for any other character. */
static int stream_of(char code)
{
    if (code >= 'A' && code < 'A' + RDS_PRIORITIES)
        return RDS_PRIORITIES + code - 'A';
    return code >= '0' && code <= '9' ? code - '0' : -1;
}

/* Within a queue, the stream with the higher result is read first: 19, 9, 18, 8, ..., 10, 0. This
 * must match scripts/includes/streams.lua. */
static int precedence(int stream)
{
    return 2 * (stream % RDS_PRIORITIES) + stream / RDS_PRIORITIES;
}

/* Whether any stream has lower precedence than the one that was read directly. */
static bool has_lower_stream(const rds_fetch *fetch)
{
    const rds_direct_stream *direct = &fetch->store->direct;

    for (size_t i = direct->queue; i < fetch->range_end; i++) {
        const char *codes = fetch->streams_in_use[i].p;

        for (size_t k = 0; k < fetch->streams_in_use[i].n; k++)
            if (i > direct->queue || precedence(stream_of(codes[k])) < precedence(direct->stream))
                return true;
    }
    return false;
}

/* Returns the stream of lowest precedence among those that a queue uses, or -1 if it uses none. */
static int lowest_stream(jobq_slice streams_in_use)
{
    const char *codes = streams_in_use.p;
    int lowest = -1;

    for (size_t i = 0; i < streams_in_use.n; i++) {
        const int stream = stream_of(codes[i]);

        if (stream >= 0 && (lowest < 0 || precedence(stream) < precedence(lowest)))
            lowest = stream;
    }
    return lowest;
}

/* Selects the stream for the next direct read. After a full batch it is the stream of the last job.
 * Otherwise it is the stream of lowest precedence, so that one round trip covers all streams. */
static void choose_direct_stream(rds_fetch *fetch)
{
    rds_direct_stream *direct = &fetch->store->direct;

    if (fetch->count > 0)
        direct->body_bytes = (int64_t)(fetch->bytes / fetch->count);
    else if (!direct->is_chosen)
        direct->body_bytes = ASSUMED_BODY_SIZE;
    direct->script_only = fetch->script_only;
    direct->is_chosen = false;
    direct->queue_count = fetch->exchange->queue_count;
    direct->queues_hash = fetch->queues_hash;
    if (jobq__redis_has_enough_jobs(fetch)) {
        direct->is_chosen = true;
        direct->queue = fetch->last_queue;
        direct->stream = fetch->last_stream;
        return;
    }
    for (size_t queue = fetch->exchange->queue_count; queue-- > 0;) {
        const int stream = lowest_stream(fetch->streams_in_use[queue]);

        if (stream >= 0) {
            direct->is_chosen = true;
            direct->queue = queue;
            direct->stream = (uint8_t)stream;
            return;
        }
    }
}

/* ---- further round trips --------------------------------------------------------------------- */

static void set_range_to_queue(rds_fetch *fetch, size_t queue)
{
    fetch->range_start = queue;
    fetch->range_end = queue + 1;
}

/* Copies fetch->streams_in_use out of the replies, which the next round trip frees. */
static int copy_streams_in_use(rds_fetch *fetch)
{
    int rc = 0;

    for (size_t i = fetch->range_start; i < fetch->range_end && rc == 0; i++)
        rc = jobq__redis_copy_slice(&fetch->store->arena, fetch->streams_in_use[i],
                                    &fetch->streams_in_use[i]);
    return rc;
}

static int reserve_from_lower_streams(rds_fetch *fetch)
{
    rds_reply *reply;
    int rc = copy_streams_in_use(fetch);

    if (rc < 0)
        return rc;
    add_reserve_script(fetch, fetch->exchange->want - fetch->count, /* read_directly */ false);
    rc = jobq__redis_round_trip(fetch->store, &reply, 1, RDS_IDEMPOTENT);
    return rc ? rc : jobq__redis_read_reserved(fetch, reply);
}

/* Reads the replies of reserve.lua and the direct read, and then gives back the jobs that are too
 * many, or reserves those that are missing. */
static int finish_queue_range(rds_fetch *fetch, rds_reply **replies, bool read_directly)
{
    int rc = jobq__redis_read_reserved(fetch, replies[0]);

    if (rc == 0 && read_directly)
        rc = jobq__redis_read_direct(fetch, replies[1]);
    if (rc < 0)
        return rc;
    if (fetch->surplus_count) {
        fetch->exhausted = false; /* the jobs that are given back will be ready */
        rc = copy_streams_in_use(fetch);
    }
    if (jobq__redis_requeue_surplus(fetch) < 0)
        return jobq__error_code();
    if (rc == 0 && read_directly && !jobq__redis_has_enough_jobs(fetch) && has_lower_stream(fetch))
        rc = reserve_from_lower_streams(fetch);
    return rc;
}

/* On a Cluster, reserves from the queues after the first until the worker has enough jobs. */
static int reserve_from_later_queues(rds_fetch *fetch)
{
    rds_reply *replies[2];
    int rc = 0;

    while (rc == 0 && !jobq__redis_has_enough_jobs(fetch) &&
           fetch->range_end < fetch->exchange->queue_count) {
        bool read_directly;

        rc = copy_streams_in_use(fetch);
        if (rc < 0)
            return rc;
        set_range_to_queue(fetch, fetch->range_end);
        read_directly = can_read_directly(fetch);
        add_reserve_script(fetch, fetch->exchange->want - fetch->count, read_directly);
        if (read_directly)
            add_direct_read(fetch);
        rc = jobq__redis_round_trip(fetch->store, replies, read_directly ? 2 : 1, RDS_IDEMPOTENT);
        rc = rc ? rc : finish_queue_range(fetch, replies, read_directly);
    }
    if (fetch->range_end < fetch->exchange->queue_count)
        fetch->exhausted = false; /* the unread queues may have jobs */
    return rc;
}

/* On a Cluster, reads the status (whether limits, schedules or flows need processing) of the queues
 * that the reservation did not reach. They share one round trip, because nothing is reserved from
 * them. */
static int read_status_of_later_queues(rds_fetch *fetch)
{
    const size_t first = fetch->range_end, end = fetch->exchange->queue_count;
    rds_reply **replies;
    int rc;

    for (size_t i = first; i < end; i++) {
        set_range_to_queue(fetch, i);
        add_reserve_script(fetch, /* want */ 0, /* read_directly */ false);
    }
    rc = jobq__redis_flush(fetch->store, &replies, RDS_IDEMPOTENT);
    for (size_t i = first; i < end && rc == 0; i++) {
        set_range_to_queue(fetch, i);
        rc = jobq__redis_read_reserved(fetch, replies[i - first]);
    }
    return rc;
}

/* Reads the jobs of the first round trip, and makes any further round trips that are needed. */
static int finish_fetch(rds_fetch *fetch, rds_reply **replies, bool read_directly)
{
    const bool wants_jobs = fetch->exchange->want > 0;
    int rc = finish_queue_range(fetch, replies, read_directly);

    if (rc == 0 && wants_jobs)
        rc = reserve_from_later_queues(fetch);
    if (rc == 0 && wants_jobs)
        choose_direct_stream(fetch);
    if (rc != 0 || !fetch->exchange->status)
        return rc;
    if (wants_jobs && fetch->count >= fetch->exchange->want)
        return 0; /* a full batch is not delayed by a round trip for the status */
    return read_status_of_later_queues(fetch);
}

/* ---- the first round trip -------------------------------------------------------------------- */

/* Pipelines a read of the control version (a counter that changes with every pause, resume, restart
 * or cancel request) and the first reservation. If there are no queues, TIME replaces the
 * reservation. */
static void add_first_reads(const rds_fetch *fetch, bool read_directly)
{
    const jobq_exchange *exchange = fetch->exchange;

    jobq__redis_add_get(fetch->store, ":control");
    if (exchange->queue_count == 0) {
        jobq__redis_begin_command(&fetch->store->conn, "TIME", 0);
        return;
    }
    add_reserve_script(fetch, exchange->want, read_directly);
    if (read_directly)
        add_direct_read(fetch);
}

/* Reads the replies to add_first_reads(), and completes the reservation. */
static int process_first_replies(rds_fetch *fetch, rds_reply **replies, bool read_directly)
{
    rds_iter time_reply = {replies[1], 0};

    if (replies[0]->type == RDS_ERROR)
        return jobq__redis_reply_error(fetch->store, replies[0]);
    fetch->store->control_version = jobq__redis_to_int(replies[0]);
    if (fetch->exchange->queue_count > 0)
        return finish_fetch(fetch, replies + 1, read_directly);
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
    const bool read_directly = can_read_directly(fetch);
    const size_t read_commands = read_directly ? 3 : 2; /* steps 3 and 4, and perhaps 5 */
    size_t running_scripts, commands;
    rds_reply **replies, **running_replies, **read_replies;
    struct jobq_error cause;
    int rc;

    running_scripts =
        jobq__redis_add_set_running(fetch->store, exchange, &exchange->running_stored);
    fetch->streams_in_use = RDS_NEW_ARRAY(fetch->store, jobq_slice, exchange->queue_count);
    add_first_reads(fetch, read_directly);
    commands = settle_scripts + running_scripts + read_commands;
    commands += jobq__redis_end_idle(fetch->store);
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
        return process_first_replies(fetch, read_replies, read_directly);

    jobq__error_save(&cause);
    /* The call has failed, but the same pipeline may have reserved jobs. Read them, so that
     * jobq__redis_exchange() can requeue them. */
    process_first_replies(fetch, read_replies, read_directly);
    return jobq__error_restore(&cause);
}

/* Initializes `fetch`, and remembers its queues for lease renewals and maintenance. */
static int init_fetch(rds_fetch *fetch)
{
    rds_store *store = fetch->store;
    jobq_exchange *exchange = fetch->exchange;

    fetch->queues_hash = hash_queues(exchange);
    fetch->range_end = store->cluster && exchange->queue_count > 1 ? 1 : exchange->queue_count;
    fetch->exhausted = true; /* until a reply shows that ready jobs remain */
    if (exchange->out) {     /* a failure restores the caller's list of jobs to this state */
        fetch->first_before = exchange->out->first;
        fetch->last_before = exchange->out->last;
        fetch->count_before = exchange->out->count;
    }
    if (store->direct.is_chosen && store->direct.queues_hash == fetch->queues_hash)
        return 0; /* the same queues as the last time */
    return exchange->want ? jobq__redis_track_queues(store, exchange->queues, exchange->queue_count)
                          : 0;
}

/* ---- the worker's lease ---------------------------------------------------------------------- */

/* A worker may keep its jobs until its lease expires. Each of its queues has a copy of the
 * lease. */

/* Pipelines a restart of the worker's lease in every queue that this connection has served. */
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
    int rc;

    if (!worker)
        return jobq__error_nomem();
    if (!fetch->lease_started && !fetch->joined_queue &&
        worker->stored_queue_count == queues->count)
        return 0;

    if (fetch->lease_started) {
        const bool replaces_expired_lease = worker->until_ms > 0;

        if (replaces_expired_lease) /* the worker must be alive in all its queues or in none */
            add_lease_restarts(store, exchange);
        worker->lease_ms = exchange->lease_ms;
        worker->until_ms = fetch->now_ms + exchange->lease_ms;
    }
    jobq__redis_track_worker(store, exchange->worker,
                             worker->until_ms > fetch->now_ms ? worker->until_ms - fetch->now_ms
                                                              : exchange->lease_ms);
    rc = jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
    worker->stored_queue_count = rc == 0 ? queues->count : 0;
    return rc;
}

/* ---- the entry point ------------------------------------------------------------------------- */

/* Returns when the caller should next run maintenance, which makes delayed jobs ready and recovers
 * the jobs of expired leases. An exchange that reads no queues (for example, because all are
 * paused) learns no new time, so the last known one is used. */
static int64_t next_due(const rds_fetch *fetch)
{
    rds_store *store = fetch->store;

    if (fetch->exchange->queue_count > 0)
        store->next_due_ms = fetch->due_ms;
    return jobq__earliest(jobq__earliest(fetch->due_ms, store->next_due_ms),
                          store->maintenance_overdue ? fetch->now_ms : 0);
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
