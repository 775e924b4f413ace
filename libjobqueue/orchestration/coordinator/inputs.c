/* SPDX-License-Identifier: MIT
 *
 * An ordinary round takes the due timers, a page of arrivals and a page of the other journal
 * entries, in this order. A retry round takes a page of set-aside inputs instead.
 */
#include "orchestration/coordinator/inputs.h"

#include "orchestration/coordinator/deferred.h"
#include "orchestration/coordinator/describe_input.h"
#include "orchestration/coordinator/journal.h"
#include "orchestration/flows/journal.h"
#include "util/str.h"

enum { MAX_TIMERS = 100 }; /* per round, so that their changes fit into one commit */

/* ---- listing the inputs ---------------------------------------------------------------------- */

/* Returns the decoded entries at the same indexes as the inputs, so that truncate_to_one_commit can
 * measure them. A timer gives an empty entry, and an unreadable entry keeps only its data. Returns
 * NULL if out of memory. */
static const jobq_journal_entry *decode_entries(jobq__txn *txn, const jobq__inputs *inputs)
{
    jobq_journal_entry *entries = jobq__txn_alloc(txn, inputs->count * sizeof(*entries));

    if (!entries || !inputs->items)
        return NULL;
    for (size_t i = 0; i < inputs->count; i++)
        if (!jobq__journal_decode_entry(&inputs->items[i].entry, &entries[i]))
            entries[i] = (jobq_journal_entry){.data = inputs->items[i].entry.data};
    return entries;
}

static void truncate_to_one_commit(jobq__txn *txn, jobq__inputs *inputs)
{
    const jobq_journal_entry *entries = decode_entries(txn, inputs);
    size_t count;

    if (!entries)
        return;

    count = jobq__deferred_count_processable(entries, inputs->count);
    if (count < inputs->count)
        inputs->has_backlog = true;
    count = jobq__flows_limit_entries(entries, count, &inputs->has_backlog);

    /* If these are set-aside inputs, the next retry continues at the first one that was cut off. */
    if (count < inputs->count)
        inputs->next_aside = inputs->items[count].aside.key;
    inputs->count = count;
}

static void list_new_inputs(jobq__txn *txn, jobq__inputs *inputs)
{
    const jobq_kv_read *read = &inputs->read;
    const size_t timer_count = jobq__timers_count_due(txn, &inputs->timers);
    jobq__input *next;

    jobq__journal_resume_at_cursor(txn, &inputs->read);
    inputs->count = timer_count + read->arrival_count + read->entry_count;
    inputs->items = next = jobq__txn_alloc(txn, inputs->count * sizeof(*next));
    if (!next)
        return;

    for (size_t i = 0; i < timer_count; i++)
        next++->timer = inputs->timers.items[i];
    for (size_t i = 0; i < read->arrival_count; i++)
        next++->entry = read->arrivals[i];
    for (size_t i = 0; i < read->entry_count; i++)
        next++->entry = read->entries[i];
    inputs->has_backlog = read->entry_count == JOBQ__JOURNAL_PAGE;
}

static void list_set_aside_inputs(jobq__txn *txn, jobq__inputs *inputs)
{
    inputs->items = jobq__txn_alloc(txn, JOBQ__ASIDE_PAGE * sizeof(*inputs->items));
    if (inputs->items)
        inputs->count =
            jobq__aside_read(txn, inputs->retry.cursor, inputs->items, &inputs->next_aside);
}

int jobq__inputs_read(jobq__txn *txn, int64_t claim_ms, jobq__inputs *out)
{
    int claimed;

    *out = (jobq__inputs){.read = {.claim_ms = claim_ms,
                                   .max_entries = JOBQ__JOURNAL_PAGE,
                                   .max_arrivals = JOBQ__ARRIVAL_PAGE},
                          .timers = jobq__timers_range(txn, MAX_TIMERS)};
    jobq__journal_prefetch_cursor(txn);
    jobq__aside_prefetch(txn);
    jobq__txn_prefetch_range(txn, &out->timers);
    claimed = jobq__txn_try_claim(txn, &out->read);
    if (claimed <= 0)
        return claimed;

    out->retry = jobq__aside_retry_load(txn);
    out->is_retry = jobq__aside_retry_is_due(txn, &out->retry);
    out->has_backlog = out->is_retry; /* a retry leaves all new inputs to the next round */
    if (out->is_retry)
        list_set_aside_inputs(txn, out);
    else
        list_new_inputs(txn, out);
    if (!txn->error)
        truncate_to_one_commit(txn, out);
    return txn->error ? txn->error : 1;
}

/* Deferred operations are the only messages that have a job id. */
static bool is_deferred(const jobq_journal_entry *entry)
{
    return entry->kind == JOBQ_JOURNAL_MESSAGE && entry->id.n > 0;
}

