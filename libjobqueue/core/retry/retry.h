/* SPDX-License-Identifier: MIT
 *
 * The retry policy. jobq__retry_decide turns the outcome of a run, such as "timed out", into a
 * disposition, such as "retry in 10 s". The functions are pure: the time and random numbers are
 * passed as arguments.
 */
#ifndef JOBQ_CORE_RETRY_RETRY_H
#define JOBQ_CORE_RETRY_RETRY_H

#include "config/values.h"
#include "core/retry/disposition.h"
#include "core/retry/start_check.h"

/* ---- outcomes and counters ------------------------------------------------------------------- */

/* A stall is a delivery that was lost to an expired lease. It uses no try, but this many in a row
 * count as one crash. */
enum { JOBQ__STALLS_PER_CRASH = 10 };

/* Whether the handler was called. It was not if, for example, the payload is undecodable. */
bool jobq__outcome_was_started(jobq_outcome outcome);
static inline bool jobq__outcome_is_release(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_RELEASED || outcome == JOBQ_OUTCOME_THROTTLED;
}

/* ---- the tries of a job with steps ----------------------------------------------------------- */

/* Gives a job all its tries again, by resetting its failures, crashes, releases and stalls, and
 * ends its wait. This happens whenever one of its steps is stored. Returns whether it had any
 * failures or crashes. */
bool jobq__retry_reset_counters(jobq_counters *counters);
/* Whether the outcome cuts a running step short: a timeout, crash, exit or shutdown. */
bool jobq__outcome_interrupts_step(jobq_outcome outcome);
/* Counts a run that was cut short inside a step. That must use a try of the step and none of the
 * job, so the run counts as a suspension.
 *
 * If the first try of "charge" times out, the store may have no record of that step yet. This
 * function therefore also sets counters->stalls to 1, which tells the next run to count the try. */
void jobq__retry_count_interrupted_step(jobq_counters *counters);
/* Whether the counters show such a run, whose try no step has counted yet. */
bool jobq__retry_has_interrupted_step(const jobq_counters *counters);

/* ---- after the handler has run --------------------------------------------------------------- */

/* Returns the reason why the job is dead, or 0 if no limit is reached. A crash or timeout in the
 * last attempt determines the reason, whichever limit was reached. */
int jobq__retry_exhausted_reason(const jobq__policy *policy, const jobq_counters *counters,
                                 jobq_outcome last, bool past_deadline);

/* The input to the retry decision. */
typedef struct {
    jobq_outcome outcome;
    int64_t delay_ms;              /* delay requested by the handler, or -1 */
    bool cancelled;                /* a cancelled job becomes dead unless it has completed */
    bool in_step;                  /* the function of a step was running */
    bool in_hard_stop;             /* the whole worker is going down, as when its master died */
    bool is_revised;               /* the retry has a revision */
    bool handler_exists_elsewhere; /* this worker lacks the handler, but another one has it */
    jobq__cause cause;
} jobq__attempt_end;

/* Decides what happens to a job after an attempt. `now_ms` is on the store's clock. `random` is a
 * random number in [0, 1) for the jitter. */
void jobq__retry_decide(const jobq__policy *policy, const jobq_counters *counters,
                        const jobq__attempt_end *end, int64_t now_ms, double random,
                        jobq__disposition *out);

/* ---- backoff --------------------------------------------------------------------------------- */

/* Returns the delay after the given number of failures (at least 1), without jitter. The backoff is
 * either exponential, or a list whose last entry repeats. */
int64_t jobq__backoff_ms(const jobq__backoff *backoff, int64_t failures);
/* Lengthens a delay by up to the fraction `jitter`, so that jobs that failed together are not
 * retried together. `random` is in [0, 1). */
int64_t jobq__backoff_add_jitter(int64_t delay_ms, double jitter, double random);

#endif
