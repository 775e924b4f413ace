/* SPDX-License-Identifier: MIT
 *
 * Renews, ends and lists the leases of workers. Redis has one description of each worker, and a
 * separate lease in each of its queues, because on a Cluster those may be on different servers.
 *
 * A renewal sends three kinds of script in one pipeline:
 *
 * 1. register_worker.lua updates the description.
 * 2. track_worker.lua stores the list of the worker's queues.
 * 3. renew.lua, once for each queue, extends the lease and stores the running list.
 */
#include "driver/redis/jobs/exchange.h"
#include "driver/redis/redis.h"
#include "util/error.h"

typedef struct {
    jobq_slice worker;
    bool dry_run;
    bool has_jobs; /* the result: the worker has reserved jobs in some queue */
} deregistration;

typedef struct {
    jobq_slice worker;
    jobq_batch *out;
} reserved_query;

typedef struct {
    jobq_batch *out;
    jobq_worker_record *rows; /* linked list in the store's arena */
} worker_list;

/* ---- the running list ------------------------------------------------------------------------ */

/* Appends the tokens of `queue` to store->scratch, each as "stream:entry id:delivery count ". */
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

/* A job with tries=1 may start only once it is in the stored list, or a crash could make it run
 * twice. The caller must therefore know whether the scripts cover the whole list. */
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

/* ---- renewing -------------------------------------------------------------------------------- */

void jobq__redis_track_worker(rds_store *store, jobq_slice worker, int64_t lease_ms)
{
    const rds_names *queues = &store->local.queues;

    jobq__redis_begin_script(store, RDS_SCRIPT_TRACK_WORKER, NULL, 0, 2 + queues->count);
    jobq__redis_add_slice(&store->conn, worker);
    jobq__redis_add_int(&store->conn, lease_ms);
    for (size_t i = 0; i < queues->count; i++)
        jobq__redis_add_slice(&store->conn, queues->names[i]);
}

/* Tracks the queues in which Redis says that the worker may have a lease.
 *
 * Another connection may have reserved jobs for this worker, such as that of an earlier
 * dispatcher. */
static int load_worker_queues(rds_store *store, jobq_slice worker)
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
    append_tokens(visit->store, renewal->running, renewal->running_count, visit->queues[0]);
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
        rc = load_worker_queues(store, renewal->worker);
    /* The stored list may lack it, because a large step of the clock makes that list expire. */
    if (rc == 0 && renewal->running_queue.p)
        rc = jobq__redis_track_queues(store, &renewal->running_queue, 1);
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

/* ---- listing a worker's jobs ----------------------------------------------------------------- */

/* Also rebuilds the token that the worker got when it reserved the job. */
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
    token.flags |= jobq__redis_next_int(iter) ? RDS_RESCUED : 0;
    if (!record)
        return jobq__error_nomem();

    record->fence = jobq__redis_next_int(iter);
    record->cancel = (uint8_t)jobq__redis_next_int(iter);
    jobq__redis_parse_entry_id(entry, &token.entry);
    record->token = jobq__redis_token(&token);
    record->id = jobq_batch_copy(out, id.p, id.n);
    record->queue = jobq_batch_copy(out, queue.p, queue.n);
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

/* ---- listing workers ------------------------------------------------------------------------- */

/* An empty string becomes an absent value. */
static jobq_slice copy_optional(jobq_batch *out, jobq_slice string)
{
    return string.n ? jobq_batch_copy(out, string.p, string.n) : jobq__slice(NULL, 0);
}

static jobq_worker_record *find_or_add_row(rds_store *store, worker_list *list, jobq_slice id)
{
    jobq_worker_record **row = &list->rows;

    for (; *row; row = &(*row)->next)
        if (jobq__slice_equal((*row)->id, id))
            return *row;
    *row = RDS_NEW_ARRAY(store, jobq_worker_record, 1);
    if (*row)
        (*row)->id = copy_optional(list->out, id);
    return *row && (*row)->id.p ? *row : NULL;
}

