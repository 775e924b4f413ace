/* SPDX-License-Identifier: MIT */
#include "worker/engine/jobs/suspects.h"

#include "core/retry/retry.h"
#include "core/retry/start_check.h"
#include "orchestration/steps/progress.h"
#include "util/rng.h"
#include "worker/engine/jobs/job_table.h"

/* Only the handler knows a step's tries, so the default is assumed. */
enum { ASSUMED_STEP_TRIES = 3 };

/* ---- jobs that may have killed a child ------------------------------------------------------- */

/* A crash in a step uses a try of that step, and so is missing from the job's counters. */
static jobq__step_tries read_crashed_step(jobq__engine *engine, const jobq__inflight *inflight)
{
    if (!jobq__retry_has_interrupted_step(&inflight->delivery->counters))
        return (jobq__step_tries){0};
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    return jobq__steps_read_crashed_step(engine->store, inflight->record);
}

void jobq__suspects_classify(jobq__engine *engine, jobq__inflight *inflight)
{
    jobq__delivery *delivery = inflight->delivery;
    const jobq_counters *counters = &delivery->counters;
    jobq__step_tries step;

    delivery->past_crashes = 0;
    delivery->is_suspect = false;
    if (delivery->concurrency <= 1)
        return;

    step = read_crashed_step(engine, inflight);
    delivery->past_crashes = counters->crashes + step.crashes;
    delivery->is_suspect =
        step.used + 1 >= ASSUMED_STEP_TRIES ||
        (counters->crashes > 0 && jobq__retry_is_final_attempt(&delivery->policy, counters));
}

static bool endangers(const jobq__delivery *job, const jobq__delivery *other)
{
    return other->is_suspect && job->past_crashes >= other->past_crashes;
}

static bool conflict(const jobq__inflight *a, const jobq__inflight *b)
{
    return endangers(a->delivery, b->delivery) || endangers(b->delivery, a->delivery);
}

bool jobq__suspects_conflict_in_child(const jobq__engine *engine, const jobq__child_state *child,
                                      const jobq__inflight *inflight)
{
    const jobq__inflight *other;

    if (inflight->delivery->past_crashes == 0)
        return false;
    for (other = child->assigned.first; other; other = other->next)
        if (conflict(inflight, other))
            return true;
    /* Jobs are planned in order, so only those before this one can be planned yet. */
    for (other = engine->jobs->prefetched.first; other != inflight; other = other->next)
        if (other->planned_child == child && other->has_room_in_child && conflict(inflight, other))
            return true;
    return false;
}

/* ---- jobs that may have killed a whole worker ------------------------------------------------ */

static int64_t crashes_if_rescued(const jobq__inflight *inflight)
{
    const jobq_counters *counters = &inflight->delivery->counters;

    return counters->stalls > 0 || inflight->delivery->was_rescued ? counters->crashes : 0;
}

bool jobq__suspects_conflict_in_worker(const jobq__engine *engine, const jobq__inflight *inflight)
{
    const int64_t crashes = crashes_if_rescued(inflight);

    if (crashes <= 0)
        return false;
    for (size_t i = 0; i < engine->jobs->capacity; i++) {
        const jobq__inflight *other = &engine->jobs->entries[i];
        const bool is_unfinished =
            other->phase == JOBQ__INFLIGHT_PREFETCHED || other->phase == JOBQ__INFLIGHT_ASSIGNED;
        int64_t other_crashes;

        if (other == inflight || !is_unfinished)
            continue;
        other_crashes = crashes_if_rescued(other);
        if (other_crashes > 0 && (crashes >= 2 || other_crashes >= 2))
            return true;
    }
    return false;
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* The longest delay is a tenth of the job's wait so far, within these limits. Hundreds of jobs may
 * wait for one long job, and each would otherwise be fetched every second. */
static int64_t choose_delay_ms(const jobq__delivery *delivery)
{
    enum { LOWER_LIMIT_MS = 2000, UPPER_LIMIT_MS = 60000 };
    const int64_t longest_ms =
        jobq__min(jobq__max(delivery->waited_ms / 10, LOWER_LIMIT_MS), UPPER_LIMIT_MS);

    return (int64_t)(jobq__rng_unit() * (double)longest_ms);
}

/* The job waits in the store, where it holds up no other job and any worker can take it. */
void jobq__suspects_postpone(jobq__engine *engine, jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;

    if (jobq__engine_should_log(engine, "suspect", jobq__slice_text(delivery->name)))
        jobq__logger_note(engine->logger,
                          "job %s (\"%s\") waits for another job that has crashed too; they run "
                          "apart, because either may be the cause",
                          delivery->id, delivery->name);

    inflight->decided = true;
    inflight->disposition = (jobq__disposition){
        .op = JOBQ_OP_RETRY, .delay_ms = choose_delay_ms(delivery), .counters = delivery->counters};
    /* The store clears was_rescued, so a stall keeps the job among the rescued ones. */
    if (delivery->was_rescued)
        inflight->disposition.counters.stalls = 1;
    jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_UNSTARTED);
}
