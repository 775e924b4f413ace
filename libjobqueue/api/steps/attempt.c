/* SPDX-License-Identifier: MIT
 *
 * Decides how an attempt ends: its outcome, its event, and whether the job's undos begin or are
 * over. Start reading at jobq_attempt_decide.
 *
 * Suppose that a handler has completed the steps "reserve" and "charge", and then gives up.
 * Listeners and frameworks must see no failure until both undos have run:
 *
 *     run  the handler       the decision
 *     1    gives up          SUSPENDED; begin_undos ends the run, and keeps its error
 *     2    undoes "charge"   SUSPENDED
 *     3    undoes "reserve"  NOT_RETRYABLE, with the error of run 1
 *
 * After run 1, the worker stores an undo request and retries the job (request_undo.c). Runs 2 and 3
 * find that request when they load the steps, which sets job->undo_run.
 *
 * Runs 1 and 3 end in jobq__job_force_failure. It sets job->suspended to stop the handler, and
 * saves the error in suspension_error. If the job must die, as in run 3, forced_reason says why.
 */
#include <jobqueue/sys/worker.h>
#include <string.h>

#include "api/steps/undo.h"
#include "util/error.h"
#include "util/str.h"

enum { DEFAULT_DELAY = -1 }; /* as delay_ms: the retry policy chooses the delay */

/* ---- beginning and ending the undos ---------------------------------------------------------- */

bool jobq_job_may_have_steps(const jobq_job *job)
{
    return job && job->policy.has_attachments;
}

/* Loads the steps of a running job, if it may have any. Returns 1 if job->steps is set, 0 if there
 * is nothing to load, or an error code. */
static int load_if_stored(jobq_job *job)
{
    int rc;

    jobq__error_clear();
    if (!job || !job->ops) /* an event listener's read-only copy has no `ops` */
        return 0;
    if (job->steps)
        return 1;
    if (job->settled || !jobq_job_may_have_steps(job))
        return 0;
    rc = jobq__undo_load(job);
    return rc < 0 ? rc : 1;
}

/* Returns the reason of the failed step whose error is the job's, or 0. The location identifies it,
 * because it includes the step's name. */
static uint8_t find_failed_step_reason(const jobq_job *job)
{
    for (size_t i = job->steps ? job->steps->begun_count : 0; i > 0; i--) {
        const jobq__step_record *step = &job->steps->begun[i - 1]->record;

        if (step->state == JOBQ_STEP_FAILED && step->error_where &&
            jobq__slice_equal(jobq__slice_text(step->error_where), job->job_error.where))
            return step->reason;
    }
    return JOBQ__REASON_NONE;
}

/* The worker reads the flag after the run, if the outcome would make the job dead. */
static void mark_as_giving_up(jobq_job *job)
{
    job->cause.gives_up = true;
    job->give_up_reason = find_failed_step_reason(job);
}

static bool has_run_ended(const jobq_job *job)
{
    return job->suspended || job->must_fail || job->settled;
}

/* If undos have yet to run, ends the run and returns 1. Otherwise returns 0 or an error code.
 * `outcome` selects the reason with which the job dies after them. */
static int begin_undos(jobq_job *job, jobq_outcome outcome, const jobq_exception *error)
{
    jobq__undos undos;
    const int has_steps = load_if_stored(job);
    int rc;

    if (has_steps <= 0)
        return has_steps;
    if (job->undo_run || has_run_ended(job))
        return 0;
    rc = jobq__steps_undos(job, &undos);
    if (rc < 0 || undos.pending == 0)
        return rc;
    jobq_job_set_exception(job, error);
    mark_as_giving_up(job);
    if (outcome == JOBQ_OUTCOME_FAILED) { /* the remaining tries would only replay the failure */
        outcome = JOBQ_OUTCOME_NOT_RETRYABLE;
        job->give_up_reason = JOBQ__REASON_ATTEMPTS_EXHAUSTED;
    }
    /* No reason is forced, because the job is not dead until its undos have run. */
    jobq__job_force_failure(job, outcome, JOBQ__REASON_NONE, job->job_error);
    return 1;
}

