/* SPDX-License-Identifier: MIT
 *
 * Encodes settlements, the outcomes that a worker reports for its jobs, as parameters of the stored
 * function exchange(), and decodes which of them were accepted (sql/functions/settle.sql).
 *
 * A settlement names its reservation by a token, which consists of the job's primary key (seq) and
 * a random number that the jobs of one fetch share (nonce). There are two formats:
 * - The short format is for the common case, a completion that only deletes its job. It has just
 *   the token and the handler's result, which the job's chain or batch may need.
 * - The full format has all fields. It can include a failure-hook job, the internal job that runs
 *   the application's `failed` callback for a dead job.
 *
 * Consecutive similar settlements in the full format form a series, for example 50 jobs of one
 * fetch that all failed for the first time. The server applies a series with as few statements as a
 * single settlement.
 */
#include <stddef.h>
#include <stdlib.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"

/* ---- failure-hook jobs ----------------------------------------------------------------------- */

/* Appends the integers of a failure-hook job in the order of PG_HOOK_*. `position` says which
 * full-format settlement or cancelled job it belongs to, counting from 1. */
static void append_hook_numbers(pgsql_params *args, int64_t position, const jobq_push *hook)
{
    jobq__pgsql_append_int(args, position);
    jobq__pgsql_append_int(args, hook->version);
    jobq__pgsql_append_int(args, jobq__sql_rank(hook->priority));
    jobq__pgsql_append_int(args, jobq__pgsql_encode_due(hook));
}

static void append_hook_strings(pgsql_params *args, const jobq_push *hook)
{
    const jobq_slice strings[PG_HOOK_STRING_COUNT] = {
        [PG_HOOK_ID] = hook->id,      [PG_HOOK_QUEUE] = hook->queue,   [PG_HOOK_NAME] = hook->name,
        [PG_HOOK_KEY] = hook->unique, [PG_HOOK_HEADER] = hook->header, [PG_HOOK_BODY] = hook->body,
    };

    for (size_t i = 0; i < PG_HOOK_STRING_COUNT; i++)
        jobq__pgsql_append_slice(args, strings[i]);
}

/* Adds the failure-hook jobs of cancelled jobs, for control.c. */
void jobq__pgsql_add_failure_hooks(pgsql_params *args, const jobq_cancel_params *jobs, size_t count)
{
    size_t hooks = 0;

    for (size_t i = 0; i < count; i++)
        hooks += jobs[i].failure_hook != NULL;
    jobq__pgsql_add_array(args, PG_INT8, hooks * PG_HOOK_NUMBER_COUNT);
    for (size_t i = 0; i < count; i++)
        if (jobs[i].failure_hook)
            append_hook_numbers(args, (int64_t)i + 1, jobs[i].failure_hook);
    jobq__pgsql_add_array(args, PG_BYTEA, hooks * PG_HOOK_STRING_COUNT);
    for (size_t i = 0; i < count; i++)
        if (jobs[i].failure_hook)
            append_hook_strings(args, jobs[i].failure_hook);
}

/* ---- encoding settlements -------------------------------------------------------------------- */

typedef struct {
    const jobq_settlement *items;
    size_t count, short_count;
} settlement_list;

static bool only_deletes(const jobq_settlement *settlement)
{
    return settlement->op == JOBQ_OP_DONE && settlement->keep_ms <= 0 && !settlement->failure_hook;
}

/* Returns how many settlements use the short format. If a job would appear in both formats, the
 * order of its settlements matters, so the whole batch uses the full format. */
static size_t count_short(const jobq_settlement *items, size_t count)
{
    size_t short_count = 0;

    for (size_t i = 0; i < count; i++)
        short_count += only_deletes(&items[i]);
    for (size_t i = 0; i < count && short_count > 0; i++) {
        if (only_deletes(&items[i]))
            continue;
        for (size_t k = 0; k < count; k++)
            if (only_deletes(&items[k]) &&
                jobq__sql_token_seq(items[i].token) == jobq__sql_token_seq(items[k].token))
                return 0;
    }
    return short_count;
}

static bool is_short(const settlement_list *list, size_t index)
{
    return list->short_count > 0 && only_deletes(&list->items[index]);
}

static void add_array_or_null(pgsql_params *args, Oid element_type, size_t count)
{
    if (count > 0)
        jobq__pgsql_add_array(args, element_type, count);
    else
        jobq__pgsql_add_null(args, element_type == PG_BYTEA ? PG_BYTEA_ARRAY : PG_INT8_ARRAY);
}

