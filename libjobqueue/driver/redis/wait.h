/* SPDX-License-Identifier: MIT
 *
 * The state with which an idle worker waits for jobs, using Redis Pub/Sub:
 *
 * 1. The worker subscribes to a wake-up channel of its own, and to the shared control channel,
 *    which announces pauses, restarts and cancel requests.
 * 2. It "polls": it asks when its queues next have work, and adds its wake-up channel to each
 *    queue's list of idle workers.
 * 3. It sleeps. A script that makes a job ready publishes "ready" to one channel of that list.
 *
 * Messages can be lost, so the poll is repeated at intervals. wait.c implements this. watch.c, the
 * variant for workers with very many queues, shares the functions below.
 */
#ifndef JOBQ_DRIVER_REDIS_WAIT_H
#define JOBQ_DRIVER_REDIS_WAIT_H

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

struct rds_waiter {
    /* One subscription, or on a Cluster one for each master that has one of the queues. */
    subscription subscriptions[MAX_SUBSCRIPTIONS];
    size_t count;
    bool denied;                   /* the server rejected SUBSCRIBE */
    bool may_have_missed_messages; /* tells watch.c that a subscription was opened or reopened */
    /* A copy of store->connection_count. If they differ, the store has had to reconnect, so the
     * subscriptions are probably broken too. */
    uint32_t connection_count;

    jobq__buf channel, control_channel; /* the names of the wake-up and the control channel */
    /* A message normally triggers a poll. If this is set, it gets the wake-up messages instead. */
    void (*on_message)(void *context, jobq_slice message);
    void *context;

    jobq__arena arena; /* holds `queues` */
    rds_names queues;  /* the queues to wait for */
    bool idle; /* the worker may be in their idle lists, and must leave them when it fetches */

    int64_t interval_ms; /* between polls */
    int64_t poll_at_ms;  /* monotonic time of the next poll, or POLL_NOW */
    int64_t due_ms;      /* monotonic time at which a job is next due; 0 = none */
};

/* Creates a waiter with the wake-up channel "{prefix}:wake:ID". Returns NULL if out of memory. */
rds_waiter *jobq__redis_waiter_new(const rds_store *store, uint64_t id);

/* Copies the names into waiter->queues. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_waiter_set_queues(rds_waiter *waiter, const jobq_slice *queues, size_t count);

/* Opens missing subscriptions, and replaces broken ones. Returns 0 or an error code. */
int jobq__redis_ensure_subscriptions(rds_store *store, rds_waiter *waiter);

/* Reads the messages that have arrived. Returns true if one says that a job is ready. */
bool jobq__redis_read_messages(rds_waiter *waiter);

/* Whether to poll now: it is time, the store has reconnected, or a failover may have begun. */
bool jobq__redis_must_poll(const rds_store *store, const rds_waiter *waiter);

/* Sleeps until a message arrives, but at most until `end_ms`, the next poll or the next due job.
 * Returns an error code or:
 *
 *   JOBQ_WAIT_JOBS     a message has announced a job
 *   JOBQ_WAIT_WOKEN    the caller's `wake_fd` has become readable, which also ends the sleep
 *   JOBQ_WAIT_TIMEOUT  anything else */
int jobq__redis_sleep(rds_waiter *waiter, int wake_fd, int64_t end_ms);

#endif
