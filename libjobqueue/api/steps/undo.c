/* SPDX-License-Identifier: MIT
 *
 * The runs that undo a job (doc/internals/steps.md). Each replays the stored steps up to the newest
 * one whose undo is pending, runs that undo in the step's place, and ends.
 */
#include "api/steps/undo.h"

#include <string.h>

#include "api/steps/call.h"
#include "orchestration/steps/discard.h"
#include "orchestration/steps/request_undo.h"
#include "util/error.h"
#include "util/str.h"

enum { MIN_CHILD_WAIT_MS = 100, MAX_CHILD_WAIT_MS = 60000 };

struct jobq__undo_run {
    jobq__undos undos;        /* as they were when the run began */
    bool is_prepared;         /* see prepare_run */
    const char *skipped_step; /* the first step that was SKIPPED, or NULL */
};

/* ---- reading the steps ----------------------------------------------------------------------- */

/* Discards what the job did before it was undone. */
static int begin_again(jobq_job *job, const jobq__undos *undos)
{
    jobq__attachment_writes writes;
    int rc = jobq__discard_undone_steps(undos, &job->arena, &writes);

    rc = rc < 0 ? rc : jobq__steps_write_uncached(job, writes.items, writes.count);
    return rc < 0 ? rc : jobq__steps_load(job);
}

static int read_request(jobq_job *job)
{
    jobq__undos undos;
    const int rc = jobq__steps_undos(job, &undos);

    if (rc < 0)
        return rc;
    if (!jobq__undos_are_in_progress(&undos, jobq__job_retry_fence(job)))
        return begin_again(job, &undos);
    if (!(job->undo_run = jobq__arena_alloc(&job->arena, sizeof(*job->undo_run))))
        return jobq__error_nomem();
    job->undo_run->undos = undos;
    return 0;
}

static int load(jobq_job *job)
{
    int rc;

    if (job->steps)
        return 0;
    rc = jobq__steps_load(job);
    if (rc == 0 && jobq__steps_get(job, jobq__slice_text(JOBQ__UNDO_REQUEST_KEY)).p &&
        (rc = read_request(job)) < 0)
        job->steps = NULL; /* no step may continue the job by mistake */
    return rc;
}

/* Returns 1 if job->steps is set, 0 if the job can have no steps, or an error code. */
static int load_if_stored(jobq_job *job)
{
    int rc;

    jobq__error_clear();
    if (!job || !job->ops || (!job->steps && (job->settled || !job->policy.has_attachments)))
        return 0;
    rc = load(job);
    return rc < 0 ? rc : 1;
}

/* ---- ending the job -------------------------------------------------------------------------- */

static void end_undone(jobq_job *job)
{
    const jobq__undo_request *request = &job->undo_run->undos.request;
    jobq__job_error error = {0};

    if (request->reason == JOBQ__REASON_CANCELLED)
        error.message = jobq__slice_text("the job was cancelled");
    else
        jobq__job_error_read(request->error, &job->arena, &error);
    jobq__job_force_failure(job, JOBQ_OUTCOME_NOT_RETRYABLE, request->reason, error);
}

static void end_with_message(jobq_job *job, uint8_t reason, const char *message)
{
    jobq__job_force_failure(job, JOBQ_OUTCOME_NOT_RETRYABLE, reason,
                            (jobq__job_error){.message = jobq__slice_text(message)});
}

/* The error's message says why the next undo cannot succeed. */
static void end_undo_failed(jobq_job *job, jobq__job_error error)
{
    char message[JOBQ__JOB_ERROR_MESSAGE_MAX];

    jobq__format(message, sizeof(message), "cannot undo step \"%s\": %s",
                 job->undo_run->undos.next.name,
                 error.message.p ? (const char *)error.message.p : "");
    error.message = jobq__slice_text(message);
    jobq__job_force_failure(job, JOBQ_OUTCOME_NOT_RETRYABLE, JOBQ__REASON_UNDO_FAILED, error);
}

static void refuse_undo(jobq_job *job, const char *cause)
{
    end_undo_failed(job, (jobq__job_error){.message = jobq__slice_text(cause)});
}

void jobq__undo_end_run(jobq_job *job, const jobq__begun_step *undo, jobq_step *step_out)
{
    const jobq__step_record *record = &undo->record;

    if (record->state != JOBQ_STEP_DONE)
        end_undo_failed(job, (jobq__job_error){jobq__slice_text(record->error_class),
                                               jobq__slice_text(record->error_message),
                                               jobq__slice_text(record->error_where),
                                               jobq__slice_text(record->error_trace)});
    else if (job->undo_run->undos.pending == 1)
        end_undone(job);
    jobq__steps_suspend(job, jobq__steps_now(job), step_out);
}

/* ---- replaying ------------------------------------------------------------------------------- */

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
        refuse_undo(job, cause);
    }
    return rc;
}

