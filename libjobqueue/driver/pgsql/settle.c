/* SPDX-License-Identifier: MIT
 *
 * Encodes settlements and decodes their results. Plain completions are sent as two compact arrays.
 * All other settlements include their counters, details and failure-hook jobs.
 */
#include <stdlib.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/error.h"

enum { OTHER_NUMBERS = 14 };

/* ---- encoding settlements -------------------------------------------------------------------- */

static int64_t nonce_of(const jobq_lease_token *token)
{
    return (int64_t)token->word[2];
}

/* A plain completion only deletes the job. */
static bool is_plain(const jobq_settlement *s)
{
    return s->op == JOBQ_OP_DONE && s->keep_ms <= 0 && !s->failure_hook;
}

/* Returns whether a job has both a plain and another settlement. Their order then matters, so the
 * whole batch is sent in the full format. */
static bool is_mixed(const jobq_settlement *s, size_t n)
{
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < n && !is_plain(&s[i]); k++)
            if (is_plain(&s[k]) && s[i].token.word[0] == s[k].token.word[0])
                return true;
    return false;
}

static void put_plain(pgsql_params *p, const jobq_settlement *s, size_t n, size_t plain,
                      bool nonces)
{
    if (plain == 0) {
        jobq__pgsql_null(p, PG_INT8_ARRAY);
        return;
    }
    jobq__pgsql_array(p, PG_INT8, plain);
    for (size_t i = 0; i < n; i++)
        if (is_plain(&s[i]))
            jobq__pgsql_put_int8(p, nonces ? nonce_of(&s[i].token) : (int64_t)s[i].token.word[0]);
    jobq__pgsql_end(p);
}

static void put_other(pgsql_params *p, const jobq_settlement *s)
{
    const jobq_counters *c = &s->counters;
    const int64_t numbers[] = {(int64_t)s->token.word[0],
                               nonce_of(&s->token),
                               s->op,
                               s->reason,
                               s->delay_ms,
                               s->keep_ms,
                               c->failures,
                               c->crashes,
                               c->releases,
                               c->stalls,
                               c->exceptions,
                               c->snoozes,
                               c->snoozed_since_ms,
                               s->keep_tombstone};

    _Static_assert(sizeof(numbers) / sizeof(numbers[0]) == OTHER_NUMBERS, "as the function reads");
    for (size_t i = 0; i < OTHER_NUMBERS; i++)
        jobq__pgsql_put_int8(p, numbers[i]);
}

static void put_details(pgsql_params *p, const jobq_settlement *s, size_t n, size_t others,
                        bool history)
{
    jobq__pgsql_array(p, PG_BYTEA, others);
    for (size_t i = 0; i < n; i++)
        if (others == n || !is_plain(&s[i]))
            jobq__pgsql_put_slice(p, history ? s[i].history : s[i].error);
    jobq__pgsql_end(p);
}

static void put_others(pgsql_params *p, const jobq_settlement *s, size_t n, size_t others)
{
    if (others == 0) {
        jobq__pgsql_null(p, PG_INT8_ARRAY);
        jobq__pgsql_null(p, PG_BYTEA_ARRAY);
        jobq__pgsql_null(p, PG_BYTEA_ARRAY);
        return;
    }
    jobq__pgsql_array(p, PG_INT8, others * OTHER_NUMBERS);
    for (size_t i = 0; i < n; i++)
        if (others == n || !is_plain(&s[i]))
            put_other(p, &s[i]);
    jobq__pgsql_end(p);
    put_details(p, s, n, others, false);
    put_details(p, s, n, others, true);
}

static size_t count_plain(const jobq_settlement *s, size_t n)
{
    size_t plain = 0;

    for (size_t i = 0; i < n; i++)
        plain += is_plain(&s[i]);
    return plain < n && is_mixed(s, n) ? 0 : plain;
}

void jobq__pgsql_put_settlements(pgsql_params *p, const jobq_settlement *s, size_t n)
{
    size_t plain = count_plain(s, n);

    put_plain(p, s, n, plain, false);
    put_plain(p, s, n, plain, true);
    put_others(p, s, n, n - plain);
}

/* The array is parallel to those of put_others. */
void jobq__pgsql_put_results(pgsql_params *p, const jobq_settlement *s, size_t n)
{
    const size_t others = n - count_plain(s, n);
    bool any = false;

    for (size_t i = 0; i < n; i++)
        any |= s[i].stored_result.p != NULL;
    if (!any) {
        jobq__pgsql_null(p, PG_BYTEA_ARRAY);
        return;
    }
    jobq__pgsql_array(p, PG_BYTEA, others);
    for (size_t i = 0; i < n; i++)
        if (others == n || !is_plain(&s[i]))
            jobq__pgsql_put_slice(p, s[i].stored_result);
    jobq__pgsql_end(p);
}

