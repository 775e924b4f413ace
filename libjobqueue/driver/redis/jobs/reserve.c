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
#include "driver/redis/jobs/exchange.h"
#include "util/error.h"

enum {
    MIN_DIRECT_BATCH = 2,    /* fewer jobs than this are left to reserve.lua */
    ASSUMED_BODY_SIZE = 4096 /* sizes a direct read until real jobs have been seen */
};

/* ---- the order of streams -------------------------------------------------------------------- */

/* '0' to '9' are the streams 0 to 9, and 'A' to 'J' are 10 to 19. Anything else gives -1. */
static int stream_of(char code)
{
    if (code >= 'A' && code < 'A' + RDS_PRIORITIES)
        return RDS_PRIORITIES + code - 'A';
    return code >= '0' && code <= '9' ? code - '0' : -1;
}

/* Within a queue, the stream with the higher result is read first: 19, 9, 18, 8, ..., 10, 0. This
 * must match scripts/includes/streams.lua. */
static int precedence(int stream)
{
    return 2 * (stream % RDS_PRIORITIES) + stream / RDS_PRIORITIES;
}

/* Whether the first `queue_count` queues have a stream that is read after the given one. */
static bool has_lower_stream(const jobq_slice *streams_in_use, size_t queue_count, size_t queue,
                             int stream)
{
    for (size_t i = queue; i < queue_count; i++) {
        const char *codes = streams_in_use[i].p;

        for (size_t k = 0; k < streams_in_use[i].n; k++)
            if (i > queue || precedence(stream_of(codes[k])) < precedence(stream))
                return true;
    }
    return false;
}

/* Returns the stream of lowest precedence among those that a queue uses, or -1 if it uses none. */
static int lowest_stream(jobq_slice streams_in_use)
{
    const char *codes = streams_in_use.p;
    int lowest = -1;

    for (size_t i = 0; i < streams_in_use.n; i++) {
        const int stream = stream_of(codes[i]);

        if (stream >= 0 && (lowest < 0 || precedence(stream) < precedence(lowest)))
            lowest = stream;
    }
    return lowest;
}

/* Finds the stream that is read last. Returns false if the queues have no streams. */
static bool find_lowest_stream(const jobq_slice *streams_in_use, size_t queue_count,
                               size_t *queue_out, uint8_t *stream_out)
{
    for (size_t queue = queue_count; queue-- > 0;) {
        const int stream = lowest_stream(streams_in_use[queue]);

        if (stream >= 0) {
            *queue_out = queue;
            *stream_out = (uint8_t)stream;
            return true;
        }
    }
    return false;
}

/* ---- the size of a batch --------------------------------------------------------------------- */

static bool has_enough_jobs(const rds_fetch *fetch)
{
    const jobq_exchange *exchange = fetch->exchange;

    return fetch->count >= exchange->want ||
           (fetch->count > 0 && exchange->want_bytes > 0 && fetch->bytes >= exchange->want_bytes);
}

/* Returns the COUNT of the direct read. XREADGROUP cannot limit bytes, so the worker's byte limit
 * is converted to a number of jobs of the recent mean size, plus the one that crosses the limit. */
static size_t get_direct_read_count(const rds_fetch *fetch)
{
    const size_t mean_size = (size_t)jobq__max(fetch->store->direct.body_bytes, 1);
    const size_t want = fetch->exchange->want;
    const size_t fitting = fetch->exchange->want_bytes / mean_size + 1;

    return fetch->exchange->want_bytes > 0 && fitting < want ? fitting : want;
}

/* ---- collecting jobs ------------------------------------------------------------------------- */

