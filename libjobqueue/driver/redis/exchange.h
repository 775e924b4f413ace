/* SPDX-License-Identifier: MIT
 *
 * An exchange is one store call that settles jobs (records their outcomes) and reserves new ones.
 * This header has the state and functions that exchange.c, settle.c and reserve.c share. The
 * "direct read" is a plain XREADGROUP that follows reserve.lua in the same pipeline.
 */
#ifndef JOBQ_DRIVER_REDIS_EXCHANGE_H
#define JOBQ_DRIVER_REDIS_EXCHANGE_H

#include "driver/redis/redis.h"

/* The progress of reserving jobs in one exchange. */
typedef struct {
    rds_store *store;
    jobq_exchange *exchange;
    uint32_t queues_hash;
    jobq_record *first, *last; /* the batch before this call, to restore it on failure */
    size_t count_before;
    size_t count;           /* jobs reserved so far */
    size_t rescued_count;   /* those among them that came from an expired lease */
    size_t bytes;           /* total size of their bodies */
    jobq_slice *priorities; /* the priorities in use in each queue, as digits */
    size_t surplus_count;   /* entries read beyond the requested amount */
    rds_token *surplus;
    uint8_t last_priority; /* with last_queue: the stream of the last reserved job */
    size_t last_queue;
    size_t range_start, range_end; /* the queues of this round trip; only one on a Cluster */
    int64_t now_ms;                /* clock of the first server that replied */
    int64_t due_ms;     /* when maintenance is next due, by that server's clock; 0 = unknown */
    bool has_lease;     /* the worker has a lease in the queue being read */
    bool lease_started; /* a lease was created, or restarted after it had expired */
    bool joined_queue;  /* the lease now covers a further queue */
    bool exhausted;     /* no ready jobs remain */
    bool script_only;   /* the next exchange must not use a direct read */
} rds_fetch;

/* settle.c: pipelines the settle scripts of a batch and reads their replies. */
typedef struct rds_settle_batch rds_settle_batch;
int jobq__redis_settle_register(rds_store *store, const jobq_exchange *exchange);
int jobq__redis_settle_begin(rds_store *store, jobq_exchange *exchange,
                             rds_settle_batch **batch_out, size_t *scripts_out);
int jobq__redis_read_settle_replies(rds_fetch *fetch, rds_settle_batch *batch, rds_reply **replies);

/* lease.c: pipelines one script per queue to store the list of running jobs, and returns their
 * number. *complete_out is true if this handle knows the queue of every listed job. */
size_t jobq__redis_set_running(rds_store *store, const jobq_exchange *exchange, bool *complete_out);

/* lease.c: pipelines track_worker.lua for the queues that this handle knows. */
void jobq__redis_track_worker(rds_store *store, jobq_slice worker, int64_t lease_ms);

/* Whether the requested number of jobs or bytes has been reached. */
bool jobq__redis_is_full(const rds_fetch *fetch);
/* Returns the COUNT argument of the direct read. */
size_t jobq__redis_direct_read_count(const rds_fetch *fetch);
/* Records a server's current time and its next due time. */
void jobq__redis_record_due(rds_fetch *fetch, int64_t now_ms, int64_t due_ms);
/* Read the replies of reserve.lua and of the direct read. */
int jobq__redis_read_reserved(rds_fetch *fetch, const rds_reply *reply);
int jobq__redis_read_direct(rds_fetch *fetch, const rds_reply *reply);
/* Makes the entries in fetch->surplus ready again. */
int jobq__redis_requeue_surplus(rds_fetch *fetch);
/* After a failure, requeues all reserved jobs and restores the batch. */
void jobq__redis_requeue_all(rds_fetch *fetch);

#endif
