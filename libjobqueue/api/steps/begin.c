/* SPDX-License-Identifier: MIT
 *
 * Decides what happens when a handler reaches a step. A step is a named part of a handler whose
 * outcome is stored, so that a later run of the job does not repeat it. It may have an "undo", a
 * function that reverses it if the job gives up, like a compensation in a saga.
 *
 * An ordinary run is passed on to jobq__steps_begin. Most of this file is for an "undo run"
 * (job->undo_run), in which the handler runs again only to execute one undo:
 *
 * 1. Before the first undo, the jobs that this job has pushed and awaited (its children) are
 *    stopped.
 * 2. Steps return their stored outcomes without running. Those that have none are skipped.
 * 3. At the newest step that has yet to be undone, the caller is told to run its undo.
 *
 * job->suspended means that the current run is over, so no further step may begin.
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

/* Whether the step has pushed child jobs (as the batch `flow_id`) and has not succeeded. Steps
 * before the handler's last commit() are final, and are left alone. */
static bool has_children_to_stop(const jobq__undos *undos, const jobq__step_record *step)
{
    return step->flow_id && step->state != JOBQ_STEP_DONE &&
           step->position > undos->commit_position;
}

/* Cancels the child jobs, because one that is still running could have its effect after the undos.
 * While any is active, the job is suspended, and checks again after about a quarter of the time
 * that it has waited so far. If a child cannot be undone, this job fails too. */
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
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_STEP, &step) &&
            has_children_to_stop(undos, &step.record))
            rc = jobq__call_stop(job, &step, wait_ms, &failed_id);
    if (failed_id) {
        jobq__format(cause, sizeof(cause),
                     "an undo of the child job %s has failed; retry this job to continue both",
                     failed_id);
        jobq__undo_refuse(job, cause);
    }
    return rc;
}

/* Runs before the first step of an undo run. It may suspend or end the job. */
static int prepare_undo_run(jobq_job *job)
{
    struct jobq__undo_run *run = job->undo_run;
    int rc = 0;

    if (run->undos.pending == 0) /* all undos have run, but the job's end was not stored */
        jobq__undo_finish(job);
    else if (!run->undos.has_begun)
        rc = stop_child_jobs(job);
    run->is_prepared = rc == 0;
    return rc;
}

/* Sets *step_out to the step's stored outcome, to UNDO or to SKIPPED. It stays SUSPENDED if the run
 * must end. Returns 0 or an error code. */
static int begin_in_undo_run(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                             jobq__begun_step **begun_out, jobq_step *step_out)
{
    struct jobq__undo_run *run = job->undo_run;
    jobq__begun_step *step;
    bool is_next_to_undo;
    int rc = run->is_prepared ? 0 : prepare_undo_run(job);

    if (rc < 0 || job->suspended)
        return rc;
    rc = jobq__steps_replay(job, name, kind, &step);
    if (rc < 0)
        return rc;

    /* The occurrence tells apart steps of the same name, such as those in a loop. */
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

    /* This is the answer unless a step begins below. SIZE_MAX is the handle of no step. */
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
        return begin_in_undo_run(job, name, kind, has_undo, begun_out, step_out);
    job->cause.began_step = true;
    return jobq__steps_begin(job, name, kind, has_undo, begun_out, step_out);
}
