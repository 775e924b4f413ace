/* SPDX-License-Identifier: MIT
 *
 * Settles a job: passes the outcome of its attempt to the job's owner, which stores it.
 *
 * The caller has chosen the outcome, usually with jobq_attempt_decide. It is overridden here if the
 * library has failed the job (must_fail) or a step has suspended it, because the stored steps
 * depend on that.
 */
#include <string.h>

#include <jobqueue/steps.h>
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/worker.h>

#include "core/job/job.h"
#include "util/clock.h"
#include "util/error.h"

enum { DEFAULT_DELAY = -1 }; /* as delay_ms: the retry policy chooses the delay */

/* ---- the real cause of a failure ------------------------------------------------------------- */

/* A failed job must show why it really failed, even if its handler reports something else.
 *
 * For example, a Laravel job crashes on its last try. At the next delivery, Laravel fails it for
 * having too many attempts, without running it. The operator should see the crash instead:
 *
 * 1. During that delivery, the Laravel adapter marks the job with jobq_job_mark_not_attempted.
 * 2. When the attempt ends, apply_cause replaces the error with that of the crash. */

/* An attempt is aborted if it times out, crashes, loses its lease or calls exit(). Maps the name of
 * such an outcome to the reason for the dead job. Returns JOBQ__REASON_NONE for any other name. */
static uint8_t find_abort_reason(const char *outcome)
{
    if (!outcome)
        return JOBQ__REASON_NONE;
    if (strcmp(outcome, "timed_out") == 0)
        return JOBQ__REASON_TIMED_OUT;
    if (strcmp(outcome, "crashed") == 0 || strcmp(outcome, "lease_lost") == 0)
        return JOBQ__REASON_CRASHED;
    return strcmp(outcome, "exited") == 0 ? JOBQ__REASON_ATTEMPTS_EXHAUSTED : JOBQ__REASON_NONE;
}

static void set_cause(jobq_job *job, uint8_t kind, uint8_t reason)
{
    job->cause.kind = kind;
    job->cause.reason = reason;
}

void jobq_job_mark_timed_out(jobq_job *job)
{
    if (job)
        set_cause(job, JOBQ__CAUSE_TIMEOUT, JOBQ__REASON_TIMED_OUT);
}

void jobq_job_expire_if_dead(jobq_job *job, uint8_t days)
{
    if (job)
        job->cause.keep_dead_days = days;
}

/* Reads the previous attempt from the store. If it was aborted, sets job->cause.reason and
 * job->previous_error from it. */
static void adopt_previous_abort(jobq_job *job)
{
    const jobq_record *found = jobq__job_find_record(job);
    jobq__history_entry last;

    if (!found || found->history_count == 0 ||
        !jobq__history_entry_read(found->history[found->history_count - 1], &job->arena, &last))
        return;
    job->cause.reason = find_abort_reason(last.outcome.p);
    if (job->cause.reason == JOBQ__REASON_NONE)
        return;
    /* The job's last error is preferred, because it has the complete trace. A lost lease stores no
     * error, however, so the last one would then belong to an older attempt. */
    if (strcmp(last.outcome.p, "lease_lost") == 0 ||
        !jobq__job_error_read(found->error, &job->arena, &job->previous_error))
        job->previous_error = (jobq__job_error){.message = last.message};
}

void jobq_job_mark_not_attempted(jobq_job *job)
{
    if (!job)
        return;
    set_cause(job, JOBQ__CAUSE_EARLIER_ATTEMPT, JOBQ__REASON_NONE);
    /* A manual retry resets these counters but keeps the history. If they are 0, a crash in the
     * history happened before that retry, and is not why the job fails now. */
    if (job->counters.failures + job->counters.crashes > 0)
        adopt_previous_abort(job);
    jobq__error_clear();
}

/* A step's failure reaches the handler as an error that is not retryable, but the job must show why
 * the step has failed. After an abort, the error's class is an outcome such as "timed_out". */
static uint8_t find_step_reason(const jobq_job *job, jobq_outcome outcome)
{
    const uint8_t reason = find_abort_reason(job->job_error.class_name.p);

    return !reason && outcome == JOBQ_OUTCOME_NOT_RETRYABLE ? job->give_up_reason : reason;
}

/* Replaces the handler's outcome and error with those that jobq__job_force_failure has saved. */
static void apply_forced_failure(jobq_job *job, jobq_outcome *outcome)
{
    *outcome = (jobq_outcome)job->forced_outcome;
    job->job_error = job->suspension_error;
    set_cause(job, JOBQ__CAUSE_AS_REPORTED,
              job->forced_reason ? job->forced_reason : find_step_reason(job, *outcome));
}

