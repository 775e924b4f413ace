/* SPDX-License-Identifier: MIT
 *
 * Settles and reserves jobs, normally in one round trip. The pipeline holds the settle scripts,
 * reserve.lua (for requeued jobs and streams of higher precedence), and a native read of the stream
 * that last supplied jobs. A second round trip follows only if more jobs are needed and streams of
 * lower precedence exist.
 *
 * On a Cluster a script can access only one queue, so each further queue costs another round trip.
 */
#include "driver/redis/exchange.h"

#include <string.h>

#include "util/error.h"

enum { MIN_NATIVE_BATCH = 2, UNKNOWN_SIZE = 4096 };

static uint32_t hash_queues(const jobq_exchange *x)
{
    uint32_t hash = (uint32_t)x->queue_count;

    for (size_t i = 0; i < x->queue_count; i++)
        hash = hash * 31 + jobq__redis_hash(x->queues[i]);
    return hash;
}

/* ---- building commands ----------------------------------------------------------------------- */

static void add_worker(rds_store *store, jobq_slice worker)
{
    jobq__buf_reset(&store->scratch);
    jobq__buf_addc(&store->scratch, 'w');
    jobq__buf_add(&store->scratch, worker.p, worker.n);
    if (store->scratch.failed)
        store->link.out.failed = true;
    jobq__redis_add_arg(&store->link, store->scratch.p, store->scratch.n);
}

/* Passes the worker's current lease, which also applies in a queue that it has not used before. */
static void add_lease(rds_store *store, const jobq_exchange *x)
{
    const rds_worker *worker = jobq__redis_worker(store, x->worker, true);

    jobq__redis_add_arg(&store->link, x->worker.p, x->worker.n);
    jobq__redis_add_int(&store->link, x->lease_ms);
    jobq__redis_add_int(&store->link, worker ? worker->lease_ms : 0);
    jobq__redis_add_int(&store->link, worker ? worker->until_ms : 0);
}

static void add_reserve_script(const rds_reservation *r, size_t want, bool native)
{
    rds_store *store = r->store;
    rds_link *link = &store->link;
    const jobq_exchange *x = r->x;
    size_t bytes = x->want_bytes > r->bytes ? x->want_bytes - r->bytes : x->want_bytes ? 1 : 0;

    jobq__redis_begin_script(store, RDS_SCRIPT_RESERVE, x->queues + r->from, r->span, 11);
    add_lease(store, x);
    jobq__redis_add_int(link, (int64_t)want);
    jobq__redis_add_int(link, (int64_t)(x->want_rescued - r->rescued_count));
    jobq__redis_add_int(link, (int64_t)bytes);
    jobq__redis_add_int(link, store->started_at_ms);
    jobq__redis_add_int(link, native ? (int64_t)(store->current.queue - r->from) + 1 : 0);
    jobq__redis_add_int(link, store->current.priority);
    jobq__redis_add_int(link, (int64_t)r->span);
}

static void add_native_read(const rds_reservation *r)
{
    rds_store *store = r->store;
    rds_link *link = &store->link;

    jobq__redis_begin_command(link, 9);
    jobq__redis_add_string(link, "XREADGROUP");
    jobq__redis_add_string(link, "GROUP");
    jobq__redis_add_string(link, "workers");
    add_worker(store, r->x->worker);
    jobq__redis_add_string(link, "COUNT");
    jobq__redis_add_int(link, (int64_t)jobq__redis_native_count(r));
    jobq__redis_add_string(link, "STREAMS");
    jobq__buf_reset(&store->scratch);
    jobq__redis_add_base(store, &store->scratch, r->x->queues[store->current.queue]);
    jobq__buf_addf(&store->scratch, ":p%d", store->current.priority);
    jobq__redis_add_arg(link, store->scratch.p, store->scratch.n);
    jobq__redis_add_string(link, ">");
}

/* ---- the exchange ---------------------------------------------------------------------------- */

static bool use_native(const rds_reservation *r)
{
    const rds_native_stream *c = &r->store->current;

    return !c->script_only && r->x->want >= MIN_NATIVE_BATCH && c->known &&
           c->queue_count == r->x->queue_count && c->queues_hash == r->queues_hash &&
           c->queue >= r->from && c->queue < r->from + r->span;
}

/* Whether any stream has lower precedence than the one that was read natively. */
static bool has_lower_stream(const rds_reservation *r)
{
    const rds_native_stream *c = &r->store->current;

    for (size_t i = c->queue; i < r->from + r->span; i++) {
        const char *p = r->used[i].p;

        for (size_t k = 0; k < r->used[i].n; k++)
            if (i > c->queue || p[k] - '0' < c->priority)
                return true;
    }
    return false;
}

/* Selects the stream for the next native read. After a full batch it is the stream of the last job.
 * Otherwise it is the stream of lowest precedence, so that one round trip covers all streams. */
