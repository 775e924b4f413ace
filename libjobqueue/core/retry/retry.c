/* SPDX-License-Identifier: MIT
 *
 * The retry policy. jobq__retry_decide, at the end of this file, calls one decide_* function per
 * outcome.
 *
 * The decision depends on the job's counters. `failures` and `crashes` use up its tries. These do
 * not:
 *
 *     releases     the handler has put the job back into the queue
 *     snoozes      a worker had no handler for the job, and postponed it
 *     stalls       the worker's lease was lost before the job was known to have started
 *     suspensions  a run ended at a step, for example to sleep; a later run continues the attempt
 *
 * A timeout or crash inside a step must use one of the step's tries, but this file can change only
 * the job's counters. It therefore reuses `stalls` as an "interrupted step" flag for the next run:
 *
 *     run 1 times out in the step "charge"  failures stays 0; suspensions and stalls become 1
 *     run 2 fails before it reaches it      failures becomes 1; stalls must stay 1
 *     run 3 reaches "charge"                it sees the flag, and counts a failed try of "charge"
 */
#include "core/retry/retry.h"

enum { INTERRUPTED_STEP = 1 }; /* as the value of `stalls`; see above */

enum { BASE, CAP }; /* the two entries of list_ms in an exponential backoff */

enum { SNOOZE_HANDOVER_MS = 1000 }; /* the delay if another worker has the handler */

/* The delays of a job for which no worker has a handler: 10 s, doubling up to one minute. */
static const jobq__backoff snooze_backoff = {.exponential = true, .list_ms = {10000, 60000}};

/* ---- backoff --------------------------------------------------------------------------------- */

/* Compares before it doubles, so that the delay cannot overflow. */
static int64_t exponential_delay(int64_t base_ms, int64_t cap_ms, int64_t doublings)
{
    for (; doublings > 0 && base_ms < cap_ms; doublings--)
        base_ms = base_ms > cap_ms / 2 ? cap_ms : base_ms * 2;
    return base_ms < cap_ms ? base_ms : cap_ms;
}

int64_t jobq__backoff_ms(const jobq__backoff *backoff, int64_t failures)
{
    const int64_t index = failures < 1 ? 0 : failures - 1;

    if (backoff->exponential)
        return exponential_delay(backoff->list_ms[BASE], backoff->list_ms[CAP], index);
    if (backoff->count == 0)
        return 0;
    return backoff->list_ms[index < backoff->count ? index : backoff->count - 1];
}

int64_t jobq__backoff_add_jitter(int64_t delay_ms, double jitter, double random)
{
    return delay_ms + (int64_t)((double)delay_ms * jitter * random);
}

/* ---- jobs without a handler ------------------------------------------------------------------ */

/* During a deployment, new code can push a job that the old workers do not know. The job is
 * "snoozed": postponed without using a try. It becomes dead once it has waited for
 * unknown_handler_timeout.
 *
 * That timeout is paused while another live worker has the handler. Two of the job's counters
 * measure it: snoozed_since_ms is when the timeout was last started or resumed, or 0 while it is
 * paused, and snoozed_for_ms is how much of it had elapsed before. */
