/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/deferred.h"

#include <string.h>

#include "orchestration/steps/deliver_signal.h"
#include "orchestration/steps/record.h"
#include "util/error.h"
#include "util/rng.h"

/* ---- encoding -------------------------------------------------------------------------------- */

static int add_checksum(jobq__buf *out)
{
    jobq__record_seal(out, /* start */ 0);
    return out->failed ? jobq__error_nomem() : 0;
}

int jobq__deferred_encode_push(jobq__buf *out, const jobq_push *push)
{
    jobq__buf_reset(out);
    jobq__buf_addc(out, JOBQ__OWNER_PUSHES);
    jobq__encode_push(out, push);
    jobq__encode_int(out, push->on_duplicate);
    jobq__encode_int(out, push->max_wait_ms);
    return add_checksum(out);
}

int jobq__deferred_encode_signal(jobq__buf *out, const char *id, const char *name,
                                 jobq_step_value value, int64_t token)
{
    jobq__buf_reset(out);
    jobq__buf_addc(out, JOBQ__OWNER_SIGNALS);
    /* A token of 0 would mean none. */
    jobq__encode_int(out, token ? token : (int64_t)(jobq__rng_u64() | 1));
    jobq__encode_bytes(out, jobq__slice(id, strlen(id) + 1)); /* with the NUL */
    jobq__encode_bytes(out, jobq__slice(name, strlen(name) + 1));
    jobq__encode_int(out, value.format);
    jobq__encode_bytes(out, jobq__slice(value.body, value.n));
    return add_checksum(out);
}

static void decode_push(jobq__decoder *in, jobq_push *push_out)
{
    jobq__decode_push(in, push_out);
    push_out->on_duplicate =
        (uint8_t)jobq__decode_int_in(in, JOBQ_DUPLICATE_KEEP, JOBQ_DUPLICATE_REPLACE);
    push_out->max_wait_ms = jobq__decode_int_in(in, 0, JOBQ__RECORD_NUMBER_MAX);
}

jobq_slice jobq__deferred_replaced_key(const jobq_journal_entry *entry)
{
    const jobq_slice none = jobq__slice(NULL, 0);
    jobq__decoder in = jobq__record_open(entry->data);
    jobq_push push;

    if (entry->kind != JOBQ_JOURNAL_MESSAGE || jobq__decode_byte(&in) != JOBQ__OWNER_PUSHES)
        return none;
    decode_push(&in, &push);
    return !in.failed && push.on_duplicate == JOBQ_DUPLICATE_REPLACE ? push.unique : none;
}

/* ---- in a round ------------------------------------------------------------------------------ */

static bool is_message_for(const jobq_journal_entry *entry, jobq__owner owner)
{
    jobq__decoder in = jobq__decoder_of(entry->data);

    return entry->kind == JOBQ_JOURNAL_MESSAGE && jobq__decode_byte(&in) == owner;
}

size_t jobq__deferred_count_processable(const jobq_journal_entry *entries, size_t count)
{
    bool has_push = false;

    for (size_t i = 0; i < count; i++) {
        if (has_push && is_message_for(&entries[i], JOBQ__OWNER_SIGNALS))
            return i;
        has_push |= is_message_for(&entries[i], JOBQ__OWNER_PUSHES);
    }
    return count;
}

/* The push's delay counts from `pushed_at_ms`. */
static void apply_push(jobq__txn *txn, jobq__decoder *in, int64_t pushed_at_ms)
{
    const bool driver_defers_pushes = jobq__store_driver(txn->store)->deferred_queues != NULL;
    jobq_push push;

    decode_push(in, &push);
    if (in->failed) {
        jobq__txn_fail_input(txn);
        return;
    }

    if (push.delay_ms > 0)
        push.at_ms = pushed_at_ms + push.delay_ms;
    push.delay_ms = 0;
    push.fresh_id = false; /* the store must check that the id is unused */

    /* A driver that never defers pushes cannot replace a job as part of a commit. It can still meet
     * such a message, if the queue was copied from another store. The job is then pushed
     * separately. If the round fails and repeats the replacement, that is harmless. */
    if (push.on_duplicate == JOBQ_DUPLICATE_REPLACE && !driver_defers_pushes) {
        jobq__txn_fail(txn, jobq__store_push(txn->store, &push, 1));
        if (push.result == JOBQ_EFULL)
            jobq__txn_fail(txn, jobq__error_set(JOBQ_EFULL, "the queue is full"));
        return;
    }

    /* The producer can no longer be told of a rejection, so the queue's capacity is ignored. */
    push.ignore_capacity = true;
    /* The database's size limit still applies. A job that exceeds it must fail the commit, so that
     * its message is kept. */
    txn->commit.must_fit = true;
    /* The round must not hang if an application has locked the job that is to be replaced. */
    txn->commit.no_wait = true;
    jobq__txn_push(txn, &push);
}

/* The signal is delivered outside the round's commit. If that commit fails, the next round delivers
 * it again, and the duplicate is recognized by its token. */
static void deliver_signal(jobq__txn *txn, jobq__decoder *in)
{
    const int64_t token = jobq__decode_int(in);
    const char *id = jobq__decode_text(in);
    const char *name = jobq__decode_text(in);
    const int format = (int)jobq__decode_int(in);
    const jobq_slice body = jobq__decode_bytes(in);
    int rc;

    in->failed |= !id || !name;
    if (in->failed || jobq__step_check_name("signal", name) < 0) {
        jobq__txn_fail_input(txn);
        return;
    }

    rc = jobq__signal_deliver(txn->store, id, name,
                              (jobq_step_value){.format = format, .body = body.p, .n = body.n},
                              token, /* no_wait */ true);
    if (rc == JOBQ_ENOTFOUND) /* the job has ended since */
        jobq__error_clear();
    else
        jobq__txn_fail(txn, rc);
}

size_t jobq__deferred_run(const jobq__round *round)
{
    size_t signals = 0;

    for (size_t i = 0; i < round->entry_count && !round->txn->error; i++) {
        const jobq_journal_entry *entry = &round->entries[i];
        jobq__decoder in = jobq__decoder_of(entry->data);

        jobq__decode_byte(&in); /* skips the owner */
        if (is_message_for(entry, JOBQ__OWNER_PUSHES)) {
            apply_push(round->txn, &in, /* pushed_at_ms */ entry->mark);
        } else if (is_message_for(entry, JOBQ__OWNER_SIGNALS)) {
            deliver_signal(round->txn, &in);
            signals++;
        }
    }
    return signals;
}
