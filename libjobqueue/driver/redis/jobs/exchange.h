/* SPDX-License-Identifier: MIT
 *
 * What the files that implement the exchange share. Its second half, which reserves jobs, is the
 * "fetch", and can take several commands and round trips.
 */
#ifndef JOBQ_DRIVER_REDIS_EXCHANGE_H
#define JOBQ_DRIVER_REDIS_EXCHANGE_H

#include "driver/redis/redis.h"

/* The progress of one fetch. */
typedef struct {
    /* -- The request, which does not change. -- */
    rds_store *store;
    jobq_exchange *exchange;
    uint32_t queues_hash; /* detects that exchange->queues differs from that of the last exchange */
    /* The original state of exchange->out, which a failure restores. */
    jobq_record *first_before, *last_before;
    size_t count_before;

    /* -- The result so far. -- */
    size_t count; /* jobs added to exchange->out */
    size_t rescued_count;
    size_t bytes;       /* total size of their bodies */
    int64_t now_ms;     /* the clock of the first server that replied */
    int64_t due_ms;     /* when maintenance is next due; 0 = unknown */
    bool exhausted;     /* no ready jobs remain */
    bool lease_started; /* the lease was created, or restarted after it had expired */
    bool joined_queue;  /* the lease now covers a further queue */

    /* -- Valid only for the current round trip. -- */
    /* The part of exchange->queues that is read. That is all of them, except on Redis Cluster,
     * where a script can access only one queue. */
    size_t range_start, range_end;
    rds_token *surplus; /* the jobs of the direct read that must be given back */
    size_t surplus_count;
    bool has_direct_lease; /* the lease covers the direct read's queue; if not, all are surplus */

    /* -- For planning the next direct read. -- */
    jobq_slice *streams_in_use; /* for each queue; "05" means that it has the streams 0 and 5 */
    size_t last_queue;   /* where the last job came from, as an index into exchange->queues */
    uint8_t last_stream; /* the stream of that job */
    /* Becomes rds_direct_stream.script_only. */
    bool script_only;
} rds_fetch;

/* ---- settle.c, in the order of the calls ----------------------------------------------------- */

/* What is remembered about the scripts until their replies are read. */
typedef struct rds_settle_batch rds_settle_batch;

/* On a Cluster, stores the routes that the settlements need, in a round trip of its own. */
int jobq__redis_store_settle_routes(rds_store *store, const jobq_exchange *exchange);
/* Pipelines settle.lua for each queue, and sets *scripts_out to the number of scripts. */
int jobq__redis_add_settle_scripts(rds_store *store, jobq_exchange *exchange,
                                   rds_settle_batch **batch_out, size_t *scripts_out);
/* Sets the result JOBQ_ELEASE for each job that the worker no longer held. */
int jobq__redis_read_settle_replies(rds_fetch *fetch, rds_settle_batch *batch, rds_reply **replies);

/* ---- reserve.c ------------------------------------------------------------------------------- */

/* Pipelines reserve.lua. Returns whether a direct read follows it. */
bool jobq__redis_add_fetch(const rds_fetch *fetch);
/* Reads the replies to those commands, and makes any further round trips that are needed. */
int jobq__redis_finish_fetch(rds_fetch *fetch, rds_reply **replies, bool read_directly);

void jobq__redis_merge_due_time(rds_fetch *fetch, int64_t now_ms, int64_t due_ms);

/* After a failure, requeues the jobs that this exchange reserved if it is still connected, and
 * removes them from exchange->out. The current error is preserved. */
void jobq__redis_requeue_all(rds_fetch *fetch);

/* ---- lease.c --------------------------------------------------------------------------------- */

/* Pipelines set_running.lua for each queue, to store which jobs are running. Returns the number of
 * scripts. *covers_all_out is false if no job is running, or if the queue of one is unknown. */
size_t jobq__redis_add_set_running(rds_store *store, const jobq_exchange *exchange,
                                   bool *covers_all_out);
/* Pipelines track_worker.lua for the tracked queues. */
void jobq__redis_track_worker(rds_store *store, jobq_slice worker, int64_t lease_ms);

#endif