/* Precedes the first step, and may end the run. */
static int prepare_run(jobq_job *job)
{
    struct jobq__undo_run *run = job->undo_run;
    int rc = 0;

    if (run->undos.pending == 0) /* the end of the previous run was lost */
        end_undone(job);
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
    bool is_next;
    int rc = run->is_prepared ? 0 : prepare_run(job);

    if (rc < 0 || job->suspended || (rc = jobq__steps_replay(job, name, kind, &step)) < 0)
        return rc;
    is_next =
        step->occurrence == run->undos.next.occurrence && strcmp(name, run->undos.next.name) == 0;
    if (is_next && !has_undo) {
        refuse_undo(job, "the handler no longer gives it an undo; restore that, and retry the job");
    } else if (is_next || jobq__step_has_ended(&step->record, jobq__steps_now(job))) {
        *begun_out = step;
        *step_out = jobq__step_of_record(&step->record);
        step_out->handle = step->handle;
        if (is_next)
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
    if ((rc = check_job(job)) < 0 || (rc = jobq__step_check_name("step", name)) < 0)
        return rc;
    *step_out = (jobq_step){.state = JOBQ_STEP_SUSPENDED, .handle = SIZE_MAX};
    if (job->suspended || job->must_fail)
        return 0;
    if ((rc = jobq__job_check_uninterrupted(job)) < 0 || (rc = load(job)) < 0)
        return rc;
    if (job->undo_run)
        return replay(job, name, kind, has_undo, begun_out, step_out);
    job->cause.began_step = true;
    return jobq__steps_begin(job, name, kind, has_undo, begun_out, step_out);
}

/* ---- the public functions -------------------------------------------------------------------- */

int jobq_job_commit(jobq_job *job, jobq_step *step_out)
{
    jobq__begun_step *begun;
    jobq__step_record record;
    int rc = jobq__step_begin(job, JOBQ__COMMIT_NAME, JOBQ_STEP_KIND_COMMIT, /* has_undo */ false,
                              &begun, step_out);

    if (rc < 0 || step_out->state != JOBQ_STEP_RUNNING)
        return rc;
    record = begun->record;
    record.state = JOBQ_STEP_DONE;
    record.ended_at_ms = record.started_at_ms;
    if ((rc = jobq__steps_write(job, begun, &(jobq__step_write){.record = &record})) == 0)
        step_out->state = JOBQ_STEP_DONE;
    return rc;
}

void jobq_job_give_up(jobq_job *job)
{
    if (job)
        job->cause.gives_up = true;
}

int jobq_job_suspend_to_undo(jobq_job *job, jobq_outcome outcome)
{
    jobq__undos undos;
    int rc = load_if_stored(job);

    if (rc <= 0 || job->undo_run || job->suspended || job->must_fail || job->settled)
        return rc < 0 ? rc : 0;
    if ((rc = jobq__steps_undos(job, &undos)) < 0 || undos.pending == 0)
        return rc;
    jobq_job_give_up(job);
    jobq__job_force_failure(job, outcome, JOBQ__REASON_NONE, job->job_error);
    return 1;
}

bool jobq_job_may_have_steps(const jobq_job *job)
{
    return job && job->policy.has_attachments;
}

int jobq_job_is_undoing(jobq_job *job)
{
    const int rc = load_if_stored(job);

    return rc <= 0 ? rc : job->undo_run != NULL;
}

/* For a handler that has returned without continuing its steps or running an undo. */
static int fail_if_unfinished(jobq_job *job)
{
    const struct jobq__undo_run *run = job->undo_run;
    char message[JOBQ__UNDO_MESSAGE_SIZE];
    jobq__undos undos;
    const int rc = jobq__steps_undos(job, &undos);

    if (rc < 0)
        return rc;
    if (run && run->skipped_step) {
        jobq__format(message, sizeof(message),
                     "the handler first reached step \"%s\", which has no stored outcome; leave "
                     "that step out while the job is being undone, and retry the job",
                     run->skipped_step);
        refuse_undo(job, message);
    } else if (undos.pending > 0) {
        jobq__undos_explain_return(&undos, message, sizeof(message));
        end_with_message(job, run ? JOBQ__REASON_UNDO_FAILED : JOBQ__REASON_NOT_RETRYABLE, message);
    } else if (run) {
        end_undone(job);
    }
    return 0;
}

static const char *text_of(jobq_slice text)
{
    return text.p ? text.p : "";
}

int jobq_job_check_undos(jobq_job *job, jobq_undo_end *end_out)
{
    int rc = load_if_stored(job);

    if (rc <= 0 || job->cause.began_step)
        return rc < 0 ? rc : 0;
    if (!job->suspended && !job->must_fail && !job->settled && (rc = fail_if_unfinished(job)) < 0)
        return rc;
    if (job->forced_reason == JOBQ__REASON_NONE)
        return 0;
    job->suspended = false;
    *end_out = (jobq_undo_end){.is_undone =
                                   job->undo_run && job->forced_reason != JOBQ__REASON_UNDO_FAILED,
                               .was_dead = job->undo_run && job->undo_run->undos.request.fence <=
                                                                jobq__job_retry_fence(job),
                               .reason = jobq__reason_name(job->forced_reason),
                               .error_class = text_of(job->suspension_error.class_name),
                               .message = text_of(job->suspension_error.message),
                               .trace = text_of(job->suspension_error.trace)};
    return 1;
}
