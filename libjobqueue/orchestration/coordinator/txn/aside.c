/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/txn/aside.h"

#include <jobqueue/sys/array.h>

enum { MIN_DELAY_MS = 1000, MAX_DELAY_MS = 60000 };
enum { UNSCHEDULED = 0 }; /* the at_ms of a retry whose time the next ordinary round must set */

/* ---- the stored inputs ----------------------------------------------------------------------- */

static jobq_slice encode_input(jobq__txn *txn, const jobq__input *input)
{
    const jobq_journal_entry *entry = &input->entry;
    const jobq_slice strings[] = {input->problem, input->timer.key, input->timer.value,
                                  entry->group,   entry->id,        entry->header,
                                  entry->data};
    const uint8_t bytes[] = {entry->kind, entry->old_admission, entry->new_admission, entry->event,
                             entry->reason};
    jobq__buf *out = jobq__txn_encoder(txn);

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        jobq__encode_bytes(out, strings[i]);
    jobq__buf_addc(out, (char)input->is_unreadable);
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

/* Keys sort by time. The claim's token distinguishes the rounds of one millisecond. */
static jobq_slice new_key(jobq__txn *txn, size_t position)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_ASIDE);
    jobq__encode_int(key, txn->now_ms);
    jobq__encode_int(key, txn->commit.claim);
    jobq__encode_int(key, (int64_t)position);
    return jobq__txn_encoded(txn);
}

void jobq__aside_update(jobq__txn *txn, const jobq__input *input, size_t position)
{
    const jobq_kv stored = input->aside; /* NULL slices unless an earlier round has stored it */
    const jobq_slice deletion = jobq__slice(NULL, 0);
    const jobq_slice value = input->problem.p ? encode_input(txn, input) : deletion;

    if (!jobq__slice_equal(value, stored.value))
        jobq__txn_put(txn, stored.key.p ? stored.key : new_key(txn, position), value);
}

static jobq_kv_range aside_range(jobq__txn *txn, size_t limit)
{
    return jobq__txn_prefix_range(txn, jobq__txn_key(txn, JOBQ__KEY_ASIDE, jobq__slice(NULL, 0)),
                                  limit);
}

size_t jobq__aside_read(jobq__txn *txn, jobq_slice cursor, jobq__input *inputs_out,
                        jobq_slice *next_out)
{
    jobq_kv_range page = aside_range(txn, JOBQ__ASIDE_PAGE);
    size_t count = 0;

    *next_out = jobq__slice(NULL, 0);
    page.from = cursor.p ? cursor : page.from;
    if (!jobq__txn_next_page(txn, &page))
        return 0;
    for (size_t i = 0; i < page.count; i++)
        if (jobq__aside_decode(page.items[i], &inputs_out[count]))
            count++;
    if (page.more)
        *next_out = jobq__txn_key_after(txn, page.items[page.count - 1].key);
    return count;
}

static bool has_inputs(jobq__txn *txn)
{
    jobq_kv_range first = aside_range(txn, /* limit */ 1);

    return jobq__txn_next_page(txn, &first);
}

/* This needs no claim: a concurrent round can at worst store a deleted input again. */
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

/* ---- when to retry them ---------------------------------------------------------------------- */

/* Set-aside inputs are retried a page at a time. So that new inputs do not starve, two kinds of
 * rounds alternate. They share one stored jobq__aside_retry:
 *
 * 1. When retry.at_ms is due, a round retries one page. It stores the position of the next page in
 *    retry.cursor, and sets at_ms to UNSCHEDULED.
 * 2. The next round is thus an ordinary one, which processes new inputs. It sets at_ms again: to
 *    now if pages remain, and otherwise after a delay that doubles from 1 s to 60 s.
 * 3. If the ordinary round finds that no input is set aside any more, it deletes the retry instead.
 */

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

/* If the retry is missing, unreadable, or too far ahead because the clock has stepped back, this
 * returns an unscheduled retry that starts at the first page. */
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

void jobq__aside_end_retry(jobq__txn *txn, jobq__aside_retry retry, jobq_slice next)
{
    if (!next.p)
        retry.delay_ms = jobq__min(2 * retry.delay_ms, MAX_DELAY_MS);
    save_retry(
        txn, (jobq__aside_retry){.at_ms = UNSCHEDULED, .delay_ms = retry.delay_ms, .cursor = next});
}

void jobq__aside_end_ordinary_round(jobq__txn *txn, jobq__aside_retry retry, bool has_set_aside)
{
    const bool may_have_inputs = retry.exists || has_set_aside;

    if (!may_have_inputs)
        return;
    if (is_scheduled(&retry)) {
        save_retry(txn, retry); /* each round must request the next one again */
    } else if (has_set_aside || has_inputs(txn)) {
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