static int add_to_batch_or_surplus(rds_fetch *fetch, size_t queue_index,
                                   const rds_stored_job *stored, bool has_lease)
{
    jobq_exchange *exchange = fetch->exchange;
    rds_token token = {.deliveries = (uint32_t)stored->deliveries,
                       .queue_hash = jobq__redis_queue_hash(exchange->queues[queue_index]),
                       .stream = stored->stream};
    jobq_record *record;
    int rc;

    if (!jobq__redis_parse_entry_id(stored->entry_id, &token.entry))
        return jobq__redis_protocol_error(fetch->store);
    if (has_enough_jobs(fetch) || !has_lease) {
        fetch->surplus[fetch->surplus_count++] = token;
        return 0;
    }
    record = jobq_batch_add(exchange->out);
    if (!record)
        return jobq__error_nomem();

    rc = jobq__redis_read_job(stored, /* omits_payload */ false, exchange->out, record,
                              &token.flags);
    if (rc < 0)
        return rc;

    record->queue = jobq_batch_copy(exchange->out, exchange->queues[queue_index].p,
                                    exchange->queues[queue_index].n);
    record->token = jobq__redis_token(&token);
    record->state = JOBQ_RESERVED;
    fetch->count++;
    fetch->bytes += record->body.n;
    fetch->rescued_count += record->was_rescued;
    fetch->last_queue = queue_index;
    fetch->last_stream = stored->stream;
    return record->queue.p ? 0 : jobq__error_nomem();
}

/* ---- the reply of reserve.lua ---------------------------------------------------------------- */

/* Lowers fetch->due_ms to a server's `due_ms` (0 = never). The nodes of a Cluster have different
 * clocks, so it is converted from that server's `now_ms` to the clock of the first reply, which the
 * first call stores in fetch->now_ms. */
void jobq__redis_merge_due_time(rds_fetch *fetch, int64_t now_ms, int64_t due_ms)
{
    if (fetch->now_ms == 0)
        fetch->now_ms = now_ms;
    if (due_ms <= 0)
        return;
    due_ms += fetch->now_ms - now_ms;
    if (fetch->due_ms == 0 || due_ms < fetch->due_ms)
        fetch->due_ms = due_ms;
}

/* `now_ms` is the time at which this script ran.
 *
 * Suppose that the first reply of this fetch had the time 100, this script ran at 105, and a
 * schedule was due at 103. The worker takes 100 (fetch->now_ms) for the current time, and would
 * think that the schedule is not due yet. The due time is therefore lowered to 100. */
static jobq_queue_status read_status(const rds_fetch *fetch, rds_iter *iter, int64_t now_ms)
{
    jobq_queue_status status = jobq__redis_next_status(iter);

    if (status.due_at_ms <= now_ms && status.due_at_ms > fetch->now_ms)
        status.due_at_ms = fetch->now_ms;
    return status;
}

static rds_stored_job next_stored_job(rds_iter *iter)
{
    rds_stored_job stored = {0};

    stored.stream = (uint8_t)jobq__redis_next_int(iter);
    stored.entry_id = jobq__redis_next_string(iter);
    stored.deliveries = jobq__redis_next_int(iter);
    stored.job = jobq__redis_next_string(iter);
    stored.meta = jobq__redis_next_string(iter);
    stored.rescue_counters = jobq__redis_next_string(iter);
    stored.cancel_request = jobq__redis_next_string(iter);
    /* An earlier delivery may have left attachments. */
    if (stored.deliveries > 1)
        stored.has_attachments = jobq__redis_next_int(iter) != 0;
    return stored;
}

/* One fetch can run the script several times, so most flags accumulate. */
static void record_script_flags(rds_fetch *fetch, int64_t flags)
{
    fetch->has_direct_lease = flags & RDS_HAS_DIRECT_LEASE;
    if (!(flags & RDS_EXHAUSTED))
        fetch->exhausted = false;
    if (flags & RDS_AVOID_DIRECT_READ)
        fetch->script_only = true;
    if (flags & RDS_LEASE_STARTED)
        fetch->lease_started = true;
    if (flags & RDS_JOINED_QUEUE)
        fetch->joined_queue = true;
}

/* Reads the reply of reserve.lua for the current range. The script has given the worker a lease in
 * each queue from which it returns a job. */