bool jobq__inputs_omit_deferred(jobq__txn *txn, jobq__inputs *inputs)
{
    jobq_kv_read *read = &inputs->read;
    size_t count = 0;

    for (size_t i = 0; i < read->entry_count; i++)
        if (!is_deferred(&read->entries[i]))
            read->entries[count++] = read->entries[i];
    if (count == read->entry_count || inputs->is_retry)
        return false;
    read->entry_count = count;
    jobq__txn_rollback(txn);
    list_new_inputs(txn, inputs);
    truncate_to_one_commit(txn, inputs);
    return true;
}

/* ---- one attempt ----------------------------------------------------------------------------- */

static bool is_timer(const jobq__input *input)
{
    return input->timer.key.p != NULL;
}

/* Returns false if the input is unreadable. */
static bool add_to_round(jobq__round *round, const jobq__input *input)
{
    jobq_journal_entry entry;
    jobq__timer timer;

    if (is_timer(input)) {
        if (!jobq__timer_decode(input->timer, &timer))
            return false;
        /* A timer can get here early: an older version of the library could not decode it and set
         * it aside, and this round retries it. It then becomes an ordinary stored timer again. */
        if (timer.at_ms > round->txn->now_ms)
            jobq__timer_set(round->txn, timer);
        else
            round->timers[round->timer_count++] = timer;
    } else if (!jobq__journal_decode_entry(&input->entry, &entry)) {
        return false;
    } else if (entry.kind == JOBQ_JOURNAL_ARRIVAL) {
        round->arrivals[round->arrival_count++] = entry;
    } else {
        round->entries[round->entry_count++] = entry;
    }
    return true;
}

/* Makes the commit delete the first `count` inputs of an ordinary round. Also updates the time of
 * the next round. */
static void remove_new_inputs(jobq__txn *txn, const jobq__inputs *inputs, size_t count)
{
    size_t timer_count = 0;

    /* The timers are at the start of the list, and the rest is from the journal. */
    for (; timer_count < count && is_timer(&inputs->items[timer_count]); timer_count++)
        jobq__txn_delete(txn, inputs->items[timer_count].timer.key);
    jobq__timers_reset_wake_time(txn, &inputs->timers, timer_count);
    jobq__journal_consume(txn, &inputs->read, count - timer_count);
}

void jobq__inputs_begin(const jobq__inputs *inputs, size_t count,
                        const jobq__input *set_aside_reason, jobq__round *round)
{
    jobq__txn *txn = round->txn;

    *round = (jobq__round){.txn = txn,
                           .demand = round->demand,
                           .min_priority = round->min_priority,
                           .has_backlog = inputs->has_backlog || count < inputs->count,
                           .inputs = jobq__txn_alloc(txn, count * sizeof(*round->inputs)),
                           .entries = jobq__txn_alloc(txn, count * sizeof(*round->entries)),
                           .arrivals = jobq__txn_alloc(txn, count * sizeof(*round->arrivals)),
                           .timers = jobq__txn_alloc(txn, count * sizeof(*round->timers))};
    if (txn->error)
        return;
    if (!inputs->is_retry)
        remove_new_inputs(txn, inputs, count);
    for (size_t i = 0; i < count; i++) {
        jobq__input *input = &round->inputs[round->input_count++];

        *input = inputs->items[i];
        if (set_aside_reason) {
            input->is_unreadable = set_aside_reason->is_unreadable;
            input->problem = set_aside_reason->problem;
        } else if (add_to_round(round, input)) {
            /* If this is a retry, forget the problem for which the input was set aside. */
            input->is_unreadable = false;
            input->problem = jobq__slice(NULL, 0);
        } else {
            input->is_unreadable = true;
            input->problem = jobq__slice_text("it " JOBQ__IS_UNREADABLE); /* "it is damaged ..." */
        }
    }
}

void jobq__inputs_end(const jobq__inputs *inputs, const jobq__round *round, char *warning,
                      size_t size)
{
    jobq__txn *txn = round->txn;
    const size_t count = round->input_count;
    const jobq__input *first_failed = NULL;
    char text[JOBQ__INPUT_TEXT_SIZE];

    for (size_t i = 0; i < count; i++) {
        jobq__aside_update(txn, &round->inputs[i], i);
        if (!first_failed && round->inputs[i].problem.p)
            first_failed = &round->inputs[i];
    }

    /* The next retry continues at the first set-aside input that this one did not reach. */
    if (inputs->is_retry)
        jobq__aside_end_retry(txn, inputs->retry,
                              count < inputs->count ? inputs->items[count].aside.key
                                                    : inputs->next_aside);
    else
        jobq__aside_end_ordinary_round(txn, inputs->retry,
                                       /* has_set_aside */ first_failed != NULL);
    if (!first_failed)
        return;

    jobq__input_describe(first_failed, text);
    jobq__format(warning, size, "queue \"%.*s\" has set aside %s and will try it again: %.*s",
                 (int)txn->queue.n, (const char *)txn->queue.p, text, (int)first_failed->problem.n,
                 (const char *)first_failed->problem.p);
}
