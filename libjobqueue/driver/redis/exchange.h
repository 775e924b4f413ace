/* SPDX-License-Identifier: MIT
 *
 * What exchange.c needs from the other files of the driver. An "exchange" is a worker's main
 * store call: it settles finished jobs (records their outcomes) and reserves new ones. That second
 * half is the "fetch", which can take several commands and round trips.
 *
 * Ready jobs are in Redis streams, which are read by queue and then by priority. The script
 * reserve.lua can read all of them, but passing jobs through Lua is slow. It therefore leaves the
 * stream that is expected to have the jobs to a plain XREADGROUP, the "direct read":
 *
 *     mail, priority 5      reserve.lua
 *     mail, priority 0      the direct read
 *     reports, priority 0   a "lower" stream, which is read only if the others have too few jobs
 *
 * The exchange "job A is done; give me 10 more" might go like this:
 *
 * 1. The *_add_* functions build one pipeline: settle.lua for A, reserve.lua and the direct read.
 * 2. The *_read_* functions process the replies: 4 jobs from the script, 10 from the direct read.
 * 3. That is 4 too many. A second round trip makes this "surplus" ready again.
 *
 * A worker may hold a queue's jobs only while it has a lease there, an expiry time that it keeps
 * renewing. reserve.lua can create the lease, but the direct read cannot.
 */
#ifndef JOBQ_DRIVER_REDIS_EXCHANGE_H
#define JOBQ_DRIVER_REDIS_EXCHANGE_H

#include "driver/redis/redis.h"

/* The progress of one fetch. */
typedef struct {
    /* -- The request. exchange.c sets these at the start, and they do not change. -- */
    rds_store *store;
    jobq_exchange *exchange; /* says how many jobs are wanted; its list `out` receives them */
    uint32_t queues_hash; /* detects that exchange->queues differs from that of the last exchange */
    /* The original state of exchange->out, which a failure restores. */
    jobq_record *first_before, *last_before;
    size_t count_before;

    /* -- The result so far. reserve.c updates these from each reply. -- */
    size_t count;         /* jobs added to exchange->out */
    size_t rescued_count; /* those among them that were recovered from a dead worker */
    size_t bytes;         /* total size of their bodies */
    int64_t now_ms;       /* the clock of the first server that replied */
    int64_t due_ms;       /* when maintenance is next due, such as for a delayed job; 0 = unknown */
    bool exhausted;       /* no ready jobs remain */
    bool lease_started;   /* the lease was created, or restarted after it had expired */
    bool joined_queue;    /* the lease now covers a further queue */

    /* -- Valid only for the current round trip. -- */
    /* The part of exchange->queues that is read. That is all of them, except on Redis Cluster,
     * where a script can access only one queue. */
    size_t range_start, range_end;
    rds_token *surplus; /* the jobs of the direct read that must be given back */
    size_t surplus_count;
    bool has_direct_lease; /* the lease covers the direct read's queue; if not, all are surplus */

    /* -- What reserve.c has learned about the streams, for fetch.c to plan the next read. -- */
    jobq_slice *streams_in_use; /* for each queue; "05" means that it has the streams 0 and 5 */
    size_t last_queue;   /* where the last job came from, as an index into exchange->queues */
    uint8_t last_stream; /* the stream of that job */
    /* The next exchange must not use a direct read, because a queue has large or requeued jobs.
     * XREADGROUP could neither limit the bytes nor deliver the requeued jobs first. */
    bool script_only;
} rds_fetch;

/* ---- routes.c, settle.c: recording outcomes, in the order of the calls ----------------------- */

/* What is remembered about the scripts until their replies are read. */
typedef struct rds_settle_batch rds_settle_batch;

/* On a Cluster, finding a job by its id can require a "route", an entry that names its queue. This
 * stores the routes that the outcomes need, such as for a job that fails for good. It makes a round
 * trip of its own. */
int jobq__redis_store_settle_routes(rds_store *store, const jobq_exchange *exchange);
/* Pipelines settle.lua for each queue, and sets *scripts_out to the number of scripts. */
int jobq__redis_add_settle_scripts(rds_store *store, jobq_exchange *exchange,
                                   rds_settle_batch **batch_out, size_t *scripts_out);
/* Sets the result JOBQ_ELEASE for each job that the worker no longer held. */
int jobq__redis_read_settle_replies(rds_fetch *fetch, rds_settle_batch *batch, rds_reply **replies);

/* ---- fetch.c, stream_order.c: choosing the commands that reserve jobs ------------------------ */

/* Pipelines reserve.lua. Returns whether a direct read follows it. */
bool jobq__redis_add_fetch(const rds_fetch *fetch);
/* Reads the replies to those commands, and makes any further round trips that are needed. */
int jobq__redis_finish_fetch(rds_fetch *fetch, rds_reply **replies, bool read_directly);

/* Whether the first `queue_count` queues have a stream that is read after the given one. */
bool jobq__redis_has_lower_stream(const jobq_slice *streams_in_use, size_t queue_count,
                                  size_t queue, int stream);
/* Finds the stream that is read last. Returns false if the queues have no streams. */
bool jobq__redis_find_lowest_stream(const jobq_slice *streams_in_use, size_t queue_count,
                                    size_t *queue_out, uint8_t *stream_out);

/* ---- running_list.c, lease.c: what is needed to recover a dead worker's jobs ----------------- */

/* Pipelines set_running.lua for each queue, to store which jobs are running. Returns the number of
 * scripts. *covers_all_out is false if no job is running, or if the queue of one is unknown. */
size_t jobq__redis_add_set_running(rds_store *store, const jobq_exchange *exchange,
                                   bool *covers_all_out);
/* Pipelines a script that stores in which queues the worker may have jobs. */
void jobq__redis_track_worker(rds_store *store, jobq_slice worker, int64_t lease_ms);

/* ---- reserve.c: reading the reserved jobs ---------------------------------------------------- */

/* Whether the requested number of jobs or bytes has been reached. */
bool jobq__redis_has_enough_jobs(const rds_fetch *fetch);
/* Returns how many jobs the direct read asks for. */
size_t jobq__redis_direct_read_count(const rds_fetch *fetch);
/* Lowers fetch->due_ms to a server's `due_ms` (0 = none). `now_ms` is that server's clock, and the
 * first call stores it in fetch->now_ms. */
void jobq__redis_merge_due_time(rds_fetch *fetch, int64_t now_ms, int64_t due_ms);
/* These add the jobs in the replies of reserve.lua and of the direct read to exchange->out. */
int jobq__redis_read_reserved(rds_fetch *fetch, const rds_reply *reply);
int jobq__redis_read_direct(rds_fetch *fetch, const rds_reply *reply);

/* ---- requeue.c: giving jobs back ------------------------------------------------------------- */

/* Makes the entries in fetch->surplus ready again. */
int jobq__redis_requeue_surplus(rds_fetch *fetch);
/* After a failure, makes the jobs that this exchange reserved ready again, and removes them from
 * exchange->out. */
void jobq__redis_requeue_all(rds_fetch *fetch);

#endif