static int read_reserved(rds_fetch *fetch, const rds_reply *reply)
{
    rds_iter iter = {reply, 0};
    int64_t flags, now_ms, maintenance_due_ms;
    int rc = 0;

    if (reply->type != RDS_ARRAY)
        return jobq__redis_reply_error(fetch->store, reply);

    now_ms = jobq__redis_next_bounded(&iter);
    maintenance_due_ms = jobq__redis_next_bounded(&iter);
    jobq__redis_merge_due_time(fetch, now_ms, maintenance_due_ms);
    flags = jobq__redis_next_int(&iter);
    for (size_t i = fetch->range_start; i < fetch->range_end; i++) {
        fetch->streams_in_use[i] = jobq__redis_next_string(&iter);
        if (fetch->exchange->status)
            fetch->exchange->status[i] = read_status(fetch, &iter, now_ms);
    }

    while (jobq__redis_has_next(&iter) && rc == 0) {
        const size_t queue_index = fetch->range_start + (size_t)jobq__redis_next_int(&iter);
        const rds_stored_job stored = next_stored_job(&iter);

        rc = queue_index < fetch->range_end
                 ? add_to_batch_or_surplus(fetch, queue_index, &stored, /* has_lease */ true)
                 : jobq__redis_protocol_error(fetch->store);
    }

    record_script_flags(fetch, flags);
    return rc;
}

/* ---- the reply of the direct read ------------------------------------------------------------ */

/* Extracts the fields j (job) and m (metadata). If another program wrote an entry without j, its
 * first other field is taken as the job. */
static void read_fields(const rds_reply *fields, rds_stored_job *stored)
{
    for (size_t i = 0; i + 1 < fields->count; i += 2) {
        const rds_reply *key = fields->item[i], *field = fields->item[i + 1];
        const char name = key->n == 1 ? key->p[0] : '\0';

        if (name == 'm')
            stored->meta = jobq__slice(field->p, field->n);
        else if (name == 'j' || !stored->job.p)
            stored->job = jobq__slice(field->p, field->n);
    }
    if (!stored->job.p)
        stored->job = jobq__slice("", 0);
}

static int read_direct_entry(rds_fetch *fetch, const rds_reply *entry)
{
    rds_stored_job stored = {.stream = fetch->store->direct.stream, .deliveries = 1};

    if (entry->count != 2)
        return jobq__redis_protocol_error(fetch->store);
    stored.entry_id = jobq__slice(entry->item[0]->p, entry->item[0]->n);
    read_fields(entry->item[1], &stored);
    return add_to_batch_or_surplus(fetch, fetch->store->direct.queue, &stored,
                                   fetch->has_direct_lease);
}

/* Reads the reply of the direct read: [[stream, [[id, [field, value, ...]], ...]]], or nil. Two
 * errors count as an empty stream: NOGROUP (the stream was deleted) and WRONGTYPE (another program
 * overwrote the key). */
static int read_direct(rds_fetch *fetch, const rds_reply *reply)
{
    const rds_reply *entries;
    int rc = 0;

    if (reply->type == RDS_NIL || jobq__redis_is_error(reply, "NOGROUP") ||
        jobq__redis_is_error(reply, "WRONGTYPE"))
        return 0;
    if (reply->type == RDS_ERROR)
        return jobq__redis_reply_error(fetch->store, reply);
    if (reply->count != 1 || reply->item[0]->count != 2)
        return jobq__redis_protocol_error(fetch->store);

    entries = reply->item[0]->item[1];
    /* There is room for all these entries, and for those of a later call of reserve.lua. */
    fetch->surplus = RDS_NEW_ARRAY(fetch->store, rds_token, entries->count + fetch->exchange->want);
    if (!fetch->surplus)
        return jobq__error_nomem();
    if (entries->count >= get_direct_read_count(fetch))
        fetch->exhausted = false; /* the reply is full, so more jobs may be ready */
    for (size_t i = 0; i < entries->count && rc == 0; i++)
        rc = read_direct_entry(fetch, entries->item[i]);
    return rc;
}

/* ---- giving jobs back ------------------------------------------------------------------------ */

/* RETRYCOUNT takes back this delivery, so the next one gets the same delivery count and lease
 * token. That is safe because this token was never given to a worker. */
static void add_requeue(rds_store *store, jobq_slice queue, const rds_token *token)
{
    rds_conn *conn = &store->conn;

    jobq__redis_begin_command(conn, "XCLAIM", /* arguments */ 8);
    jobq__redis_add_stream_key(store, queue, token->stream);
    jobq__redis_add_string(conn, "workers"); /* the consumer group */
    jobq__redis_add_string(conn, token->flags & RDS_RESCUED ? "rescued" : "requeued");
    jobq__redis_add_string(conn, "0"); /* minimum idle time */
    jobq__redis_add_entry_id(conn, token->entry);
    jobq__redis_add_string(conn, "RETRYCOUNT");
    jobq__redis_add_int(conn, token->deliveries - 1);
    jobq__redis_add_string(conn, "JUSTID");
}

