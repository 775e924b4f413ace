/* SPDX-License-Identifier: MIT
 *
 * The coordinator's timers. A timer's key consists of its due time, owner and subject. Its value is
 * empty.
 */
#include "core/txn/timers.h"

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

static jobq__timer decode_timer(jobq_slice key)
{
    jobq__decoder in = jobq__decoder_of(key);
    jobq__timer timer;

    jobq__decode_byte(&in); /* JOBQ__KEY_TIMER */
    timer.at_ms = jobq__decode_int(&in);
    timer.owner = (jobq__owner)jobq__decode_byte(&in);
    timer.subject = jobq__decode_rest(&in);
    return timer;
}

void jobq__txn_wake_by(jobq__txn *txn, int64_t at_ms)
{
    if (txn->wake_at_ms == 0 || at_ms < txn->wake_at_ms)
        txn->wake_at_ms = at_ms;
}

void jobq__timer_set(jobq__txn *txn, jobq__timer timer)
{
    jobq__txn_put(txn, timer_key(txn, timer), jobq__slice_text(""));
    jobq__txn_wake_by(txn, timer.at_ms);
}

void jobq__timer_cancel(jobq__txn *txn, jobq__timer timer)
{
    jobq__txn_delete(txn, timer_key(txn, timer));
}

jobq_kv_range jobq__timers_range(jobq__txn *txn, size_t limit)
{
    const jobq_slice prefix = jobq__txn_key(txn, JOBQ__KEY_TIMER, jobq__slice(NULL, 0));

    return jobq__txn_prefix_range(txn, prefix, limit);
}

size_t jobq__timers_take_due(jobq__txn *txn, const jobq_kv_range *range, jobq__timer *due_out)
{
    size_t count = 0;

    for (; count < range->count; count++) {
        due_out[count] = decode_timer(range->items[count].key);
        if (due_out[count].at_ms > txn->now_ms) {
            txn->wake_at_ms = due_out[count].at_ms;
            return count;
        }
        jobq__txn_delete(txn, range->items[count].key);
    }
    txn->wake_at_ms = range->more ? txn->now_ms : 0;
    return count;
}
