/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/failures.h"

#include "orchestration/steps/write.h"

int jobq__steps_needs_undo(jobq_job *job, const jobq__begun_step *step)
{
    const bool is_failed_function =
        step->record.kind == JOBQ_STEP_KIND_FUNCTION && step->record.state == JOBQ_STEP_FAILED;
    jobq__step_record undo;
    jobq__undos undos;
    int rc;

    if (!step->has_undo || !is_failed_function)
        return 0;
    if (!jobq__step_record_decode(jobq__steps_get_related(job, JOBQ__KEY_UNDO, step), &undo))
        return 0;
    if (undo.state == JOBQ_STEP_DONE)
        return 0;
    rc = jobq__steps_undos(job, &undos);
    return rc < 0 ? rc : jobq__undo_is_pending(&undos, &undo);
}

/* Stores the failure as final. If the step must be undone, this run ends (the job is suspended),
 * and the next one runs the undo when the handler reaches the step. */
static int finalize_caught_failure(jobq_job *job, jobq__begun_step *step)
{
    /* Unlike a new outcome, this write must not give the job all of its tries again. */
    jobq__step_write write = {.record = &step->record, .makes_no_progress = true};
    int rc, must_undo;

    step->record.failed_in_fence = 0;
    rc = jobq__steps_write(job, step, &write);
    if (rc < 0)
        return rc;

    must_undo = jobq__steps_needs_undo(job, step);
    if (must_undo < 0)
        return must_undo;
    if (must_undo)
        jobq__job_suspend(job, /* delay_ms */ 0);
    return 0;
}

/* With concurrent steps, the new one may be in another branch, so only failures known to be caught
 * are affected. */
int jobq__steps_finalize_failures(jobq_job *job)
{
    jobq__begun_step **link = &job->steps->failed; /* the list of provisional failures */
    int rc = 0;

    while (rc == 0 && *link) {
        jobq__begun_step *step = *link;

        if (job->has_concurrent_steps && !step->is_caught) {
            link = &step->next_failed;
            continue;
        }
        rc = finalize_caught_failure(job, step);
        if (rc == 0)
            *link = step->next_failed;
    }
    return rc;
}

int jobq__steps_undo_caught_failures(jobq_job *job)
{
    int rc = 0;

    for (jobq__begun_step *step = job->steps->failed; rc == 0 && step; step = step->next_failed) {
        const int must_undo = jobq__steps_needs_undo(job, step);

        if (must_undo < 0)
            return must_undo;
        if (must_undo)
            rc = finalize_caught_failure(job, step);
    }
    return rc;
}

void jobq__steps_reopen_if_retried(const jobq_job *job, jobq__begun_step *step)
{
    jobq__step_record *record = &step->record;
    const bool is_provisional = record->failed_in_fence != 0;
    const int64_t last_fence_before_retry = jobq__job_retry_fence(job); /* 0 if never retried */

    if (!is_provisional || record->failed_in_fence > last_fence_before_retry)
        return;
    /* A wait for a signal that has timed out is treated as never stored, so that it starts afresh
     * like a new step. */
    step->is_stored = record->kind != JOBQ_STEP_KIND_WAIT;
    record->state = JOBQ_STEP_RUNNING;
    record->started_at_ms = jobq__steps_now(job);
    record->ended_at_ms = record->due_at_ms = 0;
    record->failures = record->crashes = 0;
    record->failed_in_fence = 0;
    record->error_class = record->error_message = NULL;
}
