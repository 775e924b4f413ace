/* SPDX-License-Identifier: MIT
 *
 * Converts reserved stream entries to job records, and requeues any surplus.
 */
#include "driver/redis/exchange.h"

#include <stdio.h>
#include <string.h>

#include "util/error.h"

bool jobq__redis_is_full(const rds_reservation *r)
{
    const jobq_exchange *x = r->x;

    return r->count >= x->want || (r->count > 0 && x->want_bytes > 0 && r->bytes >= x->want_bytes);
}

/* COUNT cannot limit bytes, so it is estimated from the size of recent jobs. */
size_t jobq__redis_native_count(const rds_reservation *r)
{
    size_t mean = (size_t)r->store->current.body_bytes;
    size_t fit = r->x->want_bytes ? r->x->want_bytes / (mean ? mean : 1) + 1 : r->x->want;

    return fit < r->x->want ? fit : r->x->want;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Adds an entry to the batch, or to the surplus if the batch is full or there is no lease. */
static int accept_entry(rds_reservation *r, size_t queue, const rds_stored *stored)
{
    jobq_exchange *x = r->x;
    rds_token token = {.count = (uint32_t)stored->count,
                       .queue = jobq__redis_hash(x->queues[queue]),
                       .priority = stored->priority};
    jobq_record *record;
    int rc;

    if (!jobq__redis_parse_entry_id(stored->entry, &token.entry))
        return jobq__redis_protocol_error(r->store);
    if (jobq__redis_is_full(r) || !r->has_lease) {
        r->excess[r->excess_count++] = token;
        return 0;
    }
    record = jobq_batch_add(x->out);
    if (!record)
        return jobq__error_nomem();
    rc = jobq__redis_read_job(stored, false, x->out, record, &token.flags);
    if (rc < 0)
        return rc;
    record->queue = jobq_batch_copy(x->out, x->queues[queue].p, x->queues[queue].n);
    record->token = jobq__redis_token(&token);
    record->state = RDS_RESERVED;
    r->count++;
    r->bytes += record->body.n;
    r->rescued_count += record->was_rescued;
    r->last_queue = queue;
    r->last_priority = stored->priority;
    return record->queue.p ? 0 : jobq__error_nomem();
}

void jobq__redis_record_due(rds_reservation *r, int64_t now_ms, int64_t due_ms)
{
    if (r->now_ms == 0)
        r->now_ms = now_ms;
    if (due_ms <= 0)
        return;
    due_ms += r->now_ms - now_ms; /* the nodes of a Cluster have different clocks */
    if (r->due_ms == 0 || due_ms < r->due_ms)
        r->due_ms = due_ms;
}

int jobq__redis_read_reserved(rds_reservation *r, const rds_value *value)
{
    rds_walk walk = {value, 0};
    int64_t flags, now_ms;
    int rc = 0;

    if (value->type != RDS_LIST)
        return jobq__redis_reply_error(r->store, value);
    now_ms = jobq__redis_next_int(&walk);
    jobq__redis_record_due(r, now_ms, jobq__redis_next_int(&walk));
    flags = jobq__redis_next_int(&walk);
    r->has_lease = true; /* the script creates the lease for the jobs that it reserves */
    r->exhausted = r->exhausted && flags & 2;
    for (size_t i = 0; i < r->span; i++)
        r->used[r->from + i] = jobq__redis_next_string(&walk);
    while (jobq__redis_has_next(&walk) && rc == 0) {
        rds_stored stored = {0};
        size_t queue = (size_t)jobq__redis_next_int(&walk);

        stored.priority = (uint8_t)jobq__redis_next_int(&walk);
        stored.entry = jobq__redis_next_string(&walk);
        stored.count = jobq__redis_next_int(&walk);
        stored.j = jobq__redis_next_string(&walk);
        stored.s = jobq__redis_next_string(&walk);
        stored.mark = jobq__redis_next_string(&walk);
        stored.cancel_request = (uint8_t)jobq__redis_next_int(&walk);
        rc = queue < r->span ? accept_entry(r, r->from + queue, &stored)
                             : jobq__redis_protocol_error(r->store);
    }
    r->has_lease = flags & 1;
    r->script_only = r->script_only || flags & 8;
    r->lease_started = r->lease_started || flags & 4;
    return rc;
}

/* Extracts the fields j (job) and m (metadata). Without j, the first unknown field is used in its place. */
static void read_fields(const rds_value *fields, rds_stored *stored)
{
    static const char name[] = "jm";

    for (size_t i = 0; i + 1 < fields->count; i += 2) {
        const rds_value *key = fields->item[i], *value = fields->item[i + 1];
        const char *which = key->n == 1 ? strchr(name, key->p[0]) : NULL;

        if (which && *which)
            *(*which == 'j' ? &stored->j : &stored->s) = jobq__slice(value->p, value->n);
        else if (!stored->j.p)
            stored->j = jobq__slice(value->p, value->n);
    }
    if (!stored->j.p)
        stored->j = jobq__slice("", 0);
}

static int read_entry(rds_reservation *r, const rds_value *entry)
{
    rds_stored stored = {.priority = r->store->current.priority, .count = 1};

    if (entry->count != 2)
        return jobq__redis_protocol_error(r->store);
    stored.entry = jobq__slice(entry->item[0]->p, entry->item[0]->n);
    read_fields(entry->item[1], &stored);
    return accept_entry(r, r->store->current.queue, &stored);
}

/* [[stream, [[id, [field, value, ...]], ...]]], or nil. The stream may have been removed. */
int jobq__redis_read_native(rds_reservation *r, const rds_value *value)
{
    const rds_value *entries;
    int rc = 0;

    if (value->type == RDS_NIL ||
        (value->type == RDS_ERROR && strncmp(value->p, "NOGROUP", 7) == 0))
        return 0;
    if (value->type == RDS_ERROR)
        return jobq__redis_reply_error(r->store, value);
    if (value->count != 1 || value->item[0]->count != 2)
        return jobq__redis_protocol_error(r->store);
    entries = value->item[0]->item[1];
    r->excess =
        jobq__arena_alloc(&r->store->arena, (entries->count + r->x->want) * sizeof(rds_token));
    if (!r->excess)
        return jobq__error_nomem();
    if (entries->count >= jobq__redis_native_count(r))
        r->exhausted = false;
    for (size_t i = 0; i < entries->count && rc == 0; i++)
        rc = read_entry(r, entries->item[i]);
    return rc;
}

/* ---- requeuing the surplus ------------------------------------------------------------------- */

/* Also restores the delivery count, which is safe because the token was never exposed. */
static void add_requeue(rds_store *store, jobq_slice queue, const rds_token *t)
{
    rds_link *link = &store->link;
    char entry[48];

    jobq__redis_begin_command(link, 9);
    jobq__redis_add_string(link, "XCLAIM");
    jobq__buf_reset(&store->scratch);
    jobq__redis_add_base(store, &store->scratch, queue);
    jobq__buf_addf(&store->scratch, ":p%d", t->priority);
    jobq__redis_add_arg(link, store->scratch.p, store->scratch.n);
    jobq__redis_add_string(link, "workers");
    jobq__redis_add_string(link, t->flags & RDS_RESCUED ? "rescued" : "requeued");
    jobq__redis_add_string(link, "0");
    snprintf(entry, sizeof(entry), "%llu-%llu", (unsigned long long)t->entry.ms,
             (unsigned long long)t->entry.seq);
    jobq__redis_add_string(link, entry);
    jobq__redis_add_string(link, "RETRYCOUNT");
    jobq__redis_add_int(link, t->count - 1);
    jobq__redis_add_string(link, "JUSTID");
}

static void send_requeues(rds_store *store, size_t n)
{
    rds_value **values = jobq__arena_alloc(&store->arena, n * sizeof(rds_value *));
    struct jobq_error cause;

    jobq__error_save(&cause);
    if (values)
        jobq__redis_round_trip(store, values, n, RDS_READS);
    else
        jobq__redis_disconnect(store);
    jobq__error_restore(&cause);
}

void jobq__redis_requeue_excess(rds_reservation *r)
{
    if (r->excess_count == 0)
        return;
    for (size_t i = 0; i < r->excess_count; i++)
        add_requeue(r->store, r->x->queues[r->store->current.queue], &r->excess[i]);
    send_requeues(r->store, r->excess_count);
    r->excess_count = 0;
}

void jobq__redis_requeue_all(rds_reservation *r)
{
    jobq_batch *out = r->x->out;
    size_t n = 0;

    if (!out)
        return;
    for (jobq_record *record = r->last ? r->last->next : out->first; record;
         record = record->next) {
        rds_token token = jobq__redis_token_parts(record->token);

        if (token.count && jobq__redis_is_connected(r->store)) {
            add_requeue(r->store, record->queue, &token);
            n++;
        }
    }
    if (n)
        send_requeues(r->store, n);
    out->first = r->first;
    out->last = r->last;
    out->count = r->count_before;
    if (out->last)
        out->last->next = NULL;
}
