/* SPDX-License-Identifier: MIT
 *
 * Worker leases. Each worker has a hash, and a sorted set holds the expiry times.
 */
#include <stdlib.h>
#include <string.h>

#include "driver/redis/exchange.h"
#include "util/error.h"

/* ---- the running list ------------------------------------------------------------------------ */

/* Appends the tokens that belong to `queue` to the scratch buffer, as rescue.lua reads them. */
static void format_tokens(rds_store *store, const jobq_lease_token *tokens, size_t count,
                          jobq_slice queue)
{
    const uint32_t hash = jobq__redis_hash(queue);

    for (size_t i = 0; i < count; i++) {
        rds_token t = jobq__redis_token_parts(tokens[i]);

        if (t.queue == hash)
            jobq__buf_addf(&store->scratch, "%d:%llu-%llu:%u ", t.priority,
                           (unsigned long long)t.entry.ms, (unsigned long long)t.entry.seq,
                           t.count);
    }
    if (store->scratch.failed)
        store->link.out.failed = true;
}

static void add_scratch(rds_store *store)
{
    jobq__redis_add_arg(&store->link, store->scratch.n ? store->scratch.p : "", store->scratch.n);
}

size_t jobq__redis_set_running(rds_store *store, const jobq_exchange *x, bool *complete_out)
{
    rds_names queues = {0};
    size_t scripts = 0, covered = 0;

    jobq__redis_known_queues(store, &queues);
    for (size_t q = 0; q < queues.count && covered < x->running_count; q++) {
        const jobq_slice queue = queues.names[q];
        const uint32_t hash = jobq__redis_hash(queue);
        const size_t before = covered;

        for (size_t i = 0; i < x->running_count; i++)
            covered += jobq__redis_token_parts(x->running[i]).queue == hash;
        if (covered == before)
            continue;
        jobq__redis_begin_script(store, RDS_SCRIPT_SET_RUNNING, &queue, 1, 2);
        jobq__redis_add_arg(&store->link, x->worker.p, x->worker.n);
        jobq__buf_reset(&store->scratch);
        format_tokens(store, x->running, x->running_count, queue);
        /* A pipeline is not a transaction: finished jobs stay listed in case settling them fails.
         */
        for (size_t i = 0; i < x->settle_count; i++)
            if (x->settle[i].op != JOBQ_OP_REQUEUE)
                format_tokens(store, &x->settle[i].token, 1, queue);
        add_scratch(store);
        scripts++;
    }
    *complete_out = scripts > 0 && covered >= x->running_count;
    return scripts;
}

/* ---- the queues of a worker ------------------------------------------------------------------ */

void jobq__redis_track_worker(rds_store *store, jobq_slice worker, int64_t lease_ms)
{
    rds_names queues = {0};

    jobq__redis_known_queues(store, &queues);
    jobq__redis_begin_script(store, RDS_SCRIPT_TRACK_WORKER, NULL, 0, 2 + queues.count);
    jobq__redis_add_arg(&store->link, worker.p, worker.n);
    jobq__redis_add_int(&store->link, lease_ms);
    for (size_t i = 0; i < queues.count; i++)
        jobq__redis_add_arg(&store->link, queues.names[i].p, queues.names[i].n);
}

static void add_worker_command(rds_store *store, const char *command, const char *key,
                               jobq_slice worker)
{
    jobq__buf *name = &store->scratch;

    jobq__buf_reset(name);
    jobq__buf_adds(name, key);
    jobq__buf_add(name, worker.p, worker.n);
    jobq__redis_add_prefix_command(
        store, command, name->failed ? NULL : jobq__arena_copy(&store->arena, name->p, name->n));
}

/* Adds the queues in which another handle reserved for this worker, such as a dispatcher that has
 * been replaced, to the known ones. */
static int load_worker_queues(rds_store *store, jobq_slice worker)
{
    rds_value *reply;
    rds_names queues = {0};
    int rc;

    add_worker_command(store, "SMEMBERS", ":worker_queues:", worker);
    rc = jobq__redis_call(store, &reply, RDS_READS);
    rc = rc ? rc : jobq__redis_copy_names(store, reply, &queues);
    return rc ? rc : jobq__redis_track_queues(store, queues.names, queues.count);
}

/* ---- renewing -------------------------------------------------------------------------------- */

