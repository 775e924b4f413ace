/* SPDX-License-Identifier: MIT
 *
 * An ordinary round takes the due timers, a page of arrivals and a page of the other journal
 * entries, in this order. A retry round takes a page of set-aside inputs instead.
 */
#include "orchestration/coordinator/inputs.h"

#include "config/validate.h"
#include "driver/common/lane.h"
#include "orchestration/coordinator/deferred.h"
#include "orchestration/flows/advance.h"
#include "util/str.h"

#include <jobqueue/flow.h>

/* The page sizes. Each entry may change several keys, and all changes must fit into one commit
 * (JOBQ_KV_MAX_KEYS). */
enum { JOURNAL_PAGE = 500, ARRIVAL_PAGE = 500 };

enum { MAX_GROUP_BYTES = JOBQ_LANE_MAX };

/* The three parts of a text such as `a timer of schedule "report"`. */
typedef struct {
    const char *input_kind, *subject_kind;
    jobq_slice name;
} input_description;

enum { MAX_TIMERS = 100 }; /* per round, so that their changes fit into one commit */

/* ---- paging through the journal -------------------------------------------------------------- */

static jobq_slice arrival_cursor_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_ARRIVAL_CURSOR, jobq__slice(NULL, 0));
}

static void prefetch_arrival_cursor(jobq__txn *txn)
{
    jobq__txn_prefetch(txn, arrival_cursor_key(txn));
}

/* Lets groups take turns when there are many arrivals. Arrivals are sorted by group, and `read` has
 * their first page. If group "a" filled that page in every round, group "b" would never be seen. A
 * full first page is therefore replaced by the page after the stored cursor, which is the group at
 * which the last round stopped. */
static void resume_at_cursor(jobq__txn *txn, jobq_kv_read *read)
{
    jobq_kv_read next = {.queue = txn->queue,
                         .max_arrivals = ARRIVAL_PAGE,
                         .arrivals_after = jobq__txn_get(txn, arrival_cursor_key(txn)),
                         .max_bytes = read->max_bytes,
                         .out = read->out};
    const bool has_valid_cursor =
        next.arrivals_after.n > 0 && next.arrivals_after.n <= MAX_GROUP_BYTES;

    if (read->arrival_count < ARRIVAL_PAGE || !has_valid_cursor)
        return;
    jobq__txn_fail(txn, jobq__store_kv_read(txn->store, &next));
    if (!txn->error && next.arrival_count > 0) {
        read->arrivals = next.arrivals;
        read->arrival_count = next.arrival_count;
    }
}

/* Makes the commit delete the first `count` entries of `read`, counting the arrivals first, and
 * moves the cursor. */
static void consume_entries(jobq__txn *txn, const jobq_kv_read *read, size_t count)
{
    jobq_kv_commit *commit = &txn->commit;

    commit->arrivals = read->arrivals;
    commit->arrival_count = count < read->arrival_count ? count : read->arrival_count;
    commit->entries = read->entries;
    commit->entry_count = count - commit->arrival_count;

    /* After a full page of arrivals, the next round continues with the following groups. */
    if (commit->arrival_count == ARRIVAL_PAGE)
        jobq__txn_put(txn, arrival_cursor_key(txn), read->arrivals[ARRIVAL_PAGE - 1].group);
    else
        jobq__txn_delete(txn, arrival_cursor_key(txn));
}

static bool has_field_out_of_range(const jobq_journal_entry *entry)
{
    /* MESSAGE and DEAD_DELETED are the highest values of their enumerations. */
    return entry->kind > JOBQ_JOURNAL_MESSAGE || entry->event > JOBQ_JOB_EVENT_DEAD_DELETED ||
           entry->group.n > MAX_GROUP_BYTES || entry->count < 0 || entry->count > INT32_MAX ||
           entry->mark < 0 || entry->mark > JOBQ__RECORD_NUMBER_MAX;
}

/* Validates and copies an entry, and removes a message's checksum from the copy. Returns false if
 * the entry is unreadable. */
