/* SPDX-License-Identifier: MIT
 *
 * Suppose that job A kills the whole worker while job B is running too. Both are rescued, and both
 * are charged with a crash. If they kept running together, B would reach max_crashes through no
 * fault of its own. Such "suspects" are therefore run apart.
 */
#include "worker/scheduler/crash_suspects.h"

#include "util/rng.h"

static int64_t crashes_if_suspect(const jobq__inflight *inflight)
{
    const jobq_counters *counters = &inflight->delivery->counters;

    return counters->stalls > 0 || inflight->delivery->was_rescued ? counters->crashes : 0;
}

/* Whether the job is a suspect, this worker already has another, and either has crashed twice. */
bool jobq__suspect_must_wait(const jobq__job_table *jobs, const jobq__inflight *inflight)
{
    const int64_t crashes = crashes_if_suspect(inflight);

    if (crashes <= 0)
        return false;
    for (size_t i = 0; i < jobs->capacity; i++) {
        const jobq__inflight *other = &jobs->entries[i];
        const bool is_unfinished =
            other->phase == JOBQ__INFLIGHT_PREFETCHED || other->phase == JOBQ__INFLIGHT_ASSIGNED;
        int64_t other_crashes;

        if (other == inflight || !is_unfinished)
            continue;
        other_crashes = crashes_if_suspect(other);
        if (other_crashes > 0 && (crashes >= 2 || other_crashes >= 2))
            return true;
    }
    return false;
}

/* Returns the job to the store for a short random time. The store then clears was_rescued, so this
 * records a stall to keep the job a suspect. */
void jobq__suspect_postpone(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    enum { MAX_DELAY_MS = 2000 };

    inflight->decided = true;
    inflight->disposition =
        (jobq__disposition){.op = JOBQ_OP_RETRY,
                            .delay_ms = (int64_t)(jobq__rng_unit() * MAX_DELAY_MS),
                            .counters = inflight->delivery->counters};
    inflight->disposition.counters.stalls = 1;
    jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_UNSTARTED);
}