static bool is_permanent_failure(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_FAILED_BY_HANDLER || outcome == JOBQ_OUTCOME_NOT_RETRYABLE;
}

/* Corrects the outcome or the error of a job that an adapter has marked. */
static void apply_mark(jobq_job *job, jobq_outcome *outcome)
{
    const bool is_done_or_failed = *outcome == JOBQ_OUTCOME_DONE ||
                                   *outcome == JOBQ_OUTCOME_FAILED ||
                                   is_permanent_failure(*outcome);

    if (job->suspended || !is_done_or_failed) {
        /* The job will continue, for example after a release, so the mark is dropped. */
        set_cause(job, JOBQ__CAUSE_AS_REPORTED, JOBQ__REASON_NONE);
    } else if (job->cause.kind == JOBQ__CAUSE_TIMEOUT) {
        if (*outcome == JOBQ_OUTCOME_FAILED)
            *outcome = JOBQ_OUTCOME_TIMED_OUT;
    } else if (is_permanent_failure(*outcome) && job->cause.reason != JOBQ__REASON_NONE) {
        /* adopt_previous_abort has found the real error, which replaces "too many attempts". */
        job->job_error = job->previous_error;
    }
}

/* Corrects *outcome and the job's error before the job is settled, if a failure was forced or a
 * framework has reported the real cause, such as a timeout. */
static void apply_cause(jobq_job *job, jobq_outcome *outcome)
{
    const bool is_marked = job->cause.kind != JOBQ__CAUSE_AS_REPORTED;

    if (job->must_fail)
        apply_forced_failure(job, outcome);
    else if (is_marked)
        apply_mark(job, outcome);
    else if (is_permanent_failure(*outcome) && job->steps)
        job->cause.reason = find_step_reason(job, *outcome);
}

/* ---- settling -------------------------------------------------------------------------------- */

bool jobq_job_is_suspended(const jobq_job *job)
{
    return job && job->suspended;
}

static int check_settle_args(const jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    int rc;

    if (!job || !job->ops)
        return jobq__error_set(JOBQ_EINVAL, "cannot settle a job that is attached to an event");
    rc = jobq__job_check_open(job, JOBQ_EINVAL);
    if (rc < 0)
        return rc;
    if ((unsigned)outcome >= JOBQ_OUTCOMES)
        return jobq__error_set(JOBQ_EINVAL, "outcome must be one of JOBQ_OUTCOME_*, got %d",
                               (int)outcome);
    if (delay_ms < DEFAULT_DELAY || delay_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_set(JOBQ_EINVAL, "delay must be 0 to 315619200 seconds, got %lld ms",
                               (long long)delay_ms);
    return 0;
}

/* Adds the running step to the job's error, after a timeout, crash or shutdown inside that step. */
static void describe_interrupted_step(jobq_job *job, jobq_outcome outcome)
{
    const char *message = outcome == JOBQ_OUTCOME_TIMED_OUT ? "the step exceeded its timeout"
                                                            : "the step was interrupted";

    job->job_error.where = jobq__slice_text(job->running_step);
    if (!job->job_error.message.p)
        job->job_error.message = jobq__slice_text(message);
}

/* The wait counts from the step that began it, and not from the end of the handler. */
static int64_t remaining_suspension_ms(const jobq_job *job)
{
    const int64_t elapsed_ms = (jobq__clock_mono_us() - job->suspended_mono_us) / 1000;

    return job->suspended_for_ms > elapsed_ms ? job->suspended_for_ms - elapsed_ms : 0;
}

/* Corrects the outcome, delay and error, even if the handler has called release() or fail(). */
static void override_outcome(jobq_job *job, jobq_outcome *outcome, int64_t *delay_ms)
{
    static const char misuse[] = "the handler reported a suspension, but no step suspended the job";

    if (*outcome == JOBQ_OUTCOME_FAILED_BY_HANDLER && !job->keeps_undos)
        job->cause.gives_up = true;

    /* This also sets the outcome and error of a job that must_fail. */
    apply_cause(job, outcome);
    if (job->must_fail)
        return;

    if (job->suspended) {
        *outcome = JOBQ_OUTCOME_SUSPENDED;
        *delay_ms = remaining_suspension_ms(job);
        job->job_error = job->suspension_error; /* set if a failed step waits for its retry */
    } else if (*outcome == JOBQ_OUTCOME_RELEASED && job->is_throttled) {
        /* A release after jobq_job_throttle, as for an HTTP 429, does not count in max_releases. */
        *outcome = JOBQ_OUTCOME_THROTTLED;
    } else if (*outcome == JOBQ_OUTCOME_SUSPENDED) {
        *outcome = JOBQ_OUTCOME_FAILED;
        jobq_job_set_error(job, NULL, 0, misuse, sizeof(misuse) - 1, NULL, 0, NULL, 0);
    } else if (job->running_step && jobq__outcome_interrupts_step(*outcome)) {
        *delay_ms = job->step_backoff_ms;
        describe_interrupted_step(job, *outcome);
    }
}

/* After a step's last try, one more run raises its failure in the handler (rule S3). */
static bool has_only_replayed_a_failure(const jobq_job *job, jobq_outcome outcome)
{
    return is_permanent_failure(outcome) && job->has_replayed_failure && !job->has_unfinished_step;
}

/* A crash leaves the estimate, as it must if the process is killed. A run that has done nothing for
 * its group costs it nothing, but may still have used the API behind the queue (rule U15). */
static void override_cost_report(jobq_job *job, jobq_outcome outcome)
{
    if (outcome == JOBQ_OUTCOME_CRASHED)
        job->cost_report.is_set = false;
    else if (!job->cost_report.is_set &&
             (outcome == JOBQ_OUTCOME_THROTTLED || has_only_replayed_a_failure(job, outcome)))
        job->cost_report = (jobq__cost_report){.cost = 0, .is_set = true, .group_only = true};
}

int jobq_job_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    int rc;

    jobq__error_clear();
    rc = check_settle_args(job, outcome, delay_ms);
    if (rc < 0)
        return rc;
    job->handler_outcome = outcome;
    override_outcome(job, &outcome, &delay_ms);
    override_cost_report(job, outcome);
    rc = job->ops->settle(job, outcome, delay_ms);
    if (rc == 0 || rc == JOBQ_ELEASE) { /* after other errors the caller may try again */
        job->settled = true;
        job->lease_lost = rc == JOBQ_ELEASE;
        job->outcome = outcome;
    }
    return rc;
}