int jobq_attempt_begin_undos(jobq_job *job, const jobq_exception *error)
{
    return !job || job->has_outcome ? 0 : begin_undos(job, JOBQ_OUTCOME_FAILED_BY_HANDLER, error);
}

/* A store error is ignored, because the mark makes the worker check for undos again. */
static void give_up(jobq_job *job, jobq_outcome outcome)
{
    mark_as_giving_up(job);
    begin_undos(job, outcome, NULL);
}

int jobq_job_is_undoing(jobq_job *job)
{
    const int has_steps = load_if_stored(job);

    return has_steps <= 0 ? has_steps : job->undo_run != NULL;
}

static const char *text_of(jobq_slice text)
{
    return text.p ? text.p : "";
}

int jobq_attempt_check_undos(jobq_job *job, jobq_undo_end *end_out)
{
    const int has_steps = load_if_stored(job);

    if (has_steps <= 0)
        return has_steps;
    if (!has_run_ended(job)) {
        /* This may end the run, for example if the handler no longer reaches "charge". */
        const int rc = jobq__undo_check_return(job);

        if (rc < 0)
            return rc;
    }

    if (job->forced_reason == JOBQ__REASON_NONE)
        return 0;

    /* The handler has stopped. The caller must now see a failed job, and not a waiting one. */
    job->suspended = false;
    *end_out = (jobq_undo_end){.reason = jobq__reason_name(job->forced_reason),
                               .error_class = text_of(job->suspension_error.class_name),
                               .message = text_of(job->suspension_error.message),
                               .trace = text_of(job->suspension_error.trace)};
    if (job->undo_run) {
        end_out->is_undone = job->forced_reason != JOBQ__REASON_UNDO_FAILED;
        /* If the undo request is older than the last manual retry, the job has been dead before,
         * and the framework has already reported that. */
        end_out->was_dead = job->undo_run->undos.request.fence <= jobq__job_retry_fence(job);
    }
    return 1;
}

/* ---- outcomes that the handler sets ---------------------------------------------------------- */

static int check_no_outcome(const jobq_job *job)
{
    jobq__error_clear();
    if (job && job->has_outcome)
        return jobq__error_set(JOBQ_ESTATE, "the job's outcome is already set (%s)",
                               jobq_outcome_name(job->outcome));
    return jobq__job_check_reserved(job);
}

static int set_explicit_outcome(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    const bool has_worker = !job->ops->free;
    jobq_undo_end end;
    int rc = 0;

    /* Without a worker, release() is how a run ends after a skipped step. That would repeat for
     * ever, since the run has not reached its undo. */
    if (!has_worker && job->undo_run && job->undo_run->skipped_step)
        rc = jobq_attempt_check_undos(job, &end);
    if (rc >= 0)
        rc = has_worker ? jobq_job_record_outcome(job, outcome, delay_ms)
                        : jobq_job_settle(job, outcome, delay_ms);
    if (rc < 0)
        return rc;
    job->has_outcome = job->has_explicit_outcome = true;
    job->outcome = outcome;
    job->explicit_delay_ms = delay_ms;
    return 0;
}

int jobq_attempt_set_outcome(jobq_job *job, jobq_outcome outcome, int64_t delay_ms,
                             const jobq_exception *error)
{
    const unsigned job_timeout = JOBQ_EXCEPTION_TIMEOUT | JOBQ_EXCEPTION_LIBRARY;
    const int rc = check_no_outcome(job);

    if (rc < 0)
        return rc;
    jobq_job_set_exception(job, error);
    job->cause.is_handed_over = outcome == JOBQ_OUTCOME_DONE && error && error->class_name.p;
    if (error && outcome == JOBQ_OUTCOME_FAILED) {
        if ((error->traits & job_timeout) == job_timeout)
            outcome = JOBQ_OUTCOME_TIMED_OUT;
        else if (jobq_exception_gives_up(error, job))
            mark_as_giving_up(job); /* the handler wants a retry, but there may be no try left */
    }
    return set_explicit_outcome(job, outcome, delay_ms);
}

