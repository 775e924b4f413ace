/* SPDX-License-Identifier: MIT
 *
 * A try that is interrupted, as by a crash, stores no failure, so the next run has to count it.
 * That run decides by the step's record:
 *
 *     record                                          was the step interrupted?
 *     has a start, but no end                         yes
 *     none, and the step stores every start           no
 *     none, and it does not store its first start     assumed, for the first such step
 *
 * The last row is the usual one, because it lets a successful step cost a single write.
 */
#include "api/steps/function.h"

#include "api/steps/retry.h"
#include "api/steps/undo.h"

void jobq__step_to_public(const jobq__begun_step *begun, jobq_step *step_out)
{
    *step_out = jobq__step_of_record(&begun->record);
    step_out->handle = begun->handle;
}

/* Records what the worker needs in order to report a crash or timeout of this try, and starts the
 * step's timeout. */
static void mark_running(jobq_job *job, jobq__begun_step *begun, const jobq__policy *policy)
{
    /* An empty error yields just the location, such as `step "charge"`. */
    begun->where = jobq__step_error_copy(job, begun, (jobq__job_error){0}).where.p;
    begun->timeout_ms = policy->timeout_ms;
    /* A process that has crashed cannot work out its backoff, so that is done in advance. */
    begun->backoff_ms = jobq__step_retry_delay(job, policy, begun->record.failures + 1);
    job->steps->enclosing = begun->name;
    jobq__steps_set_running(job, begun, /* is_running */ true);
}

/* Starts a try, after counting the previous one if it was interrupted. If that was the last allowed
 * try, begun->record becomes FAILED and nothing starts.
 *
 * Even the first start is stored where wrongly assuming an interruption would do harm:
 *
 * - The step has an undo, which must run only if the step has really started.
 * - The step has a single try, and would fail without having run.
 * - The job's own start must be stored, for example because this is its last attempt. */
static int start_try(jobq_job *job, jobq__begun_step *begun, const jobq__policy *policy,
                     bool has_undo)
{
    const bool stores_every_start = has_undo || policy->tries == 1;
    const bool may_have_started = begun->is_stored || !stores_every_start;
    const bool was_interrupted = may_have_started && jobq__steps_was_interrupted(job, begun);
    const bool is_first_try = !begun->is_stored && !was_interrupted;
    /* A write that "makes progress" gives the job all of its tries again. A start does so only
     * after an interruption, which would otherwise use a try of both the step and the job. */
    jobq__step_write write = {.record = &begun->record, .makes_no_progress = !was_interrupted};
    int rc = 0;

    begun->record.is_started = true;
    begun->record.due_at_ms = 0;
    if (was_interrupted)
        jobq__step_count_interruption(job, begun, *policy);
    if (!is_first_try || stores_every_start ||
        jobq__retry_must_record_start(&job->policy, &job->counters))
        rc = jobq__steps_write(job, begun, &write);
    if (rc < 0 || begun->record.state != JOBQ_STEP_RUNNING)
        return rc;
    mark_running(job, begun, policy);
    return 0;
}

int jobq__function_start(jobq_job *job, jobq__begun_step *begun, const jobq_conf *options,
                         bool has_undo, jobq_step *step_out)
{
    const jobq__policy policy = jobq__steps_policy(job, options, /* is_undo */ false);
    const int rc = start_try(job, begun, &policy, has_undo);

    if (rc == 0)
        jobq__step_to_public(begun, step_out);
    return rc;
}

int jobq__undo_start(jobq_job *job, jobq__begun_step *begun, const jobq_conf *options,
                     jobq_step *step_out)
{
    /* This is a copy, because jobq__steps_begin_undo switches `begun` to the undo's record. */
    const jobq__step_record step = begun->record;
    const jobq__policy policy = jobq__steps_policy(job, options, /* is_undo */ true);
    int rc;

    if (jobq__steps_suspend_if_stopping(job, step_out))
        return 0;
    rc = jobq__steps_begin_undo(job, begun);
    /* An undo is tried like a step that has no undo of its own. */
    if (rc == 0 && begun->record.state == JOBQ_STEP_RUNNING)
        rc = start_try(job, begun, &policy, /* has_undo */ false);
    if (rc < 0)
        return rc;

    jobq__step_to_public(begun, step_out);
    /* Tell the binding to call the undo, and give it the result of the step that it reverses. */
    step_out->state = JOBQ_STEP_UNDO;
    if (step.kind == JOBQ_STEP_KIND_FUNCTION && step.state == JOBQ_STEP_DONE)
        step_out->result = step.value;

    /* The undo may have ended already, for example because crashes have used up its tries. This
     * then changes step_out->state to SUSPENDED, so that the binding does not call it. */
    if (begun->record.state != JOBQ_STEP_RUNNING)
        jobq__undo_end_run(job, begun, step_out);
    return 0;
}
