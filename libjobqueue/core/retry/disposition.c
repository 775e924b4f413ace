/* SPDX-License-Identifier: MIT
 *
 * Decides what the store keeps after a run: how long a dead job is retained, and whether the run
 * appears in the job's history.
 */
#include "core/retry/disposition.h"

static int64_t max_ms(int64_t a_ms, int64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

/* keep_dead_ms (0 = forever) is extended if the job is needed for longer: to detect a repeated push
 * of its id (dedup_ms), or because its producer wants to read the outcome (tracked). */
void jobq__disposition_set_dead(const jobq__policy *policy, int reason, jobq__disposition *out)
{
    /* A framework's default for done jobs must not override the user's keep_dead. */
    const int64_t tracked_ms =
        policy->keeps_by_default ? JOBQ__TRACKED_MIN_MS : policy->keep_done_ms;

    out->op = JOBQ_OP_DEAD;
    out->reason = (uint8_t)reason;
    out->delay_ms = 0;
    out->keep_tombstone = out->awaits = false;
    out->keep_ms = policy->keep_dead_ms;
    if (out->keep_ms > 0)
        out->keep_ms =
            max_ms(out->keep_ms, max_ms(policy->dedup_ms, policy->tracked ? tracked_ms : 0));
}

int64_t jobq__retry_keep_cancelled_ms(const jobq_record *record, int64_t keep_dead_ms)
{
    jobq__policy policy = {.keep_dead_ms = keep_dead_ms};
    jobq__disposition disposition;

    jobq__policy_apply_retention(&policy, record);
    jobq__disposition_set_dead(&policy, JOBQ__REASON_CANCELLED, &disposition);
    return disposition.keep_ms;
}

bool jobq__history_is_recorded(jobq_outcome outcome, const jobq_settlement *settlement)
{
    if (outcome == JOBQ_OUTCOME_UNSTARTED)
        return false;
    /* A completed job needs an entry only if more than its id (a tombstone) is kept. A run that has
     * timed out can complete its job too, if a framework has handled the timeout itself. */
    if (outcome == JOBQ_OUTCOME_DONE ||
        (outcome == JOBQ_OUTCOME_TIMED_OUT && settlement->op == JOBQ_OP_DONE))
        return settlement->keep_ms > 0 && !settlement->keep_tombstone;
    /* A job can be postponed many times, for lack of a handler or to sleep. Such a run is recorded
     * only if it ends the job. */
    if (outcome == JOBQ_OUTCOME_UNKNOWN_NAME || outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION)
        return settlement->op == JOBQ_OP_DEAD;
    if (outcome == JOBQ_OUTCOME_SUSPENDED)
        return settlement->op == JOBQ_OP_DEAD;
    return true;
}
