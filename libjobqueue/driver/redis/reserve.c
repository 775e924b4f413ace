/* SPDX-License-Identifier: MIT
 *
 * Converts the replies of reserve.lua and of the direct read to job records.
 */
#include "driver/redis/exchange.h"

#include "util/error.h"

bool jobq__redis_has_enough_jobs(const rds_fetch *fetch)
{
    const jobq_exchange *exchange = fetch->exchange;

    return fetch->count >= exchange->want ||
           (fetch->count > 0 && exchange->want_bytes > 0 && fetch->bytes >= exchange->want_bytes);
}

/* Returns the COUNT of the direct read. XREADGROUP cannot limit bytes, so the worker's byte limit
 * is converted to a number of jobs of the recent mean size, plus the one that crosses the limit. */
size_t jobq__redis_direct_read_count(const rds_fetch *fetch)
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
    if (jobq__redis_has_enough_jobs(fetch) || !has_lease) {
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
int jobq__redis_read_reserved(rds_fetch *fetch, const rds_reply *reply)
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
int jobq__redis_read_direct(rds_fetch *fetch, const rds_reply *reply)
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
    if (entries->count >= jobq__redis_direct_read_count(fetch))
        fetch->exhausted = false; /* the reply is full, so more jobs may be ready */
    for (size_t i = 0; i < entries->count && rc == 0; i++)
        rc = read_direct_entry(fetch, entries->item[i]);
    return rc;
}