int jobq_attempt_fail(jobq_job *job, const jobq_exception *error, bool undo)
{
    const int rc = check_no_outcome(job);

    if (rc < 0)
        return rc;
    jobq_job_set_exception(job, error);
    job->keeps_undos = !undo;
    if (undo)
        give_up(job, JOBQ_OUTCOME_FAILED_BY_HANDLER);
    return set_explicit_outcome(job, JOBQ_OUTCOME_FAILED_BY_HANDLER, DEFAULT_DELAY);
}

/* ---- deciding after the handler -------------------------------------------------------------- */

/* An undo run replays the failure for which the job gave up, and leaves at a skipped step. */
static bool is_expected(jobq_job *job, const jobq_exception *exception)
{
    if (exception->traits & JOBQ_EXCEPTION_SUSPENSION)
        return job->suspended || job->has_explicit_outcome || job->undo_run;
    return jobq_job_may_have_steps(job) && jobq_exception_gives_up(exception, job) &&
           jobq_job_is_undoing(job) > 0;
}

/* Whether the handler got as far through its steps as it can. If a timeout, a release or a bug has
 * cut the run short, the next run may still reach a step that this one has missed. */
static bool has_reached_end(jobq_job *job, const jobq_exception *exception)
{
    if (job->suspended)
        return true;
    if (!job->has_explicit_outcome)
        return !exception && !job->was_interrupted;
    if (job->outcome == JOBQ_OUTCOME_FAILED_BY_HANDLER) /* a replay of the original fail() */
        return !job->keeps_undos && job->undo_run;
    return job->outcome == JOBQ_OUTCOME_DONE;
}

static jobq_outcome outcome_of_exception(const jobq_job *job, const jobq_exception *exception)
{
    const int interrupt =
        job->was_interrupted ? jobq__job_peek_interrupt(job) : JOBQ_INTERRUPT_NONE;
    const unsigned traits = exception->traits;

    if (traits & JOBQ_EXCEPTION_EXIT)
        return JOBQ_OUTCOME_EXITED;
    if (traits & JOBQ_EXCEPTION_BAD_PAYLOAD)
        return JOBQ_OUTCOME_UNDECODABLE;
    if ((traits & JOBQ_EXCEPTION_TIMEOUT) && interrupt == JOBQ_INTERRUPT_TIMEOUT)
        return JOBQ_OUTCOME_TIMED_OUT;
    /* An ordinary cancellation is no interrupt, but the handler can ask for an exception. */
    if ((traits & JOBQ_EXCEPTION_STOP) && (interrupt || jobq_job_is_cancelled(job)))
        return JOBQ_OUTCOME_STOPPED;
    return jobq_exception_is_retryable(exception, job) ? JOBQ_OUTCOME_FAILED
                                                       : JOBQ_OUTCOME_NOT_RETRYABLE;
}

static void apply_exception(jobq_job *job, const jobq_exception *exception, jobq_decision *decision)
{
    const jobq_outcome outcome = outcome_of_exception(job, exception);

    jobq_job_set_exception(job, exception);
    decision->outcome = outcome;
    decision->report = JOBQ_REPORT_EXCEPTION;
    if (outcome != JOBQ_OUTCOME_EXITED) /* not every language has an exception for that */
        decision->event = "job.exception";
    if (outcome == JOBQ_OUTCOME_FAILED)
        decision->delay_ms = jobq__exception_delay_ms(exception);
    if ((outcome == JOBQ_OUTCOME_FAILED || outcome == JOBQ_OUTCOME_NOT_RETRYABLE) &&
        jobq_exception_gives_up(exception, job))
        give_up(job, outcome);
}

static void set_message(jobq_job *job, const char *message)
{
    jobq_job_set_error(job, NULL, 0, message, strlen(message), NULL, 0, NULL, 0);
}

