/* SPDX-License-Identifier: MIT
 *
 * Opens, checks and reads subscriptions.
 *
 * A script learns from the result of PUBLISH whether a worker is still subscribed. That result
 * counts only the subscribers of the script's own server, so on a Cluster the worker subscribes on
 * each Redis master that has one of its queues.
 */
#include "driver/redis/client/subscriber.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include <inttypes.h>
#include <poll.h>

void jobq__redis_subscriber_free(rds_subscriber *subscriber)
{
    if (!subscriber)
        return;
    for (size_t i = 0; i < MAX_SUBSCRIPTIONS; i++)
        jobq__redis_free_conn(&subscriber->subscriptions[i].conn);
    jobq__buf_free(&subscriber->channel);
    jobq__buf_free(&subscriber->control_channel);
    jobq__arena_free(&subscriber->arena);
    jobq__free(subscriber);
}

rds_subscriber *jobq__redis_subscriber_new(const rds_store *store, uint64_t id)
{
    rds_subscriber *subscriber = jobq__zalloc(sizeof(*subscriber));
    const int n = (int)store->base.n;

    if (!subscriber)
        return NULL;
    for (size_t i = 0; i < MAX_SUBSCRIPTIONS; i++)
        subscriber->subscriptions[i].conn.fd = -1;
    jobq__buf_addf(&subscriber->channel, "%.*s:wake:%016" PRIx64, n, store->base.p, id);
    jobq__buf_addf(&subscriber->control_channel, "%.*s:control", n, store->base.p);
    if (subscriber->channel.failed || subscriber->control_channel.failed) {
        jobq__redis_subscriber_free(subscriber);
        return NULL;
    }
    return subscriber;
}

int jobq__redis_subscriber_set_queues(rds_subscriber *subscriber, const jobq_slice *queues,
                                      size_t count)
{
    jobq_slice *names;

    subscriber->queues.count = 0;
    jobq__arena_reset(&subscriber->arena);
    names = jobq__arena_alloc(&subscriber->arena, count * sizeof(*names));
    if (!names)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        if (jobq__redis_copy_slice(&subscriber->arena, queues[i], &names[i]) < 0)
            return JOBQ_ENOMEM;
    subscriber->queues = (rds_names){names, count};
    return 0;
}

static void close_subscriptions(rds_subscriber *subscriber)
{
    while (subscriber->count > 0)
        jobq__redis_close_conn(&subscriber->subscriptions[--subscriber->count].conn);
    subscriber->denied = false;
    subscriber->poll_at_ms = POLL_NOW;
}

static int open_subscription(rds_store *store, rds_subscriber *subscriber, subscription *sub,
                             int64_t deadline_ms)
{
    enum { CHANNELS = 2 };
    const jobq__buf *channels[CHANNELS] = {&subscriber->channel, &subscriber->control_channel};
    rds_reply *replies[CHANNELS];
    int rc = jobq__redis_connect_to(store, &sub->conn, /* check_server */ false, &sub->address,
                                    deadline_ms);

    if (rc < 0)
        return rc;

    for (size_t i = 0; i < CHANNELS; i++) {
        jobq__redis_begin_command(&sub->conn, "SUBSCRIBE", 1);
        jobq__redis_add_buf(&sub->conn, channels[i]);
    }
    rc = jobq__redis_transact(&sub->conn, CHANNELS, replies, deadline_ms);
    if (rc != 0)
        return rc;

    /* An ACL may forbid SUBSCRIBE. That is not an error: the worker then polls more often. */
    subscriber->denied = replies[0]->type == RDS_ERROR || replies[1]->type == RDS_ERROR;
    subscriber->may_have_missed_messages = true;
    sub->awaiting_pong = false;
    sub->ping_sent_ms = jobq__clock_mono_ms();
    return 0;
}

/* Subscribes on the server that has `key`, unless that is done already. Servers beyond
 * MAX_SUBSCRIPTIONS are skipped, because the Cluster forwards their messages. */