/* ---- failure-hook jobs ----------------------------------------------------------------------- */

static void put_hook_numbers(pgsql_params *p, int64_t at, const jobq_push *hook)
{
    jobq__pgsql_put_int8(p, at);
    jobq__pgsql_put_int8(p, hook->version);
    jobq__pgsql_put_int8(p, JOBQ__TOP_PRIORITY - hook->priority);
    jobq__pgsql_put_int8(p, jobq__pgsql_due_of(hook));
}

static void put_hook_slices(pgsql_params *p, const jobq_push *hook)
{
    const jobq_slice parts[] = {hook->id,     hook->queue,  hook->name,
                                hook->unique, hook->header, hook->body};

    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
        jobq__pgsql_put_slice(p, parts[i]);
}

void jobq__pgsql_put_failure_hook(pgsql_params *p, const jobq_push *hook)
{
    if (!hook) {
        jobq__pgsql_null(p, PG_INT8_ARRAY);
        jobq__pgsql_null(p, PG_BYTEA_ARRAY);
        return;
    }
    jobq__pgsql_array(p, PG_INT8, 4);
    put_hook_numbers(p, 1, hook);
    jobq__pgsql_end(p);
    jobq__pgsql_array(p, PG_BYTEA, 6);
    put_hook_slices(p, hook);
    jobq__pgsql_end(p);
}

/* Each hook job refers to its settlement by its position in put_others. A settlement with a hook
 * job is never plain. */
static void put_all_hooks(pgsql_params *p, const jobq_settlement *s, size_t n, bool numbers)
{
    const bool all = count_plain(s, n) == 0;
    int64_t at = 0;

    for (size_t i = 0; i < n; i++) {
        at += all || !is_plain(&s[i]);
        if (s[i].failure_hook && numbers)
            put_hook_numbers(p, at, s[i].failure_hook);
        else if (s[i].failure_hook)
            put_hook_slices(p, s[i].failure_hook);
    }
    jobq__pgsql_end(p);
}

void jobq__pgsql_put_failure_hooks(pgsql_params *p, const jobq_settlement *s, size_t n)
{
    size_t hook_count = 0;

    for (size_t i = 0; i < n; i++)
        hook_count += s[i].failure_hook != NULL;
    if (hook_count == 0) {
        jobq__pgsql_put_failure_hook(p, NULL);
        return;
    }
    jobq__pgsql_array(p, PG_INT8, hook_count * 4);
    put_all_hooks(p, s, n, true);
    jobq__pgsql_array(p, PG_BYTEA, hook_count * 6);
    put_all_hooks(p, s, n, false);
}

/* ---- decoding results ------------------------------------------------------------------------ */

typedef struct {
    int64_t seq, nonce;
    bool used;
} settled;

static int compare_settled(const void *a, const void *b)
{
    const settled *left = a, *right = b;

    return left->seq < right->seq ? -1 : left->seq > right->seq;
}

static void set_result(jobq_settlement *s, settled *list, size_t n)
{
    settled key = {.seq = (int64_t)s->token.word[0]};
    settled *found = n ? bsearch(&key, list, n, sizeof(*list), compare_settled) : NULL;

    s->result = JOBQ_ELEASE;
    /* A job can occur more than once, for example with progress and then its completion. */
    for (; found && found > list && found[-1].seq == key.seq; found--)
        ;
    for (; found && found < list + n && found->seq == key.seq; found++)
        if (!found->used && found->nonce == nonce_of(&s->token)) {
            found->used = true;
            s->result = 0;
            return;
        }
}

int jobq__pgsql_read_settled(pgsql_array *meta, jobq_exchange *x)
{
    size_t n = meta->count / 2;
    settled *list = jobq__alloc(n ? n * sizeof(*list) : 1);

    if (!list)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        list[i] = (settled){.seq = jobq__pgsql_array_int(meta)};
    for (size_t i = 0; i < n; i++)
        list[i].nonce = jobq__pgsql_array_int(meta);
    qsort(list, n, sizeof(*list), compare_settled);
    for (size_t i = 0; i < x->settle_count; i++)
        set_result(&x->settle[i], list, n);
    jobq__free(list);
    return 0;
}
