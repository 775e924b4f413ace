/* SPDX-License-Identifier: MIT
 *
 * Reserves jobs in order of precedence: earlier queues first, and then higher priorities.
 * reserve.lua can do that alone, but passing job bodies through Lua is slow. The stream that is
 * likely to have the jobs (store->direct) is therefore left to the direct read. Suppose that a
 * worker wants 10 jobs, and got its last batch from "mail" at priority 0:
 *
 *     stream               read by          jobs in case A  in case B  in case C
 *     mail, priority 5     reserve.lua      0               2          0
 *     mail, priority 0     the direct read  10              10         6
 *     reports, priority 0  neither
 *
 * A is the usual case. The commands are sent together, so neither knows what the other finds, and B
 * and C need a second round trip. In B it gives back the "surplus" of 2 jobs. In C it runs
 * reserve.lua for the missing 4, this time on all streams.
 *
 * This is done for a "range" of the worker's queues. On a single server, that is all of them. On a
 * Cluster a script can access only one queue, so each queue in turn is the range.
 *
 * The direct read cannot create a lease, without which its jobs would never be rescued. If the
 * worker has none in that queue, all of them are surplus.
 */
#include "driver/redis/exchange.h"
#include "util/error.h"

enum {
    MIN_DIRECT_BATCH = 2,    /* fewer jobs than this are left to reserve.lua */
    ASSUMED_BODY_SIZE = 4096 /* sizes a direct read until real jobs have been seen */
};

/* reserve.lua copies the current lease to a queue that the worker has not used before. */
static void add_lease_args(rds_store *store, const jobq_exchange *exchange)
{
    const rds_worker *worker = jobq__redis_local_worker(store, exchange->worker, /* create */ true);

    jobq__redis_add_slice(&store->conn, exchange->worker);
    jobq__redis_add_int(&store->conn, exchange->lease_ms);
    jobq__redis_add_int(&store->conn, worker ? worker->lease_ms : 0);
    jobq__redis_add_int(&store->conn, worker ? worker->until_ms : 0);
}

/* Returns how many more body bytes may be reserved, or 0 for no limit. A limit that is used up is
 * therefore returned as 1. */
static size_t remaining_bytes(const rds_fetch *fetch)
{
    const size_t limit = fetch->exchange->want_bytes;

    if (limit == 0)
        return 0;
    return limit > fetch->bytes ? limit - fetch->bytes : 1;
}

static void add_reserve_script(const rds_fetch *fetch, size_t want, bool read_directly)
{
    rds_store *store = fetch->store;
    rds_conn *conn = &store->conn;
    const jobq_exchange *exchange = fetch->exchange;
    const size_t range_size = fetch->range_end - fetch->range_start;
    /* A job that was rescued from a dead worker may kill this one too, so few are taken at once. */
    const size_t want_rescued = exchange->want_rescued - fetch->rescued_count;
    /* The queue of the direct read, as an index into the script's KEYS, which start at 1.
     * 0 means that there is no direct read. */
    const int64_t direct_key_index =
        read_directly ? (int64_t)(store->direct.queue - fetch->range_start) + 1 : 0;
    const bool wants_status = exchange->status != NULL; /* see read_status_of_later_queues */

    jobq__redis_begin_script(store, RDS_SCRIPT_RESERVE, exchange->queues + fetch->range_start,
                             range_size, /* argc */ 11);
    add_lease_args(store, exchange);
    jobq__redis_add_int(conn, (int64_t)want);
    jobq__redis_add_int(conn, (int64_t)want_rescued);
    jobq__redis_add_int(conn, (int64_t)remaining_bytes(fetch));
    jobq__redis_add_int(conn, direct_key_index);
    jobq__redis_add_int(conn, store->direct.stream);
    jobq__redis_add_int(conn, store->started_at_ms); /* no lease expires just after Redis starts */
    jobq__redis_add_int(conn, wants_status);
}

static void add_direct_read(const rds_fetch *fetch)
{
    rds_store *store = fetch->store;
    rds_conn *conn = &store->conn;

    jobq__redis_begin_command(conn, "XREADGROUP GROUP workers", /* argc */ 6);
    jobq__redis_add_consumer(store, fetch->exchange->worker);
    jobq__redis_add_string(conn, "COUNT");
    jobq__redis_add_int(conn, (int64_t)jobq__redis_direct_read_count(fetch));
    jobq__redis_add_string(conn, "STREAMS");
    jobq__redis_add_stream_key(store, fetch->exchange->queues[store->direct.queue],
                               store->direct.stream);
    jobq__redis_add_string(conn, ">");
}

static bool can_read_directly(const rds_fetch *fetch)
{
    const rds_direct_stream *direct = &fetch->store->direct;
    const bool has_same_queues = direct->queue_count == fetch->exchange->queue_count &&
                                 direct->queues_hash == fetch->queues_hash;
    const bool is_in_range =
        direct->queue >= fetch->range_start && direct->queue < fetch->range_end;

    if (!direct->is_chosen || direct->script_only)
        return false;
    return has_same_queues && is_in_range && fetch->exchange->want >= MIN_DIRECT_BATCH;
}

bool jobq__redis_add_fetch(const rds_fetch *fetch)
{
    const bool read_directly = can_read_directly(fetch);

    add_reserve_script(fetch, fetch->exchange->want - fetch->count, read_directly);
    if (read_directly)
        add_direct_read(fetch);
    return read_directly;
}

/* Selects the stream for the next direct read. After a full batch it is the stream of the last job.
 * Otherwise it is the stream of lowest precedence, so that one round trip covers all streams. */