static int subscribe(rds_store *store, rds_subscriber *subscriber, const jobq__buf *key)
{
    const int64_t deadline_ms = jobq__redis_connect_deadline(store);
    rds_address address;
    subscription *sub;
    int rc;

    if (key->failed)
        return jobq__error_nomem();
    rc = jobq__redis_address_of(store, jobq__slice(key->p, key->n), &address);
    if (rc < 0)
        return rc;
    if (subscriber->count == MAX_SUBSCRIPTIONS)
        return 0;
    for (size_t i = 0; i < subscriber->count; i++)
        if (jobq__redis_same_address(&subscriber->subscriptions[i].address, &address))
            return 0;

    sub = &subscriber->subscriptions[subscriber->count++];
    sub->address = address;
    return open_subscription(store, subscriber, sub, deadline_ms);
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

static bool has_reconnected(const rds_store *store, const rds_subscriber *subscriber)
{
    return subscriber->connection_count != store->connection_count;
}

/* Pings the subscriptions, and returns false if one of them seems broken. */
static bool check_subscriptions(const rds_store *store, rds_subscriber *subscriber)
{
    /* Whatever broke the command connection has probably broken the subscriptions too. */
    if (has_reconnected(store, subscriber))
        return false;
    for (size_t i = 0; i < subscriber->count; i++)
        if (!keep_alive(&subscriber->subscriptions[i]))
            return false;
    return true;
}

int jobq__redis_ensure_subscriptions(rds_store *store, rds_subscriber *subscriber)
{
    int rc = 0;

    if (!check_subscriptions(store, subscriber)) {
        close_subscriptions(subscriber);
        jobq__error_clear();
    }
    subscriber->connection_count = store->connection_count;

    for (size_t i = 0; store->cluster && i < subscriber->queues.count && rc == 0; i++)
        rc = subscribe(store, subscriber,
                       jobq__redis_queue_key(store, subscriber->queues.names[i], ""));
    /* Without a Cluster or without queues, one subscription is enough, and any key will do. */
    if (rc == 0 && subscriber->count == 0)
        rc = subscribe(store, subscriber, &store->base);
    if (rc < 0) {
        close_subscriptions(subscriber);
        jobq__redis_disconnect(store); /* the master may have changed */
    }
    return rc;
}

/* Handles the reply ["message", channel, payload]. Returns true if it says that a job is ready. */
static bool handle_message(rds_subscriber *subscriber, const rds_reply *reply)
{
    rds_iter iter = {reply, 1}; /* starts after "message" */
    const jobq_slice channel = jobq__redis_next_string(&iter);
    const jobq_slice wake_channel = jobq__slice(subscriber->channel.p, subscriber->channel.n);
    jobq_slice payload;

    if (!jobq__redis_has_next(&iter))
        return false; /* the answer to a PING, which has only two elements */
    payload = jobq__redis_next_string(&iter);

    if (subscriber->on_message && jobq__slice_equal(channel, wake_channel)) {
        subscriber->on_message(subscriber->context, payload);
        return false;
    }
    subscriber->poll_at_ms = POLL_NOW; /* the poll finds out what has changed */
    return jobq__slice_equal(payload, jobq__slice_text("ready"));
}

/* A broken connection is not an error: the next poll subscribes again. */
bool jobq__redis_read_messages(rds_subscriber *subscriber)
{
    bool ready = false;

    for (size_t i = 0; i < subscriber->count; i++) {
        subscription *sub = &subscriber->subscriptions[i];
        rds_reply *reply;
        int received = jobq__redis_try_receive(&sub->conn, &reply);

        while (received > 0) {
            sub->awaiting_pong = false;
            ready |= handle_message(subscriber, reply);
            jobq__arena_reset(&sub->conn.arena);
            received = jobq__redis_try_receive(&sub->conn, &reply);
        }
        if (received < 0) {
            close_subscriptions(subscriber);
            jobq__error_clear();
        }
    }
    return ready;
}

int jobq__redis_sleep(rds_subscriber *subscriber, int wake_fd, int64_t end_ms)
{
    struct pollfd fds[1 + MAX_SUBSCRIPTIONS] = {{.fd = wake_fd, .events = POLLIN}};
    const int64_t until_ms = jobq__min(subscriber->poll_at_ms, end_ms);
    const int64_t remaining_ms = until_ms - jobq__clock_mono_ms();
    int n;

    for (size_t i = 0; i < subscriber->count; i++)
        fds[1 + i] = (struct pollfd){.fd = subscriber->subscriptions[i].conn.fd, .events = POLLIN};
    n = poll(fds, 1 + subscriber->count, remaining_ms < 0 ? 0 : (int)remaining_ms);
    if (n < 0)
        return jobq__error_wait_failed("redis");
    if (fds[0].revents)
        return JOBQ_WAIT_WOKEN;
    return n > 0 && jobq__redis_read_messages(subscriber) ? JOBQ_WAIT_JOBS : JOBQ_WAIT_TIMEOUT;
}

bool jobq__redis_must_poll(const rds_store *store, const rds_subscriber *subscriber)
{
    return jobq__clock_mono_ms() >= subscriber->poll_at_ms || has_reconnected(store, subscriber) ||
           (store->sentinel && jobq__redis_sentinels_have_event(store->sentinel));
}
