/* SPDX-License-Identifier: MIT
 *
 * The retry policy. jobq__retry_decide, at the end of this file, turns the outcome of a run, such
 * as "timed out", into a disposition, such as "retry in 10 s". The caller then writes that to the
 * store; the write is called a settlement. The earlier sections merge a job's options into its
 * `policy`, check whether it may start, and compute how long it is kept after it has ended.
 *
 * The decision depends on the job's counters. `failures` and `crashes` use up its tries. These do
 * not:
 *
 *     releases     the handler has put the job back into the queue
 *     snoozes      a worker had no handler for the job, and postponed it
 *     stalls       the worker's lease was lost before the job was known to have started
 *     suspensions  a run ended at a step, for example to sleep; a later run continues the attempt
 *
 * A step is a named part of a handler, such as "charge", with a stored result and its own tries.
 */
#include "core/job/retry.h"

#include <string.h>

#include "core/job/backoff.h"

enum {
    SNOOZE_HANDOVER_MS = 1000, /* the delay if another worker has the missing handler */
    TRACKED_MIN_MS = 3600000   /* how long the `track` option keeps a result, at least */
};
/* The delays of a job for which no worker has a handler: 10 s, doubling up to one minute. */
static const jobq__backoff snooze_backoff = {.exponential = true, .list_ms = {10000, 60000}};

/* ---- outcomes and counters ------------------------------------------------------------------- */

bool jobq__outcome_was_started(jobq_outcome outcome)
{
    return outcome != JOBQ_OUTCOME_UNSTARTED && outcome != JOBQ_OUTCOME_UNDECODABLE &&
           outcome != JOBQ_OUTCOME_UNKNOWN_NAME && outcome != JOBQ_OUTCOME_UNSUPPORTED_VERSION;
}

bool jobq__job_was_attempted(const jobq_counters *counters)
{
    return counters->failures || counters->crashes || counters->releases || counters->suspensions;
}

/* Gives a job all its tries again, for example because it has made progress by finishing a step. */
void jobq__retry_reset_counters(jobq_counters *counters)
{
    counters->failures = counters->crashes = counters->releases = counters->stalls = 0;
}

bool jobq__outcome_interrupts_step(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_TIMED_OUT || outcome == JOBQ_OUTCOME_CRASHED ||
           outcome == JOBQ_OUTCOME_EXITED || outcome == JOBQ_OUTCOME_STOPPED;
}

/* Counts a run that was cut short inside a step. That must use a try of the step and none of the
 * job, so the run counts as a suspension.
 *
 * Here `stalls` has a second use, as the "interrupted step" flag. Nothing is stored when a step's
 * first try begins, so if "charge" times out, the next run finds no record of that try. It sees
 * stalls > 0 instead, and counts the try then (jobq__steps_was_interrupted). */
void jobq__retry_count_interrupted_step(jobq_counters *counters)
{
    counters->suspensions++;
    counters->stalls = 1;
}

/* Whether this run adds an entry to the list of attempts that is stored with the job. */
bool jobq__history_is_recorded(jobq_outcome outcome, const jobq_settlement *settlement)
{
    if (outcome == JOBQ_OUTCOME_UNSTARTED)
        return false;
    /* A completed job needs an entry only if it is kept with its details. */
    if (outcome == JOBQ_OUTCOME_DONE ||
        (outcome == JOBQ_OUTCOME_TIMED_OUT && settlement->op == JOBQ_OP_DONE))
        return settlement->keep_ms > 0 && !settlement->keep_tombstone;
    /* Snoozes and suspensions can repeat often, and are recorded only if they end the job. */
    if (outcome == JOBQ_OUTCOME_UNKNOWN_NAME || outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION)
        return settlement->op == JOBQ_OP_DEAD;
    if (outcome == JOBQ_OUTCOME_SUSPENDED)
        return settlement->op == JOBQ_OP_DEAD;
    return true;
}

/* ---- effective options ----------------------------------------------------------------------- */

static const jobq_conf *select_conf(const jobq_conf *worker, const jobq_conf *handler,
                                    size_t offset)
{
    return handler && handler->is_set[offset] ? handler : worker;
}

/* Uses the handler's value if it was set explicitly, and otherwise the worker's. */
#define EFFECTIVE(field) select_conf(worker, handler, offsetof(jobq__settings, field))->s.field

