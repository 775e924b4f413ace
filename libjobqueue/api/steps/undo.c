/* SPDX-License-Identifier: MIT
 *
 * Decides at the start of a job's run whether the job is being rolled back, and at the end whether
 * it must fail because of its undos (doc/internals/steps.md).
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step when its job gives up, like a
 * compensation in a saga.
 *
 * When a job gives up or is cancelled, an undo "request" is stored with it. Its handler then runs
 * once per pending undo, newest first: it replays the stored steps until it reaches that one, and
 * calls the undo. After the last undo, the job becomes dead with its original error. If an undo
 * fails for good, the reason is undo_failed instead.
 *
 * For example, a job completes the steps "reserve" and "charge", and then fails for good. The next
 * run undoes "charge". The run after that undoes "reserve", and makes the job dead. job->undo_run
 * is set during these two runs.
 *
 * jobq__undo_load makes the decision at the start of a run, and jobq_job_check_undos the one at its
 * end. The replay in between is in begin.c.
 */
#include "api/steps/undo.h"

#include "orchestration/steps/discard.h"
#include "util/error.h"
#include "util/str.h"

/* ---- reading the steps ----------------------------------------------------------------------- */

/* Deletes the undone steps and the request, so that the retried job runs those steps again. */
static int discard_undone_steps(jobq_job *job, const jobq__undos *undos)
{
    jobq__attachment_writes writes;
    int rc = jobq__discard_undone_steps(undos, &job->arena, &writes);

    rc = rc < 0 ? rc : jobq__steps_write_uncached(job, writes.items, writes.count);
    return rc < 0 ? rc : jobq__steps_load(job);
}

/* Sets job->undo_run for a job that has an undo request. If the job was completely undone and an
 * operator has retried it since, it starts afresh instead. */
static int apply_undo_request(jobq_job *job)
{
    jobq__undos undos;
    const int rc = jobq__steps_undos(job, &undos);

    if (rc < 0)
        return rc;
    /* A fence is the serial number of a run. The retry fence is that of the last run before an
     * operator's retry, so a record with a higher fence was written after the retry. */
    if (!jobq__undo_request_applies(&undos, jobq__job_retry_fence(job)))
        return discard_undone_steps(job, &undos);
    job->undo_run = jobq__arena_alloc(&job->arena, sizeof(*job->undo_run));
    if (!job->undo_run)
        return jobq__error_nomem();
    job->undo_run->undos = undos;
    return 0;
}

