/* SPDX-License-Identifier: MIT
 *
 * A dead-letter area for the coordinator, the code that applies a queue's limits, schedules and
 * flows. Each run of the coordinator (a round) processes inputs: due timers, and entries of the
 * journal, the queue's event log. One input that always fails, such as the timer of a damaged
 * schedule, would stop all the others. It is therefore "set aside": moved to a key of its own,
 * together with its error message (input->problem).
 *
 * These inputs are retried a page at a time. So that new inputs do not starve, two kinds of rounds
 * alternate. They share one stored jobq__aside_retry:
 *
 * 1. When retry.at_ms is due, a round retries one page. It stores the position of the next page in
 *    retry.cursor, and sets at_ms to UNSCHEDULED.
 * 2. The next round is thus an ordinary one, which processes new inputs. It sets at_ms again: to
 *    now if pages remain, and otherwise after a delay that doubles from 1 s to 60 s.
 * 3. If the ordinary round finds that no input is set aside any more, it deletes the retry instead.
 */
#include "orchestration/coordinator/txn/aside.h"

#include <jobqueue/flow.h>
#include <jobqueue/sys/array.h>

#include "config/validate.h"
#include "driver/lane.h"
#include "util/str.h"

enum { MIN_DELAY_MS = 1000, MAX_DELAY_MS = 60000 };
enum { UNSCHEDULED = 0 }; /* the at_ms of a retry whose time the next ordinary round must set */

/* ---- inputs ---------------------------------------------------------------------------------- */

/* Encodes all fields of an input, in the order in which jobq__aside_decode reads them. */
static jobq_slice encode_input(jobq__txn *txn, const jobq__input *input)
{
    const jobq_journal_entry *entry = &input->entry;
    const jobq_slice strings[] = {input->problem, input->timer.key, input->timer.value,
                                  entry->group,   entry->id,        entry->header,
                                  entry->data};
    const uint8_t bytes[] = {input->is_unreadable, entry->kind,  entry->old_admission,
                             entry->new_admission, entry->event, entry->reason};
    jobq__buf *out = jobq__txn_encoder(txn);

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        jobq__encode_bytes(out, strings[i]);
    jobq__buf_add(out, bytes, sizeof(bytes));
    jobq__encode_int(out, entry->count);
    jobq__encode_int(out, entry->mark);
    return jobq__txn_sealed(txn);
}

bool jobq__aside_decode(jobq_kv stored, jobq__input *input_out)
{
    jobq__input input = {.aside = stored};
    jobq_journal_entry *entry = &input.entry;
    jobq_slice *const strings[] = {&input.problem, &input.timer.key, &input.timer.value,
                                   &entry->group,  &entry->id,       &entry->header,
                                   &entry->data};
    uint8_t *const bytes[] = {&entry->kind, &entry->old_admission, &entry->new_admission,
                              &entry->event, &entry->reason};
    jobq__decoder in = jobq__record_open(stored.value);

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        *strings[i] = jobq__decode_bytes(&in);
    input.is_unreadable = jobq__decode_byte(&in);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(bytes); i++)
        *bytes[i] = jobq__decode_byte(&in);
    entry->count = jobq__decode_int(&in);
    entry->mark = jobq__decode_int(&in);
    if (jobq__record_close(&in) != JOBQ__RECORD_READABLE || !input.problem.p)
        return false;
    *input_out = input;
    return true;
}

/* Returns a unique key for the input at `position` in this round. Keys sort by time. `claim`, the
 * random id of the round's lock, distinguishes the rounds of one millisecond. */
static jobq_slice new_key(jobq__txn *txn, size_t position)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_ASIDE);
    jobq__encode_int(key, txn->now_ms);
    jobq__encode_int(key, txn->commit.claim);
    jobq__encode_int(key, (int64_t)position);
    return jobq__txn_encoded(txn);
}

/* Stores an input that has failed, or deletes the stored copy of one that has now succeeded. */
void jobq__aside_update(jobq__txn *txn, const jobq__input *input, size_t position)
{
    const jobq_kv stored = input->aside; /* NULL slices unless an earlier round has stored it */
    const jobq_slice deletion = jobq__slice(NULL, 0);
    const jobq_slice value = input->problem.p ? encode_input(txn, input) : deletion;

    if (!jobq__slice_equal(value, stored.value))
        jobq__txn_put(txn, stored.key.p ? stored.key : new_key(txn, position), value);
}

/* ---- describing an input in error messages --------------------------------------------------- */

/* The three parts of a text such as `a timer of schedule "report"`. */
typedef struct {
    const char *input_kind, *subject_kind;
    jobq_slice name;
} input_description;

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

/* Limits count jobs by group, such as a customer. jobq__lane_group removes the internal suffix that
 * a group's name may have, and leaves other names unchanged. */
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

/* ---- retries --------------------------------------------------------------------------------- */

static jobq_slice retry_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_ASIDE_RETRY, jobq__slice(NULL, 0));
}

static bool is_scheduled(const jobq__aside_retry *retry)
{
    return retry->at_ms > UNSCHEDULED;
}

