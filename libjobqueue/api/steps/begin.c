/* SPDX-License-Identifier: MIT
 *
 * Begins a step of any kind. A run that undoes its job first stops the child jobs, and then only
 * replays the stored steps up to the newest one whose undo is pending.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step when its job gives up, like a
 * compensation in a saga.
 */
#include "api/steps/begin.h"

#include <string.h>

#include "api/steps/call.h"
#include "api/steps/function.h"
#include "api/steps/undo.h"
#include "orchestration/steps/request_undo.h"
#include "util/error.h"
#include "util/str.h"

enum { MIN_CHILD_WAIT_MS = 100, MAX_CHILD_WAIT_MS = 60000 };

/* A child job that is still running could have its effect after the undos. The interval between
 * checks grows with the time that the job has waited. */
static int stop_child_jobs(jobq_job *job)
{
    const jobq__undos *undos = &job->undo_run->undos;
    const int64_t interval_ms = (jobq__steps_now(job) - undos->request.at_ms) / 4;
    const int64_t wait_ms =
        MIN_CHILD_WAIT_MS + (interval_ms < MAX_CHILD_WAIT_MS ? interval_ms : MAX_CHILD_WAIT_MS);
    const char *failed_id = NULL;
    char cause[JOBQ__UNDO_MESSAGE_SIZE];
    jobq__stored_step step;
    int rc = 0;

    for (size_t i = 0; i < undos->item_count && rc == 0 && !job->suspended && !failed_id; i++)
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_STEP, &step) && step.record.flow_id &&
            step.record.state != JOBQ_STEP_DONE && step.record.position > undos->commit_position)
            rc = jobq__call_stop(job, &step, wait_ms, &failed_id);
    if (failed_id) {
        jobq__format(cause, sizeof(cause),
                     "an undo of the child job %s has failed; retry this job to continue both",
                     failed_id);
        jobq__undo_refuse(job, cause);
    }
    return rc;
}

/* Precedes the first step, and may end the run. */
static int prepare_run(jobq_job *job)
{
    struct jobq__undo_run *run = job->undo_run;
    int rc = 0;

    if (run->undos.pending == 0) /* the end of the previous run was lost */
        jobq__undo_finish(job);
    else if (!run->undos.has_begun)
        rc = stop_child_jobs(job);
    run->is_prepared = rc == 0;
    return rc;
}

static int replay(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                  jobq__begun_step **begun_out, jobq_step *step_out)
{
    struct jobq__undo_run *run = job->undo_run;
    jobq__begun_step *step;
    bool is_next_to_undo;
    int rc = run->is_prepared ? 0 : prepare_run(job);

    if (rc < 0 || job->suspended)
        return rc;
    rc = jobq__steps_replay(job, name, kind, &step);
    if (rc < 0)
        return rc;

    is_next_to_undo =
        step->occurrence == run->undos.next.occurrence && strcmp(name, run->undos.next.name) == 0;
    if (is_next_to_undo && !has_undo) {
        jobq__undo_refuse(
            job, "the handler no longer gives it an undo; restore that, and retry the job");
    } else if (is_next_to_undo || jobq__step_has_ended(&step->record, jobq__steps_now(job))) {
        *begun_out = step;
        jobq__step_show(step, step_out);
        if (is_next_to_undo)
            step_out->state = JOBQ_STEP_UNDO;
    } else {
        step_out->state = JOBQ_STEP_SKIPPED;
        run->skipped_step = run->skipped_step ? run->skipped_step : step->name;
    }
    return 0;
}

static int check_job(const jobq_job *job)
{
    if (!job)
        return jobq__error_set(JOBQ_EINVAL, "job must not be NULL");
    if (!job->ops)
        return jobq__error_set(JOBQ_EINVAL, "a job that is attached to an event cannot run steps");
    if (jobq__queue_is_internal(job->queue))
        return jobq__error_set(JOBQ_EINVAL, "a failure hook cannot run steps; push a job instead");
    return jobq__job_check_open(job, JOBQ_ELEASE);
}

int jobq__step_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                     jobq__begun_step **begun_out, jobq_step *step_out)
{
    int rc;

    jobq__error_clear();
    *begun_out = NULL;
    if (!step_out)
        return jobq__error_set(JOBQ_EINVAL, "step_out must not be NULL");

    rc = check_job(job);
    if (rc < 0)
        return rc;
    rc = jobq__step_check_name("step", name);
    if (rc < 0)
        return rc;

    *step_out = (jobq_step){.state = JOBQ_STEP_SUSPENDED, .handle = SIZE_MAX};
    if (job->suspended || job->must_fail)
        return 0;
    rc = jobq__job_check_uninterrupted(job);
    if (rc < 0)
        return rc;

    rc = jobq__undo_load(job);
    if (rc < 0)
        return rc;
    if (job->undo_run)
        return replay(job, name, kind, has_undo, begun_out, step_out);
    job->cause.began_step = true;
    return jobq__steps_begin(job, name, kind, has_undo, begun_out, step_out);
}
