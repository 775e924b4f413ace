/* SPDX-License-Identifier: MIT
 *
 * Makes a failed job show why it really failed, when its handler reports something else.
 *
 * For example, a Laravel job crashes on its last try. At the next delivery, Laravel fails it for
 * having too many attempts, without running it. The operator should see the crash instead:
 *
 * 1. During that delivery, the Laravel adapter marks the job with jobq_job_mark_not_attempted.
 * 2. When the attempt ends, jobq__job_apply_cause replaces the error with that of the crash.
 */
#include <jobqueue/sys/worker.h>
#include <string.h>

#include "core/job/job.h"
#include "util/error.h"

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

/* ---- an adapter's marks ---------------------------------------------------------------------- */

void jobq_job_mark_timed_out(jobq_job *job)
{
    if (job)
        set_cause(job, JOBQ__CAUSE_TIMEOUT, JOBQ__REASON_TIMED_OUT);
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

/* ---- the end of the attempt ------------------------------------------------------------------ */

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

void jobq__job_apply_cause(jobq_job *job, jobq_outcome *outcome)
{
    const bool is_marked = job->cause.kind != JOBQ__CAUSE_AS_REPORTED;

    if (job->must_fail)
        apply_forced_failure(job, outcome);
    else if (is_marked)
        apply_mark(job, outcome);
    else if (is_permanent_failure(*outcome) && job->steps)
        job->cause.reason = find_step_reason(job, *outcome);
}
