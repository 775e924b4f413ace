/* SPDX-License-Identifier: MIT
 *
 * Functions cannot be stored, so the handler runs again for each undo, newest first, while its
 * steps only return their stored outcomes:
 *
 *     run 1  The steps "reserve" and "charge" succeed. The job then gives up or is cancelled, and
 *            an undo request with the reason and error is stored beside the steps.
 *     run 2  jobq__undo_load finds the request, and sets job->undo_run. The handler reaches
 *            "charge", whose undo refunds it. jobq__undo_end_run suspends the job.
 *     run 3  The same happens for "reserve". No undo is left, so the job becomes dead with the
 *            error of run 1.
 *
 * If an undo fails for good, the job becomes dead with the reason undo_failed instead.
 */
#include "api/steps/undo.h"

#include "orchestration/steps/discard.h"
#include "util/error.h"
#include "util/str.h"

/* ---- undo runs ------------------------------------------------------------------------------- */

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
    /* With no undo left, either run 3 crashed before the job became dead, or the job has been
     * retried. The retry fence tells which. */
    if (!jobq__undo_request_applies(&undos, jobq__job_retry_fence(job)))
        return discard_undone_steps(job, &undos);
    job->undo_run = jobq__arena_alloc(&job->arena, sizeof(*job->undo_run));
    if (!job->undo_run)
        return jobq__error_nomem();
    job->undo_run->undos = undos;
    return 0;
}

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

/* Ends the job as undo_failed, with the step's name added to `error`. */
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

void jobq__undo_fail_rollback(jobq_job *job, const char *cause)
{
    const jobq__stored_step *next = &job->undo_run->undos.next;

    end_undo_failed(job, next->name, next->occurrence,
                    (jobq__job_error){.message = jobq__slice_text(cause)});
}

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

/* ---- when the handler returns ---------------------------------------------------------------- */

/* An undo is code in the handler, so it can run only if the handler reaches its step. After a
 * deployment, or on another branch, the handler may return without doing so. */

static void end_with_message(jobq_job *job, uint8_t reason, const char *message)
{
    jobq__job_force_failure(job, JOBQ_OUTCOME_NOT_RETRYABLE, reason,
                            (jobq__job_error){.message = jobq__slice_text(message)});
}

/* Handles an undo run that has reached no undo, or an ordinary run that has reached no step. The
 * job becomes dead in three cases:
 *
 * 1. The undo run met a step that it could not replay, such as a new one.
 * 2. Undos are pending, but the handler no longer reaches their steps.
 * 3. The undo run had nothing left to undo. The job ends with its original error. */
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

/* Handles an ordinary run that has reached a step. If "charge" threw and the handler caught the
 * exception, the step may have done part of its work, so the job runs again to undo it. Returns a
 * negative value on error. */
static int handle_return_after_steps(jobq_job *job)
{
    const int rc = jobq__undo_fail_if_unreached(job, "returned");

    return rc == 0 ? jobq__steps_undo_caught_failures(job) : rc;
}

int jobq__undo_check_return(jobq_job *job)
{
    /* An undo run never sets began_step. */
    return job->cause.began_step ? handle_return_after_steps(job)
                                 : handle_return_without_steps(job);
}
