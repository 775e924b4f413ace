/* SPDX-License-Identifier: MIT
 *
 * Blocks an idle worker until one of its queues may have a job:
 *
 * 1. The worker subscribes to a Pub/Sub wake-up channel of its own, and to the shared control
 *    channel.
 * 2. It "polls": poll.lua reports when the queues next have work, and adds the wake-up channel to
 *    each queue's list of idle workers.
 * 3. It sleeps. A script that makes a job ready publishes "ready" to one channel of the idle list,
 *    so a job wakes one worker.
 * 4. The worker leaves the idle lists when it next reserves or acknowledges jobs (end_idle.lua).
 *
 * A message can go to a frozen worker or a half-open connection. Every worker therefore repeats the
 * poll after POLL_MS, or after the caller's interval if that is longer.
 */
#include "driver/redis/client/subscriber.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

struct rds_waiter {
    rds_subscriber *subscriber; /* also has the queues, and the time of the next poll */
    bool idle; /* the worker may be in the idle lists, and must leave them when it fetches */
    int64_t interval_ms; /* between polls */
    int64_t due_ms;      /* monotonic time at which a job is next due; 0 = none */
};

void jobq__redis_waiter_free(rds_waiter *waiter)
{
    if (waiter)
        jobq__redis_subscriber_free(waiter->subscriber);
    jobq__free(waiter);
}

/* Returns NULL if out of memory. */
static rds_waiter *new_waiter(const rds_store *store)
{
    rds_waiter *waiter = jobq__zalloc(sizeof(*waiter));

    if (!waiter)
        return NULL;
    waiter->subscriber = jobq__redis_subscriber_new(store, jobq__rng_u64());
    if (!waiter->subscriber) {
        jobq__free(waiter);
        return NULL;
    }
    return waiter;
}

/* Pipelines poll.lua or end_idle.lua, which take the same arguments. One call covers all the
 * waiter's queues, or on a Cluster one queue. Returns the number of calls. */
static size_t add_scripts(rds_store *store, rds_script_id script)
{
    const rds_waiter *waiter = store->waiter;
    const size_t queues_per_call = store->cluster ? 1 : waiter->subscriber->queues.count;
    size_t scripts = 0;

    for (size_t i = 0; i < waiter->subscriber->queues.count; i += queues_per_call, scripts++) {
        jobq__redis_begin_script(store, script, &waiter->subscriber->queues.names[i],
                                 queues_per_call,
                                 /* argc */ 4);
        jobq__redis_add_int(&store->conn, (int64_t)queues_per_call);
        jobq__redis_add_buf(&store->conn, &waiter->subscriber->channel);
        jobq__redis_add_int(&store->conn, waiter->interval_ms);
        jobq__redis_add_int(&store->conn, jobq__clock_mono_ms() - store->last_job_ms);
    }
    return scripts;
}

size_t jobq__redis_end_idle(rds_store *store)
{
    if (!store->waiter || !store->waiter->idle)
        return 0;
    store->waiter->idle = false;
    store->waiter->subscriber->poll_at_ms = POLL_NOW;
    return add_scripts(store, RDS_SCRIPT_END_IDLE);
}

static bool has_same_queues(const rds_waiter *waiter, const jobq_wait *params)
{
    if (waiter->subscriber->queues.count != params->queue_count)
        return false;
    for (size_t i = 0; i < params->queue_count; i++)
        if (!jobq__slice_equal(waiter->subscriber->queues.names[i], params->queues[i]))
            return false;
    return true;
}

/* Leaves the idle lists of the previous queues, and switches to those of `params`. */
static int change_queues(rds_store *store, const jobq_wait *params)
{
    int rc = jobq__redis_begin_operation(store);

    if (rc == 0 && jobq__redis_end_idle(store) > 0)
        rc = jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;
    return jobq__redis_subscriber_set_queues(store->waiter->subscriber, params->queues,
                                             params->queue_count);
}

