/* SPDX-License-Identifier: MIT
 *
 * Keeps a job from succeeding if its handler has bypassed a step that may still have to be undone.
 * That happens when a retry takes another branch, or a deployment changes the handler.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. Its "undo" is a function that reverses it if the job gives up, as a refund
 * reverses a charge. An undo is "pending" while it may still have to run. job->undo_run is set if
 * the handler was called only to replay its stored steps up to the next undo.
 */
#include "api/steps/handler_return.h"

#include "api/steps/undo.h"
#include "util/str.h"

static void end_with_message(jobq_job *job, uint8_t reason, const char *message)
{
    jobq__job_force_failure(job, JOBQ_OUTCOME_NOT_RETRYABLE, reason,
                            (jobq__job_error){.message = jobq__slice_text(message)});
}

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

int jobq__undo_check_return(jobq_job *job)
{
    return job->cause.began_step ? handle_return_after_steps(job)
                                 : handle_return_without_steps(job);
}
