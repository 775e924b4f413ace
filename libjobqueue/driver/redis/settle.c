/* SPDX-License-Identifier: MIT
 *
 * Groups settlements by stream and applies them with one script call per queue.
 */
#include "driver/redis/exchange.h"

#include <string.h>

#include "util/error.h"

enum { NO_GROUP = -1, REASONS = 256 };
#define MAX_RETENTION_MS ((int64_t)1 << 44)

/* One stream of the batch. */
typedef struct {
    jobq_slice queue;
    uint32_t hash;
    uint8_t priority;
    rds_entry low, high;
    size_t count, hook_count;
} settle_group;

struct rds_settle_batch {
    settle_group *groups;
    size_t group_count;
    int *group_of;  /* group index of each settlement */
    size_t *order;  /* settlements in the order they were sent */
    size_t *starts; /* offset of each script's settlements in `order` */
    size_t scripts, sent;
};

static bool entry_precedes(rds_entry a, rds_entry b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.seq < b.seq);
}

static settle_group *find_group(rds_settle_batch *s, jobq_slice queue, const rds_token *token)
{
    for (size_t i = s->group_count; i-- > 0;)
        if (s->groups[i].hash == token->queue && s->groups[i].priority == token->priority &&
            jobq__slice_equal(s->groups[i].queue, queue))
            return &s->groups[i];
    s->groups[s->group_count] = (settle_group){.queue = queue,
                                               .hash = token->queue,
                                               .priority = token->priority,
                                               .low = token->entry,
                                               .high = token->entry};
    return &s->groups[s->group_count++];
}

/* Assigns a settlement to its group, or rejects a token that is invalid for its queue. */
static void assign_group(rds_settle_batch *s, jobq_settlement *one, size_t i)
{
    rds_token token = jobq__redis_token_parts(one->token);
    settle_group *group;

    one->result = 0;
    s->group_of[i] = NO_GROUP;
    if (token.priority >= RDS_PRIORITIES || token.count == 0 ||
        token.queue != jobq__redis_hash(one->queue)) {
        one->result = JOBQ_ELEASE;
        return;
    }
    group = find_group(s, one->queue, &token);
    if (entry_precedes(token.entry, group->low))
        group->low = token.entry;
    if (entry_precedes(group->high, token.entry))
        group->high = token.entry;
    group->count++;
    group->hook_count += one->failure_hook != NULL;
    s->group_of[i] = (int)(group - s->groups);
}

/* ---- writing --------------------------------------------------------------------------------- */

static void add_i64(jobq__buf *out, int64_t value)
{
    for (int i = 0; i < 8; i++)
        jobq__buf_addc(out, (char)((uint64_t)value >> (8 * i)));
}

static void add_text(jobq__buf *out, jobq_slice text)
{
    uint32_t n = text.p ? (uint32_t)text.n : UINT32_MAX;

    for (int i = 0; i < 4; i++)
        jobq__buf_addc(out, (char)(n >> (8 * i)));
    jobq__buf_add(out, text.p, text.n);
}

static void add_changes(jobq__buf *out, const jobq_settlement *one, int64_t number)
{
    const jobq_counters *c = &one->counters;
    const int64_t values[] = {number,    c->failures,   c->crashes, c->releases,
                              c->stalls, c->exceptions, c->snoozes, c->snoozed_since_ms};

    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
        add_i64(out, values[i]);
    add_text(out, one->error);
    add_text(out, one->history);
}

/* Selects the cheapest operation that removes everything stored for the job. */
static void add_done(jobq__buf *out, const jobq_settlement *one, uint8_t flags)
{
    const bool plain = !(flags & RDS_HAS_METADATA) && jobq__id_has_queue_tag(one->id, one->queue);

    if (flags & (RDS_UNIQUE | RDS_RESCUED)) {
        jobq__buf_addc(out, 'E');
        return;
    }
    jobq__buf_addc(out, plain ? 'D' : 'F');
    jobq__buf_add(out, one->id.p, one->id.n);
}

/* The retention is capped so that it fits into one integer with the reason. 0 means forever. */
static int64_t retention_ms(const jobq_settlement *one)
{
    return one->keep_ms <= 0                 ? 0
           : one->keep_ms < MAX_RETENTION_MS ? one->keep_ms
                                             : MAX_RETENTION_MS;
}

