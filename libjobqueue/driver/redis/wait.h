/* SPDX-License-Identifier: MIT
 *
 * The Pub/Sub subscriptions through which Redis wakes an idle worker. A waiter subscribes to a
 * wake-up channel and to the control channel, which announces pauses, restarts and cancel requests.
 * It has one subscription (a connection) per Redis master that it uses.
 *
 * Messages can be lost, so it also polls: it asks the server at intervals whether there is work.
 * wait.c implements this, and watch.c uses it too.
 */
#ifndef JOBQ_DRIVER_REDIS_WAIT_H
#define JOBQ_DRIVER_REDIS_WAIT_H

#include "driver/redis/redis.h"

enum {
    POLL_NOW = 0, /* a value of poll_at_ms that is always in the past */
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
    bool denied;                   /* the server rejected SUBSCRIBE */
    bool may_have_missed_messages; /* set by each new subscription; watch.c clears it */
    uint32_t connection_count;     /* differs from the store's if that has reconnected since */
    jobq__buf channel, control_channel;
    /* Optional. Receives the messages of `channel`, which then do not cause a poll. */
    void (*on_message)(void *context, jobq_slice message);
    void *context;
    jobq__arena arena;   /* holds `queues` */
    rds_names queues;    /* of the last wait */
    bool idle;           /* `channel` may be in those queues' lists of idle workers */
    int64_t interval_ms; /* between polls */
    int64_t poll_at_ms;  /* monotonic time of the next poll, or POLL_NOW */
    int64_t due_ms;      /* monotonic time at which a job is next due; 0 = none */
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
/* Sleeps until a message arrives, wake_fd is readable, or due_ms, poll_at_ms or end_ms is reached.
 * Returns JOBQ_WAIT_JOBS if a message announced a job, JOBQ_WAIT_WOKEN for wake_fd, an error, or
 * otherwise JOBQ_WAIT_TIMEOUT. */
int jobq__redis_sleep(rds_waiter *waiter, int wake_fd, int64_t end_ms);

#endif