static void apply_worker_options(jobq__policy *policy, const jobq_conf *worker,
                                 const jobq_conf *handler)
{
    policy->tries = EFFECTIVE(tries);
    policy->tries_given =
        jobq__conf_is_set(worker, tries) || (handler && jobq__conf_is_set(handler, tries));
    policy->timeout_ms = EFFECTIVE(timeout_ms);
    policy->backoff = EFFECTIVE(backoff);
    policy->max_crashes = EFFECTIVE(max_crashes);
    policy->max_releases = EFFECTIVE(max_releases);
    policy->keep_done_ms = EFFECTIVE(keep_done_ms);
    policy->keep_dead_ms = EFFECTIVE(keep_dead_ms);
    policy->fail_on_timeout = EFFECTIVE(fail_on_timeout);
    policy->timeout_grace_ms = worker->s.timeout_grace_ms;
    policy->unknown_handler_timeout_ms = worker->s.unknown_handler_timeout_ms;
    policy->record_starts_from = worker->s.record_starts_from;
    policy->jitter = EFFECTIVE(jitter);
    policy->error_class_only = worker->s.errors == JOBQ__ERRORS_CLASS;
    policy->keeps_log = worker->s.job_log && !policy->error_class_only;
}

void jobq__policy_apply_step(jobq__policy *policy, const jobq_conf *options)
{
    if (!options)
        return;
    if (jobq__conf_is_set(options, tries))
        policy->tries = options->s.tries;
    if (jobq__conf_is_set(options, backoff))
        policy->backoff = options->s.backoff;
    if (jobq__conf_is_set(options, timeout_ms))
        policy->timeout_ms = options->s.timeout_ms;
    if (jobq__conf_is_set(options, fail_on_timeout))
        policy->fail_on_timeout = options->s.fail_on_timeout;
}