/* A handler that has caught its timeout or stop request has not finished its work. */
static void apply_interruption(jobq_job *job, jobq_decision *decision)
{
    char message[128];

    if (decision->outcome != JOBQ_OUTCOME_DONE && decision->outcome != JOBQ_OUTCOME_FAILED &&
        decision->outcome != JOBQ_OUTCOME_EXITED && decision->outcome != JOBQ_OUTCOME_TIMED_OUT)
        return;
    if (jobq__job_peek_interrupt(job) == JOBQ_INTERRUPT_STOP) {
        decision->outcome = JOBQ_OUTCOME_STOPPED;
        return;
    }
    decision->outcome = JOBQ_OUTCOME_TIMED_OUT;
    if (jobq__job_error_is_empty(&job->job_error)) {
        jobq__format(message, sizeof(message),
                     "the job exceeded its timeout of %.6g s; the handler returned too late",
                     (double)job->policy.timeout_ms / 1000);
        set_message(job, message);
    }
}

static void apply_undos(jobq_job *job, jobq_decision *decision)
{
    struct jobq_error error;
    jobq_undo_end end;
    const int rc = jobq_attempt_check_undos(job, &end);

    if (rc > 0) {
        *decision = (jobq_decision){JOBQ_OUTCOME_NOT_RETRYABLE, DEFAULT_DELAY, "job.exception",
                                    JOBQ_REPORT_UNDO_END};
    } else if (rc < 0 && !job->has_explicit_outcome) {
        *decision = (jobq_decision){JOBQ_OUTCOME_FAILED, DEFAULT_DELAY, "job.exception",
                                    JOBQ_REPORT_LAST_ERROR};
        jobq__error_save(&error);
        set_message(job, error.message);
        jobq__error_restore(&error);
    }
}

static void set_event(jobq_decision *decision)
{
    if (decision->outcome == JOBQ_OUTCOME_DONE)
        decision->event = "job.processed";
    else if (decision->outcome == JOBQ_OUTCOME_RELEASED)
        decision->event = "job.released";
    else if (decision->outcome == JOBQ_OUTCOME_SUSPENDED)
        decision->event = "job.suspended";
}

void jobq_attempt_decide(jobq_job *job, const jobq_exception *exception,
                         jobq_decision *decision_out)
{
    jobq_decision decision = {.outcome = JOBQ_OUTCOME_DONE, .delay_ms = DEFAULT_DELAY};

    if (exception && is_expected(job, exception))
        exception = NULL;
    if (job->has_explicit_outcome)
        decision = (jobq_decision){.outcome = job->outcome, .delay_ms = job->explicit_delay_ms};
    if (exception && (job->has_explicit_outcome || job->suspended))
        decision.report = JOBQ_REPORT_IGNORED;
    else if (exception)
        apply_exception(job, exception, &decision);

    if (has_reached_end(job, exception))
        apply_undos(job, &decision);
    if (job->suspended)
        decision.outcome = JOBQ_OUTCOME_SUSPENDED;
    else if (job->was_interrupted && !job->has_explicit_outcome)
        apply_interruption(job, &decision);

    set_event(&decision);
    job->has_outcome = true;
    job->outcome = decision.outcome;
    *decision_out = decision;
}

/* A job whose writes were lost must not count as done, even after delete(). It is not retried
 * either, because that would repeat whatever it has committed. */
bool jobq_decision_apply_rollback(jobq_decision *decision)
{
    if (decision->outcome != JOBQ_OUTCOME_DONE)
        return false;
    *decision = (jobq_decision){JOBQ_OUTCOME_NOT_RETRYABLE, DEFAULT_DELAY, "job.exception",
                                JOBQ_REPORT_EXCEPTION};
    return true;
}

/* The other outcomes are more severe, or leave the job to continue. */
void jobq_decision_apply_cleanup_failure(jobq_decision *decision)
{
    if (decision->outcome == JOBQ_OUTCOME_DONE || decision->outcome == JOBQ_OUTCOME_RELEASED ||
        decision->outcome == JOBQ_OUTCOME_FAILED) {
        decision->outcome = JOBQ_OUTCOME_CLEANUP_FAILED;
        decision->delay_ms = DEFAULT_DELAY;
    }
}
