/* SPDX-License-Identifier: MIT
 *
 * Decides what happens to a job for which this worker has no handler. During a deployment, for
 * example, new code can push a job that the old workers do not know. The job is "snoozed":
 * postponed without using a try. It becomes dead once it has waited for unknown_handler_timeout.
 *
 * That timeout is paused while another live worker has the handler. Two of the job's counters
 * measure it: snoozed_since_ms is when the timeout was last started or resumed, or 0 while it is
 * paused, and snoozed_for_ms is how much of it had elapsed before.
 */
#include "core/job/backoff.h"
#include "core/job/retry.h"

enum { SNOOZE_HANDOVER_MS = 1000 }; /* the delay if another worker has the handler */

/* The delays of a job for which no worker has a handler: 10 s, doubling up to one minute. */
static const jobq__backoff snooze_backoff = {.exponential = true, .list_ms = {10000, 60000}};

void jobq__retry_snooze(const jobq__policy *policy, const jobq__attempt_end *end, int64_t now_ms,
                        jobq__disposition *out)
{
    jobq_counters *counters = &out->counters;
    const int64_t elapsed = counters->snoozed_for_ms +
                            (counters->snoozed_since_ms ? now_ms - counters->snoozed_since_ms : 0);

    if (end->handler_exists_elsewhere) {
        /* Pause the timeout, and remember how much of it has elapsed. */
        counters->snoozed_since_ms = 0;
        counters->snoozed_for_ms = elapsed > 1 ? elapsed : 1; /* 0 would mean "not snoozed" */
        out->op = JOBQ_OP_RETRY;
        out->delay_ms = SNOOZE_HANDOVER_MS;
        return;
    }
    if (policy->unknown_handler_timeout_ms >= 0 && elapsed >= policy->unknown_handler_timeout_ms) {
        const int reason = end->outcome == JOBQ_OUTCOME_UNKNOWN_NAME
                               ? JOBQ__REASON_UNKNOWN_NAME
                               : JOBQ__REASON_UNSUPPORTED_VERSION;

        jobq__disposition_set_dead(policy, reason, out);
        return;
    }
    if (counters->snoozed_since_ms == 0)
        counters->snoozed_since_ms = now_ms;
    out->op = JOBQ_OP_RETRY;
    out->delay_ms = jobq__backoff_ms(&snooze_backoff, counters->snoozes + 1);
    counters->snoozes++;
}
