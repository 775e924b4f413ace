/* SPDX-License-Identifier: MIT */
#include "orchestration/limits/quota.h"

#include "core/retry/policy.h"
#include "orchestration/coordinator/txn/timers.h"
#include "orchestration/limits/sliding_log.h"
#include "util/error.h"

/* Jobs start some time after their admission, and not all after the same time. A charge therefore
 * counts for a twentieth longer than the period, or the service behind the quota would see the late
 * starts of one period together with the prompt ones of the next. */
enum { MARGIN_DIVISOR = 20 };

/* ---- the stored form ------------------------------------------------------------------------- */

jobq__quota jobq__quota_decode(jobq__decoder *in, const jobq__rule *rule, int64_t now_ms)
{
    jobq__quota quota = {.limit = rule->quota,
                         .window_ms = rule->per_ms + rule->per_ms / MARGIN_DIVISOR};
    const int64_t window_start_ms = rule->quota ? now_ms - quota.window_ms : INT64_MAX;
    jobq__decoder charges;

    quota.needed = jobq__decode_int_in(in, 0, JOBQ__MAX_COST);
    charges = jobq__decoder_of(jobq__decode_bytes(in));
    quota.charges = jobq__sliding_log_decode(&charges, window_start_ms, &quota.used);
    in->failed |= charges.failed;
    return quota;
}

void jobq__quota_encode(jobq__buf *out, const jobq__quota *quota)
{
    jobq__encode_int(out, quota->needed);
    jobq__encode_bytes(out, quota->charges);
}

/* ---- charging -------------------------------------------------------------------------------- */

/* Whether a worker will certainly discard the job as expired. A peek does not return the time from
 * which a relative deadline counts, but a job that has never run became due no earlier. */
static bool has_expired(const jobq_peeked_job *job, const jobq__header *header, int64_t now_ms)
{
    jobq__policy policy = {0};

    jobq__policy_apply_header(&policy, header, jobq__max(job->available_at_ms, job->due_since_ms));
    return !job->was_attempted && jobq__policy_is_past(policy.expires_at_ms, now_ms);
}

/* An expired job is free. Once a backlog is longer than its jobs' `expires`, the quota would
 * otherwise be spent on jobs that never run, and the queue would not catch up. */
int64_t jobq__quota_cost_of(jobq__txn *txn, const jobq_peeked_job *job)
{
    jobq__header header = {0};

    /* A job with an unreadable header has no cost. The worker that fetches it reports it. */
    if (jobq__header_read(job->header, jobq__txn_arena(txn), &header) == JOBQ_ENOMEM)
        jobq__txn_fail(txn, jobq__error_nomem());
    return has_expired(job, &header, txn->now_ms) ? 0 : jobq__min(header.cost, JOBQ__MAX_COST);
}

void jobq__quota_charge(jobq__quota *quota, int64_t cost)
{
    quota->used += cost;
    quota->unlogged += cost;
}

static void log_charges(jobq__txn *txn, jobq__quota *quota)
{
    jobq__log_writer writer = jobq__log_writer_start(txn, quota->window_ms);

    for (jobq__log_pair pair; jobq__sliding_log_next(&quota->charges, &pair);)
        jobq__log_writer_add(&writer, pair.at_ms, pair.amount);
    jobq__log_writer_add(&writer, txn->last_read_ms, quota->unlogged);
    quota->charges = jobq__log_writer_finish(&writer);
    quota->unlogged = 0;
}

void jobq__quota_end_round(jobq__txn *txn, jobq__quota *quota)
{
    /* The whole quota fits when the last charge ends. */
    const int64_t awaited_cost = quota->needed > 0 ? quota->needed : quota->limit;

    if (quota->unlogged > 0)
        log_charges(txn, quota);
    if (quota->used > 0)
        jobq__txn_wake_by(txn, jobq__quota_fits_at(quota, awaited_cost));
}

/* ---- queries --------------------------------------------------------------------------------- */

bool jobq__quota_fits(const jobq__quota *quota, int64_t cost)
{
    return cost == 0 || quota->used == 0 || quota->used + cost <= quota->limit;
}

int64_t jobq__quota_fits_at(const jobq__quota *quota, int64_t cost)
{
    const int64_t excess = quota->used + cost - quota->limit;

    return jobq__sliding_log_time_of(quota->charges, excess) + quota->window_ms;
}
