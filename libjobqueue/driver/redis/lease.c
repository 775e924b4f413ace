/* SPDX-License-Identifier: MIT
 *
 * Renews and ends worker leases. A lease is the time for which a worker may keep its reserved jobs
 * without a heartbeat. A worker has a separate lease in each of its queues, because on a Cluster
 * the queues may be on different servers. Most operations therefore run one Lua script per queue.
 *
 * The sections are: the running list, the queues of a worker, renewing, deregistering, and listing
 * reserved jobs. A function named add_* only appends commands to the pipeline, which is sent later.
 */
#include "driver/redis/exchange.h"
#include "driver/watch.h"
#include "util/error.h"

/* ---- the running list ------------------------------------------------------------------------ */

/* A worker reserves some jobs before it can start them. If its lease expires, only those that it
 * has started should count as crashed. It therefore stores their tokens, the "running list".
 *
 * A token identifies one delivery of a job by the Redis stream that holds the job, its entry in
 * that stream, and the number of times that the entry was delivered. */

/* Appends the tokens that belong to `queue` to the scratch buffer, each as
 * "stream:entry id:delivery count ". A token has only a hash of its queue's name. */
static void append_tokens(rds_store *store, const jobq_lease_token *tokens, size_t count,
                          jobq_slice queue)
{
    const uint32_t hash = jobq__redis_queue_hash(queue);

    for (size_t i = 0; i < count; i++) {
        rds_token token = jobq__redis_token_parts(tokens[i]);

        if (token.queue_hash == hash)
            jobq__buf_addf(&store->scratch, "%d:%llu-%llu:%u ", token.stream,
                           (unsigned long long)token.entry.ms, (unsigned long long)token.entry.seq,
                           token.deliveries);
    }
}

static size_t count_running_in_queue(const jobq_exchange *exchange, jobq_slice queue)
{
    const uint32_t hash = jobq__redis_queue_hash(queue);
    size_t count = 0;

    for (size_t i = 0; i < exchange->running_count; i++)
        count += jobq__redis_token_parts(exchange->running[i]).queue_hash == hash;
    return count;
}

/* Stores the running list as part of an exchange, the store call that sends the outcomes of jobs
 * (`settle`) and fetches new jobs. Pipelines one script for each queue that has running jobs, and
 * returns the number of scripts.
 *
 * Some jobs may start only once they are in the stored list, so *covers_all_out says whether the
 * scripts cover the whole list. It is false if the list is empty, or has a job whose queue this
 * connection does not know. */
size_t jobq__redis_add_set_running(rds_store *store, const jobq_exchange *exchange,
                                   bool *covers_all_out)
{
    const rds_names *queues = &store->local.queues;
    size_t scripts = 0, covered = 0;

    for (size_t q = 0; q < queues->count && covered < exchange->running_count; q++) {
        const jobq_slice queue = queues->names[q];
        const size_t running = count_running_in_queue(exchange, queue);

        if (running == 0)
            continue;
        covered += running;
        jobq__redis_begin_script(store, RDS_SCRIPT_SET_RUNNING, &queue, 1, /* argc */ 2);
        jobq__redis_add_slice(&store->conn, exchange->worker);
        jobq__buf_reset(&store->scratch);
        append_tokens(store, exchange->running, exchange->running_count, queue);
        /* Jobs whose outcome is sent in this pipeline stay listed. The pipeline is not atomic, so
         * this script may succeed although storing the outcome fails. JOBQ_OP_REQUEUE gives a job
         * back without counting an attempt, so such a job must not count as crashed. */
        for (size_t i = 0; i < exchange->settle_count; i++)
            if (exchange->settle[i].op != JOBQ_OP_REQUEUE)
                append_tokens(store, &exchange->settle[i].token, 1, queue);
        jobq__redis_add_buf(&store->conn, &store->scratch);
        scripts++;
    }
    *covers_all_out = scripts > 0 && covered >= exchange->running_count;
    return scripts;
}

/* ---- the queues of a worker ------------------------------------------------------------------ */

/* The queues in which a worker may have a lease are listed in the Redis set :worker_queues:ID, and
 * in memory in store->local.queues. */

/* Pipelines a script that adds store->local.queues to :worker_queues:ID, and schedules a check of
 * those queues for when the lease would expire. */
void jobq__redis_track_worker(rds_store *store, jobq_slice worker, int64_t lease_ms)
{
    const rds_names *queues = &store->local.queues;

    jobq__redis_begin_script(store, RDS_SCRIPT_TRACK_WORKER, NULL, 0, 2 + queues->count);
    jobq__redis_add_slice(&store->conn, worker);
    jobq__redis_add_int(&store->conn, lease_ms);
    for (size_t i = 0; i < queues->count; i++)
        jobq__redis_add_slice(&store->conn, queues->names[i]);
}