static void choose_native_stream(rds_reservation *r)
{
    rds_native_stream *c = &r->store->current;

    if (r->count > 0)
        c->body_bytes = (int64_t)(r->bytes / r->count);
    else if (!c->known)
        c->body_bytes = UNKNOWN_SIZE;
    c->script_only = r->script_only;
    c->known = false;
    c->queue_count = r->x->queue_count;
    c->queues_hash = r->queues_hash;
    if (jobq__redis_is_full(r)) {
        c->known = true;
        c->queue = r->last_queue;
        c->priority = r->last_priority;
        return;
    }
    for (size_t i = r->x->queue_count; i-- > 0 && !c->known;)
        for (size_t k = 0; k < r->used[i].n; k++) {
            int priority = ((const char *)r->used[i].p)[k] - '0';

            if (priority >= 0 && priority < RDS_PRIORITIES &&
                (!c->known || priority < c->priority)) {
                c->known = true;
                c->queue = i;
                c->priority = (uint8_t)priority;
            }
        }
}

/* Copies the priorities out of the replies, which the next round trip frees. */
static int copy_priorities(rds_reservation *r)
{
    for (size_t i = r->from; i < r->from + r->span; i++) {
        r->used[i].p = jobq__arena_copy(&r->store->arena, r->used[i].p, r->used[i].n);
        if (!r->used[i].p)
            return jobq__error_nomem();
    }
    return 0;
}

static int reserve_rest(rds_reservation *r)
{
    rds_value *value;
    int rc = copy_priorities(r);

    if (rc < 0)
        return rc;
    add_reserve_script(r, r->x->want - r->count, false);
    rc = jobq__redis_round_trip(r->store, &value, 1, RDS_READS);
    return rc ? rc : jobq__redis_read_reserved(r, value);
}

static int read_control(rds_store *store, const rds_value *value)
{
    if (value->type == RDS_ERROR)
        return jobq__redis_reply_error(store, value);
    store->control = jobq__redis_number_of(value);
    return 0;
}

static int read_window(rds_reservation *r, rds_value **values, bool native)
{
    int rc = jobq__redis_read_reserved(r, values[0]);

    if (rc == 0 && native)
        rc = jobq__redis_read_native(r, values[1]);
    if (rc < 0)
        return rc;
    if (r->excess_count) {
        r->exhausted = false;
        rc = copy_priorities(r);
    }
    jobq__redis_requeue_excess(r);
    if (rc == 0 && native && !jobq__redis_is_full(r) && jobq__redis_is_connected(r->store) &&
        has_lower_stream(r))
        rc = reserve_rest(r);
    return rc;
}

/* Continues with the remaining queues until the batch is full. */
static int reserve_further(rds_reservation *r)
{
    rds_value *values[2];
    int rc = 0;

    while (rc == 0 && !jobq__redis_is_full(r) && r->from + r->span < r->x->queue_count) {
        bool native;

        rc = copy_priorities(r);
        if (rc < 0)
            return rc;
        r->from += r->span;
        native = use_native(r);
        add_reserve_script(r, r->x->want - r->count, native);
        if (native)
            add_native_read(r);
        rc = jobq__redis_round_trip(r->store, values, 1 + native, RDS_READS);
        rc = rc ? rc : read_window(r, values, native);
    }
    if (r->from + r->span < r->x->queue_count)
        r->exhausted = false;
    return rc;
}

static int finish_reservation(rds_reservation *r, rds_value **values, bool native)
{
    const bool wants = r->x->want > 0;
    int rc = read_window(r, values, native);

    if (rc == 0 && wants)
        rc = reserve_further(r);
    if (rc == 0 && wants)
        choose_native_stream(r);
    return rc;
}

/* Pipelines a read of the control version and the first reservation, or TIME if there are no
 * queues. */
static void add_first_reads(const rds_reservation *r, bool native)
{
    const jobq_exchange *x = r->x;

    jobq__redis_add_prefix_command(r->store, "GET", ":control");
    if (x->queue_count == 0) {
        jobq__redis_begin_command(&r->store->link, 1);
        jobq__redis_add_string(&r->store->link, "TIME");
        return;
    }
    add_reserve_script(r, x->want, native);
    if (native)
        add_native_read(r);
}

static int read_first(rds_reservation *r, rds_value **values, bool native)
{
    rds_walk walk = {values[1], 0};
    int rc = read_control(r->store, values[0]);

    if (rc < 0)
        return rc;
    if (r->x->queue_count > 0)
        return finish_reservation(r, values + 1, native);
    jobq__redis_record_due(r, jobq__redis_next_time(&walk), 0);
    return 0;
}

static int read_running_stored(rds_reservation *r, rds_value **values, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (values[i]->type == RDS_ERROR)
            return jobq__redis_reply_error(r->store, values[i]);
        r->x->running_stored &= values[i]->integer == 1;
    }
    return 0;
}

