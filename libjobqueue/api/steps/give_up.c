/* SPDX-License-Identifier: MIT
 *
 * Lets the PHP and Python extensions undo a job's steps before its failure is reported.
 *
 * Suppose that a handler has completed the steps "reserve" and "charge". Each has an "undo", a
 * function that reverses it. The handler then "gives up": it calls fail(), or does not catch the
 * failure of a third step. It now runs once more for each undo, and a framework such as Laravel
 * must see no failure until the end:
 *
 *     run  the handler       the extension calls       which
 *     1    gives up          jobq_job_suspend_to_undo  ends the run, and keeps its error
 *     2    undoes "charge"   jobq_job_check_undos      returns 0: nothing to report yet
 *     3    undoes "reserve"  jobq_job_check_undos      returns 1, with the error of run 1
 *
 * After run 1, the worker stores an "undo request" and retries the job (undo_review.c). Runs 2 and
 * 3 find that request when they load the steps, which sets job->undo_run.
 *
 * Runs 1 and 3 end in jobq__job_force_failure. It sets job->suspended to stop the handler, and
 * saves the error in suspension_error. If the job must die, as in run 3, forced_reason says why.
 */
#include <jobqueue/steps.h>

#include "api/steps/handler_return.h"
#include "api/steps/undo.h"
#include "util/error.h"

/* Steps are kept in attachments, the key-value pairs that are stored with a job. */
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

/* Unlike jobq_job_suspend_to_undo, this does not end the run. The worker reads the flag afterwards,
 * if the outcome would make the job dead. */
void jobq_job_give_up(jobq_job *job)
{
    if (!job)
        return;
    job->cause.gives_up = true;
    job->give_up_reason = find_failed_step_reason(job);
}

static bool has_run_ended(const jobq_job *job)
{
    return job->suspended || job->must_fail || job->settled;
}

/* If undos have yet to run, gives up, ends the run and returns 1. Otherwise returns 0 or an error
 * code. */
int jobq_job_suspend_to_undo(jobq_job *job, jobq_outcome outcome)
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
    jobq_job_give_up(job);
    if (outcome == JOBQ_OUTCOME_FAILED) { /* the remaining tries would only replay the failure */
        outcome = JOBQ_OUTCOME_NOT_RETRYABLE;
        job->give_up_reason = JOBQ__REASON_ATTEMPTS_EXHAUSTED;
    }
    /* No reason is forced, because the job is not dead until its undos have run. */
    jobq__job_force_failure(job, outcome, JOBQ__REASON_NONE, job->job_error);
    return 1;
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

/* Called after the handler has ended. Returns 1 and fills *end_out if the job must die, because its
 * undos are complete or cannot be completed. Otherwise returns 0 or an error code. */
int jobq_job_check_undos(jobq_job *job, jobq_undo_end *end_out)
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
        /* A fence is the number of a run. If the undo request is older than the last manual retry,
         * the job has been dead before, and the framework has already reported that. */
        end_out->was_dead = job->undo_run->undos.request.fence <= jobq__job_retry_fence(job);
    }
    return 1;
}