static int64_t max_ms(int64_t a_ms, int64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

/* A relative deadline, such as "in an hour", counts from `deadline_base_ms`. That is the time of
 * the push, or of the latest manual retry or replacement. */
static int64_t resolve_deadline(int64_t ms, bool relative, int64_t deadline_base_ms)
{
    return relative ? deadline_base_ms + ms : ms;
}

/* `header` holds the options that the job was pushed with. They override all others. */
static void apply_push_options(jobq__policy *policy, const jobq__header *header,
                               int64_t deadline_base_ms)
{
    if (header->has_tries) {
        policy->tries = header->tries;
        policy->tries_given = true;
    }
    if (header->has_record_starts_from)
        policy->record_starts_from = header->record_starts_from;
    if (header->has_timeout)
        policy->timeout_ms = header->timeout_ms;
    if (header->has_backoff) {
        policy->backoff = (jobq__backoff){.exponential = header->backoff_exponential};
        policy->backoff.count = header->backoff_exponential ? 0 : header->backoff_count;
        memcpy(policy->backoff.list_ms, header->backoff_ms, sizeof(policy->backoff.list_ms));
    }
    if (header->has_retry_until)
        policy->retry_until_at_ms = resolve_deadline(
            header->retry_until_ms, header->retry_until_relative, deadline_base_ms);
    if (header->has_expires)
        policy->expires_at_ms =
            resolve_deadline(header->expires_ms, header->expires_relative, deadline_base_ms);
    policy->drop_expired = header->drop_expired;
    policy->in_flow = header->flow.id.p != NULL;
    policy->until_started = header->until_started;
}

/* Applies what the store keeps outside the header. Two push options extend the retention: `track`
 * keeps the result for the producer to read, and `idempotent_for` (dedup_ms) keeps the id in
 * use. */
void jobq__policy_apply_retention(jobq__policy *policy, const jobq_record *record)
{
    policy->has_attachments = record->has_attachments; /* stored steps or signals */
    policy->tracked = record->tracked;
    policy->dedup_ms = record->dedup_ms;
    if (policy->tracked)
        policy->keep_done_ms = max_ms(policy->keep_done_ms, TRACKED_MIN_MS);
}

void jobq__policy_init(jobq__policy *policy, const jobq_conf *worker, const jobq_conf *handler,
                       const jobq__header *header, int64_t deadline_base_ms)
{
    memset(policy, 0, sizeof(*policy));
    if (worker) {
        apply_worker_options(policy, worker, handler);
    } else {
        jobq_conf defaults = {.scope = JOBQ_SCOPE_WORKER};

        jobq__settings_default(&defaults.s);
        apply_worker_options(policy, &defaults, handler);
    }
    jobq__policy_apply_header(policy, header, deadline_base_ms);
}

void jobq__policy_apply_header(jobq__policy *policy, const jobq__header *header,
                               int64_t deadline_base_ms)
{
    if (header)
        apply_push_options(policy, header, deadline_base_ms);
    if (policy->retry_until_at_ms && !policy->tries_given)
        policy->tries = 0; /* unlimited: only the deadline applies */
    /* A framework can retry a job with a new payload. Each such "revision" adds a try. */
    if (header && policy->tries > 0 && header->extra_tries <= INT64_MAX - policy->tries)
        policy->tries += header->extra_tries;
}

/* ---- limits ---------------------------------------------------------------------------------- */

/* A limit of 0 means unlimited. */
static bool reached(int64_t limit, int64_t count)
{
    return limit > 0 && count >= limit;
}

/* A time of 0 means never. */
static bool is_past(int64_t at_ms, int64_t now_ms)
{
    return at_ms != 0 && now_ms >= at_ms;
}

/* Returns the reason why the job is dead, or 0 if no limit is reached. A crash or timeout in the
 * last attempt determines the reason, whichever limit was reached. */
static int reason_if_limit_reached(const jobq__policy *policy, const jobq_counters *counters,
                                   jobq_outcome last, bool past_deadline)
{
    const bool out_of_tries = reached(policy->tries, counters->failures + counters->crashes);

    if (!out_of_tries && !past_deadline && !reached(policy->max_crashes, counters->crashes))
        return JOBQ__REASON_NONE;
    if (last == JOBQ_OUTCOME_CRASHED || last == JOBQ_OUTCOME_LEASE_LOST)
        return JOBQ__REASON_CRASHED;
    if (last == JOBQ_OUTCOME_TIMED_OUT)
        return JOBQ__REASON_TIMED_OUT;
    return past_deadline ? JOBQ__REASON_DEADLINE_PASSED : JOBQ__REASON_ATTEMPTS_EXHAUSTED;
}

/* Like reason_if_limit_reached, for a job that is about to run again. Tries are normally checked
 * when an attempt ends. This second check catches crashes that the store counted when it requeued a
 * dead worker's jobs, and limits that have been lowered since. */
static int reason_to_refuse_retry(const jobq__policy *policy, const jobq_counters *counters,
                                  int64_t now_ms)
{
    /* A job that has slept in a step may continue after retry_until, so the deadline never counts
     * as passed for it here. reject_late_retry applies the deadline to such jobs. */
    const int64_t before_any_deadline_ms = 0;
    const bool past_deadline =
        is_past(policy->retry_until_at_ms, counters->suspensions ? before_any_deadline_ms : now_ms);
    /* The counters do not say how the last run ended. The guess affects only the reported
     * reason. */
    const jobq_outcome presumed_last =
        counters->crashes && !past_deadline ? JOBQ_OUTCOME_CRASHED : JOBQ_OUTCOME_FAILED;

    return reason_if_limit_reached(policy, counters, presumed_last, past_deadline);
}

/* Returns the verdict on a fetched job: JOBQ__START_RUN, or else DEAD or DROP with *reason_out. */
int jobq__retry_may_start(const jobq__policy *policy, const jobq_counters *counters, int64_t now_ms,
                          int *reason_out)
{
    const bool started = jobq__job_was_attempted(counters);
    int reason;

    if (is_past(policy->expires_at_ms, now_ms) && !started) {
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

/* ---- retention ------------------------------------------------------------------------------- */

static void set_done(const jobq__policy *policy, jobq__disposition *out)
{
    out->op = JOBQ_OP_DONE;
    out->keep_ms = max_ms(policy->keep_done_ms, policy->dedup_ms);
    /* A tombstone is a done job without a body, kept only to detect a repeated push of its id. */
    out->keep_tombstone = policy->keep_done_ms == 0 && out->keep_ms > 0;
    /* A chain, batch or graph needs the result even if the job is not kept. */
    out->has_result = policy->keep_done_ms > 0 || policy->in_flow;
}

/* Makes the job dead. Its retention, keep_dead, is extended to what the options idempotent_for and
 * track require, unless it is 0 (forever). */
static void set_dead(const jobq__policy *policy, int reason, jobq__disposition *out)
{
    out->op = JOBQ_OP_DEAD;
    out->reason = (uint8_t)reason;
    out->delay_ms = 0;
    out->keep_tombstone = out->awaits = false;
    out->keep_ms = policy->keep_dead_ms;
    if (out->keep_ms > 0)
        out->keep_ms = max_ms(out->keep_ms,
                              max_ms(policy->dedup_ms, policy->tracked ? policy->keep_done_ms : 0));
}

int64_t jobq__retry_keep_cancelled_ms(const jobq_record *record, int64_t keep_dead_ms)
{
    jobq__policy policy = {.keep_dead_ms = keep_dead_ms};
    jobq__disposition disposition;

    jobq__policy_apply_retention(&policy, record);
    set_dead(&policy, JOBQ__REASON_CANCELLED, &disposition);
    return disposition.keep_ms;
}

/* Builds the disposition of a job that jobq__retry_may_start has refused. With on_expire=drop, an
 * expired job is removed like a completed one instead of becoming dead. */
void jobq__retry_reject(const jobq__policy *policy, const jobq_counters *counters, int start,
                        int reason, jobq__disposition *out)
{
    *out = (jobq__disposition){.counters = *counters};
    if (start != JOBQ__START_DROP) {
        set_dead(policy, reason, out);
        return;
    }
    out->reason = (uint8_t)reason;
    out->op = JOBQ_OP_DONE;
    if (policy->tracked || policy->dedup_ms > 0)
        set_done(policy, out);
}

/* With unique_scope=until_started, the job's first start releases its unique key. */
bool jobq__retry_frees_key(const jobq__policy *policy, const jobq_counters *counters)
{
    return policy->until_started && !jobq__job_was_attempted(counters);
}

/* Whether the worker must store the start before it calls the handler. If a worker dies, only a
 * stored start counts as a crash. The extra write is made only if the job has stalled before, if
 * the option record_starts_from asks for it, or if a crash would reach tries or max_crashes. */
bool jobq__retry_must_record_start(const jobq__policy *policy, const jobq_counters *counters)
{
    const int64_t attempt = counters->failures + counters->crashes + 1;

    return counters->stalls > 0 || reached(policy->tries, attempt) ||
           reached(policy->record_starts_from, attempt + counters->releases) ||
           reached(policy->max_crashes, counters->crashes + 1);
}

/* ---- decisions by outcome -------------------------------------------------------------------- */

/* The arguments of jobq__retry_decide. Each decide_* function reads how the run has ended from
 * `end`, and fills `out`. */
typedef struct {
    const jobq__policy *policy;
    const jobq__attempt_end *end;
    int64_t now_ms;
    double random;          /* in [0, 1), for the jitter */
    jobq__disposition *out; /* its counters start as a copy of the job's */
} decision;

static void mark_dead(decision *d, int reason)
{
    set_dead(d->policy, reason, d->out);
}

static void schedule_retry(decision *d, int64_t delay_ms)
{
    d->out->op = JOBQ_OP_RETRY;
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

/* Marks the job dead if it has reached a limit. Otherwise retries it after the delay that the
 * handler has requested, or else after the backoff for this number of failures. */
static void retry_or_mark_dead(decision *d, int64_t failures)
{
    const bool past_deadline = is_past(d->policy->retry_until_at_ms, d->now_ms);
    const int reason =
        reason_if_limit_reached(d->policy, &d->out->counters, d->end->outcome, past_deadline);

    if (reason && !d->end->is_revised) /* a retry with a new payload gets an extra try */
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
    set_done(d->policy, d->out);
}

/* Counts a failure. It also sets the "interrupted step" flag (stalls = 1) if this run failed inside
 * a step. A flag from an earlier run stays set, because this run may not have reached that step. */
static void decide_failure(decision *d)
{
    const jobq_counters before = d->out->counters;
    const bool had_interrupted_step = before.stalls > 0 && before.suspensions > 0;

    reset_stalls_and_snoozes(d);
    d->out->counters.stalls = d->end->in_step || had_interrupted_step;
    d->out->counters.failures += counts_as_attempt(d);
    retry_or_mark_dead(d, d->out->counters.failures);
}

static void decide_timeout(decision *d)
{
    decide_failure(d);
    if (d->policy->fail_on_timeout && !d->end->is_revised)
        mark_dead(d, JOBQ__REASON_TIMED_OUT);
}

static void decide_crash(decision *d)
{
    reset_stalls_and_snoozes(d);
    d->out->counters.crashes++;
    retry_or_mark_dead(d, d->out->counters.failures + d->out->counters.crashes);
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

/* A timeout, crash, exit or shutdown inside a step uses a try of that step, and none of the job. */
static void decide_interrupted_step(decision *d)
{
    reset_stalls_and_snoozes(d);
    jobq__retry_count_interrupted_step(&d->out->counters);
    schedule_retry(d, d->end->outcome == JOBQ_OUTCOME_STOPPED ? 0 : d->end->delay_ms);
}

/* Applies retry_until to a job that has ever been suspended. Other jobs are checked when they
 * start. Suppose that the deadline is 12:00 and the job starts at 12:05. It may run if it is waking
 * from a sleep, but not if it is being retried, and its counters do not say which. A retry that
 * would start too late is therefore refused now, when it is scheduled. */
static void reject_late_retry(decision *d)
{
    const jobq__disposition *out = d->out;
    const bool is_retry = out->op == JOBQ_OP_RETRY && !out->awaits;

    if (!out->counters.suspensions || !is_retry)
        return;
    if (!jobq__outcome_was_started(d->end->outcome) || d->end->outcome == JOBQ_OUTCOME_LEASE_LOST)
        return;
    if (is_past(d->policy->retry_until_at_ms, d->now_ms + out->delay_ms))
        mark_dead(d, JOBQ__REASON_DEADLINE_PASSED);
}

/* Returns the job to its queue as if it had never been reserved. */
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
    /* The cause is normally the outcome itself. It differs if a framework such as Laravel has
     * failed the job over a timeout or an earlier crash. The framework has then reported the
     * failure too, and the job's `failed` callback must not repeat that. */
    d->out->omits_failure_hook = d->end->cause.kind != JOBQ__CAUSE_AS_REPORTED;
    mark_dead(d, d->end->cause.reason ? d->end->cause.reason : reason[d->end->outcome]);
}

/* Snoozes a job that this worker has no handler for, and marks it dead once it has waited for
 * unknown_handler_timeout. That timeout does not run while another live worker has the handler. */
static void decide_missing_handler(decision *d)
{
    jobq_counters *counters = &d->out->counters;
    const int64_t elapsed =
        counters->snoozed_for_ms +
        (counters->snoozed_since_ms ? d->now_ms - counters->snoozed_since_ms : 0);

    if (d->end->handler_exists_elsewhere) {
        /* Pause the timeout, and remember how much of it has elapsed. */
        counters->snoozed_since_ms = 0;
        counters->snoozed_for_ms = max_ms(elapsed, 1); /* 0 would mean "not snoozed" */
        schedule_retry(d, SNOOZE_HANDOVER_MS);
        return;
    }
    if (d->policy->unknown_handler_timeout_ms >= 0 &&
        elapsed >= d->policy->unknown_handler_timeout_ms) {
        mark_dead(d, d->end->outcome == JOBQ_OUTCOME_UNKNOWN_NAME
                         ? JOBQ__REASON_UNKNOWN_NAME
                         : JOBQ__REASON_UNSUPPORTED_VERSION);
        return;
    }
    if (counters->snoozed_since_ms == 0)
        counters->snoozed_since_ms = d->now_ms;
    schedule_retry(d, jobq__backoff_ms(&snooze_backoff, counters->snoozes + 1));
    counters->snoozes++;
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

    *out = (jobq__disposition){.counters = *counters, .cause = end->cause.kind};
    if (end->in_step && jobq__outcome_interrupts_step(end->outcome)) {
        decide_interrupted_step(&d);
    } else if ((unsigned)end->outcome < JOBQ_OUTCOMES) {
        deciders[end->outcome](&d);
        reject_late_retry(&d);
    } else {
        decide_requeue(&d);
    }
    /* A cancelled job becomes dead unless it has completed. If a framework has given it a new
     * payload (is_revised), it is retried first, because only a retry stores that payload. The
     * store delivers it again at once, and it is then cancelled before it starts. */
    if (end->cancelled && out->op != JOBQ_OP_DONE && !end->is_revised)
        mark_dead(&d, JOBQ__REASON_CANCELLED);
}
