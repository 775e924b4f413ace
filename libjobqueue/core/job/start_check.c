/* SPDX-License-Identifier: MIT
 *
 * Decides whether a fetched job may start, and what the worker must store before it does. A first
 * run is refused if the job has expired. A later run is refused if the job has reached its tries,
 * max_crashes or retry_until.
 *
 * `policy` has the job's effective options. `counters` says how its earlier deliveries ended:
 *
 *     counter       example                                       uses a try
 *     failures      the handler threw                             yes
 *     crashes       its process died                              yes
 *     releases      the handler put the job back                  no
 *     suspensions   the handler paused to sleep or for a signal   no
 *     stalls        the worker died, and no start was stored      no
 */
#include "core/job/start_check.h"

#include "core/job/retry.h"

bool jobq__job_was_attempted(const jobq_counters *counters)
{
    return counters->failures || counters->crashes || counters->releases || counters->suspensions;
}

/* Returns why the job must not run again, or 0. Tries are normally checked when an attempt ends.
 * This second check catches crashes that the store counted when it requeued a dead worker's jobs,
 * and limits that have been lowered since. */
static int reason_to_refuse_retry(const jobq__policy *policy, const jobq_counters *counters,
                                  int64_t now_ms)
{
    /* A job that was suspended, for example to sleep for a day, may continue after retry_until. For
     * such a job, retry.c instead checks the deadline when it schedules a retry. */
    const bool past_deadline =
        !counters->suspensions && jobq__policy_is_past(policy->retry_until_at_ms, now_ms);
    /* The counters do not say how the last run ended. The guess affects only the reported
     * reason. */
    const jobq_outcome presumed_last =
        counters->crashes && !past_deadline ? JOBQ_OUTCOME_CRASHED : JOBQ_OUTCOME_FAILED;

    if (counters->crashes && jobq__policy_fail_on_crash(policy) == JOBQ__FAIL_ON_CRASH_ANY)
        return JOBQ__REASON_CRASHED;
    return jobq__retry_exhausted_reason(policy, counters, presumed_last, past_deadline);
}

/* Returns the verdict on a fetched job: JOBQ__START_RUN, or else DEAD or DROP with *reason_out. */
int jobq__retry_may_start(const jobq__policy *policy, const jobq_counters *counters, int64_t now_ms,
                          int *reason_out)
{
    const bool started = jobq__job_was_attempted(counters);
    int reason;

    if (jobq__policy_is_past(policy->expires_at_ms, now_ms) && !started) {
        *reason_out = JOBQ__REASON_EXPIRED;
        return policy->drop_expired ? JOBQ__START_DROP : JOBQ__START_DEAD;
    }
    if (!started) /* retry_until does not apply to the first attempt */
        return JOBQ__START_RUN;
    reason = reason_to_refuse_retry(policy, counters, now_ms);
    if (reason == JOBQ__REASON_NONE)
        return JOBQ__START_RUN;
    *reason_out = reason;
    return JOBQ__START_DEAD;
}

/* Decides what becomes of a job that jobq__retry_may_start has refused with the verdict `start`.
 * With on_expire=drop, an expired job is removed like a completed one instead of becoming dead. */
void jobq__retry_reject(const jobq__policy *policy, const jobq_counters *counters, int start,
                        int reason, jobq__disposition *out)
{
    *out = (jobq__disposition){.counters = *counters};
    if (start != JOBQ__START_DROP) {
        jobq__disposition_set_dead(policy, reason, out);
        return;
    }
    out->reason = (uint8_t)reason;
    out->op = JOBQ_OP_DONE;
    /* The job is deleted at once, whatever keep_done says, unless its producer wants to read the
     * outcome or a repeated push of its id must be detected. */
    if (policy->tracked || policy->dedup_ms > 0)
        jobq__disposition_set_done(policy, out); /* sets the retention */
}

/* With unique_scope=until_started, the job's first start releases its unique key. */
bool jobq__retry_frees_key(const jobq__policy *policy, const jobq_counters *counters)
{
    return policy->until_started && !jobq__job_was_attempted(counters);
}

/* Whether the worker must store the start before it calls the handler. Without that write, the
 * worker's death may count only as a stall, and a job with tries=1 could run twice. The write is
 * worth its cost in three cases:
 *
 * - The job has stalled before, so it may be what kills workers.
 * - A crash would be its last, by tries, max_crashes or fail_on_crash.
 * - A framework counts the tries itself, and has named the last run in record_starts_from. */
bool jobq__retry_must_record_start(const jobq__policy *policy, const jobq_counters *counters)
{
    const int64_t attempt = counters->failures + counters->crashes + 1;
    const int64_t run = attempt + counters->releases; /* a release ends a run, but uses no try */

    return counters->stalls > 0 || jobq__policy_reached(policy->tries, attempt) ||
           jobq__policy_reached(policy->record_starts_from, run) ||
           jobq__policy_fail_on_crash(policy) == JOBQ__FAIL_ON_CRASH_ANY ||
           jobq__policy_reached(policy->max_crashes, counters->crashes + 1);
}