/* Encodes the operation for settle.lua. */
static void write_op(jobq__buf *out, const jobq_settlement *one, uint8_t flags)
{
    const bool has_texts = one->error.p || one->history.p;

    switch (one->op) {
    case JOBQ_OP_DONE:
        if (one->keep_ms > 0) {
            jobq__buf_addc(out, one->keep_tombstone ? 'L' : 'K');
            add_changes(out, one, one->keep_ms);
            add_text(out, one->stored_result);
        } else {
            add_done(out, one, flags);
        }
        break;
    case JOBQ_OP_RETRY:
        jobq__buf_addc(out, 'B');
        add_changes(out, one, one->delay_ms);
        break;
    case JOBQ_OP_REQUEUE:
        jobq__buf_addc(out, flags & RDS_RESCUED ? 'T' : 'G');
        if (has_texts)
            add_changes(out, one, 0);
        break;
    case JOBQ_OP_FREE_KEY:
        jobq__buf_addc(out, 'U');
        break;
    case JOBQ_OP_PROGRESS:
        jobq__buf_addc(out, 'P');
        jobq__buf_add(out, one->stored_result.p, one->stored_result.n);
        break;
    default:
        jobq__buf_addc(out, 'X');
        add_changes(out, one, one->reason + REASONS * retention_ms(one));
        if (one->stored_result.p)
            add_text(out, one->stored_result);
    }
}

static void add_entry(rds_store *store, rds_entry entry)
{
    char text[48];
    size_t at = sizeof(text);

    for (int part = 0; part < 2; part++) {
        uint64_t n = part == 0 ? entry.seq : entry.ms;

        do {
            text[--at] = (char)('0' + n % 10);
            n /= 10;
        } while (n);
        if (part == 0)
            text[--at] = '-';
    }
    jobq__redis_add_arg(&store->link, text + at, sizeof(text) - at);
}

static void add_settlement(rds_store *store, const jobq_settlement *one)
{
    rds_token token = jobq__redis_token_parts(one->token);

    add_entry(store, token.entry);
    jobq__redis_add_int(&store->link, token.count);
    jobq__buf_reset(&store->scratch);
    write_op(&store->scratch, one, token.flags);
    jobq__redis_add_arg(&store->link, store->scratch.p, store->scratch.n);
    if (store->scratch.failed)
        store->link.out.failed = true;
}

static void add_group(rds_store *store, const jobq_exchange *x, rds_settle_batch *s, size_t group)
{
    const settle_group *g = &s->groups[group];
    char priority = (char)('0' + g->priority);

    jobq__redis_add_arg(&store->link, &priority, 1);
    add_entry(store, g->low);
    add_entry(store, g->high);
    jobq__redis_add_int(&store->link, (int64_t)g->count);
    for (size_t i = 0; i < x->settle_count; i++)
        if (s->group_of[i] == (int)group) {
            add_settlement(store, &x->settle[i]);
            s->order[s->sent++] = i;
        }
}

/* Adds the failure-hook jobs of this script's settlements. */
static void add_failure_hooks(rds_store *store, const jobq_exchange *x, const rds_settle_batch *s,
                              size_t start)
{
    for (size_t i = start; i < s->sent; i++) {
        const jobq_push *follow = x->settle[s->order[i]].failure_hook;

        if (!follow)
            continue;
        jobq__redis_add_int(&store->link, (int64_t)(i - start));
        jobq__redis_add_item(store, follow);
    }
}

static bool same_queue(const settle_group *a, const settle_group *b)
{
    return a->hash == b->hash && jobq__slice_equal(a->queue, b->queue);
}