static bool decode_entry(const jobq_journal_entry *entry, jobq_journal_entry *copy_out)
{
    jobq__decoder in;
    jobq__owner owner;

    *copy_out = *entry;
    if (has_field_out_of_range(entry))
        return false;
    if (entry->kind != JOBQ_JOURNAL_MESSAGE)
        return true;

    /* A message's first byte must name a known owner. */
    in = jobq__record_open(entry->data); /* if the checksum is wrong, the owner reads as 0 */
    copy_out->data = jobq__slice(in.p, in.n);
    owner = (jobq__owner)jobq__decode_byte(&in);
    return jobq__owner_can_have_timers(owner) || owner == JOBQ__OWNER_PUSHES ||
           owner == JOBQ__OWNER_SIGNALS;
}

/* ---- describing an input --------------------------------------------------------------------- */

/* Returns the first text in `bytes` that looks like a flow id, or a NULL slice. It searches instead
 * of decoding, because the input may be damaged. */
static jobq_slice find_flow_id(jobq_slice bytes)
{
    const size_t n = JOBQ_FLOW_ID_SIZE - 1;

    for (size_t i = 0; i + n <= bytes.n; i++)
        if (jobq_id_is_flow((const char *)bytes.p + i, n))
            return jobq__slice((const char *)bytes.p + i, n);
    return jobq__slice(NULL, 0);
}

static input_description describe_timer(jobq_kv stored)
{
    jobq__timer timer;

    jobq__timer_decode(stored, &timer);
    if (timer.owner == JOBQ__OWNER_SCHEDULES)
        return (input_description){"a timer", "schedule", jobq__lane_group(timer.subject)};
    if (timer.owner == JOBQ__OWNER_LIMITS)
        return (input_description){"a timer", "group", jobq__lane_group(timer.subject)};
    return (input_description){"a timer", "flow", find_flow_id(timer.subject)};
}

static input_description describe_journal_entry(const jobq_journal_entry *entry)
{
    const bool is_message = entry->kind == JOBQ_JOURNAL_MESSAGE;
    const char *input_kind = is_message ? "a message" : "a journal entry";
    const jobq_slice flow_id = find_flow_id(is_message ? entry->data : entry->header);

    if (flow_id.p)
        return (input_description){input_kind, "flow", flow_id};
    if (entry->id.p)
        return (input_description){input_kind, "job", entry->id};
    return (input_description){input_kind, "group", jobq__lane_group(entry->group)};
}

void jobq__input_describe(const jobq__input *input, char out[JOBQ__INPUT_TEXT_SIZE])
{
    enum { LABELS_SIZE = 50 }; /* the text around the name */
    const input_description parts =
        input->timer.key.p ? describe_timer(input->timer) : describe_journal_entry(&input->entry);
    char printable[JOBQ__INPUT_TEXT_SIZE - LABELS_SIZE];

    /* A name that is empty or internal would tell the user nothing. */
    if (!jobq__group_is_user_defined(parts.name)) {
        jobq__format(out, JOBQ__INPUT_TEXT_SIZE, "%s", parts.input_kind);
        return;
    }
    jobq__str_one_line(printable, sizeof(printable), parts.name.p, parts.name.n);
    jobq__format(out, JOBQ__INPUT_TEXT_SIZE, "%s of %s \"%s\"", parts.input_kind,
                 parts.subject_kind, printable);
}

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
        if (!decode_entry(&inputs->items[i].entry, &entries[i]))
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

    resume_at_cursor(txn, &inputs->read);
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
    inputs->has_backlog = read->entry_count == JOURNAL_PAGE;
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

    *out = (jobq__inputs){
        .read = {.claim_ms = claim_ms, .max_entries = JOURNAL_PAGE, .max_arrivals = ARRIVAL_PAGE},
        .timers = jobq__timers_range(txn, MAX_TIMERS)};
    prefetch_arrival_cursor(txn);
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
    } else if (!decode_entry(&input->entry, &entry)) {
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
    consume_entries(txn, &inputs->read, count - timer_count);
}

void jobq__inputs_begin(const jobq__inputs *inputs, size_t count,
                        const jobq__input *set_aside_reason, jobq__round *round)
{
    jobq__txn *txn = round->txn;

    *round = (jobq__round){.txn = txn,
                           .demand = round->demand,
                           .immediate_demand = round->immediate_demand,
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