static void add_worker_description(rds_store *store, const jobq_renewal *r)
{
    const jobq_slice texts[] = {r->host, r->queues, r->handlers};
    rds_link *link = &store->link;

    jobq__redis_begin_script(store, RDS_SCRIPT_REGISTER_WORKER, NULL, 0, r->host.p ? 8 : 3);
    jobq__redis_add_arg(link, r->worker.p, r->worker.n);
    jobq__redis_add_int(link, r->lease_ms);
    jobq__redis_add_int(link, (int64_t)r->running_count);
    if (!r->host.p)
        return;
    for (size_t i = 0; i < 3; i++)
        jobq__redis_add_arg(link, texts[i].p ? texts[i].p : "", texts[i].n);
    jobq__redis_add_int(link, r->pid);
    jobq__redis_add_int(link, r->processes);
}

typedef struct {
    jobq_renewal *r;
    bool expired;
} renewal_state;

static void add_renew_script(rds_store *store, const jobq_slice *queues, size_t n, void *context)
{
    const renewal_state *state = context;
    const jobq_renewal *r = state->r;

    jobq__redis_begin_script(store, RDS_SCRIPT_RENEW, queues, n, 3);
    jobq__redis_add_arg(&store->link, r->worker.p, r->worker.n);
    jobq__redis_add_int(&store->link, r->lease_ms);
    jobq__buf_reset(&store->scratch);
    format_tokens(store, r->running, r->running_count, queues[0]);
    add_scratch(store);
}

static int read_description(rds_store *store, rds_value **values, void *context)
{
    const renewal_state *state = context;
    rds_walk walk = {values[0], 0};

    state->r->now_ms = jobq__redis_next_int(&walk);
    state->r->control_version = store->control = jobq__redis_next_int(&walk);
    state->r->reserved = 0;
    store->tasks_overdue = values[1]->integer != 0;
    return 0;
}

static int read_queue(rds_store *store, const jobq_slice *queues, size_t n, const rds_value *reply,
                      void *context)
{
    renewal_state *state = context;
    rds_walk walk = {reply, 1};

    state->r->reserved += jobq__redis_next_int(&walk);
    state->expired = jobq__redis_next_int(&walk) || state->expired;
    return jobq__redis_next_int(&walk) ? jobq__redis_track_queues(store, queues, n) : 0;
}

int jobq__redis_renew(void *handle, jobq_renewal *r)
{
    static const rds_visitor visit = {.add_script = add_renew_script,
                                      .read = read_queue,
                                      .before = 2,
                                      .read_before = read_description,
                                      .kind = RDS_READS};
    rds_store *store = handle;
    rds_worker *worker = jobq__redis_worker(store, r->worker, true);
    renewal_state state = {.r = r};
    rds_names queues = {0};
    int rc = jobq__redis_begin_operation(store);

    if (!worker)
        return jobq__error_nomem();
    if (rc == 0 && !worker->complete)
        rc = load_worker_queues(store, r->worker);
    if (rc < 0)
        return rc;
    jobq__redis_known_queues(store, &queues);
    add_worker_description(store, r);
    jobq__redis_track_worker(store, r->worker, r->lease_ms);
    rc = jobq__redis_visit_queues(store, &visit, &queues, &state);
    if (rc < 0)
        return rc;
    worker->complete = true;
    worker->tracked = queues.count;
    worker->lease_ms = r->lease_ms;
    worker->until_ms = r->now_ms + r->lease_ms;
    return state.expired ? jobq__error_lease_expired("redis", r->worker) : 0;
}

/* ---- deregistering --------------------------------------------------------------------------- */

typedef struct {
    jobq_slice worker;
    bool dry_run, has_jobs;
    jobq_batch *out;
} worker_query;

static void add_deregister_script(rds_store *store, const jobq_slice *queues, size_t n,
                                  void *context)
{
    const worker_query *query = context;

    jobq__redis_begin_script(store, RDS_SCRIPT_DEREGISTER, queues, n, 2);
    jobq__redis_add_arg(&store->link, query->worker.p, query->worker.n);
    jobq__redis_add_string(&store->link, query->dry_run ? "1" : "0");
}

static int read_deregister_reply(rds_store *store, const jobq_slice *queues, size_t n,
                                 const rds_value *reply, void *context)
{
    worker_query *query = context;

    (void)store;
    (void)queues;
    (void)n;
    query->has_jobs = query->has_jobs || reply->integer != 0;
    return 0;
}

