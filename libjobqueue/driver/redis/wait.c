/* SPDX-License-Identifier: MIT
 *
 * Blocks an idle worker until one of its queues may have a job:
 *
 * 1. The worker subscribes to a Pub/Sub wake-up channel of its own, and to the shared control
 *    channel, which announces pauses, restarts and cancel requests.
 * 2. It "polls": poll.lua reports when the queues next have work, and adds the wake-up channel to
 *    each queue's list of idle workers.
 * 3. It sleeps. A script that makes a job ready publishes "ready" to one channel of the idle list,
 *    so a job wakes one worker.
 * 4. The worker leaves the idle lists when it next reserves or acknowledges jobs (end_idle.lua).
 *
 * A message can go to a frozen worker or a half-open connection. Every worker therefore repeats the
 * poll after POLL_MS, or after the caller's interval if that is longer.
 *
 * A script learns from the result of PUBLISH whether a worker is still subscribed. That result
 * counts only the subscribers of the script's own server, so on a Cluster the worker subscribes on
 * each Redis master that has one of its queues. wait.h describes the state, rds_waiter.
 */
#include "driver/redis/wait.h"

#include <inttypes.h>
#include <poll.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

void jobq__redis_waiter_free(rds_waiter *waiter)
{
    if (!waiter)
        return;
    for (size_t i = 0; i < MAX_SUBSCRIPTIONS; i++)
        jobq__redis_free_conn(&waiter->subscriptions[i].conn);
    jobq__buf_free(&waiter->channel);
    jobq__buf_free(&waiter->control_channel);
    jobq__arena_free(&waiter->arena);
    jobq__free(waiter);
}

rds_waiter *jobq__redis_waiter_new(const rds_store *store, uint64_t id)
{
    rds_waiter *waiter = jobq__zalloc(sizeof(*waiter));
    const int n = (int)store->base.n;

    if (!waiter)
        return NULL;
    for (size_t i = 0; i < MAX_SUBSCRIPTIONS; i++)
        waiter->subscriptions[i].conn.fd = -1;
    jobq__buf_addf(&waiter->channel, "%.*s:wake:%016" PRIx64, n, store->base.p, id);
    jobq__buf_addf(&waiter->control_channel, "%.*s:control", n, store->base.p);
    if (waiter->channel.failed || waiter->control_channel.failed) {
        jobq__redis_waiter_free(waiter);
        return NULL;
    }
    return waiter;
}

/* ---- subscriptions --------------------------------------------------------------------------- */

static void close_subscriptions(rds_waiter *waiter)
{
    while (waiter->count > 0)
        jobq__redis_close_conn(&waiter->subscriptions[--waiter->count].conn);
    waiter->denied = false;
    waiter->poll_at_ms = POLL_NOW;
}

static int open_subscription(rds_store *store, rds_waiter *waiter, subscription *sub,
                             int64_t deadline_ms)
{
    const jobq__buf *channels[] = {&waiter->channel, &waiter->control_channel};
    rds_reply *replies[2];
    int rc = jobq__redis_connect_to(store, &sub->conn, /* check_server */ false, &sub->address,
                                    deadline_ms);

    if (rc < 0)
        return rc;

    for (size_t i = 0; i < 2; i++) {
        jobq__redis_begin_command(&sub->conn, "SUBSCRIBE", 1);
        jobq__redis_add_buf(&sub->conn, channels[i]);
    }
    rc = jobq__redis_transact(&sub->conn, 2, replies, deadline_ms);
    if (rc != 0)
        return rc;

    /* An ACL may forbid SUBSCRIBE. That is not an error: the worker then polls more often. */
    waiter->denied = replies[0]->type == RDS_ERROR || replies[1]->type == RDS_ERROR;
    waiter->may_have_missed_messages = true; /* read only by watch.c */
    sub->awaiting_pong = false;
    sub->ping_sent_ms = jobq__clock_mono_ms();
    return 0;
}

/* Subscribes on the server that has `key`, unless that is done already. Servers beyond
 * MAX_SUBSCRIPTIONS are skipped, because the Cluster forwards their messages. */
