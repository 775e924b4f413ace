/* SPDX-License-Identifier: MIT
 *
 * Encodes the settlements of an exchange, and reads their results. Most jobs succeed and only have
 * to be deleted, so they use a short format. If jobs 7 and 9 with the nonce 55 are done, and 8 and
 * 10 must be retried, the arrays are:
 *
 *     short   seqs      [7, 9]
 *             nonces    [55, 55]
 *             results   NULL, or what the two handlers have returned
 *     full    numbers   [8, 55, RETRY, ..., 10, 55, RETRY, ...]   PG_FIELD_COUNT for each job
 *             errors    [that of 8, that of 10]                   and five more such arrays
 *     hooks   numbers   NULL
 *             strings   NULL
 */
#include <stddef.h>
#include <stdlib.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"

typedef struct {
    const jobq_settlement *items;
    size_t count, short_count;
} settlement_list;

typedef struct {
    int64_t seq, nonce;
    bool matched;
} accepted_token;

/* ---- series ---------------------------------------------------------------------------------- */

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

/* ---- encoding -------------------------------------------------------------------------------- */

static bool only_deletes(const jobq_settlement *settlement)
{
    return settlement->op == JOBQ_OP_DONE && settlement->keep_ms <= 0 && !settlement->failure_hook;
}

static bool has_deletion_of(const jobq_settlement *items, size_t count, int64_t seq)
{
    for (size_t i = 0; i < count; i++)
        if (only_deletes(&items[i]) && jobq__sql_token_seq(items[i].token) == seq)
            return true;
    return false;
}

/* Returns how many settlements use the short format. The server applies those first, which would
 * reorder two settlements of one job, such as its progress and then its completion. A batch with
 * such a pair therefore uses only the full format, and the result is 0. */
static size_t count_short(const jobq_settlement *items, size_t count)
{
    size_t short_count = 0;

    for (size_t i = 0; i < count; i++)
        short_count += only_deletes(&items[i]);
    if (short_count == 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        if (!only_deletes(&items[i]) &&
            has_deletion_of(items, count, jobq__sql_token_seq(items[i].token)))
            return 0;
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
        [PG_FIELD_DUE_SINCE] = counters->due_since_ms,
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
    int64_t position = 0; /* among the full settlements, counting from 1 */

    for (size_t i = 0; i < list->count; i++)
        hook_count += list->items[i].failure_hook != NULL;
    add_array_or_null(args, PG_INT8, hook_count * PG_HOOK_NUMBER_COUNT);
    for (size_t i = 0; i < list->count; i++) {
        if (!is_short(list, i))
            position++;
        if (list->items[i].failure_hook)
            jobq__pgsql_append_hook_numbers(args, position, list->items[i].failure_hook);
    }
    add_array_or_null(args, PG_BYTEA, hook_count * PG_HOOK_STRING_COUNT);
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].failure_hook)
            jobq__pgsql_append_hook_strings(args, list->items[i].failure_hook);
}

void jobq__pgsql_add_settlements(pgsql_params *args, const jobq_exchange *exchange)
{
    const settlement_list list = {exchange->settle, exchange->settle_count,
                                  count_short(exchange->settle, exchange->settle_count)};

    /* The short format. */
    add_short_token_parts(args, &list, jobq__sql_token_seq);
    add_short_token_parts(args, &list, jobq__sql_token_nonce);
    add_short_results(args, &list);

    /* The full format: one flat array with all integer fields, then an array per string field. */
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

/* ---- results --------------------------------------------------------------------------------- */

/* The server returns the tokens of the accepted settlements, in no particular order. */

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

/* The unread part of `summary` lists the accepted tokens: all their seqs, and then all their
 * nonces. */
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