static void snooze_job(const jobq__policy *policy, const jobq__attempt_end *end, int64_t now_ms,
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

/* ---- outcomes and counters ------------------------------------------------------------------- */

bool jobq__outcome_was_started(jobq_outcome outcome)
{
    return outcome != JOBQ_OUTCOME_UNSTARTED && outcome != JOBQ_OUTCOME_UNDECODABLE &&
           outcome != JOBQ_OUTCOME_UNKNOWN_NAME && outcome != JOBQ_OUTCOME_UNSUPPORTED_VERSION;
}

bool jobq__retry_reset_counters(jobq_counters *counters)
{
    const bool had_failures = counters->failures + counters->crashes > 0;

    counters->failures = counters->crashes = counters->releases = counters->stalls = 0;
    counters->due_since_ms = 0;
    return had_failures;
}

bool jobq__outcome_interrupts_step(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_TIMED_OUT || outcome == JOBQ_OUTCOME_CRASHED ||
           outcome == JOBQ_OUTCOME_EXITED || outcome == JOBQ_OUTCOME_STOPPED;
}

void jobq__retry_count_interrupted_step(jobq_counters *counters)
{
    counters->suspensions++;
    counters->stalls = INTERRUPTED_STEP;
}

/* Without a suspension, `stalls` is taken as a count of lost leases, and not as the flag. */
bool jobq__retry_has_interrupted_step(const jobq_counters *counters)
{
    return counters->stalls > 0 && counters->suspensions > 0;
}

int jobq__retry_exhausted_reason(const jobq__policy *policy, const jobq_counters *counters,
                                 jobq_outcome last, bool past_deadline)
{
    const bool out_of_tries =
        jobq__policy_reached(policy->tries, counters->failures + counters->crashes);

    if (!out_of_tries && !past_deadline &&
        !jobq__policy_reached(policy->max_crashes, counters->crashes))
        return JOBQ__REASON_NONE;
    if (last == JOBQ_OUTCOME_CRASHED || last == JOBQ_OUTCOME_LEASE_LOST)
        return JOBQ__REASON_CRASHED;
    if (last == JOBQ_OUTCOME_TIMED_OUT)
        return JOBQ__REASON_TIMED_OUT;
    return past_deadline ? JOBQ__REASON_DEADLINE_PASSED : JOBQ__REASON_ATTEMPTS_EXHAUSTED;
}

/* ---- decisions by outcome -------------------------------------------------------------------- */

/* The arguments of jobq__retry_decide. */
typedef struct {
    const jobq__policy *policy;
    const jobq__attempt_end *end;
    int64_t now_ms;
    double random;          /* in [0, 1), for the jitter */
    jobq__disposition *out; /* its counters start as a copy of the job's */
} decision;

static void mark_dead(decision *d, int reason)
{
    const jobq__cause *cause = &d->end->cause;
    jobq__policy policy = *d->policy;
    /* Deleting such a job would lose its undos, or what a retry needs to continue it. */
    const bool has_state = policy.has_attachments || cause->began_step || policy.in_flow;

    if (cause->keep_dead_days > 0 && !has_state && reason != JOBQ__REASON_CANCELLED)
        policy.keep_dead_ms = cause->keep_dead_days * INT64_C(86400000);
    jobq__disposition_set_dead(&policy, reason, d->out);
}

static void schedule_retry(decision *d, int64_t delay_ms)
{
    d->out->op = JOBQ_OP_RETRY;
    d->out->is_revised = d->end->is_revised;
    if (delay_ms < 0)
        delay_ms = 0;
    d->out->delay_ms = delay_ms < JOBQ__TEN_YEARS_MS ? delay_ms : JOBQ__TEN_YEARS_MS;
}

/* Both counters count consecutive events, so any other end of a run resets them. A release or
 * suspension keeps `stalls`, which may be the "interrupted step" flag: the run may have ended
 * before it reached that step. */
static void reset_stalls_and_snoozes(decision *d)
{
    if (!jobq__outcome_is_release(d->end->outcome) && d->end->outcome != JOBQ_OUTCOME_SUSPENDED)
        d->out->counters.stalls = 0;
    d->out->counters.snoozes = 0;
    d->out->counters.snoozed_since_ms = d->out->counters.snoozed_for_ms = 0;
}

/* Celery's retry() publishes a changed message, which becomes the job's new payload. Only a retry
 * stores that, so the job is retried even where it would otherwise become dead. Celery enforces its
 * own max_retries. */
static bool must_store_new_payload(const decision *d)
{
    return d->end->is_revised;
}

static void retry_or_mark_dead(decision *d, int64_t failures)
{
    const bool past_deadline = jobq__policy_is_past(d->policy->retry_until_at_ms, d->now_ms);
    const int reason =
        jobq__retry_exhausted_reason(d->policy, &d->out->counters, d->end->outcome, past_deadline);

    if (reason && !must_store_new_payload(d))
        mark_dead(d, reason);
    else if (d->end->delay_ms >= 0) /* -1 if the handler has requested none */
        schedule_retry(d, d->end->delay_ms);
    else
        schedule_retry(d, jobq__backoff_add_jitter(jobq__backoff_ms(&d->policy->backoff, failures),
                                                   d->policy->jitter, d->random));
}

/* False if a framework has failed the job without running it. For example, Laravel does so at the
 * delivery after a crash on the last try, and that crash is already counted. */
static bool counts_as_attempt(const decision *d)
{
    return d->end->cause.kind != JOBQ__CAUSE_EARLIER_ATTEMPT;
}

static void decide_done(decision *d)
{
    reset_stalls_and_snoozes(d);
    jobq__disposition_set_done(d->policy, d->out);
    d->out->is_handed_over = d->end->cause.is_handed_over;
}

/* Uses a try of the job. Sets the "interrupted step" flag if a step was still running, and keeps
 * the flag of an earlier run, as run 2 does at the top of this file. */
static void decide_failure(decision *d)
{
    const bool had_interrupted_step = jobq__retry_has_interrupted_step(&d->out->counters);

    reset_stalls_and_snoozes(d);
    if (d->end->in_step || had_interrupted_step)
        d->out->counters.stalls = INTERRUPTED_STEP;
    if (counts_as_attempt(d))
        d->out->counters.failures++;
    retry_or_mark_dead(d, d->out->counters.failures);
}

static void decide_timeout(decision *d)
{
    decide_failure(d);
    if (d->policy->fail_on_timeout && !must_store_new_payload(d))
        mark_dead(d, JOBQ__REASON_TIMED_OUT); /* even if it has tries left */
}

static void decide_crash(decision *d)
{
    reset_stalls_and_snoozes(d);
    d->out->counters.crashes++;
    retry_or_mark_dead(d, d->out->counters.failures + d->out->counters.crashes);
}

/* Whether the option fail_on_crash forbids another run. */
static bool is_final_crash(const decision *d)
{
    const jobq_outcome outcome = d->end->outcome;
    const bool child_died = outcome == JOBQ_OUTCOME_CRASHED || outcome == JOBQ_OUTCOME_EXITED;

    if (d->end->cause.began_step)
        return false;
    switch (jobq__policy_fail_on_crash(d->policy)) {
    case JOBQ__FAIL_ON_CRASH_CHILD:
        return child_died && !d->end->in_hard_stop;
    case JOBQ__FAIL_ON_CRASH_ANY:
        return child_died || (outcome == JOBQ_OUTCOME_STOPPED && !d->end->cancelled);
    default:
        return false;
    }
}

static void decide_final_crash(decision *d)
{
    reset_stalls_and_snoozes(d);
    d->out->counters.crashes++;
    mark_dead(d, JOBQ__REASON_CRASHED);
}

/* A lost lease is retried immediately without using a try, until consecutive stalls add up to a
 * crash. */
static void decide_stall(decision *d)
{
    d->out->counters.stalls++;
    if (d->out->counters.stalls >= JOBQ__STALLS_PER_CRASH)
        decide_crash(d);
    else
        schedule_retry(d, 0);
}

static void decide_release(decision *d)
{
    reset_stalls_and_snoozes(d);
    if (d->end->outcome == JOBQ_OUTCOME_RELEASED) /* throttling is not counted */
        d->out->counters.releases++;
    else if (d->out->counters.due_since_ms == 0) /* this run has stored a step */
        d->out->counters.due_since_ms = d->now_ms;
    if (d->policy->max_releases > 0 && d->out->counters.releases > d->policy->max_releases)
        mark_dead(d, JOBQ__REASON_RELEASED_TOO_OFTEN);
    else
        schedule_retry(d, d->end->delay_ms);
}

static void decide_suspension(decision *d)
{
    reset_stalls_and_snoozes(d);
    d->out->counters.suspensions++;
    d->out->awaits = true; /* a signal or the end of child jobs may end the delay early */
    schedule_retry(d, d->end->delay_ms);
}

static void decide_interrupted_step(decision *d)
{
    reset_stalls_and_snoozes(d);
    jobq__retry_count_interrupted_step(&d->out->counters);
    schedule_retry(d, d->end->outcome == JOBQ_OUTCOME_STOPPED ? 0 : d->end->delay_ms);
}

/* The deadline retry_until is normally checked when a job starts. That does not work once the job
 * has been suspended. With a deadline of 12:00, it may wake from a sleep at 12:05, but may not be
 * retried then, and its counters do not say which is happening. Its retries are therefore checked
 * here, when they are scheduled. */
static void reject_late_retry(decision *d)
{
    const jobq__disposition *out = d->out;
    const bool is_retry = out->op == JOBQ_OP_RETRY && !out->awaits;

    if (!out->counters.suspensions || !is_retry)
        return;
    /* A missing handler or a lost lease only repeats the delivery, and is not a new try. */
    if (!jobq__outcome_was_started(d->end->outcome) || d->end->outcome == JOBQ_OUTCOME_LEASE_LOST)
        return;
    if (jobq__policy_is_past(d->policy->retry_until_at_ms, d->now_ms + out->delay_ms))
        mark_dead(d, JOBQ__REASON_DEADLINE_PASSED);
}

static void decide_requeue(decision *d)
{
    d->out->op = JOBQ_OP_REQUEUE;
}

/* These outcomes are never retried. They count as a failure if the handler ran. */
static void decide_permanent_failure(decision *d)
{
    static const uint8_t reason[JOBQ_OUTCOMES] = {
        [JOBQ_OUTCOME_FAILED_BY_HANDLER] = JOBQ__REASON_FAILED_BY_HANDLER,
        [JOBQ_OUTCOME_NOT_RETRYABLE] = JOBQ__REASON_NOT_RETRYABLE,
        [JOBQ_OUTCOME_UNDECODABLE] = JOBQ__REASON_UNDECODABLE,
    };

    reset_stalls_and_snoozes(d);
    if (d->end->outcome != JOBQ_OUTCOME_UNDECODABLE && counts_as_attempt(d))
        d->out->counters.failures++;
    /* A framework such as Laravel may have failed the job itself, over a timeout or an earlier
     * crash. `cause` then gives that as the reason. The framework has also reported the failure, so
     * the failure hook must not repeat that. */
    d->out->omits_failure_hook = d->end->cause.kind != JOBQ__CAUSE_AS_REPORTED;
    mark_dead(d, d->end->cause.reason ? d->end->cause.reason : reason[d->end->outcome]);
}

static void decide_missing_handler(decision *d)
{
    snooze_job(d->policy, d->end, d->now_ms, d->out);
}

static void (*const deciders[JOBQ_OUTCOMES])(decision *d) = {
    [JOBQ_OUTCOME_DONE] = decide_done,
    [JOBQ_OUTCOME_FAILED] = decide_failure,
    [JOBQ_OUTCOME_EXITED] = decide_failure,
    [JOBQ_OUTCOME_TIMED_OUT] = decide_timeout,
    [JOBQ_OUTCOME_CRASHED] = decide_crash,
    [JOBQ_OUTCOME_LEASE_LOST] = decide_stall,
    [JOBQ_OUTCOME_RELEASED] = decide_release,
    [JOBQ_OUTCOME_THROTTLED] = decide_release,
    [JOBQ_OUTCOME_CLEANUP_FAILED] = decide_failure,
    [JOBQ_OUTCOME_STOPPED] = decide_requeue,
    [JOBQ_OUTCOME_FAILED_BY_HANDLER] = decide_permanent_failure,
    [JOBQ_OUTCOME_NOT_RETRYABLE] = decide_permanent_failure,
    [JOBQ_OUTCOME_UNDECODABLE] = decide_permanent_failure,
    [JOBQ_OUTCOME_UNKNOWN_NAME] = decide_missing_handler,
    [JOBQ_OUTCOME_UNSUPPORTED_VERSION] = decide_missing_handler,
    [JOBQ_OUTCOME_UNSTARTED] = decide_requeue,
    [JOBQ_OUTCOME_SUSPENDED] = decide_suspension,
};

void jobq__retry_decide(const jobq__policy *policy, const jobq_counters *counters,
                        const jobq__attempt_end *end, int64_t now_ms, double random,
                        jobq__disposition *out)
{
    /* cppcheck-suppress ctuuninitvar ; written, not read */
    decision d = {policy, end, now_ms, random, out};

    *out = (jobq__disposition){.counters = *counters,
                               .cause = end->cause.kind,
                               .cleared_failures = end->cause.cleared_failures};
    if (end->in_step && jobq__outcome_interrupts_step(end->outcome)) {
        decide_interrupted_step(&d);
    } else if (is_final_crash(&d)) {
        decide_final_crash(&d);
    } else if ((unsigned)end->outcome < JOBQ_OUTCOMES) {
        deciders[end->outcome](&d);
        reject_late_retry(&d);
    } else {
        decide_requeue(&d);
    }
    /* A cancelled job becomes dead unless it has completed. One with a new payload is delivered
     * again at once, and is then cancelled before it starts. */
    if (end->cancelled && out->op != JOBQ_OP_DONE && !must_store_new_payload(&d))
        mark_dead(&d, JOBQ__REASON_CANCELLED);
}