static void choose_direct_stream(rds_fetch *fetch)
{
    rds_direct_stream *direct = &fetch->store->direct;

    if (fetch->count > 0)
        direct->body_bytes = (int64_t)(fetch->bytes / fetch->count);
    else if (!direct->is_chosen)
        direct->body_bytes = ASSUMED_BODY_SIZE;
    direct->script_only = fetch->script_only;
    direct->queue_count = fetch->exchange->queue_count;
    direct->queues_hash = fetch->queues_hash;
    if (jobq__redis_has_enough_jobs(fetch)) {
        direct->is_chosen = true;
        direct->queue = fetch->last_queue;
        direct->stream = fetch->last_stream;
    } else {
        direct->is_chosen = jobq__redis_find_lowest_stream(
            fetch->streams_in_use, fetch->exchange->queue_count, &direct->queue, &direct->stream);
    }
}

/* Copies the list of each queue's streams out of the replies, which the next round trip frees. */
static int copy_streams_in_use(rds_fetch *fetch)
{
    int rc = 0;

    for (size_t i = fetch->range_start; i < fetch->range_end && rc == 0; i++)
        rc = jobq__redis_copy_slice(&fetch->store->arena, fetch->streams_in_use[i],
                                    &fetch->streams_in_use[i]);
    return rc;
}

static int reserve_from_unread_streams(rds_fetch *fetch)
{
    rds_reply *reply;
    int rc = copy_streams_in_use(fetch);

    if (rc < 0)
        return rc;
    add_reserve_script(fetch, fetch->exchange->want - fetch->count, /* read_directly */ false);
    rc = jobq__redis_round_trip(fetch->store, &reply, 1, RDS_IDEMPOTENT);
    return rc ? rc : jobq__redis_read_reserved(fetch, reply);
}

/* Whether the queues up to range_end have a stream that comes after that of the direct read.
 * reserve.lua has left such streams unread. */
static bool has_unread_streams(const rds_fetch *fetch)
{
    const rds_direct_stream *direct = &fetch->store->direct;

    return jobq__redis_has_lower_stream(fetch->streams_in_use, fetch->range_end, direct->queue,
                                        direct->stream);
}

static int give_back_surplus(rds_fetch *fetch)
{
    const int copy_rc = copy_streams_in_use(fetch);

    fetch->exhausted = false;                   /* these jobs will be ready */
    if (jobq__redis_requeue_surplus(fetch) < 0) /* needed even if the copy has failed */
        return jobq__error_code();
    return copy_rc;
}

static int finish_queue_range(rds_fetch *fetch, rds_reply **replies, bool read_directly)
{
    int rc = jobq__redis_read_reserved(fetch, replies[0]);

    if (rc == 0 && read_directly)
        rc = jobq__redis_read_direct(fetch, replies[1]);
    if (rc == 0 && fetch->surplus_count > 0)
        rc = give_back_surplus(fetch);
    if (rc == 0 && read_directly && !jobq__redis_has_enough_jobs(fetch) &&
        has_unread_streams(fetch))
        rc = reserve_from_unread_streams(fetch);
    return rc;
}

static void set_range_to_queue(rds_fetch *fetch, size_t queue)
{
    fetch->range_start = queue;
    fetch->range_end = queue + 1;
}

/* On a Cluster, reserves from the queues after the first until the worker has enough jobs. */
static int reserve_from_later_queues(rds_fetch *fetch)
{
    rds_reply *replies[2];
    int rc = 0;

    while (rc == 0 && !jobq__redis_has_enough_jobs(fetch) &&
           fetch->range_end < fetch->exchange->queue_count) {
        bool read_directly;

        rc = copy_streams_in_use(fetch);
        if (rc < 0)
            return rc;
        set_range_to_queue(fetch, fetch->range_end);
        read_directly = jobq__redis_add_fetch(fetch);
        rc = jobq__redis_round_trip(fetch->store, replies, read_directly ? 2 : 1, RDS_IDEMPOTENT);
        rc = rc ? rc : finish_queue_range(fetch, replies, read_directly);
    }
    if (fetch->range_end < fetch->exchange->queue_count)
        fetch->exhausted = false; /* the unread queues may have jobs */
    return rc;
}

/* On a Cluster, reads the status of the queues that the reservation did not reach. They share one
 * round trip, because nothing is reserved from them. */
static int read_status_of_later_queues(rds_fetch *fetch)
{
    const size_t first = fetch->range_end, end = fetch->exchange->queue_count;
    rds_reply **replies;
    int rc;

    for (size_t i = first; i < end; i++) {
        set_range_to_queue(fetch, i);
        add_reserve_script(fetch, /* want */ 0, /* read_directly */ false);
    }
    rc = jobq__redis_flush(fetch->store, &replies, RDS_IDEMPOTENT);
    for (size_t i = first; i < end && rc == 0; i++) {
        set_range_to_queue(fetch, i);
        rc = jobq__redis_read_reserved(fetch, replies[i - first]);
    }
    return rc;
}

int jobq__redis_finish_fetch(rds_fetch *fetch, rds_reply **replies, bool read_directly)
{
    const bool wants_jobs = fetch->exchange->want > 0;
    int rc = finish_queue_range(fetch, replies, read_directly);

    if (rc == 0 && wants_jobs)
        rc = reserve_from_later_queues(fetch);
    if (rc == 0 && wants_jobs)
        choose_direct_stream(fetch);
    if (rc != 0 || !fetch->exchange->status)
        return rc;
    if (wants_jobs && fetch->count >= fetch->exchange->want)
        return 0; /* a full batch is not delayed by a round trip for the status */
    return read_status_of_later_queues(fetch);
}