static int subscribe(rds_store *store, rds_waiter *waiter, const jobq__buf *key)
{
    const int64_t deadline_ms = jobq__redis_connect_deadline(store);
    rds_address address;
    int rc;

    if (key->failed)
        return jobq__error_nomem();
    rc = jobq__redis_address_of(store, jobq__slice(key->p, key->n), &address);
    if (rc < 0 || waiter->count == MAX_SUBSCRIPTIONS)
        return rc;
    for (size_t i = 0; i < waiter->count; i++)
        if (jobq__redis_same_address(&waiter->subscriptions[i].address, &address))
            return 0;
    waiter->subscriptions[waiter->count].address = address;
    return open_subscription(store, waiter, &waiter->subscriptions[waiter->count++], deadline_ms);
}

/* Sends a PING at most every POLL_MS. Returns false if the previous one was not answered. */
static bool keep_alive(subscription *sub)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (now_ms - sub->ping_sent_ms < POLL_MS)
        return true;
    if (sub->awaiting_pong)
        return false;
    sub->awaiting_pong = true;
    sub->ping_sent_ms = now_ms;
    jobq__redis_reset_pipeline(&sub->conn);
    jobq__redis_begin_command(&sub->conn, "PING", 0);
    return jobq__redis_send(&sub->conn, now_ms + POLL_MS) == 0;
}

/* Whether the store has opened a new command connection since the subscriptions were checked. */
static bool has_reconnected(const rds_store *store, const rds_waiter *waiter)
{
    return waiter->connection_count != store->connection_count;
}

/* Pings the subscriptions, and returns false if one of them seems broken. */
static bool check_subscriptions(const rds_store *store, rds_waiter *waiter)
{
    /* Whatever broke the command connection has probably broken the subscriptions too. */
    if (has_reconnected(store, waiter))
        return false;
    for (size_t i = 0; i < waiter->count; i++)
        if (!keep_alive(&waiter->subscriptions[i]))
            return false;
    return true;
}

/* Opens missing subscriptions, and replaces all of them if one seems broken. */
int jobq__redis_ensure_subscriptions(rds_store *store, rds_waiter *waiter)
{
    int rc = 0;

    if (!check_subscriptions(store, waiter)) {
        close_subscriptions(waiter);
        jobq__error_clear();
    }
    waiter->connection_count = store->connection_count;

    for (size_t i = 0; store->cluster && i < waiter->queues.count && rc == 0; i++)
        rc = subscribe(store, waiter, jobq__redis_queue_key(store, waiter->queues.names[i], ""));
    /* Without a Cluster or without queues, one subscription is enough, and any key will do. */
    if (rc == 0 && waiter->count == 0)
        rc = subscribe(store, waiter, &store->base);
    if (rc < 0) {
        close_subscriptions(waiter);
        jobq__redis_disconnect(store); /* the master may have changed */
    }
    return rc;
}

/* Handles the reply ["message", channel, payload]. Returns true if it says that a job is ready. */
static bool handle_message(rds_waiter *waiter, const rds_reply *reply)
{
    rds_iter iter = {reply, 1}; /* starts after "message" */
    const jobq_slice channel = jobq__redis_next_string(&iter);
    const jobq_slice wake_channel = jobq__slice(waiter->channel.p, waiter->channel.n);
    jobq_slice payload;

    if (!jobq__redis_has_next(&iter))
        return false; /* the answer to a PING, which has only two elements */
    payload = jobq__redis_next_string(&iter);

    /* watch.c, which waits on very many queues, interprets its wake-up messages itself. */
    if (waiter->on_message && jobq__slice_equal(channel, wake_channel)) {
        waiter->on_message(waiter->context, payload);
        return false;
    }
    waiter->poll_at_ms = POLL_NOW; /* the poll finds out what has changed */
    return jobq__slice_equal(payload, jobq__slice_text("ready"));
}

/* Handles the messages that have arrived, and returns true if one says that a job is ready. A
 * broken connection is not an error: the next poll subscribes again. */