/* Merges a description or a lease into the worker's row. Both start with the same five values. */
static int merge_worker(rds_store *store, worker_list *list, const rds_reply *reply)
{
    rds_iter iter = {reply, 0};
    const jobq_slice id = jobq__redis_next_string(&iter);
    const int64_t expires_at_ms = jobq__redis_next_bounded(&iter);
    const int64_t reserved = jobq__redis_next_bounded(&iter);
    const int64_t started_ms = jobq__redis_next_bounded(&iter);
    const int64_t lease_ms = jobq__redis_next_bounded(&iter);
    jobq_worker_record *row = find_or_add_row(store, list, id);

    if (!row)
        return jobq__error_nomem();

    row->lease_expires_at_ms = jobq__max(row->lease_expires_at_ms, expires_at_ms);
    row->reserved += reserved;
    if (row->started_at_ms == 0 || (started_ms > 0 && started_ms < row->started_at_ms))
        row->started_at_ms = started_ms;
    if (row->lease_ms == 0)
        row->lease_ms = lease_ms;
    if (!jobq__redis_has_next(&iter)) /* only list_workers.lua returns a description */
        return 0;

    row->running = jobq__redis_next_bounded(&iter);
    row->host = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->queues = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->handlers = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->label = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->status = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->schedules = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->pid = jobq__redis_next_int(&iter);
    row->processes = jobq__redis_next_int(&iter);
    return 0;
}

static void add_list_leases_script(const rds_visit *visit)
{
    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_LIST_LEASES, /* argc */ 0);
}

static int merge_workers(rds_store *store, worker_list *list, const rds_reply *reply)
{
    int rc = 0;

    for (size_t i = 0; i < reply->count && rc == 0; i++)
        rc = merge_worker(store, list, reply->item[i]);
    return rc;
}

static int read_leases(const rds_visit *visit, const rds_reply *reply)
{
    return merge_workers(visit->store, visit->context, reply);
}

/* Moves the rows to the batch in order of their start time. */
static int output_workers(worker_list *list)
{
    while (list->rows) {
        jobq_worker_record **oldest = &list->rows, *record = jobq_batch_add_worker(list->out);

        if (!record)
            return jobq__error_nomem();
        for (jobq_worker_record **row = oldest; *row; row = &(*row)->next)
            if ((*row)->started_at_ms < (*oldest)->started_at_ms)
                oldest = row;
        *record = **oldest;
        *oldest = record->next;
        record->next = NULL;
    }
    return 0;
}

/* Merges the leases of all queues that have workers. A worker needs this list before it can recover
 * the jobs of expired leases, so one unreachable Cluster node must not make the call fail. If a
 * node is down, only the queues that this handle reserves from are read. */
static int merge_queue_leases(rds_store *store, worker_list *list)
{
    static const rds_visitor visitor = {
        .add_script = add_list_leases_script, .read = read_leases, .idempotency = RDS_IDEMPOTENT};
    rds_names queues = {0};
    int rc = jobq__redis_read_queue_set(store, ":active_queues", &queues);

    if (rc < 0)
        return rc;
    rc = jobq__redis_visit_queues(store, &visitor, &queues, list);
    if (rc == 0 || !store->cluster || !jobq_error_is_retryable(jobq_error_last()))
        return rc;
    jobq__error_clear();
    /* Discard the partial counts of the failed attempt. */
    for (jobq_worker_record *row = list->rows; row; row = row->next)
        row->reserved = 0;
    return jobq__redis_visit_queues(store, &visitor, &store->local.queues, list);
}

int jobq__redis_workers(void *store, jobq_batch *out)
{
    worker_list list = {.out = out};
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_LIST_WORKERS, NULL, 0, /* argc */ 0);
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    rc = rc ? rc : merge_workers(store, &list, reply);
    rc = rc ? rc : merge_queue_leases(store, &list);
    return rc ? rc : output_workers(&list);
}
