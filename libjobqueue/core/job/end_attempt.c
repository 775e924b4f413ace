/* SPDX-License-Identifier: MIT
 *
 * Settles a job: passes the outcome of its attempt to the job's owner, which stores it.
 *
 * The caller has chosen the outcome, usually with jobq_attempt_decide. It is overridden here if the
 * library has failed the job (must_fail) or a step has suspended it, because the stored steps
 * depend on that.
 */
#include <jobqueue/steps.h>
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/worker.h>
#include <string.h>

#include "core/job/job.h"
#include "util/clock.h"
#include "util/error.h"

enum { DEFAULT_DELAY = -1 }; /* as delay_ms: the retry policy chooses the delay */

bool jobq_job_is_suspended(const jobq_job *job)
{
    return job && job->suspended;
}

int jobq__job_peek_interrupt(const jobq_job *job)
{
    return job && job->ops && job->ops->peek_interrupt ? job->ops->peek_interrupt(job)
                                                       : JOBQ_INTERRUPT_NONE;
}

int jobq__job_check_open(const jobq_job *job, int code)
{
    if (job->lease_lost)
        return jobq__error_set_subject(
            JOBQ_ELEASE, job->id, strlen(job->id),
            "the lease of job \"%s\" is lost; it could not be settled (%s)", job->id,
            jobq_outcome_name(job->outcome));
    if (job->settled)
        return jobq__error_set(code, "job \"%s\" is already settled (%s)", job->id,
                               jobq_outcome_name(job->outcome));
    return 0;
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
    jobq__job_apply_cause(job, outcome);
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

int jobq_job_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    int rc;

    jobq__error_clear();
    rc = check_settle_args(job, outcome, delay_ms);
    if (rc < 0)
        return rc;
    job->handler_outcome = outcome;
    override_outcome(job, &outcome, &delay_ms);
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

/* ---- writing to the store directly ----------------------------------------------------------- */

void jobq__job_settlement(const jobq_job *job, const jobq__disposition *disposition,
                          jobq_settlement *out)
{
    *out = (jobq_settlement){
        .token = job->token,
        .id = jobq__slice_text(job->id),
        .queue = job->queue,
        .op = disposition->op,
        .reason = disposition->reason,
        .delay_ms = disposition->delay_ms,
        .keep_ms = disposition->keep_ms,
        .keep_tombstone = disposition->keep_tombstone,
        .awaits = disposition->awaits,
        .counters = disposition->counters,
    };
}