bool jobq__redis_read_messages(rds_waiter *waiter)
{
    bool ready = false;

    for (size_t i = 0; i < waiter->count; i++) {
        subscription *sub = &waiter->subscriptions[i];
        rds_reply *reply;
        int received = jobq__redis_try_receive(&sub->conn, &reply);

        while (received > 0) {
            sub->awaiting_pong = false;
            ready |= handle_message(waiter, reply);
            jobq__arena_reset(&sub->conn.arena);
            received = jobq__redis_try_receive(&sub->conn, &reply);
        }
        if (received < 0) {
            close_subscriptions(waiter);
            jobq__error_clear();
        }
    }
    return ready;
}

/* ---- the idle lists -------------------------------------------------------------------------- */

/* Pipelines a script for the waiter's queues: one for all, or on a Cluster one for each. Returns
 * the number of calls. */
static size_t add_scripts(rds_store *store, rds_script_id script)
{
    const rds_waiter *waiter = store->waiter;
    const size_t queues_per_call = store->cluster ? 1 : waiter->queues.count;
    size_t scripts = 0;

    for (size_t i = 0; i < waiter->queues.count; i += queues_per_call, scripts++) {
        jobq__redis_begin_script(store, script, &waiter->queues.names[i], queues_per_call,
                                 /* argc */ 3);
        jobq__redis_add_int(&store->conn, (int64_t)queues_per_call);
        jobq__redis_add_buf(&store->conn, &waiter->channel);
        jobq__redis_add_int(&store->conn, waiter->interval_ms);
    }
    return scripts;
}

/* Pipelines the scripts that leave the idle lists, and returns their number. */
size_t jobq__redis_end_idle(rds_store *store)
{
    if (!store->waiter || !store->waiter->idle)
        return 0;
    store->waiter->idle = false;
    store->waiter->poll_at_ms = POLL_NOW;
    return add_scripts(store, RDS_SCRIPT_END_IDLE);
}

static bool has_same_queues(const rds_waiter *waiter, const jobq_wait *params)
{
    if (waiter->queues.count != params->queue_count)
        return false;
    for (size_t i = 0; i < params->queue_count; i++)
        if (!jobq__slice_equal(waiter->queues.names[i], params->queues[i]))
            return false;
    return true;
}

int jobq__redis_waiter_set_queues(rds_waiter *waiter, const jobq_slice *queues, size_t count)
{
    jobq_slice *names;

    waiter->queues.count = 0;
    jobq__arena_reset(&waiter->arena);
    names = jobq__arena_alloc(&waiter->arena, (count + 1) * sizeof(*names));
    if (!names)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        if (jobq__redis_copy_slice(&waiter->arena, queues[i], &names[i]) < 0)
            return JOBQ_ENOMEM;
    waiter->queues = (rds_names){names, count};
    return 0;
}