/* Pipelines a command on one of the worker's keys, such as `DEL {prefix}:worker:ID` for the suffix
 * ":worker:". The key is the first of `argc` arguments, and the caller adds the others. */
static void add_worker_command(rds_store *store, const char *command, const char *suffix,
                               jobq_slice worker, size_t argc)
{
    jobq__buf *key = jobq__redis_prefix_key(store, suffix);

    jobq__buf_add(key, worker.p, worker.n);
    jobq__redis_begin_command(&store->conn, command, argc);
    jobq__redis_add_buf(&store->conn, key);
}

/* Adds :worker_queues:ID to store->local.queues. Another connection may have reserved jobs for this
 * worker, for example before the worker's fetching process was restarted. */
static int load_worker_queues(rds_store *store, jobq_slice worker)
{
    rds_reply *reply;
    rds_names queues = {0};
    int rc;

    add_worker_command(store, "SMEMBERS", ":worker_queues:", worker, /* argc */ 1);
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    rc = rc ? rc : jobq__redis_copy_names(store, reply, &queues);
    return rc ? rc : jobq__redis_track_queues(store, queues.names, queues.count);
}

/* ---- renewing -------------------------------------------------------------------------------- */

/* A renewal is one pipeline: register_worker.lua, track_worker.lua, and renew.lua for each queue.
 * jobq__redis_visit_queues() sends it with the help of three callbacks (an rds_visitor):
 *
 * - add_script pipelines the script for one queue, visit->queues[0].
 * - read_earlier gets the replies to what was already in the pipeline, here the first two scripts.
 * - read gets the reply for one queue. */

/* Pipelines the update of what monitoring shows about the worker. The description (host, queues,
 * pid and so on) is optional: if renewal->host is absent, the stored one is kept. */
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
    jobq__buf_reset(&visit->store->scratch);
    append_tokens(visit->store, renewal->running, renewal->running_count, visit->queues[0]);
    jobq__redis_add_buf(&visit->store->conn, &visit->store->scratch);
}

/* Reads the replies of register_worker.lua and track_worker.lua. */
static void read_registration_replies(rds_store *store, rds_reply **replies, void *context)
{
    enum { REGISTER_WORKER, TRACK_WORKER };
    const renewal_state *state = context;
    rds_iter iter = {replies[REGISTER_WORKER], 0};

    state->renewal->now_ms = jobq__redis_next_bounded(&iter);
    /* This number changes with every pause, resume, restart or cancel request. */
    state->renewal->control_version = store->control_version = jobq__redis_next_int(&iter);
    state->renewal->reserved = 0; /* read_renew_reply adds the jobs of each queue */
    /* track_worker.lua reports whether store-wide maintenance is more than a minute overdue. */
    store->maintenance_overdue = replies[TRACK_WORKER]->integer != 0;
}

/* Reads one queue's reply of renew.lua. */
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

/* Extends the lease in every queue. Returns JOBQ_ELEASE if it had expired and jobs were lost. */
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
        rc = load_worker_queues(store, renewal->worker);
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

/* ---- deregistering --------------------------------------------------------------------------- */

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
    add_worker_command(store, "DEL", ":worker:", worker, /* argc */ 1);
    add_worker_command(store, "DEL", ":worker_queues:", worker, /* argc */ 1);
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

    /* `local` is what this handle remembers about the worker, or NULL if it has not served it. */
    if (rc == 0 && !local)
        rc = load_worker_queues(store, worker);
    rc = rc ? rc : jobq__redis_visit_queues(store, &visitor, queues, &check);
    if (rc == 0 && !check.has_jobs)
        rc = jobq__redis_visit_queues(store, &visitor, queues, &removal);
    if (rc < 0 || check.has_jobs || removal.has_jobs)
        return rc;

    if (local) /* a later reservation starts a new lease */
        local->lease_ms = local->until_ms = 0;
    return delete_worker_keys(store, worker);
}

static bool is_watched_without_work(const jobq_watch *watch, jobq_slice queue)
{
    const size_t i = jobq__watch_find(watch, queue);

    return i < watch->count && !watch->has_work[i];
}

/* Ends the worker's lease in the queues that have no work, so that a worker with very many queues
 * has fewer leases to renew. `watch` says which queues have work (driver/watch.h). The script keeps
 * the lease in a queue where the worker still holds jobs. */
