/* SPDX-License-Identifier: MIT
 *
 * Set-aside inputs are retried a page at a time. So that new inputs do not starve, two kinds of
 * rounds alternate. They share one stored jobq__aside_retry:
 *
 * 1. When retry.at_ms is due, a round retries one page. It stores the position of the next page in
 *    retry.cursor, and sets at_ms to UNSCHEDULED.
 * 2. The next round is thus an ordinary one, which processes new inputs. It sets at_ms again: to
 *    now if pages remain, and otherwise after a delay that doubles from 1 s to 60 s.
 * 3. If the ordinary round finds that no input is set aside any more, it deletes the retry instead.
 */
#include "orchestration/coordinator/txn/aside_retry.h"

enum { MIN_DELAY_MS = 1000, MAX_DELAY_MS = 60000 };
enum { UNSCHEDULED = 0 }; /* the at_ms of a retry whose time the next ordinary round must set */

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
    } else if (has_set_aside || jobq__aside_has_inputs(txn)) {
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