static void add_short_token_parts(pgsql_params *args, const settlement_list *list,
                                  int64_t (*token_part)(jobq_lease_token token))
{
    add_array_or_null(args, PG_INT8, list->short_count);
    for (size_t i = 0; i < list->count; i++)
        if (is_short(list, i))
            jobq__pgsql_append_int(args, token_part(list->items[i].token));
}

static void add_short_results(pgsql_params *args, const settlement_list *list)
{
    bool any = false;

    for (size_t i = 0; i < list->count; i++)
        any |= is_short(list, i) && list->items[i].stored_result.p;
    add_array_or_null(args, PG_BYTEA, any ? list->short_count : 0);
    for (size_t i = 0; any && i < list->count; i++)
        if (is_short(list, i))
            jobq__pgsql_append_slice(args, list->items[i].stored_result);
}

/* Returns false for the settlements that the server applies one at a time: those that leave the job
 * reserved, such as progress, and a retry that replaces the payload. */
static bool may_share_series(const jobq_settlement *settlement)
{
    const int op = settlement->op;

    return op == JOBQ_OP_DONE || (op == JOBQ_OP_RETRY && !settlement->body.p) ||
           op == JOBQ_OP_DEAD || op == JOBQ_OP_REQUEUE || op == JOBQ_OP_BLOCK;
}

static bool have_same_options(const jobq_settlement *a, const jobq_settlement *b)
{
    return a->reason == b->reason && a->keep_ms == b->keep_ms &&
           a->keep_tombstone == b->keep_tombstone && a->awaits == b->awaits &&
           jobq__sql_has_details(a) == jobq__sql_has_details(b);
}

/* Settlements of a series may differ only in their job, delay, error, history entry, result and
 * failure-hook job. The server takes all other fields from the last one. */
static bool are_same_series(const jobq_settlement *a, const jobq_settlement *b)
{
    const bool has_counters = a->op == JOBQ_OP_RETRY || a->op == JOBQ_OP_DEAD;

    if (a->op != b->op || !may_share_series(a) || !may_share_series(b))
        return false;
    /* The jobs must have been reserved together, from one queue. */
    if (jobq__sql_token_nonce(a->token) != jobq__sql_token_nonce(b->token) ||
        !jobq__slice_equal(a->queue, b->queue))
        return false;
    if (a->op == JOBQ_OP_BLOCK && !jobq__slice_equal(a->group, b->group))
        return false;
    if (has_counters && !jobq__sql_same_counters(&a->counters, &b->counters))
        return false;
    return have_same_options(a, b);
}

static bool ends_series(const settlement_list *list, size_t index)
{
    size_t next = index + 1;

    while (next < list->count && is_short(list, next))
        next++;
    return next == list->count || !are_same_series(&list->items[index], &list->items[next]);
}

static void append_numbers(pgsql_params *args, const jobq_settlement *settlement, bool is_last)
{
    const jobq_counters *counters = &settlement->counters;
    const int64_t numbers[PG_FIELD_COUNT] = {
        [PG_FIELD_SEQ] = jobq__sql_token_seq(settlement->token),
        [PG_FIELD_NONCE] = jobq__sql_token_nonce(settlement->token),
        [PG_FIELD_OP] = settlement->op,
        [PG_FIELD_REASON] = settlement->reason,
        [PG_FIELD_DELAY] = settlement->delay_ms,
        [PG_FIELD_KEEP] = settlement->keep_ms,
        [PG_FIELD_FAILURES] = counters->failures,
        [PG_FIELD_CRASHES] = counters->crashes,
        [PG_FIELD_RELEASES] = counters->releases,
        [PG_FIELD_STALLS] = counters->stalls,
        [PG_FIELD_SNOOZES] = counters->snoozes,
        [PG_FIELD_SNOOZED_SINCE] = counters->snoozed_since_ms,
        [PG_FIELD_DROP_BODY] = settlement->keep_tombstone,
        [PG_FIELD_SUSPENSIONS] = counters->suspensions,
        [PG_FIELD_AWAITS] = settlement->awaits,
        [PG_FIELD_SNOOZED_FOR] = counters->snoozed_for_ms,
        [PG_FIELD_RANK] = jobq__sql_rank(settlement->priority),
        [PG_FIELD_ENDS_SERIES] = is_last,
    };

    for (size_t i = 0; i < PG_FIELD_COUNT; i++)
        jobq__pgsql_append_int(args, numbers[i]);
}