/* Sends the n pipelined XCLAIM commands. After an error, the jobs stay reserved until the worker
 * compares its jobs with the store's list, or until its lease expires. */
static int send_requeues(rds_store *store, size_t n)
{
    rds_reply **replies = RDS_NEW_ARRAY(store, rds_reply *, n);

    if (!replies) {
        jobq__redis_disconnect(store); /* abandons the unsent commands */
        return jobq__error_nomem();
    }
    return jobq__redis_round_trip(store, replies, n, RDS_IDEMPOTENT);
}

static int requeue_surplus(rds_fetch *fetch)
{
    const size_t n = fetch->surplus_count;

    for (size_t i = 0; i < n; i++)
        add_requeue(fetch->store, fetch->exchange->queues[fetch->store->direct.queue],
                    &fetch->surplus[i]);
    fetch->surplus_count = 0;
    return n ? send_requeues(fetch->store, n) : 0;
}

void jobq__redis_requeue_all(rds_fetch *fetch)
{
    jobq_batch *out = fetch->exchange->out;
    jobq_record *first_fetched;
    struct jobq_error cause;
    size_t n = 0;

    if (!out)
        return;

    /* If the failure has left commands unsent, their replies would be taken for later ones. */
    jobq__redis_reset_pipeline(&fetch->store->conn);
    first_fetched = fetch->last_before ? fetch->last_before->next : out->first;
    for (jobq_record *record = first_fetched; record; record = record->next) {
        rds_token token = jobq__redis_token_parts(record->token);

        /* A record that could not be decoded has no token yet. */
        if (token.deliveries && jobq__redis_is_connected(fetch->store)) {
            add_requeue(fetch->store, record->queue, &token);
            n++;
        }
    }
    jobq__error_save(&cause);
    if (n)
        send_requeues(fetch->store, n);
    jobq__error_restore(&cause);

    out->first = fetch->first_before;
    out->last = fetch->last_before;
    out->count = fetch->count_before;
    if (out->last)
        out->last->next = NULL;
}

/* ---- choosing the commands ------------------------------------------------------------------- */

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
    jobq__redis_add_int(conn, (int64_t)get_direct_read_count(fetch));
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
    if (has_enough_jobs(fetch)) {
        direct->is_chosen = true;
        direct->queue = fetch->last_queue;
        direct->stream = fetch->last_stream;
    } else {
        direct->is_chosen = find_lowest_stream(fetch->streams_in_use, fetch->exchange->queue_count,
                                               &direct->queue, &direct->stream);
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
    return rc ? rc : read_reserved(fetch, reply);
}

/* Whether the queues up to range_end have a stream that comes after that of the direct read.
 * reserve.lua has left such streams unread. */
static bool has_unread_streams(const rds_fetch *fetch)
{
    const rds_direct_stream *direct = &fetch->store->direct;

    return has_lower_stream(fetch->streams_in_use, fetch->range_end, direct->queue, direct->stream);
}

static int give_back_surplus(rds_fetch *fetch)
{
    const int copy_rc = copy_streams_in_use(fetch);

    fetch->exhausted = false;       /* these jobs will be ready */
    if (requeue_surplus(fetch) < 0) /* needed even if the copy has failed */
        return jobq__error_code();
    return copy_rc;
}

static int finish_queue_range(rds_fetch *fetch, rds_reply **replies, bool read_directly)
{
    int rc = read_reserved(fetch, replies[0]);

    if (rc == 0 && read_directly)
        rc = read_direct(fetch, replies[1]);
    if (rc == 0 && fetch->surplus_count > 0)
        rc = give_back_surplus(fetch);
    if (rc == 0 && read_directly && !has_enough_jobs(fetch) && has_unread_streams(fetch))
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

    while (rc == 0 && !has_enough_jobs(fetch) && fetch->range_end < fetch->exchange->queue_count) {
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
        rc = read_reserved(fetch, replies[i - first]);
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