/* Pipelines the script for this group's queue, unless an earlier group has done so. */
static void add_script(rds_store *store, const jobq_exchange *x, rds_settle_batch *s, size_t first)
{
    size_t argc = 3, groups = 0;

    for (size_t i = 0; i < first; i++)
        if (same_queue(&s->groups[i], &s->groups[first]))
            return;
    for (size_t i = first; i < s->group_count; i++)
        if (same_queue(&s->groups[i], &s->groups[first])) {
            argc += 4 + 3 * s->groups[i].count + s->groups[i].hook_count * (1 + RDS_ITEM_ARGS);
            groups++;
        }
    s->starts[s->scripts++] = s->sent;
    jobq__redis_begin_script(store, RDS_SCRIPT_SETTLE, &s->groups[first].queue, 1, argc);
    jobq__buf_reset(&store->scratch);
    jobq__buf_addc(&store->scratch, 'w');
    jobq__buf_add(&store->scratch, x->worker.p, x->worker.n);
    jobq__redis_add_arg(&store->link, store->scratch.p, store->scratch.n);
    /* Request the next due time only if reserve.lua will not report it. */
    jobq__redis_add_string(&store->link, x->queue_count ? "0" : "1");
    jobq__redis_add_int(&store->link, (int64_t)groups);
    for (size_t i = first; i < s->group_count; i++)
        if (same_queue(&s->groups[i], &s->groups[first]))
            add_group(store, x, s, i);
    add_failure_hooks(store, x, s, s->starts[s->scripts - 1]);
}

/* On a Cluster, failure hooks need a route before they are stored. So do dead jobs that another
 * program wrote to the stream. */
int jobq__redis_settle_register(rds_store *store, const jobq_exchange *x)
{
    for (size_t i = 0; i < x->settle_count && store->cluster; i++) {
        const jobq_settlement *one = &x->settle[i];

        if (one->failure_hook) {
            jobq__redis_begin_register(store, 1);
            jobq__redis_add_registration(store, one->failure_hook->queue, one->failure_hook->id);
        }
        if (one->op == JOBQ_OP_DEAD && !jobq__id_has_queue_tag(one->id, one->queue)) {
            jobq__redis_begin_register(store, 1);
            jobq__redis_add_registration(store, one->queue, one->id);
        }
    }
    return jobq__redis_flush(store, NULL, RDS_READS);
}

int jobq__redis_settle_begin(rds_store *store, jobq_exchange *x, rds_settle_batch **batch_out,
                             size_t *scripts_out)
{
    size_t n = x->settle_count;
    rds_settle_batch *s = jobq__arena_alloc(&store->arena, sizeof(*s));

    if (!s)
        return jobq__error_nomem();
    s->groups = jobq__arena_alloc(&store->arena, n * sizeof(*s->groups));
    s->group_of = jobq__arena_alloc(&store->arena, n * sizeof(*s->group_of));
    s->order = jobq__arena_alloc(&store->arena, n * sizeof(*s->order));
    s->starts = jobq__arena_alloc(&store->arena, n * sizeof(*s->starts));
    if (n && (!s->groups || !s->group_of || !s->order || !s->starts))
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        assign_group(s, &x->settle[i], i);
    for (size_t i = 0; i < s->group_count; i++)
        add_script(store, x, s, i);
    *batch_out = s;
    *scripts_out = s->scripts;
    return 0;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* If another queue's script succeeded, the batch is partly settled and the error is
 * JOBQ_EUNKNOWN. */
static int settle_error(rds_store *store, const rds_settle_batch *s, rds_value **values,
                        const rds_value *error_reply)
{
    struct jobq_error cause;
    int rc = jobq__redis_reply_error(store, error_reply);

    for (size_t i = 0; i < s->scripts; i++)
        if (values[i]->type == RDS_LIST) {
            jobq__error_save(&cause);
            return jobq__error_set_driver(JOBQ_EUNKNOWN, 0, "redis", cause.native,
                                          "%s (other queues of the batch were settled)",
                                          cause.message);
        }
    return rc;
}

int jobq__redis_read_settle_replies(rds_reservation *r, rds_settle_batch *s, rds_value **values)
{
    rds_store *store = r->store;
    jobq_exchange *x = r->x;

    for (size_t i = 0; i < s->scripts; i++)
        if (values[i]->type != RDS_LIST)
            return settle_error(store, s, values, values[i]);
    for (size_t i = 0; i < s->scripts; i++) {
        rds_walk walk = {values[i], 0};
        int64_t now_ms = jobq__redis_next_int(&walk);

        jobq__redis_record_due(r, now_ms, jobq__redis_next_int(&walk));

        while (jobq__redis_has_next(&walk)) {
            size_t position = s->starts[i] + (size_t)jobq__redis_next_int(&walk);

            if (position >= s->sent)
                return jobq__redis_protocol_error(store);
            x->settle[s->order[position]].result = JOBQ_ELEASE;
        }
    }
    return 0;
}