/* Adds one field of each full settlement. `offset` is that of a jobq_slice in jobq_settlement. */
static void add_slice_field(pgsql_params *args, const settlement_list *list, size_t offset)
{
    add_array_or_null(args, PG_BYTEA, list->count - list->short_count);
    for (size_t i = 0; i < list->count; i++)
        if (!is_short(list, i))
            jobq__pgsql_append_slice(args,
                                     *(const jobq_slice *)((const char *)&list->items[i] + offset));
}

static void add_settlement_hooks(pgsql_params *args, const settlement_list *list)
{
    size_t hook_count = 0;
    int64_t position = 0;

    for (size_t i = 0; i < list->count; i++)
        hook_count += list->items[i].failure_hook != NULL;
    add_array_or_null(args, PG_INT8, hook_count * PG_HOOK_NUMBER_COUNT);
    for (size_t i = 0; i < list->count; i++) {
        position += !is_short(list, i);
        if (list->items[i].failure_hook)
            append_hook_numbers(args, position, list->items[i].failure_hook);
    }
    add_array_or_null(args, PG_BYTEA, hook_count * PG_HOOK_STRING_COUNT);
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].failure_hook)
            append_hook_strings(args, list->items[i].failure_hook);
}

void jobq__pgsql_add_settlements(pgsql_params *args, const jobq_exchange *exchange)
{
    const settlement_list list = {exchange->settle, exchange->settle_count,
                                  count_short(exchange->settle, exchange->settle_count)};

    add_short_token_parts(args, &list, jobq__sql_token_seq);
    add_short_token_parts(args, &list, jobq__sql_token_nonce);
    add_short_results(args, &list);
    add_array_or_null(args, PG_INT8, (list.count - list.short_count) * PG_FIELD_COUNT);
    for (size_t i = 0; i < list.count; i++)
        if (!is_short(&list, i))
            append_numbers(args, &list.items[i], ends_series(&list, i));
    add_slice_field(args, &list, offsetof(jobq_settlement, error));
    add_slice_field(args, &list, offsetof(jobq_settlement, history));
    add_slice_field(args, &list, offsetof(jobq_settlement, stored_result));
    add_slice_field(args, &list, offsetof(jobq_settlement, group));
    add_slice_field(args, &list, offsetof(jobq_settlement, header));
    add_slice_field(args, &list, offsetof(jobq_settlement, body));
    add_settlement_hooks(args, &list);
}

/* ---- decoding results ------------------------------------------------------------------------ */

typedef struct {
    int64_t seq, nonce;
    bool matched;
} accepted_token;

static int compare_seq(const void *a, const void *b)
{
    const accepted_token *left = a, *right = b;

    return left->seq < right->seq ? -1 : left->seq > right->seq;
}

/* Returns whether `accepted`, which is sorted by seq, has an unmatched copy of the token, and marks
 * that copy as matched. A job can have several settlements, for example progress and then its
 * completion, and each needs its own copy. */
static bool consume_token(jobq_lease_token token, accepted_token *accepted, size_t count)
{
    const accepted_token key = {.seq = jobq__sql_token_seq(token)};
    accepted_token *found = bsearch(&key, accepted, count, sizeof(*accepted), compare_seq);

    if (!found)
        return false;
    /* bsearch may return any of the job's tokens, so go back to the first. */
    while (found > accepted && found[-1].seq == key.seq)
        found--;
    for (; found < accepted + count && found->seq == key.seq; found++)
        if (!found->matched && found->nonce == jobq__sql_token_nonce(token)) {
            found->matched = true;
            return true;
        }
    return false;
}

/* Sets each settlement's result to 0, or to JOBQ_ELEASE if the worker no longer had the job. The
 * unread part of `summary` lists the accepted tokens: all their seqs, and then all their nonces. */
int jobq__pgsql_read_settled(pgsql_array *summary, jobq_exchange *exchange)
{
    const size_t count = summary->count / 2;
    accepted_token *accepted = jobq__alloc(count ? count * sizeof(*accepted) : 1);

    if (!accepted)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        accepted[i] = (accepted_token){.seq = jobq__pgsql_array_int(summary)};
    for (size_t i = 0; i < count; i++)
        accepted[i].nonce = jobq__pgsql_array_int(summary);
    qsort(accepted, count, sizeof(*accepted), compare_seq);
    for (size_t i = 0; i < exchange->settle_count; i++)
        exchange->settle[i].result =
            consume_token(exchange->settle[i].token, accepted, count) ? 0 : JOBQ_ELEASE;
    jobq__free(accepted);
    return 0;
}
