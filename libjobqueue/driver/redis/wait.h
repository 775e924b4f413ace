/* SPDX-License-Identifier: MIT
 *
 * The Pub/Sub subscriptions through which Redis wakes an idle worker. A waiter subscribes to a
 * wake-up channel and to the control channel, which announces pauses, restarts and cancel requests.
 * Messages can be lost, so it also polls. wait.c implements this, and watch.c uses it too.
 */
#ifndef JOBQ_DRIVER_REDIS_WAIT_H
#define JOBQ_DRIVER_REDIS_WAIT_H

#include "driver/redis/redis.h"

enum {
    POLL_MS = 2000,
    UNSUBSCRIBED_POLL_MS = 100, /* for an account that may not subscribe */
    MAX_SUBSCRIPTIONS = 32,     /* the Cluster forwards messages from any further masters */
};

typedef struct {
    rds_conn conn;
    rds_address address;
    int64_t ping_sent_ms; /* monotonic clock */
    bool awaiting_pong;
} subscription;

struct rds_waiter {
    subscription subscriptions[MAX_SUBSCRIPTIONS];
    size_t count;
    bool denied;               /* the server rejected SUBSCRIBE */
    bool has_subscribed;       /* set by each new subscription, which has missed earlier messages */
    uint32_t connection_count; /* the store's value when the subscriptions were made */
    jobq__buf channel, control_channel;
    /* Optional. Receives the messages of `channel`, which then do not cause a poll. */
    void (*on_message)(void *context, jobq_slice message);
    void *context;
    jobq__arena arena;          /* holds `queues` */
    rds_names queues;           /* of the last wait */
    bool idle;                  /* the channel may be listed in those queues */
    int64_t interval_ms;        /* between polls */
    int64_t poll_at_ms, due_ms; /* next poll and next due job (0 = none); monotonic clock */
};

/* The channel is "{prefix}:wake:ID". Returns NULL if out of memory. */
rds_waiter *jobq__redis_waiter_new(const rds_store *store, uint64_t id);
int jobq__redis_waiter_set_queues(rds_waiter *waiter, const jobq_slice *queues, size_t count);
/* Opens missing subscriptions, and replaces broken ones. */
int jobq__redis_ensure_subscriptions(rds_store *store, rds_waiter *waiter);
/* Reads the messages that have arrived. Returns true if one says that a job is ready. */
bool jobq__redis_read_messages(rds_waiter *waiter);
/* Whether a poll is due, the connection has changed, or a failover may have begun. */
bool jobq__redis_must_poll(const rds_store *store, const rds_waiter *waiter);
/* Sleeps until a message, the timer, the next poll or end_ms. Returns JOBQ_WAIT_TIMEOUT if there is
 * nothing to report yet. */
int jobq__redis_sleep(rds_waiter *waiter, int wake_fd, int64_t end_ms);

#endif
