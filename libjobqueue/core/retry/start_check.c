/* SPDX-License-Identifier: MIT
 *
 * Decides whether a fetched job may start. A first run is refused if the job has expired. A later
 * run is refused if the job has reached its tries, max_crashes or retry_until.
 */
#include "core/retry/start_check.h"

#include "core/retry/retry.h"
#include "util/error.h"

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
    if (policy->tracked || policy->dedup_ms > 0)
        jobq__disposition_set_done(policy, out); /* sets the retention */
}

/* A cancelled or undecodable job gets only an outcome, from which the caller derives the
 * disposition as usual. For a job that is expired or out of tries, the disposition is known, and
 * out->decided is set. */
bool jobq__start_check(const jobq__policy *policy, const jobq_counters *counters, int64_t now_ms,
                       bool cancelled, int decode_error, jobq__start_rejection *out)
{
    int reason = JOBQ__REASON_NONE;
    const int verdict = jobq__retry_may_start(policy, counters, now_ms, &reason);

    if (!cancelled && decode_error == 0 && verdict == JOBQ__START_RUN)
        return true;

    *out = (jobq__start_rejection){.outcome = JOBQ_OUTCOME_UNSTARTED};
    if (cancelled) {
        out->outcome = JOBQ_OUTCOME_STOPPED; /* the retry policy makes a cancelled job dead */
    } else if (decode_error == JOBQ_ENOMEM) {
        out->outcome = JOBQ_OUTCOME_UNSTARTED; /* the job is not at fault, so it is requeued */
    } else if (decode_error == JOBQ_EUNSUPPORTED) {
        out->outcome = JOBQ_OUTCOME_UNSUPPORTED_VERSION;
    } else if (decode_error != 0) {
        out->outcome = JOBQ_OUTCOME_UNDECODABLE;
        out->error = jobq_error_message(jobq_error_last());
    } else {
        jobq__retry_reject(policy, counters, verdict, reason, &out->disposition);
        out->decided = true;
        /* A crashed process could not store an error, so a fixed text takes its place. */
        out->error = reason == JOBQ__REASON_CRASHED ? JOBQ__LOST_TEXT : NULL;
        out->result_error = verdict == JOBQ__START_DROP ? JOBQ__DROPPED_TEXT : NULL;
    }
    return false;
}

bool jobq__retry_frees_key(const jobq__policy *policy, const jobq_counters *counters)
{
    return policy->until_started && !jobq__job_was_attempted(counters);
}

bool jobq__retry_is_final_attempt(const jobq__policy *policy, const jobq_counters *counters)
{
    const int64_t attempt = counters->failures + counters->crashes + 1;
    const int64_t run = attempt + counters->releases; /* a release ends a run, but uses no try */

    return jobq__policy_reached(policy->tries, attempt) ||
           jobq__policy_reached(policy->record_starts_from, run) ||
           jobq__policy_fail_on_crash(policy) == JOBQ__FAIL_ON_CRASH_ANY ||
           jobq__policy_reached(policy->max_crashes, counters->crashes + 1);
}

bool jobq__retry_must_record_start(const jobq__policy *policy, const jobq_counters *counters)
{
    return counters->stalls > 0 || jobq__retry_is_final_attempt(policy, counters);
}
