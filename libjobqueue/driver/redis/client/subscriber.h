/* SPDX-License-Identifier: MIT
 *
 * The Pub/Sub connections on which an idle worker sleeps. Each is subscribed to a wake-up channel,
 * which announces jobs, and to the control channel, which announces pauses, restarts and cancel
 * requests.
 *
 * Messages can be lost, so the caller (wait.c or watch.c) also polls Redis, at the time poll_at_ms.
 * A message or a broken connection makes that poll due at once.
 */
#ifndef JOBQ_DRIVER_REDIS_SUBSCRIBER_H
#define JOBQ_DRIVER_REDIS_SUBSCRIBER_H

#include "driver/redis/redis.h"

enum {
    POLL_NOW = 0,               /* a value of poll_at_ms that is always in the past */
    POLL_MS = 2000,             /* the default interval between polls */
    UNSUBSCRIBED_POLL_MS = 100, /* the interval if an ACL forbids SUBSCRIBE */
    MAX_SUBSCRIPTIONS = 32,     /* the Cluster forwards messages from any further masters */
};

/* A connection to one Redis master, subscribed to both channels. PINGs detect if it breaks. */
typedef struct {
    rds_conn conn;
    rds_address address;
    int64_t ping_sent_ms; /* monotonic clock */
    bool awaiting_pong;
} subscription;

typedef struct {
    /* One subscription, or on a Cluster one for each master that has one of the queues. */
    subscription subscriptions[MAX_SUBSCRIPTIONS];
    size_t count;
    bool denied;                   /* the server rejected SUBSCRIBE */
    bool may_have_missed_messages; /* a subscription was opened; the caller clears this */
    /* A copy of store->connection_count. If they differ, the store has had to reconnect, so the
     * subscriptions are probably broken too. */
    uint32_t connection_count;

    jobq__buf channel, control_channel; /* the names of the wake-up and the control channel */
    /* A message normally triggers a poll. If this is set, it gets the wake-up messages instead. */
    void (*on_message)(void *context, jobq_slice message);
    void *context;

    jobq__arena arena; /* holds `queues` */
    rds_names queues;  /* the queues to wait for */

    int64_t poll_at_ms; /* monotonic time of the next poll, or POLL_NOW */
} rds_subscriber;

/* Creates a subscriber with the wake-up channel "{prefix}:wake:ID". NULL = out of memory. */
rds_subscriber *jobq__redis_subscriber_new(const rds_store *store, uint64_t id);
void jobq__redis_subscriber_free(rds_subscriber *subscriber); /* accepts NULL */

/* Copies the names into subscriber->queues. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_subscriber_set_queues(rds_subscriber *subscriber, const jobq_slice *queues,
                                      size_t count);

/* Opens missing subscriptions, and replaces broken ones. Returns 0 or an error code. */
int jobq__redis_ensure_subscriptions(rds_store *store, rds_subscriber *subscriber);

/* Reads the messages that have arrived. Returns true if one says that a job is ready. */
bool jobq__redis_read_messages(rds_subscriber *subscriber);

/* Whether to poll now: it is time, the store has reconnected, or a failover may have begun. */
bool jobq__redis_must_poll(const rds_store *store, const rds_subscriber *subscriber);

/* Sleeps until a message arrives, but at most until `end_ms` or the next poll.
 * Returns an error code or:
 *
 *   JOBQ_WAIT_JOBS     a message has announced a job
 *   JOBQ_WAIT_WOKEN    the caller's `wake_fd` has become readable, which also ends the sleep
 *   JOBQ_WAIT_TIMEOUT  anything else */
int jobq__redis_sleep(rds_subscriber *subscriber, int wake_fd, int64_t end_ms);

#endif
