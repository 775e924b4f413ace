/* SPDX-License-Identifier: MIT
 *
 * An undo is code in the handler, so it can run only if the handler reaches its step. After a
 * deployment, or on another branch, the handler may return without doing so.
 */
#include "api/steps/handler_return.h"

#include "api/steps/undo.h"
#include "util/str.h"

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
