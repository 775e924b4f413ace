/* SPDX-License-Identifier: MIT
 *
 * Sends an exchange's settlements. The flags of each lease token say what else the job's end
 * involves, so that the script need not look.
 *
 * 1. Group the settlements by stream.
 * 2. Compress their errors, if there are any.
 * 3. Pipeline one call of settle.lua per queue.
 * 4. Read from the replies which settlements were rejected, because the worker had lost the job.
 */
#include <jobqueue/sys/array.h>

#include "driver/redis/jobs/exchange.h"
#include "driver/redis/redis.h"
#include "util/error.h"

#define MAX_RETENTION_MS ((int64_t)1 << 44) /* over 500 years */

enum { NO_STREAM = -1 }; /* for a settlement with an invalid token, which is not sent */

/* The settlements of one stream. */
typedef struct {
    jobq_slice queue;
    uint32_t queue_hash;
    uint8_t number;         /* which of the queue's streams */
    rds_entry_id low, high; /* the range of their entry ids, which the script looks up in bulk */
    size_t count;
    size_t failure_hook_count;
    size_t read_count; /* settlements for which the script reads the job */
} settle_stream;

/* The settlements of one exchange, from step 1 until the replies have been read. */
struct rds_settle_batch {
    settle_stream *streams;
    size_t stream_count;
    jobq_settlement *compressed; /* the settlements with compressed errors; NULL = no errors */
    int *stream_of;              /* for each settlement, an index into `streams` or NO_STREAM */
    /* These map a position in a script's reply back to exchange->settle. Settlements for the queues
     * mail, sms, mail have the send_order {0, 2, 1}, and the two scripts start at {0, 2} in it. */
    size_t *send_order, *script_starts;
    size_t sent_count, script_count; /* the lengths of those two arrays */
};

/* ---- compressing errors ---------------------------------------------------------------------- */

static bool needs_earlier_details(const jobq_settlement *settlement)
{
    return settlement->error.p &&
           jobq__redis_token_parts(settlement->token).flags & RDS_HAS_METADATA;
}

enum { ERROR_PREFIX = 'e', HISTORY_PREFIX = 'h' }; /* as in scripts/includes/detail.lua */

static void add_detail_field(rds_store *store, char prefix, jobq_slice id)
{
    jobq__buf *field = jobq__redis_scratch(store);

    jobq__buf_addc(field, prefix);
    jobq__buf_add(field, id.p, id.n);
    jobq__redis_add_buf(&store->conn, field);
}

/* Pipelines one HMGET of the earlier details for the consecutive settlements from `first` that are
 * in the same queue. Returns the index after the last of them. */
static size_t add_details_read(rds_store *store, const jobq_exchange *exchange, size_t first)
{
    const jobq_slice queue = exchange->settle[first].queue;
    size_t end = first, count = 0;

    while (end < exchange->settle_count && jobq__slice_equal(exchange->settle[end].queue, queue))
        count += needs_earlier_details(&exchange->settle[end++]);
    jobq__redis_begin_command(&store->conn, "HMGET", 1 + 2 * count);
    jobq__redis_add_buf(&store->conn, jobq__redis_queue_key(store, queue, ":detail"));
    for (size_t i = first; i < end; i++)
        if (needs_earlier_details(&exchange->settle[i])) {
            add_detail_field(store, ERROR_PREFIX, exchange->settle[i].id);
            add_detail_field(store, HISTORY_PREFIX, exchange->settle[i].id);
        }
    return end;
}

static void add_all_details_reads(rds_store *store, const jobq_exchange *exchange)
{
    size_t i = 0;

    while (i < exchange->settle_count) {
        if (needs_earlier_details(&exchange->settle[i]))
            i = add_details_read(store, exchange, i);
        else
            i++;
    }
}

/* Reads the replies of those HMGETs as one sequence, with an error and a history for each job. */
typedef struct {
    rds_iter current;
    rds_reply **unread_replies; /* ends with NULL */
} details_reader;

static int read_next_details(details_reader *reader, jobq__buf *buffer, rds_details *out)
{
    jobq_slice error, history;

    if (!jobq__redis_has_next(&reader->current) && *reader->unread_replies)
        reader->current = (rds_iter){*reader->unread_replies++, 0};
    error = jobq__redis_next_string(&reader->current);
    history = jobq__redis_next_string(&reader->current);
    return jobq__redis_read_details(error, history, buffer, out);
}