/* Leaves the idle lists of the previous queues, and switches to those of `params`. */
static int change_queues(rds_store *store, const jobq_wait *params)
{
    int rc = jobq__redis_begin_operation(store);

    if (rc == 0 && jobq__redis_end_idle(store) > 0)
        rc = jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;
    return jobq__redis_waiter_set_queues(store->waiter, params->queues, params->queue_count);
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

/* Reads the control version (a counter that changes with every pause, resume, restart or cancel
 * request), joins the idle lists, and sets the timer for the next due job. */
static int poll_queues(rds_store *store)
{
    rds_waiter *waiter = store->waiter;
    rds_reply **replies;
    int64_t now_ms;
    size_t scripts;
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : jobq__redis_ensure_subscriptions(store, waiter);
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
    waiter->poll_at_ms = now_ms + (waiter->denied ? UNSUBSCRIBED_POLL_MS : waiter->interval_ms);
    waiter->due_ms = earliest_due_ms(replies, scripts, now_ms, waiter->interval_ms);
    return 0;
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Sleeps until a message arrives, wake_fd is readable, or due_ms, poll_at_ms or end_ms is reached.
 * Returns JOBQ_WAIT_JOBS if a message announced a job, JOBQ_WAIT_WOKEN for wake_fd, an error, or
 * otherwise JOBQ_WAIT_TIMEOUT. */
int jobq__redis_sleep(rds_waiter *waiter, int wake_fd, int64_t end_ms)
{
    struct pollfd fds[1 + MAX_SUBSCRIPTIONS] = {{.fd = wake_fd, .events = POLLIN}};
    const int64_t until_ms = jobq__earliest(waiter->due_ms, jobq__min(waiter->poll_at_ms, end_ms));
    const int64_t remaining_ms = until_ms - jobq__clock_mono_ms();
    int n;

    for (size_t i = 0; i < waiter->count; i++)
        fds[1 + i] = (struct pollfd){.fd = waiter->subscriptions[i].conn.fd, .events = POLLIN};
    n = poll(fds, 1 + waiter->count, remaining_ms < 0 ? 0 : (int)remaining_ms);
    if (n < 0)
        return jobq__error_wait_failed("redis");
    if (fds[0].revents)
        return JOBQ_WAIT_WOKEN;
    return n > 0 && jobq__redis_read_messages(waiter) ? JOBQ_WAIT_JOBS : JOBQ_WAIT_TIMEOUT;
}

/* Whether the regular poll is due, or the subscriptions may be on the wrong server because the
 * store has reconnected or a sentinel has announced a failover. */
bool jobq__redis_must_poll(const rds_store *store, const rds_waiter *waiter)
{
    return jobq__clock_mono_ms() >= waiter->poll_at_ms || has_reconnected(store, waiter) ||
           (store->sentinel && jobq__redis_sentinels_have_event(store->sentinel));
}

/* Polls if necessary and then sleeps once. JOBQ_WAIT_TIMEOUT means that nothing has happened
 * yet. */
static int wait_once(rds_store *store, const jobq_wait *params, int64_t end_ms)
{
    rds_waiter *waiter = store->waiter;
    int rc = jobq__redis_must_poll(store, waiter) ? poll_queues(store) : 0;

    if (rc < 0)
        return rc;
    if (params->control_version && *params->control_version != store->control_version)
        return JOBQ_WAIT_CONTROL;
    if (waiter->due_ms > 0 && waiter->due_ms <= jobq__clock_mono_ms()) {
        waiter->poll_at_ms = POLL_NOW;
        return JOBQ_WAIT_JOBS;
    }
    /* A sentinel's announcement of a failover does not end the sleep. Sleeping for at most POLL_MS
     * lets the next call notice it. */
    return jobq__redis_sleep(waiter, params->wake_fd,
                             jobq__min(end_ms, jobq__clock_mono_ms() + POLL_MS));
}

/* Returns why the wait ended (JOBQ_WAIT_*), or an error. Waits for one particular job and waits on
 * very many queues are passed on to wait_job.c and watch.c. */
int jobq__redis_wait(void *handle, const jobq_wait *params)
{
    rds_store *store = handle;
    const int64_t end_ms =
        params->timeout_ms < 0 ? INT64_MAX : jobq__clock_mono_ms() + params->timeout_ms;
    int rc;

    if (params->job.p && params->queue_count == 0)
        return jobq__redis_wait_for_job(store, params);
    if (params->watch)
        return jobq__redis_wait_for_watch(store, params, end_ms);
    if (!store->waiter)
        store->waiter = jobq__redis_waiter_new(store, jobq__rng_u64());
    if (!store->waiter)
        return jobq__error_nomem();

    rc = has_same_queues(store->waiter, params) ? 0 : change_queues(store, params);
    if (rc < 0)
        return rc;

    store->waiter->interval_ms = params->poll_ms > POLL_MS ? params->poll_ms : POLL_MS;
    /* A "ready" message from before this wait does not end it, because another worker may have
     * taken the job. Reading the message schedules a poll, which finds the job if it is left. */
    jobq__redis_read_messages(store->waiter);
    do
        rc = wait_once(store, params, end_ms);
    while (rc == JOBQ_WAIT_TIMEOUT && jobq__clock_mono_ms() < end_ms);
    return rc;
}