/* Returns the time at which a queue first has work, or 0 if no queue has any within `interval_ms`.
 * Each reply of poll.lua is the number of milliseconds until there is work, or -1 for never. */
static int64_t earliest_due_ms(rds_reply **replies, size_t count, int64_t now_ms,
                               int64_t interval_ms)
{
    int64_t due_ms = 0;

    for (size_t i = 0; i < count; i++)
        if (replies[i]->integer >= 0 && replies[i]->integer <= interval_ms)
            due_ms = jobq__earliest(due_ms, now_ms + replies[i]->integer);
    return due_ms;
}

/* Reads the control version, joins the idle lists, and sets the timer for the next due job. */
static int poll_queues(rds_store *store)
{
    rds_waiter *waiter = store->waiter;
    rds_reply **replies;
    int64_t now_ms;
    size_t scripts;
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : jobq__redis_ensure_subscriptions(store, waiter->subscriber);
    if (rc < 0)
        return rc;

    waiter->idle = true;
    scripts = add_scripts(store, RDS_SCRIPT_POLL);
    jobq__redis_add_get(store, ":control");
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    now_ms = jobq__clock_mono_ms();
    store->control_version = jobq__redis_to_int(replies[scripts]);
    waiter->subscriber->poll_at_ms =
        now_ms + (waiter->subscriber->denied ? UNSUBSCRIBED_POLL_MS : waiter->interval_ms);
    waiter->due_ms = earliest_due_ms(replies, scripts, now_ms, waiter->interval_ms);
    return 0;
}

/* Polls if necessary and then sleeps once. JOBQ_WAIT_TIMEOUT means that nothing has happened
 * yet. */
static int wait_once(rds_store *store, const jobq_wait *params, int64_t end_ms)
{
    rds_waiter *waiter = store->waiter;
    int rc = jobq__redis_must_poll(store, waiter->subscriber) ? poll_queues(store) : 0;

    if (rc < 0)
        return rc;
    if (params->control_version && *params->control_version != store->control_version)
        return JOBQ_WAIT_CONTROL;
    if (waiter->due_ms > 0 && waiter->due_ms <= jobq__clock_mono_ms()) {
        waiter->subscriber->poll_at_ms = POLL_NOW;
        return JOBQ_WAIT_JOBS;
    }
    /* A sentinel's announcement of a failover does not end the sleep. Sleeping for at most POLL_MS
     * lets the next call notice it. */
    end_ms = jobq__min(end_ms, jobq__clock_mono_ms() + POLL_MS);
    return jobq__redis_sleep(waiter->subscriber, params->wake_fd,
                             jobq__earliest(waiter->due_ms, end_ms));
}

int jobq__redis_wait(void *handle, const jobq_wait *params)
{
    rds_store *store = handle;
    const int64_t end_ms =
        params->timeout_ms < 0 ? INT64_MAX : jobq__clock_mono_ms() + params->timeout_ms;
    const bool awaits_only_one_job = params->job.p && params->queue_count == 0;
    int rc;

    if (awaits_only_one_job)
        return jobq__redis_wait_for_job(store, params);
    if (params->watch)
        return jobq__redis_wait_for_watch(store, params, end_ms);
    if (!store->waiter) {
        store->waiter = new_waiter(store);
        store->last_job_ms = jobq__clock_mono_ms();
    }
    if (!store->waiter)
        return jobq__error_nomem();

    rc = has_same_queues(store->waiter, params) ? 0 : change_queues(store, params);
    if (rc < 0)
        return rc;

    store->waiter->interval_ms = params->poll_ms > POLL_MS ? params->poll_ms : POLL_MS;
    /* A "ready" message from before this wait does not end it, because another worker may have
     * taken the job. Reading the message schedules a poll, which finds the job if it is left. */
    jobq__redis_read_messages(store->waiter->subscriber);
    do
        rc = wait_once(store, params, end_ms);
    while (rc == JOBQ_WAIT_TIMEOUT && jobq__clock_mono_ms() < end_ms);
    return rc;
}