/* Copies the exchange's settlements into the store's arena, and compresses each error together with
 * the job's earlier details. Reading those takes a round trip. That is no race: they can change
 * only if the worker loses the job, and then the settlement is rejected. */
static int compress_errors(rds_store *store, const jobq_exchange *exchange,
                           jobq_settlement **copies_out)
{
    jobq__buf buffer = {0};
    details_reader reader = {0};
    jobq_settlement *copies;
    int rc;

    add_all_details_reads(store, exchange);
    copies = jobq__arena_copy(&store->arena, exchange->settle,
                              exchange->settle_count * sizeof(*exchange->settle));
    if (!copies)
        return jobq__error_nomem();
    *copies_out = copies;

    rc = jobq__redis_flush(store, &reader.unread_replies, RDS_IDEMPOTENT);
    for (size_t i = 0; i < exchange->settle_count && rc == 0; i++) {
        rds_details earlier = {0};

        if (needs_earlier_details(&exchange->settle[i]))
            rc = read_next_details(&reader, &buffer, &earlier);
        if (rc == 0 && exchange->settle[i].error.p) {
            rc = jobq__redis_compress_details(store, &earlier, &exchange->settle[i],
                                              &copies[i].error);
            copies[i].history = (jobq_slice){0}; /* now part of `error` */
        }
    }
    jobq__buf_free(&buffer);
    return rc;
}

/* ---- encoding an operation's data ------------------------------------------------------------ */

static void write_optional(jobq__buf *out, jobq_slice value)
{
    jobq__buf_addc(out, value.p != NULL);
    jobq__redis_write_le(out, value.p ? value.n : 0, 4);
    jobq__buf_add(out, value.p, value.n);
}

/* `operand` is the one number that the operation itself needs:
 *
 *     done   how long to keep the job
 *     retry  the delay
 *     dead   why it died and how long to keep it, as reason + RDS_REASON_RANGE * retention
 *     other  0, which is unused */
static void write_changes(jobq__buf *out, const jobq_settlement *settlement, int64_t operand)
{
    const jobq_counters *counters = &settlement->counters;
    const int64_t values[] = {operand,
                              counters->failures,
                              counters->crashes,
                              counters->releases,
                              counters->stalls,
                              counters->snoozes,
                              counters->snoozed_since_ms,
                              counters->snoozed_for_ms,
                              counters->suspensions,
                              counters->due_since_ms};
    const bool has_result = settlement->op == JOBQ_OP_DONE || settlement->op == JOBQ_OP_DEAD;
    const jobq_slice absent = {0};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(values); i++)
        jobq__redis_write_le(out, (uint64_t)values[i], 8);
    write_optional(out, settlement->error);
    write_optional(out, settlement->history);
    write_optional(out, has_result ? settlement->stored_result : absent);
    write_optional(out, settlement->op == JOBQ_OP_BLOCK ? settlement->group : absent);
}

static void write_revision(jobq__buf *out, const jobq_settlement *settlement)
{
    jobq__buf_addc(out, (char)settlement->priority);
    write_optional(out, settlement->group);
    write_optional(out, settlement->header);
    jobq__buf_add(out, settlement->body.p, settlement->body.n);
}

/* The retention is capped so that it fits into one integer with the reason. 0 means forever. */
static int64_t retention_ms(const jobq_settlement *settlement)
{
    return jobq__min(jobq__max(settlement->keep_ms, 0), MAX_RETENTION_MS);
}

/* Appends the operation's data to `out`, and returns the RDS_OP_*. Not for a done job that is to be
 * deleted. */
