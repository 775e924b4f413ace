/* SPDX-License-Identifier: MIT
 *
 * Timers are stored so that the earliest one sorts first:
 *
 *     key:    JOBQ__KEY_TIMER | due time | owner (schedules) | subject ("report")
 *     value:  the seal of the key
 *
 * Idle workers do not read the timers. They watch one time per queue, wake_at_ms, and start a round
 * when it has come. This file keeps that time no later than the earliest timer.
 */
#include "orchestration/coordinator/txn/timers.h"

#include <string.h>

static jobq_slice timer_key(jobq__txn *txn, jobq__timer timer)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_TIMER);
    jobq__encode_int(key, timer.at_ms);
    jobq__buf_addc(key, (char)timer.owner);
    if (timer.subject.n > 0)
        jobq__buf_add(key, timer.subject.p, timer.subject.n);
    return jobq__txn_encoded(txn);
}

bool jobq__timer_decode(jobq_kv stored, jobq__timer *timer_out)
{
    enum { VALUE_MAX = 256 }; /* the seal, and fields that a later version may add */
    unsigned char record[JOBQ_KV_MAX_KEY + VALUE_MAX];
    jobq__decoder in = jobq__decoder_of(stored.key);

    jobq__decode_byte(&in); /* JOBQ__KEY_TIMER */
    timer_out->at_ms = jobq__decode_int_in(&in, 1, JOBQ__RECORD_NUMBER_MAX);
    timer_out->owner = (jobq__owner)jobq__decode_byte(&in);
    timer_out->subject = jobq__decode_rest(&in);
    if (!jobq__owner_can_have_timers(timer_out->owner) || stored.key.n > JOBQ_KV_MAX_KEY ||
        stored.value.n < JOBQ__SEAL_SIZE || stored.value.n > VALUE_MAX)
        return false;

    /* Verify the checksum. jobq__record_open expects data and its seal in one buffer, so join the
     * key and the value. If they are intact, it returns the data, which is the key. */
    memcpy(record, stored.key.p, stored.key.n);
    memcpy(record + stored.key.n, stored.value.p, stored.value.n);
    return jobq__record_open(jobq__slice(record, stored.key.n + stored.value.n)).n == stored.key.n;
}

void jobq__txn_wake_by(jobq__txn *txn, int64_t at_ms)
{
    if (txn->wake_at_ms == 0 || at_ms < txn->wake_at_ms)
        txn->wake_at_ms = at_ms;
}

void jobq__timer_set(jobq__txn *txn, jobq__timer timer)
{
    const jobq_slice key = timer_key(txn, timer);
    /* timer_key has left the key in the transaction's buffer, so this is the key followed by its
     * seal. Only the seal is stored as the value. */
    const jobq_slice record = jobq__txn_sealed(txn);

    if (!txn->error)
        jobq__txn_put(txn, key, jobq__slice((const char *)record.p + key.n, record.n - key.n));
    jobq__txn_wake_by(txn, timer.at_ms);
}

void jobq__timer_cancel(jobq__txn *txn, jobq__timer timer)
{
    jobq__txn_delete(txn, timer_key(txn, timer));
}

/* ---- firing timers --------------------------------------------------------------------------- */

jobq_kv_range jobq__timers_range(jobq__txn *txn, size_t limit)
{
    const jobq_slice prefix = jobq__txn_key(txn, JOBQ__KEY_TIMER, jobq__slice(NULL, 0));

    return jobq__txn_prefix_range(txn, prefix, limit);
}

static int64_t due_at(const jobq__txn *txn, jobq_kv stored)
{
    jobq__timer timer;

    return jobq__timer_decode(stored, &timer) ? timer.at_ms : txn->now_ms;
}

size_t jobq__timers_count_due(const jobq__txn *txn, const jobq_kv_range *range)
{
    size_t count = 0;

    while (count < range->count && due_at(txn, range->items[count]) <= txn->now_ms)
        count++;
    return count;
}

/* If the whole range has fired but the store has more timers, those may be due too. */
void jobq__timers_reset_wake_time(jobq__txn *txn, const jobq_kv_range *range, size_t fired)
{
    if (fired < range->count)
        txn->wake_at_ms = due_at(txn, range->items[fired]);
    else
        txn->wake_at_ms = range->more ? txn->now_ms : 0;
}
