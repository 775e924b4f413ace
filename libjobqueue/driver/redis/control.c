/* SPDX-License-Identifier: MIT
 *
 * Pausing queues, restarting workers, cancelling jobs and clearing queues. Changes that concern
 * workers increment the control version, which each worker compares with the last one it saw.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* ---- pauses and the generation --------------------------------------------------------------- */

static jobq_pause *read_pause(rds_walk *walk, jobq_batch *out)
{
    jobq_pause *pause = jobq_batch_alloc(out, sizeof(*pause));
    jobq_slice queue = jobq__redis_next_string(walk);

    if (!pause)
        return NULL;
    if (queue.n > 0) {
        pause->queue = jobq_batch_copy(out, queue.p, queue.n);
        if (!pause->queue.p)
            return NULL;
    }
    pause->until_ms = jobq__redis_next_int(walk);
    return pause;
}

enum { CANCEL_REQUESTED = 4 }; /* extends JOBQ_CONTROL_* */

static void add_control_script(rds_store *store, int what, jobq_slice queue, int64_t ttl_ms)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_CONTROL, NULL, 0, 3);
    jobq__redis_add_int(&store->link, what);
    jobq__redis_add_arg(&store->link, queue.p ? queue.p : "", queue.n);
    jobq__redis_add_int(&store->link, ttl_ms);
}

int jobq__redis_control(void *handle, jobq_control *c)
{
    rds_store *store = handle;
    jobq_pause *last = NULL;
    rds_value *value;
    rds_walk walk;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    add_control_script(store, c->action, c->queue, c->ttl_ms);
    rc = jobq__redis_call(store, &value, c->action == JOBQ_CONTROL_READ ? RDS_READS : RDS_WRITES);
    if (rc < 0)
        return rc;
    walk = (rds_walk){value, 0};
    c->now_ms = jobq__redis_next_int(&walk);
    c->control_version = store->control = jobq__redis_next_int(&walk);
    c->generation = jobq__redis_next_int(&walk);
    c->pauses = NULL;
    while (jobq__redis_has_next(&walk)) {
        jobq_pause *pause = read_pause(&walk, c->out);

        if (!pause)
            return jobq__error_nomem();
        if (last)
            last->next = pause;
        else
            c->pauses = pause;
        last = pause;
    }
    return 0;
}

/* ---- cancel ---------------------------------------------------------------------------------- */

static bool hook_shares_slot(const jobq_cancel_params *c, jobq_slice queue)
{
    const jobq_slice to = c->failure_hook ? c->failure_hook->queue : queue;

    return c->failure_hook &&
           (jobq__slice_equal(to, queue) ||
            (jobq__queue_is_internal(to) &&
             jobq__slice_equal(jobq__slice((const char *)to.p + 1, to.n - 1), queue)));
}

static void add_cancel_script(rds_store *store, const jobq_slice *queues, size_t n, void *context)
{
    const jobq_cancel_params *c = context;
    const bool follow = c->failure_hook && (!store->cluster || hook_shares_slot(c, queues[0]));
    rds_link *link = &store->link;

    jobq__redis_begin_script(store, RDS_SCRIPT_CANCEL, queues, n, 5 + (follow ? RDS_ITEM_ARGS : 0));
    jobq__redis_add_arg(link, c->id.p, c->id.n);
    jobq__redis_add_int(link, c->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT);
    jobq__redis_add_int(link, c->reason);
    jobq__redis_add_arg(link, c->history.p ? c->history.p : "", c->history.n);
    jobq__redis_add_int(link, c->keep_ms > 0 ? c->keep_ms : 0);
    if (follow)
        jobq__redis_add_item(store, c->failure_hook);
}

/* At most one of the candidate queues has the job. */
static int read_cancel(rds_store *store, const jobq_slice *queues, size_t n, const rds_value *reply,
                       void *context)
{
    static const int replies[] = {0, JOBQ_EEXISTS, JOBQ_ENOTFOUND};
    jobq_cancel_params *c = context;

    (void)store;
    (void)queues;
    (void)n;
    if (reply->integer < 2)
        c->result = replies[reply->integer & 1];
    return 0;
}

/* Increments the control version so that the job's worker notices the cancel request. */
static int notify_worker(rds_store *store)
{
    const jobq_slice none = {0};
    rds_value *value;

    add_control_script(store, CANCEL_REQUESTED, none, 0);
    return jobq__redis_call(store, &value, RDS_WRITES);
}

/* On a Cluster cancel.lua can neither register the failure hook nor schedule the job's expiry. */
static int prepare_cluster_cancel(rds_store *store, const jobq_cancel_params *c,
                                  const rds_names *queues)
{
    if (c->failure_hook) {
        jobq__redis_begin_register(store, 1);
        jobq__redis_add_registration(store, c->failure_hook->queue, c->failure_hook->id);
    }
    for (size_t i = 0; i < queues->count; i++)
        jobq__redis_schedule(store, queues->names[i]);
    return jobq__redis_flush(store, NULL, RDS_READS);
}

int jobq__redis_cancel(void *handle, jobq_cancel_params *c)
{
    static const rds_visitor visit = {
        .add_script = add_cancel_script, .read = read_cancel, .kind = RDS_WRITES};
    rds_store *store = handle;
    rds_routes routes = {0};
    int rc = jobq__redis_begin_operation(store);

    c->result = JOBQ_ENOTFOUND;
    rc = rc ? rc : jobq__redis_route(store, &c->id, 1, &routes);
    if (rc == 0 && store->cluster)
        rc = prepare_cluster_cancel(store, c, &routes.queues);
    rc = rc ? rc : jobq__redis_visit_queues(store, &visit, &routes.queues, c);
    return rc == 0 && c->result == JOBQ_EEXISTS ? notify_worker(store) : rc;
}

/* ---- clear ----------------------------------------------------------------------------------- */

int jobq__redis_clear_queue(void *handle, jobq_clear_params *c)
{
    rds_store *store = handle;
    rds_value *value;
    rds_walk walk;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_CLEAR, &c->queue, 1, 1);
    jobq__redis_add_int(&store->link, (int64_t)(c->limit < RDS_BATCH ? c->limit : RDS_BATCH));
    rc = jobq__redis_call(store, &value, RDS_WRITES);
    if (rc < 0)
        return rc;
    walk = (rds_walk){value, 0};
    c->cleared = (size_t)jobq__redis_next_int(&walk);
    c->more = jobq__redis_next_int(&walk) != 0;
    return 0;
}