static int write_settle_data(jobq__buf *out, const jobq_settlement *settlement, bool was_rescued)
{
    switch (settlement->op) {
    case JOBQ_OP_DONE:
        write_changes(out, settlement, settlement->keep_ms);
        return settlement->keep_tombstone ? RDS_OP_RETAIN_TOMBSTONE : RDS_OP_RETAIN;

    case JOBQ_OP_RETRY:
        write_changes(out, settlement, settlement->delay_ms);
        if (settlement->body.p)
            write_revision(out, settlement);
        return settlement->awaits ? RDS_OP_AWAIT : RDS_OP_RETRY;

    case JOBQ_OP_REQUEUE:
        if (settlement->error.p || settlement->history.p)
            write_changes(out, settlement, /* operand */ 0);
        return was_rescued ? RDS_OP_REQUEUE_RESCUED : RDS_OP_REQUEUE;

    case JOBQ_OP_FREE_KEY:
        return RDS_OP_RELEASE_KEY;

    case JOBQ_OP_PROGRESS:
        jobq__buf_add(out, settlement->stored_result.p, settlement->stored_result.n);
        return RDS_OP_PROGRESS;

    case JOBQ_OP_STARTED:
        return RDS_OP_STARTED;

    case JOBQ_OP_BLOCK:
        write_changes(out, settlement, /* operand */ 0);
        return RDS_OP_BLOCK;

    default: /* JOBQ_OP_DEAD */
        write_changes(out, settlement,
                      settlement->reason + RDS_REASON_RANGE * retention_ms(settlement));
        return RDS_OP_MARK_DEAD;
    }
}

/* ---- grouping by stream ---------------------------------------------------------------------- */

static bool entry_precedes(rds_entry_id a, rds_entry_id b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.seq < b.seq);
}

static bool needs_journal_entry(uint8_t token_flags)
{
    return token_flags & (RDS_GROUP | RDS_JOURNALED);
}

/* Whether settle.lua needs the stored job. This only decides how many entries it reads ahead. */
static bool needs_stored_job(const jobq_settlement *settlement, uint8_t token_flags)
{
    if (settlement->op == JOBQ_OP_DONE)
        return settlement->keep_ms > 0 || needs_journal_entry(token_flags) ||
               token_flags & (RDS_UNIQUE | RDS_RESCUED);
    return settlement->op != JOBQ_OP_REQUEUE && settlement->op != JOBQ_OP_PROGRESS;
}

static settle_stream *find_or_add_stream(rds_settle_batch *batch, jobq_slice queue,
                                         const rds_token *token)
{
    for (size_t i = batch->stream_count; i-- > 0;)
        if (batch->streams[i].queue_hash == token->queue_hash &&
            batch->streams[i].number == token->stream &&
            jobq__slice_equal(batch->streams[i].queue, queue))
            return &batch->streams[i];
    batch->streams[batch->stream_count] = (settle_stream){.queue = queue,
                                                          .queue_hash = token->queue_hash,
                                                          .number = token->stream,
                                                          .low = token->entry,
                                                          .high = token->entry};
    return &batch->streams[batch->stream_count++];
}

/* Assigns settlement i to its stream, or sets its result to JOBQ_ELEASE if its token is invalid. */
static void assign_stream(rds_settle_batch *batch, jobq_settlement *settlement, size_t i)
{
    rds_token token = jobq__redis_token_parts(settlement->token);
    settle_stream *stream;

    settlement->result = 0;
    batch->stream_of[i] = NO_STREAM;
    if (!jobq__redis_is_token_of(&token, settlement->queue)) {
        settlement->result = JOBQ_ELEASE;
        return;
    }
    stream = find_or_add_stream(batch, settlement->queue, &token);
    if (entry_precedes(token.entry, stream->low))
        stream->low = token.entry;
    if (entry_precedes(stream->high, token.entry))
        stream->high = token.entry;
    stream->count++;
    stream->failure_hook_count += settlement->failure_hook != NULL;
    stream->read_count += needs_stored_job(settlement, token.flags);
    batch->stream_of[i] = (int)(stream - batch->streams);
}

/* ---- building the script calls --------------------------------------------------------------- */

/* For a done job that is not kept: returns the cheapest operation that removes everything stored
 * for it, and writes the data of that operation. From the most work to the least:
 *
 *     RDS_OP_DELETE_   besides deleting the job, the script     data
 *     COORDINATED      writes a journal entry                   the return value, if needed
 *     WITH_KEY         removes a unique key or rescue record    none
 *     WITH_DETAIL      removes errors, history and id mapping   the job's id
 *     PLAIN            does nothing                             the job's id
 *
 * The last two get the id so that the script need not read the job. */