static int exchange(rds_reservation *r, size_t settle_scripts, rds_settle_batch *batch)
{
    jobq_exchange *x = r->x;
    const size_t scripts =
        settle_scripts + jobq__redis_set_running(r->store, x, &x->running_stored);
    bool native = use_native(r);
    rds_value **values;
    size_t commands;
    struct jobq_error cause;
    int rc;

    r->used = jobq__arena_alloc(&r->store->arena, (x->queue_count + 1) * sizeof(*r->used));
    add_first_reads(r, native);
    commands = scripts + 2 + native + jobq__redis_end_idle(r->store);
    values = jobq__arena_alloc(&r->store->arena, commands * sizeof(rds_value *));
    if (!values || !r->used)
        return jobq__error_nomem();
    rc = jobq__redis_round_trip(r->store, values, commands,
                                x->settle_count ? RDS_WRITES : RDS_READS);
    if (rc < 0)
        return rc;
    rc = jobq__redis_read_settle_replies(r, batch, values);
    x->settled = rc == 0;
    if (rc == 0)
        rc = read_running_stored(r, values + settle_scripts, scripts - settle_scripts);
    if (rc == 0)
        return read_first(r, values + scripts, native);
    jobq__error_save(&cause);
    read_first(r, values + scripts, native); /* find out which jobs to requeue */
    return jobq__error_restore(&cause);
}

static int prepare(rds_reservation *r)
{
    rds_store *store = r->store;
    jobq_exchange *x = r->x;

    r->queues_hash = hash_queues(x);
    r->span = store->cluster && x->queue_count > 1 ? 1 : x->queue_count;
    r->exhausted = true;
    if (x->out) {
        r->first = x->out->first;
        r->last = x->out->last;
        r->count_before = x->out->count;
    }
    if (store->current.known && store->current.queues_hash == r->queues_hash)
        return 0; /* the same queues as the last time */
    return x->want ? jobq__redis_track_queues(store, x->queues, x->queue_count) : 0;
}

/* ---- the worker's lease ---------------------------------------------------------------------- */

/* Records a new lease or a new queue of the worker. A worker whose lease had expired is revived in
 * all its queues, so that it is alive in all of them or in none. */
static int record_lease(rds_reservation *r)
{
    rds_store *store = r->store;
    const jobq_exchange *x = r->x;
    rds_worker *worker = jobq__redis_worker(store, x->worker, true);
    rds_names queues = {0};
    int rc;

    if (!worker)
        return jobq__error_nomem();
    jobq__redis_known_queues(store, &queues);
    if (!r->lease_started && worker->tracked == queues.count)
        return 0;
    for (size_t i = 0; r->lease_started && worker->until_ms > 0 && i < queues.count; i++) {
        jobq__redis_begin_script(store, RDS_SCRIPT_RESTART_LEASE, &queues.names[i], 1, 2);
        jobq__redis_add_arg(&store->link, x->worker.p, x->worker.n);
        jobq__redis_add_int(&store->link, x->lease_ms);
    }
    if (r->lease_started) {
        worker->lease_ms = x->lease_ms;
        worker->until_ms = r->now_ms + x->lease_ms;
    }
    jobq__redis_track_worker(store, x->worker,
                             worker->until_ms > r->now_ms ? worker->until_ms - r->now_ms
                                                          : x->lease_ms);
    rc = jobq__redis_flush(store, NULL, RDS_READS);
    worker->tracked = rc == 0 ? queues.count : 0;
    return rc;
}

/* When the caller should run maintenance. An exchange without queues, as while they are paused,
 * keeps the last known time. */
static int64_t next_due(const rds_reservation *r)
{
    rds_store *store = r->store;

    if (r->x->queue_count > 0)
        store->next_due_ms = r->due_ms;
    return jobq__redis_earliest(jobq__redis_earliest(r->due_ms, store->next_due_ms),
                                store->tasks_overdue ? r->now_ms : 0);
}

int jobq__redis_exchange(void *handle, jobq_exchange *x)
{
    rds_store *store = handle;
    rds_settle_batch *batch = NULL;
    size_t scripts = 0;
    rds_reservation r = {.store = store, .x = x};
    int rc = jobq__redis_begin_operation(store);

    x->settled = false;
    rc = rc ? rc : prepare(&r);
    rc = rc ? rc : jobq__redis_settle_register(store, x);
    rc = rc ? rc : jobq__redis_settle_begin(store, x, &batch, &scripts);
    rc = rc ? rc : exchange(&r, scripts, batch);
    if (rc == 0 && (r.lease_started || r.count > 0))
        rc = record_lease(&r);
    if (rc < 0) {
        jobq__redis_requeue_all(&r);
        return rc;
    }
    x->now_ms = r.now_ms;
    x->control_version = store->control;
    x->next_due_ms = next_due(&r);
    x->exhausted = r.exhausted && x->want > 0 && x->queue_count > 0;
    return 0;
}