/* Reads the stored steps into job->steps, once per run, and acts on an undo request among them. */
int jobq__undo_load(jobq_job *job)
{
    int rc;

    if (job->steps)
        return 0;
    rc = jobq__steps_load(job);
    if (rc == 0 && jobq__steps_get(job, jobq__slice_text(JOBQ__UNDO_REQUEST_KEY)).p) {
        rc = apply_undo_request(job);
        if (rc < 0)
            job->steps = NULL; /* or the next call would take this for an ordinary run */
    }
    return rc;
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

/* ---- ending the job -------------------------------------------------------------------------- */

/* Ends a job that has no undo left, with the error for which it gave up. */
void jobq__undo_complete_rollback(jobq_job *job)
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

/* Ends the job as undo_failed, with the step's name added to `error`. `occurrence` counts the
 * earlier steps of that name. */
static void end_undo_failed(jobq_job *job, const char *name, int64_t occurrence,
                            jobq__job_error error)
{
    char message[JOBQ__JOB_ERROR_MESSAGE_MAX], number[24] = "";

    if (occurrence > 0)
        jobq__format(number, sizeof(number), " #%llu", (unsigned long long)occurrence + 1);
    jobq__format(message, sizeof(message), "cannot undo step \"%s%s\": %s", name, number,
                 error.message.p ? (const char *)error.message.p : "");
    error.message = jobq__slice_text(message);
    jobq__job_force_failure(job, JOBQ_OUTCOME_NOT_RETRYABLE, JOBQ__REASON_UNDO_FAILED, error);
}

/* Ends the job as undo_failed. `cause` says why the next undo cannot run. */
void jobq__undo_fail_rollback(jobq_job *job, const char *cause)
{
    const jobq__stored_step *next = &job->undo_run->undos.next;

    end_undo_failed(job, next->name, next->occurrence,
                    (jobq__job_error){.message = jobq__slice_text(cause)});
}

/* Called when an undo has succeeded or failed for good. It ends the run, because a run performs
 * only one undo. */
void jobq__undo_end_run(jobq_job *job, const jobq__begun_step *undo, jobq_step *step_out)
{
    const jobq__step_record *record = &undo->record;

    if (record->state != JOBQ_STEP_DONE)
        end_undo_failed(job, undo->name, undo->occurrence,
                        (jobq__job_error){jobq__slice_text(record->error_class),
                                          jobq__slice_text(record->error_message),
                                          jobq__slice_text(record->error_where),
                                          jobq__slice_text(record->error_trace)});
    else if (job->undo_run && job->undo_run->undos.pending == 1) /* this was the last one */
        jobq__undo_complete_rollback(job);

    /* This stops the handler. The job runs again at once, unless it was ended above. */
    jobq__steps_suspend(job, jobq__steps_now(job), step_out);
}

/* ---- giving up ------------------------------------------------------------------------------- */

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

/* Steps are kept in attachments, the key-value pairs that are stored with a job. */
bool jobq_job_may_have_steps(const jobq_job *job)
{
    return job && job->policy.has_attachments;
}

int jobq_job_is_undoing(jobq_job *job)
{
    const int has_steps = load_if_stored(job);

    return has_steps <= 0 ? has_steps : job->undo_run != NULL;
}

/* ---- checks after the handler has returned --------------------------------------------------- */

/* Called if the handler has returned without beginning a step (replaying one does not count) or
 * running an undo. A deployment may have changed the handler since its steps were stored. The job
 * becomes dead in three cases:
 *
 * 1. The replay met a step that has no stored outcome, and never got to the step to undo.
 * 2. Undos are pending, but the handler no longer reaches their steps, so they can never run.
 * 3. The job is being undone and no undo is left. It ends with its original error. */
static int handle_return_without_steps(jobq_job *job)
{
    const struct jobq__undo_run *undo_run = job->undo_run;
    char message[JOBQ__UNDO_MESSAGE_SIZE];
    jobq__undos undos;
    const int rc = jobq__steps_undos(job, &undos);

    if (rc < 0)
        return rc;
    if (undo_run && undo_run->skipped_step) {
        jobq__format(message, sizeof(message),
                     "the handler first reached step \"%s\", which has no stored outcome; leave "
                     "that step out while the job is being undone, and retry the job",
                     undo_run->skipped_step);
        jobq__undo_fail_rollback(job, message);
    } else if (undos.pending > 0) {
        jobq__undos_explain_return(&undos, message, sizeof(message));
        end_with_message(job, undo_run ? JOBQ__REASON_UNDO_FAILED : JOBQ__REASON_NOT_RETRYABLE,
                         message);
    } else if (undo_run) {
        jobq__undo_complete_rollback(job);
    }
    return 0;
}

/* Fails the job if an earlier run began a step with an undo, and this run has taken a path without
 * that step. If the first try ran "charge" and the second bypasses it, for example, the job would
 * otherwise succeed with a charge that its handler knows nothing of.
 *
 * `verb` says what the handler has just done: "returned", or "committed" its steps, which drops
 * their undos. Returns 1 if the job was failed, 0 if not, or an error code. */
int jobq__undo_fail_if_unreached(jobq_job *job, const char *verb)
{
    char message[JOBQ__UNDO_MESSAGE_SIZE];
    const char *name;
    const int rc = jobq__steps_find_unreached(job, &name);

    if (rc < 0 || !name)
        return rc;
    jobq__format(message, sizeof(message),
                 "the handler %s without reaching step \"%s\", which an earlier run began "
                 "and which is neither committed nor undone; let the handler reach it, and "
                 "retry or cancel the job",
                 verb, name);
    end_with_message(job, JOBQ__REASON_NOT_RETRYABLE, message);
    return 1;
}

/* Called if the handler has returned from an ordinary run with steps. A step whose exception the
 * handler has caught may have done part of its work. If it has an undo, the job runs again to call
 * that undo. Returns a negative value on error. */
static int handle_return_after_steps(jobq_job *job)
{
    const int rc = jobq__undo_fail_if_unreached(job, "returned");

    return rc == 0 ? jobq__steps_undo_caught_failures(job) : rc;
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
        const int rc = job->cause.began_step ? handle_return_after_steps(job)
                                             : handle_return_without_steps(job);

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
        /* If the request is older than the last retry, the job has been dead before. Its framework
         * must not report the failure a second time. */
        end_out->was_dead = job->undo_run->undos.request.fence <= jobq__job_retry_fence(job);
    }
    return 1;
}