static int encode_deletion(jobq__buf *out, const jobq_settlement *settlement, uint8_t flags)
{
    if (needs_journal_entry(flags)) {
        if (flags & RDS_JOURNALED && settlement->stored_result.p) {
            jobq__buf_addc(out, '='); /* distinguishes an empty result from none */
            jobq__buf_add(out, settlement->stored_result.p, settlement->stored_result.n);
        }
        return RDS_OP_DELETE_COORDINATED;
    }

    if (flags & (RDS_UNIQUE | RDS_RESCUED))
        return RDS_OP_DELETE_WITH_KEY;

    jobq__buf_add(out, settlement->id.p, settlement->id.n);
    /* An id without the queue's tag may have a route. */
    if (flags & RDS_HAS_METADATA || !jobq__id_has_queue_tag(settlement->id, settlement->queue))
        return RDS_OP_DELETE_WITH_DETAIL;
    return RDS_OP_DELETE_PLAIN;
}

static void add_settlement(rds_store *store, const jobq_settlement *settlement)
{
    const rds_token token = jobq__redis_token_parts(settlement->token);
    jobq__buf *data = jobq__redis_scratch(store);
    int op;

    if (settlement->op == JOBQ_OP_DONE && settlement->keep_ms <= 0)
        op = encode_deletion(data, settlement, token.flags);
    else
        op = write_settle_data(data, settlement, token.flags & RDS_RESCUED);

    jobq__redis_add_entry_id(&store->conn, token.entry);
    jobq__redis_add_int(&store->conn, (int64_t)token.deliveries * RDS_OP_RANGE + op);
    jobq__redis_add_buf(&store->conn, data);
}

static void add_stream(rds_store *store, const jobq_exchange *exchange, rds_settle_batch *batch,
                       size_t index)
{
    const settle_stream *stream = &batch->streams[index];

    jobq__redis_add_int(&store->conn, stream->number);
    jobq__redis_add_entry_id(&store->conn, stream->low);
    jobq__redis_add_entry_id(&store->conn, stream->high);
    jobq__redis_add_int(&store->conn, (int64_t)stream->count);
    jobq__redis_add_int(&store->conn, (int64_t)stream->read_count);
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (batch->stream_of[i] == (int)index) {
            add_settlement(store, batch->compressed ? &batch->compressed[i] : &exchange->settle[i]);
            batch->send_order[batch->sent_count++] = i;
        }
}

/* Adds the failure hooks of the settlements from send_order[start] on, each after its index. */
static void add_failure_hooks(rds_store *store, const jobq_exchange *exchange,
                              const rds_settle_batch *batch, size_t start)
{
    for (size_t i = start; i < batch->sent_count; i++) {
        const jobq_push *hook = exchange->settle[batch->send_order[i]].failure_hook;

        if (!hook)
            continue;
        jobq__redis_add_int(&store->conn, (int64_t)(i - start));
        jobq__redis_add_item(store, hook, /* may_replace */ false);
    }
}

static bool same_queue(const settle_stream *a, const settle_stream *b)
{
    return a->queue_hash == b->queue_hash && jobq__slice_equal(a->queue, b->queue);
}

static bool is_first_stream_of_queue(const rds_settle_batch *batch, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (same_queue(&batch->streams[i], &batch->streams[index]))
            return false;
    return true;
}

/* Pipelines one script for batch->streams[first] and the later streams of the same queue. */
static void add_script(rds_store *store, const jobq_exchange *exchange, rds_settle_batch *batch,
                       size_t first)
{
    /* Ask when maintenance is next due, unless reserve.lua follows and reports that anyway. */
    const bool asks_for_due_time = exchange->queue_count == 0;
    const size_t start = batch->sent_count;
    size_t argc = RDS_SETTLE_FIXED_ARGS, stream_count = 0;

    for (size_t i = first; i < batch->stream_count; i++)
        if (same_queue(&batch->streams[i], &batch->streams[first])) {
            argc += RDS_STREAM_ARGS + RDS_SETTLEMENT_ARGS * batch->streams[i].count +
                    batch->streams[i].failure_hook_count * (1 + RDS_ITEM_ARGS);
            stream_count++;
        }

    batch->script_starts[batch->script_count++] = start;
    jobq__redis_begin_script(store, RDS_SCRIPT_SETTLE, &batch->streams[first].queue, 1, argc);
    jobq__redis_add_consumer(store, exchange->worker);
    jobq__redis_add_string(&store->conn, asks_for_due_time ? "1" : "0");
    jobq__redis_add_int(&store->conn, (int64_t)stream_count);
    for (size_t i = first; i < batch->stream_count; i++)
        if (same_queue(&batch->streams[i], &batch->streams[first]))
            add_stream(store, exchange, batch, i);
    add_failure_hooks(store, exchange, batch, start);
}