int jobq_job_done(jobq_job *job)
{
    return jobq_job_settle(job, JOBQ_OUTCOME_DONE, DEFAULT_DELAY);
}

int jobq_job_retry(jobq_job *job, int64_t delay_ms)
{
    return jobq_job_settle(job, JOBQ_OUTCOME_FAILED, delay_ms);
}

int jobq_job_release(jobq_job *job, int64_t delay_ms)
{
    return jobq_job_settle(job, JOBQ_OUTCOME_RELEASED, delay_ms);
}

int jobq_job_fail(jobq_job *job)
{
    return jobq_job_settle(job, JOBQ_OUTCOME_FAILED_BY_HANDLER, DEFAULT_DELAY);
}

/* ---- deciding the outcome before the handler ends -------------------------------------------- */

int jobq_job_record_outcome(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    int rc;

    jobq__error_clear();
    rc = check_settle_args(job, outcome, delay_ms);
    if (rc < 0 || !job->ops->record_outcome)
        return rc;
    override_outcome(job, &outcome, &delay_ms);
    /* No outcome is recorded with a revision. That exists only in this process, so the worker would
     * apply the outcome with the old payload. */
    if (!jobq__job_revision(job, outcome).p)
        job->ops->record_outcome(job, outcome, delay_ms);
    return 0;
}

void jobq__job_suspend(jobq_job *job, int64_t delay_ms)
{
    if (job->suspended)
        return;
    job->suspended = true;
    job->suspended_mono_us = jobq__clock_mono_us();
    job->suspended_for_ms = delay_ms;
    /* If this process dies before it settles the job, that must not count as a crash. */
    jobq_job_record_outcome(job, JOBQ_OUTCOME_SUSPENDED, DEFAULT_DELAY);
}

/* Overrides whatever the handler does afterwards. For example, a job that has been undone must not
 * end as done. */
void jobq__job_force_failure(jobq_job *job, jobq_outcome outcome, uint8_t reason,
                             jobq__job_error error)
{
    /* The language bindings stop a handler whose job is suspended, so that flag is set too. When
     * the job is settled, `must_fail` takes precedence (see override_outcome). */
    job->suspended = true;
    job->must_fail = true;
    job->forced_outcome = (uint8_t)outcome;
    job->forced_reason = reason;
    job->suspension_error = jobq__job_error_copy(job, &job->arena, error);
    jobq_job_record_outcome(job, outcome, DEFAULT_DELAY);
}
