/* SPDX-License-Identifier: MIT
 *
 * The library never calls a step's function. The handler begins the step, such as "charge", and
 * step_out->state tells it what to do:
 *
 *     RUNNING       charge the card, then call jobq_job_step_done or jobq_job_step_failed
 *     DONE, FAILED  use the result or error that an earlier run has stored
 *     UNDO          refund the charge instead
 *     SUSPENDED     return, because this run is over
 */
#include <jobqueue/steps.h>

#include "api/steps/begin.h"
#include "api/steps/call.h"
#include "api/steps/function.h"
#include "api/steps/handler_return.h"
#include "orchestration/flows/parent.h"
#include "util/error.h"

static int begin_function(jobq_job *job, const char *name, const jobq_conf *options, bool has_undo,
                          jobq_step *step_out)
{
    jobq__begun_step *begun;
    int rc = jobq__step_begin(job, name, JOBQ_STEP_KIND_FUNCTION, has_undo, &begun, step_out);

    /* An undo run begins no function, and must get past this step to the later undos. */
    if (rc == 0 && step_out->state == JOBQ_STEP_DONE && step_out->error_class && !job->undo_run)
        job->lost_result = step_out->error_message;
    if (rc == 0 && step_out->state == JOBQ_STEP_UNDO)
        return jobq__undo_start(job, begun, options, step_out);
    if (rc < 0 || step_out->state != JOBQ_STEP_RUNNING)
        return rc;
    return jobq__function_start(job, begun, options, has_undo, step_out);
}

int jobq_job_step_begin(jobq_job *job, const char *name, const jobq_conf *options,
                        jobq_step *step_out)
{
    return begin_function(job, name, options, /* has_undo */ false, step_out);
}

int jobq_job_step_begin_with_undo(jobq_job *job, const char *name, const jobq_conf *options,
                                  jobq_step *step_out)
{
    return begin_function(job, name, options, /* has_undo */ true, step_out);
}

int jobq_job_commit(jobq_job *job, jobq_step *step_out)
{
    jobq__begun_step *begun;
    jobq__step_record record;
    int rc = jobq__step_begin(job, JOBQ__COMMIT_NAME, JOBQ_STEP_KIND_COMMIT, /* has_undo */ false,
                              &begun, step_out);

    if (rc < 0 || step_out->state != JOBQ_STEP_RUNNING)
        return rc;
    /* Committing would silently drop the undo of a step that this run has not reached, so the job
     * fails instead (rc is 1). The state SUSPENDED makes the handler return. */
    rc = jobq__undo_fail_if_unreached(job, "committed");
    if (rc != 0) {
        step_out->state = JOBQ_STEP_SUSPENDED;
        return rc < 0 ? rc : 0;
    }

    record = begun->record;
    record.state = JOBQ_STEP_DONE;
    record.ended_at_ms = record.started_at_ms;
    rc = jobq__steps_write(job, begun, &(jobq__step_write){.record = &record});
    if (rc == 0)
        step_out->state = JOBQ_STEP_DONE;
    return rc;
}

/* When a dead job is retried, its failed steps run again, except those whose failure the handler
 * caught. If "flight" fails and "hotel" then begins, the library normally infers such a catch. In a
 * concurrent handler, "hotel" may begin regardless. This call therefore turns the inference off,
 * and the handler reports each catch with jobq_job_step_caught. */
void jobq_job_steps_set_concurrent(jobq_job *job)
{
    if (job)
        job->has_concurrent_steps = true;
}

void jobq_job_step_caught(jobq_job *job, const jobq_step *step)
{
    jobq__begun_step *begun = step ? jobq__steps_find(job, step->handle) : NULL;

    if (begun)
        begun->is_caught = true;
}

static int check_call(const jobq_call *call, const jobq_step *children_out)
{
    /* Applications know the timeout as the argument `within`. -1 means no timeout. */
    if (call->timeout_ms < -1 || call->timeout_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("within", "within must be 0 to 315619200 seconds, got %lld ms",
                                   (long long)call->timeout_ms);
    if (call->count > JOBQ__CALL_MAX_CHILDREN)
        return jobq__error_set(JOBQ_ELIMIT,
                               "a call can have at most %d child jobs, got %zu; make several calls",
                               JOBQ__CALL_MAX_CHILDREN, call->count);
    for (size_t i = 0; i < call->count; i++) /* without children, the arrays may be NULL */
        if (!call->messages || !call->messages[i] || !children_out)
            return jobq__error_set(JOBQ_EINVAL, "the messages and children_out must not be NULL");
    return 0;
}

int jobq_job_call(jobq_job *job, const char *name, const jobq_call *call, jobq_step *step_out,
                  jobq_step *children_out)
{
    jobq__begun_step *begun;
    int rc;

    if (!call)
        return jobq__error_set(JOBQ_EINVAL, "call must not be NULL");
    rc = check_call(call, children_out);
    if (rc < 0)
        return rc;
    rc = jobq__step_begin(job, name, JOBQ_STEP_KIND_CALL, call->has_undo, &begun, step_out);
    return rc < 0 || !begun ? rc : jobq__call_continue(job, begun, call, step_out, children_out);
}