/* ---- entry points ---------------------------------------------------------------------------- */

/* Each failure hook needs a route. So does a job that becomes dead and has no tag: if another
 * program wrote it to the stream, it has no route yet. */
int jobq__redis_store_settle_routes(rds_store *store, const jobq_exchange *exchange)
{
    for (size_t i = 0; i < exchange->settle_count && store->cluster; i++) {
        const jobq_settlement *settlement = &exchange->settle[i];

        if (settlement->failure_hook)
            jobq__redis_register(store, settlement->failure_hook->queue,
                                 settlement->failure_hook->id);
        if (settlement->op == JOBQ_OP_DEAD &&
            !jobq__id_has_queue_tag(settlement->id, settlement->queue)) {
            jobq__redis_register(store, settlement->queue, settlement->id);
        }
    }
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}

int jobq__redis_add_settle_scripts(rds_store *store, jobq_exchange *exchange,
                                   rds_settle_batch **batch_out, size_t *scripts_out)
{
    size_t n = exchange->settle_count;
    bool has_errors = false;
    rds_settle_batch *batch = jobq__arena_alloc(&store->arena, sizeof(*batch));

    if (!batch)
        return jobq__error_nomem();

    batch->streams = RDS_NEW_ARRAY(store, settle_stream, n);
    batch->stream_of = RDS_NEW_ARRAY(store, int, n);
    batch->send_order = RDS_NEW_ARRAY(store, size_t, n);
    batch->script_starts = RDS_NEW_ARRAY(store, size_t, n);
    if (!batch->streams || !batch->stream_of || !batch->send_order || !batch->script_starts)
        return jobq__error_nomem();

    for (size_t i = 0; i < n; i++) {
        assign_stream(batch, &exchange->settle[i], i);
        has_errors |= exchange->settle[i].error.p != NULL;
    }
    if (has_errors) {
        const int rc = compress_errors(store, exchange, &batch->compressed);

        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < batch->stream_count; i++)
        if (is_first_stream_of_queue(batch, i))
            add_script(store, exchange, batch, i);
    *batch_out = batch;
    *scripts_out = batch->script_count;
    return 0;
}

/* Returns the error for a failed script. If another queue's script succeeded, the batch is partly
 * settled and the error is JOBQ_EUNKNOWN. */
static int settle_error(rds_store *store, const rds_settle_batch *batch, rds_reply **replies,
                        const rds_reply *error_reply)
{
    int rc = jobq__redis_write_error(store, error_reply);

    for (size_t i = 0; i < batch->script_count; i++)
        if (replies[i]->type == RDS_ARRAY)
            return jobq__redis_unknown_outcome("other queues of the batch were settled");
    return rc;
}

int jobq__redis_read_settle_replies(rds_fetch *fetch, rds_settle_batch *batch, rds_reply **replies)
{
    rds_store *store = fetch->store;
    jobq_exchange *exchange = fetch->exchange;

    for (size_t i = 0; i < batch->script_count; i++)
        if (replies[i]->type != RDS_ARRAY)
            return settle_error(store, batch, replies, replies[i]);
    for (size_t i = 0; i < batch->script_count; i++) {
        rds_iter iter = {replies[i], 0};
        const int64_t now_ms = jobq__redis_next_int(&iter);
        const int64_t due_ms = jobq__redis_next_int(&iter);

        jobq__redis_merge_due_time(fetch, now_ms, due_ms);

        while (jobq__redis_has_next(&iter)) {
            size_t position = batch->script_starts[i] + (size_t)jobq__redis_next_int(&iter);

            if (position >= batch->sent_count)
                return jobq__redis_protocol_error(store);
            exchange->settle[batch->send_order[position]].result = JOBQ_ELEASE;
        }
    }
    return 0;
}