static int deregister(rds_store *store, jobq_slice worker)
{
    jobq__redis_begin_command(&store->link, 3);
    jobq__redis_add_string(&store->link, "ZREM");
    jobq__redis_add_prefix_key(store, ":workers");
    jobq__redis_add_arg(&store->link, worker.p, worker.n);
    add_worker_command(store, "DEL", ":worker:", worker);
    add_worker_command(store, "DEL", ":worker_queues:", worker);
    jobq__redis_end_idle(store);
    return jobq__redis_flush(store, NULL, RDS_READS);
}

/* If the worker still has reserved jobs in any queue, all its records are kept. Records in queues
 * that this handle does not know are left to expire. */
int jobq__redis_deregister(void *handle, jobq_slice worker)
{
    static const rds_visitor visit = {
        .add_script = add_deregister_script, .read = read_deregister_reply, .kind = RDS_READS};
    rds_store *store = handle;
    worker_query query = {.worker = worker, .dry_run = true};
    rds_worker *known = jobq__redis_worker(store, worker, false);
    rds_names queues = {0};
    int rc = jobq__redis_begin_operation(store);

    if (rc == 0 && !known)
        rc = load_worker_queues(store, worker);
    jobq__redis_known_queues(store, &queues);
    rc = rc ? rc : jobq__redis_visit_queues(store, &visit, &queues, &query);
    query.dry_run = false;
    if (rc == 0 && !query.has_jobs)
        rc = jobq__redis_visit_queues(store, &visit, &queues, &query);
    if (rc < 0 || query.has_jobs)
        return rc;
    if (known) /* a later reservation starts a new lease */
        known->lease_ms = known->until_ms = 0;
    return deregister(store, worker);
}

/* ---- listing reserved jobs ------------------------------------------------------------------- */

static int read_reserved_job(rds_walk *walk, jobq_slice queue, jobq_batch *out)
{
    jobq_record *r = jobq_batch_add(out);
    rds_token token = {.queue = jobq__redis_hash(queue)};
    jobq_slice entry, id;

    token.priority = (uint8_t)jobq__redis_next_int(walk);
    entry = jobq__redis_next_string(walk);
    token.count = (uint32_t)jobq__redis_next_int(walk);
    id = jobq__redis_next_string(walk);
    token.flags = (uint8_t)(jobq__redis_next_int(walk) & 15);
    token.flags |= jobq__redis_next_int(walk) ? RDS_HAS_METADATA : 0;
    token.flags |= jobq__redis_next_int(walk) ? RDS_RESCUED : 0;
    if (!r)
        return jobq__error_nomem();
    r->fence = jobq__redis_next_int(walk);
    r->cancel = (uint8_t)jobq__redis_next_int(walk);
    jobq__redis_parse_entry_id(entry, &token.entry);
    r->token = jobq__redis_token(&token);
    r->id = jobq_batch_copy(out, id.p, id.n);
    r->queue = jobq_batch_copy(out, queue.p, queue.n);
    r->priority = token.priority;
    r->state = RDS_RESERVED;
    return r->id.p && r->queue.p ? 0 : jobq__error_nomem();
}

static void add_list_reserved_script(rds_store *store, const jobq_slice *queues, size_t n,
                                     void *context)
{
    const worker_query *query = context;

    jobq__redis_begin_script(store, RDS_SCRIPT_LIST_RESERVED, queues, n, 1);
    jobq__redis_add_arg(&store->link, query->worker.p, query->worker.n);
}

static int read_reserved_jobs(rds_store *store, const jobq_slice *queues, size_t n,
                              const rds_value *reply, void *context)
{
    const worker_query *query = context;
    rds_walk walk = {reply, 0};
    int rc = jobq__redis_has_next(&walk) ? jobq__redis_track_queues(store, queues, n) : 0;

    while (jobq__redis_has_next(&walk) && rc == 0)
        rc = read_reserved_job(&walk, queues[0], query->out);
    return rc;
}

int jobq__redis_list_reserved(void *handle, jobq_slice worker, jobq_batch *out)
{
    static const rds_visitor visit = {
        .add_script = add_list_reserved_script, .read = read_reserved_jobs, .kind = RDS_READS};
    rds_store *store = handle;
    worker_query query = {.worker = worker, .out = out};
    rds_names queues = {0};
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : load_worker_queues(store, worker);
    jobq__redis_known_queues(store, &queues);
    return rc ? rc : jobq__redis_visit_queues(store, &visit, &queues, &query);
}
