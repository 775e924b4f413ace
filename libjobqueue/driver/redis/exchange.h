/* SPDX-License-Identifier: MIT
 *
 * The state and functions that exchange.c, settle.c, reserve.c and lease.c share. Terms:
 *
 *   exchange     one store call that settles jobs (records their outcomes) and reserves new ones
 *   stream       a Redis stream with jobs of one queue and priority
 *   direct read  a plain XREADGROUP on one stream, which follows reserve.lua in the same pipeline
 *   lease        the time for which a worker may keep its jobs; it is stored in each of its queues
 *   maintenance  making delayed jobs ready, and recovering the jobs of expired leases
 */
#ifndef JOBQ_DRIVER_REDIS_EXCHANGE_H
#define JOBQ_DRIVER_REDIS_EXCHANGE_H

#include "driver/redis/redis.h"

/* The progress of reserving jobs in one exchange. */
typedef struct {
    rds_store *store;
    jobq_exchange *exchange;
    uint32_t queues_hash; /* identifies the list exchange->queues */
    /* The state of exchange->out before this call, which a failure restores. */
    jobq_record *first_before, *last_before;
    size_t count_before;
    size_t count;               /* jobs reserved so far */
    size_t rescued_count;       /* those among them that came from an expired lease */
    size_t bytes;               /* total size of their bodies */
    jobq_slice *streams_in_use; /* for each queue, one character per stream */
    size_t surplus_count;       /* jobs of the direct read that must be given back */
    rds_token *surplus;
    uint8_t last_stream; /* with last_queue: the stream of the last reserved job */
    size_t last_queue;
    /* The part of exchange->queues that this round trip reads: all, or on a Cluster one. */
    size_t range_start, range_end;
    int64_t now_ms; /* clock of the first server that replied */
    int64_t due_ms; /* when maintenance is next due, by that server's clock; 0 = unknown */

    bool has_direct_lease; /* the worker has a lease in the queue of the direct read */
    bool lease_started;    /* a lease was created, or restarted after it had expired */
    bool joined_queue;     /* the lease now covers a further queue */
    bool exhausted;        /* no ready jobs remain */
    bool script_only;      /* the next exchange must not use a direct read */
} rds_fetch;

/* settle.c: the three stages of settling, in the order in which they are called. */
typedef struct rds_settle_batch rds_settle_batch;
/* On a Cluster, stores the id-to-queue entries that the outcomes need, in a round trip of its
 * own. */
int jobq__redis_store_settle_routes(rds_store *store, const jobq_exchange *exchange);
/* Pipelines one script per queue, and sets *scripts_out to their number. */
int jobq__redis_add_settle_scripts(rds_store *store, jobq_exchange *exchange,
                                   rds_settle_batch **batch_out, size_t *scripts_out);
/* Sets the result JOBQ_ELEASE for each job that the worker no longer held. */
int jobq__redis_read_settle_replies(rds_fetch *fetch, rds_settle_batch *batch, rds_reply **replies);

/* lease.c: pipelines one script per queue to store the list of running jobs, and returns their
 * number. *complete_out is true if this handle knows the queue of every listed job. */
size_t jobq__redis_add_set_running(rds_store *store, const jobq_exchange *exchange,
                                   bool *complete_out);

/* lease.c: pipelines a script that stores in which queues the worker may have jobs. */
void jobq__redis_track_worker(rds_store *store, jobq_slice worker, int64_t lease_ms);

/* Whether the requested number of jobs or bytes has been reached. */
bool jobq__redis_has_enough_jobs(const rds_fetch *fetch);
/* Returns the COUNT argument of the direct read. */
size_t jobq__redis_direct_read_count(const rds_fetch *fetch);
/* Lowers fetch->due_ms to a server's `due_ms` (0 = none). `now_ms` is that server's clock, and the
 * first call stores it in fetch->now_ms. */
void jobq__redis_merge_due_time(rds_fetch *fetch, int64_t now_ms, int64_t due_ms);
/* These add the jobs in the replies of reserve.lua and of the direct read to exchange->out. */
int jobq__redis_read_reserved(rds_fetch *fetch, const rds_reply *reply);
int jobq__redis_read_direct(rds_fetch *fetch, const rds_reply *reply);
/* Makes the entries in fetch->surplus ready again. */
int jobq__redis_requeue_surplus(rds_fetch *fetch);
/* After a failure, makes the jobs that this exchange reserved ready again, and removes them from
 * exchange->out. */
void jobq__redis_requeue_all(rds_fetch *fetch);

#endif
