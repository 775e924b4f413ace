/* SPDX-License-Identifier: MIT
 *
 * The public functions with which the PHP and Python extensions give up a job, and learn how its
 * rollback has ended.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. Its "undo" is a function that reverses it if the job gives up, as a refund
 * reverses a charge.
 *
 * 1. The handler fails for good. jobq_job_give_up or jobq_job_suspend_to_undo asks for the
 *    rollback.
 * 2. The handler runs again for each undo. jobq_job_is_undoing is true during these runs.
 * 3. After the last one, jobq_job_check_undos returns the failure for the framework to report.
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

/* Notes that the handler has failed the job on purpose, or has not caught the failure of a step. If
 * that would make the job dead, its pending undos run first. */
void jobq_job_give_up(jobq_job *job)
{
    if (job)
        job->cause.gives_up = true;
}

static bool has_run_ended(const jobq_job *job)
{
    return job->suspended || job->must_fail || job->settled;
}

/* An adapter calls this before its framework reports a job as failed, because the undos must run
 * first. If undos are pending, this gives up the job, ends the run and returns 1. Otherwise it
 * returns 0 or an error code. */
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

/* Called after the handler has ended. Returns 1 and fills *end_out if the job must fail because of
 * its undos, and otherwise 0 or an error code. */
int jobq_job_check_undos(jobq_job *job, jobq_undo_end *end_out)
{
    const int has_steps = load_if_stored(job);

    if (has_steps <= 0)
        return has_steps;
    if (!has_run_ended(job)) {
        const int rc = jobq__undo_check_return(job);

        if (rc < 0)
            return rc;
    }

    /* If the job was ended, just now or earlier in the run, jobq__job_force_failure has saved the
     * reason in forced_reason and the error in suspension_error. */
    if (job->forced_reason == JOBQ__REASON_NONE)
        return 0;

    /* jobq__job_force_failure sets this flag to stop the handler. The caller must now see a failed
     * job, and not a waiting one. */
    job->suspended = false;
    *end_out = (jobq_undo_end){.reason = jobq__reason_name(job->forced_reason),
                               .error_class = text_of(job->suspension_error.class_name),
                               .message = text_of(job->suspension_error.message),
                               .trace = text_of(job->suspension_error.trace)};
    if (job->undo_run) {
        end_out->is_undone = job->forced_reason != JOBQ__REASON_UNDO_FAILED;
        /* Fences are run numbers. If the rollback was requested before the last manual retry, the
         * job has been dead before, and its framework must not report the failure again. */
        end_out->was_dead = job->undo_run->undos.request.fence <= jobq__job_retry_fence(job);
    }
    return 1;
}
