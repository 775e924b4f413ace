/* SPDX-License-Identifier: MIT
 *
 * What exchange.c needs from the other files of the driver. An "exchange" is a worker's main
 * store call: it settles finished jobs (records their outcomes) and reserves new ones.
 *
 * Ready jobs are in Redis streams, several per queue because of priorities. The script reserve.lua
 * can read all of them in the right order, but passing jobs through Lua is slow. It therefore
 * leaves the stream that is expected to have the jobs to a plain XREADGROUP, the "direct read".
 *
 * Both commands are sent in one pipeline, so together they can return too many jobs. If the worker
 * wants 10, and gets 4 from the script and 10 from the direct read, the "surplus" of 4 is made
 * ready again.
 */
#ifndef JOBQ_DRIVER_REDIS_EXCHANGE_H
#define JOBQ_DRIVER_REDIS_EXCHANGE_H

#include "driver/redis/redis.h"

/* The progress of reserving jobs in one exchange. */
typedef struct {
    rds_store *store;
    jobq_exchange *exchange; /* the request; its list `out` receives the jobs */
    uint32_t queues_hash; /* detects that exchange->queues differs from that of the last exchange */

    /* The state of exchange->out before this call, which a failure restores. */
    jobq_record *first_before, *last_before;
    size_t count_before;

    size_t count;         /* jobs reserved so far */
    size_t rescued_count; /* those among them that were recovered from a dead worker */
    size_t bytes;         /* total size of their bodies */

    /* For each queue, a string from reserve.lua that names the queue's streams: "05" means the
     * streams 0 and 5. It shows whether any stream remains to be read after the direct read. */
    jobq_slice *streams_in_use;

    /* The jobs of the direct read that must be given back. */
    size_t surplus_count;
    rds_token *surplus;

    /* Where the last job came from. After a full batch, the next direct read uses that stream. */
    uint8_t last_stream;
    size_t last_queue; /* an index into exchange->queues */

    /* The part of exchange->queues that this round trip reads. That is all of them, except on Redis
     * Cluster, where a script can access only one queue. */
    size_t range_start, range_end;

    int64_t now_ms; /* the clock of the first server that replied */
    /* When, by that clock, maintenance is next due, such as for a delayed job; 0 = unknown. */
    int64_t due_ms;

    /* What reserve.lua has reported about the worker's lease, the time for which it may keep its
     * jobs. A lease is stored in each queue, and its expiry is how a dead worker is detected. */
    bool has_direct_lease; /* it covers the direct read's queue; if not, those jobs are surplus */
    bool lease_started;    /* it was created, or restarted after it had expired */
    bool joined_queue;     /* it now covers a further queue */

    bool exhausted; /* no ready jobs remain */
    /* The next exchange must not use a direct read, because a queue has large or requeued jobs.
     * XREADGROUP could neither limit the bytes nor deliver the requeued jobs first. */
    bool script_only;
} rds_fetch;

/* ---- settle.c: recording outcomes, in the order of the calls --------------------------------- */

/* What is remembered about the scripts until their replies are read. */
typedef struct rds_settle_batch rds_settle_batch;

/* On a Cluster, finding a job by its id can require a "route", an entry that names its queue. This
 * stores the routes that the outcomes need, such as for a job that fails for good. It makes a round
 * trip of its own. */
int jobq__redis_store_settle_routes(rds_store *store, const jobq_exchange *exchange);
/* Pipelines one script per queue, and sets *scripts_out to their number. */
int jobq__redis_add_settle_scripts(rds_store *store, jobq_exchange *exchange,
                                   rds_settle_batch **batch_out, size_t *scripts_out);
/* Sets the result JOBQ_ELEASE for each job that the worker no longer held. */
int jobq__redis_read_settle_replies(rds_fetch *fetch, rds_settle_batch *batch, rds_reply **replies);

/* ---- fetch.c, stream_order.c: choosing the commands that reserve jobs ------------------------ */

/* Pipelines reserve.lua. Returns whether a direct read follows it. */
bool jobq__redis_add_fetch(const rds_fetch *fetch);
/* Reads the replies to those commands, and makes any further round trips that are needed. */
int jobq__redis_finish_fetch(rds_fetch *fetch, rds_reply **replies, bool read_directly);
/* Whether any stream is read after the given stream of the given queue. */
bool jobq__redis_has_lower_stream(const jobq_slice *streams_in_use, size_t queue_count,
                                  size_t queue, int stream);
/* Finds the stream that is read last. Returns false if there is none. */
bool jobq__redis_find_lowest_stream(const jobq_slice *streams_in_use, size_t queue_count,
                                    size_t *queue_out, uint8_t *stream_out);

/* ---- running_list.c, lease.c: what is needed to recover a dead worker's jobs ----------------- */

/* Pipelines one script per queue to store which jobs are running, and returns the number of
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