int jobq__redis_leave_idle_queues(rds_store *store, const jobq_watch *watch)
{
    const rds_names *queues = &store->local.queues;
    bool *has_left = RDS_NEW_ARRAY(store, bool, queues->count);
    rds_reply **was_kept; /* one reply for each idle queue */
    size_t next_reply = 0;
    int rc;

    if (!has_left)
        return jobq__error_nomem();

    for (size_t i = 0; i < queues->count; i++) {
        if (!is_watched_without_work(watch, queues->names[i]))
            continue;
        jobq__redis_begin_script(store, RDS_SCRIPT_DEREGISTER, &queues->names[i], 1, /* argc */ 3);
        jobq__redis_add_slice(&store->conn, watch->worker);
        jobq__redis_add_int(&store->conn, /* dry run */ false);
        /* Also keep an expired lease whose jobs were requeued, so that the next renewal can tell
         * the worker that it has lost them. */
        jobq__redis_add_int(&store->conn, /* keep if expired */ true);
    }
    rc = jobq__redis_flush(store, &was_kept, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    for (size_t i = 0; i < queues->count; i++)
        if (is_watched_without_work(watch, queues->names[i]))
            has_left[i] = was_kept[next_reply++]->integer == 0;

    /* This runs backwards, because the last queue takes the place of a removed one. */
    for (size_t i = queues->count; i-- > 0;) {
        if (!has_left[i])
            continue;
        add_worker_command(store, "SREM", ":worker_queues:", watch->worker, /* argc */ 2);
        jobq__redis_add_slice(&store->conn, queues->names[i]);
        jobq__redis_untrack_queue(store, i);
    }
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}

/* ---- listing reserved jobs ------------------------------------------------------------------- */

typedef struct {
    jobq_slice worker;
    jobq_batch *out;
} reserved_query;

/* Adds the next job in the reply of list_reserved.lua to `out`, and rebuilds the token that the
 * worker got when it reserved the job. The script's header lists the values. */
static int read_reserved_job(rds_iter *iter, jobq_slice queue, jobq_batch *out)
{
    jobq_record *record = jobq_batch_add(out);
    rds_token token = {.queue_hash = jobq__redis_queue_hash(queue)};
    jobq_slice entry, id;

    token.stream = (uint8_t)jobq__redis_next_int(iter);
    entry = jobq__redis_next_string(iter);
    token.deliveries = (uint32_t)jobq__redis_next_int(iter);
    id = jobq__redis_next_string(iter);
    token.flags = (uint8_t)(jobq__redis_next_int(iter) & RDS_JOB_FLAGS);
    token.flags |= jobq__redis_next_int(iter) ? RDS_HAS_METADATA : 0;
    token.flags |= jobq__redis_next_int(iter) ? RDS_RESCUED : 0; /* from an expired worker */
    if (!record)
        return jobq__error_nomem();

    record->fence = jobq__redis_next_int(iter); /* a delivery count that is never reset */
    record->cancel = (uint8_t)jobq__redis_next_int(iter);
    jobq__redis_parse_entry_id(entry, &token.entry);
    record->token = jobq__redis_token(&token);
    record->id = jobq_batch_copy(out, id.p, id.n);
    record->queue = jobq_batch_copy(out, queue.p, queue.n);
    /* Each priority has two streams. Those of priority 3 are numbered 3 and 13. */
    record->priority = token.stream % RDS_PRIORITIES;
    record->state = JOBQ_RESERVED;
    return record->id.p && record->queue.p ? 0 : jobq__error_nomem();
}

static void add_list_reserved_script(const rds_visit *visit)
{
    const reserved_query *query = visit->context;

    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_LIST_RESERVED, /* argc */ 1);
    jobq__redis_add_slice(&visit->store->conn, query->worker);
}

static int read_reserved_jobs(const rds_visit *visit, const rds_reply *reply)
{
    const reserved_query *query = visit->context;
    rds_iter iter = {reply, 0};
    int rc = 0;

    while (jobq__redis_has_next(&iter) && rc == 0)
        rc = read_reserved_job(&iter, visit->queues[0], query->out);
    return rc;
}

int jobq__redis_list_reserved(void *handle, jobq_slice worker, jobq_batch *out)
{
    static const rds_visitor visitor = {.add_script = add_list_reserved_script,
                                        .read = read_reserved_jobs,
                                        .idempotency = RDS_IDEMPOTENT};
    rds_store *store = handle;
    reserved_query query = {.worker = worker, .out = out};
    const rds_names *queues = &store->local.queues;
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : load_worker_queues(store, worker);
    return rc ? rc : jobq__redis_visit_queues(store, &visitor, queues, &query);
}