/* Stores the retry, and requests a round for its time, or at once if it is unscheduled. */
static void save_retry(jobq__txn *txn, jobq__aside_retry retry)
{
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__encode_int(out, retry.at_ms);
    jobq__encode_int(out, retry.delay_ms);
    jobq__encode_bytes(out, retry.cursor);
    jobq__txn_put(txn, retry_key(txn), jobq__txn_sealed(txn));
    jobq__txn_wake_by(txn, is_scheduled(&retry) ? retry.at_ms : txn->now_ms);
}

void jobq__aside_prefetch(jobq__txn *txn)
{
    jobq__txn_prefetch(txn, retry_key(txn));
}

/* Returns the stored retry. If it is missing, unreadable, or too far ahead because the clock has
 * stepped back, this returns an unscheduled retry that starts at the first page. */
jobq__aside_retry jobq__aside_retry_load(jobq__txn *txn)
{
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, retry_key(txn)));
    jobq__aside_retry retry = {.exists = true};

    retry.at_ms = jobq__decode_int_in(&in, 0, txn->now_ms + MAX_DELAY_MS);
    retry.delay_ms = jobq__decode_int_in(&in, MIN_DELAY_MS, MAX_DELAY_MS);
    retry.cursor = jobq__decode_cursor(&in, JOBQ__KEY_ASIDE);
    if (jobq__record_close(&in) != JOBQ__RECORD_READABLE)
        return (jobq__aside_retry){.exists = !in.is_absent, .delay_ms = MIN_DELAY_MS};
    return retry;
}

bool jobq__aside_retry_is_due(const jobq__txn *txn, const jobq__aside_retry *retry)
{
    return is_scheduled(retry) && retry->at_ms <= txn->now_ms;
}

static jobq_kv_range aside_range(jobq__txn *txn, size_t limit)
{
    return jobq__txn_prefix_range(txn, jobq__txn_key(txn, JOBQ__KEY_ASIDE, jobq__slice(NULL, 0)),
                                  limit);
}

size_t jobq__aside_read(jobq__txn *txn, const jobq__aside_retry *retry, jobq__input *inputs_out,
                        jobq_slice *next_out)
{
    jobq_kv_range page = aside_range(txn, JOBQ__ASIDE_PAGE);
    size_t count = 0;

    *next_out = jobq__slice(NULL, 0);
    page.from = retry->cursor.p ? retry->cursor : page.from;
    if (!jobq__txn_next_page(txn, &page))
        return 0;
    for (size_t i = 0; i < page.count; i++)
        if (jobq__aside_decode(page.items[i], &inputs_out[count]))
            count++;
    if (page.more)
        *next_out = jobq__txn_key_after(txn, page.items[page.count - 1].key);
    return count;
}

/* Step 1 at the top of this file. `next` is a NULL slice after the last page. */
void jobq__aside_end_retry(jobq__txn *txn, jobq__aside_retry retry, jobq_slice next)
{
    if (!next.p)
        retry.delay_ms = jobq__min(2 * retry.delay_ms, MAX_DELAY_MS);
    save_retry(
        txn, (jobq__aside_retry){.at_ms = UNSCHEDULED, .delay_ms = retry.delay_ms, .cursor = next});
}

static bool has_stored_inputs(jobq__txn *txn)
{
    jobq_kv_range first = aside_range(txn, /* limit */ 1);

    return jobq__txn_next_page(txn, &first);
}

/* Steps 2 and 3 at the top of this file. `has_set_aside` says whether an input has failed in this
 * round. */
void jobq__aside_end_ordinary_round(jobq__txn *txn, jobq__aside_retry retry, bool has_set_aside)
{
    const bool may_have_inputs = retry.exists || has_set_aside;

    if (!may_have_inputs)
        return;
    if (is_scheduled(&retry)) {
        save_retry(txn, retry); /* each round must request the next one anew */
    } else if (has_set_aside || has_stored_inputs(txn)) {
        retry.at_ms = txn->now_ms + (retry.cursor.p ? 0 : retry.delay_ms);
        save_retry(txn, retry);
    } else {
        jobq__txn_delete(txn, retry_key(txn));
    }
}

void jobq__aside_retry_now(jobq__txn *txn)
{
    if (jobq__txn_get(txn, retry_key(txn)).p)
        save_retry(txn, (jobq__aside_retry){.at_ms = txn->now_ms, .delay_ms = MIN_DELAY_MS});
}

/* Deletes the inputs that cannot be decoded, as many as fit into one commit. This need not lock the
 * queue: a concurrent round can at worst store a deleted input again. */
int jobq__aside_delete_unreadable(jobq__store *store, jobq_slice queue)
{
    jobq__txn txn;
    jobq_kv_range page;
    jobq__input input;
    int rc;

    jobq__txn_init(&txn, store, queue);
    page = aside_range(&txn, JOBQ_KV_MAX_ITEMS);
    while (jobq__txn_has_room(&txn) && jobq__txn_next_page(&txn, &page))
        for (size_t i = 0; i < page.count && jobq__txn_has_room(&txn); i++)
            if (!jobq__aside_decode(page.items[i], &input) || input.is_unreadable)
                jobq__txn_delete(&txn, page.items[i].key);
    if (txn.commit.write_count > 0)
        jobq__txn_commit(&txn);
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}
