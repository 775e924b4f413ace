/* SPDX-License-Identifier: MIT
 *
 * An ordinary run is passed on to jobq__steps_begin. An undo run goes as follows:
 *
 * 1. Before the first undo, the child jobs are stopped.
 * 2. Steps return their stored outcomes without running. Those that have none are skipped.
 * 3. At the newest step that has yet to be undone, the caller is told to run its undo.
 */
#include "api/steps/begin.h"

#include "api/steps/call.h"
#include "api/steps/function.h"
#include "api/steps/undo.h"
#include "orchestration/flows/parent.h"
#include "util/error.h"
#include "util/str.h"

#include <jobqueue/steps.h>
#include <string.h>

enum { MIN_CHILD_WAIT_MS = 100, MAX_CHILD_WAIT_MS = 60000 };

/* ---- undo runs ------------------------------------------------------------------------------- */

/* Steps before the handler's last commit() are final, and are left alone. */
static bool has_children_to_stop(const jobq__undos *undos, const jobq__step_record *step)
{
    return step->flow_id && step->state != JOBQ_STEP_DONE &&
           step->position > undos->commit_position;
}

/* Returns how long to wait before checking the children again. The interval grows with the time
 * since the undo was requested, so that a slow child causes few runs of this job. */
static int64_t child_wait_ms(const jobq_job *job)
{
    const int64_t interval_ms = (jobq__steps_now(job) - job->undo_run->undos.request.at_ms) / 4;

    return MIN_CHILD_WAIT_MS + (interval_ms < MAX_CHILD_WAIT_MS ? interval_ms : MAX_CHILD_WAIT_MS);
}

static void fail_because_of_child(jobq_job *job, const char *child_id)
{
    char cause[JOBQ__UNDO_MESSAGE_SIZE];

    jobq__format(cause, sizeof(cause),
                 "an undo of the child job %s has failed; retry this job to continue both",
                 child_id);
    jobq__undo_fail_rollback(job, cause);
}

/* Cancels the child jobs, because one that is still running could have its effect after the undos.
 * While a child is active, jobq__call_stop suspends this job, whose next run gets here again. */
static int stop_child_jobs(jobq_job *job)
{
    const jobq__undos *undos = &job->undo_run->undos;
    const int64_t wait_ms = child_wait_ms(job);

    /* `items` is everything that is stored with the job, not only its steps. */
    for (size_t i = 0; i < undos->item_count && !job->suspended; i++) {
        jobq__stored_step step;
        const bool is_step = jobq__stored_step_read(undos->items[i], JOBQ__KEY_STEP, &step);
        const char *failed_child_id = NULL;
        int rc;

        if (!is_step || !has_children_to_stop(undos, &step.record))
            continue;
        rc = jobq__call_stop(job, &step, wait_ms, &failed_child_id);
        if (failed_child_id)
            fail_because_of_child(job, failed_child_id);
        if (rc != 0 || failed_child_id)
            return rc;
    }
    return 0;
}

/* Runs before the first step of an undo run. It may suspend or end the job. */
static int prepare_undo_run(jobq_job *job)
{
    struct jobq__undo_run *run = job->undo_run;
    int rc = 0;

    /* No undo is left if a worker crashed after the last one, before it could end the job. */
    if (run->undos.pending == 0)
        jobq__undo_complete_rollback(job);
    else if (!run->undos.has_begun)
        rc = stop_child_jobs(job);
    run->is_prepared = rc == 0;
    return rc;
}

/* Sets *step_out to the step's stored outcome, to UNDO or to SKIPPED. If the run must end instead,
 * *step_out keeps the state SUSPENDED that the caller has set. Returns 0 or an error code. */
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

    is_next_to_undo =
        step->occurrence == run->undos.next.occurrence && strcmp(name, run->undos.next.name) == 0;
    if (is_next_to_undo && !has_undo) {
        /* A deployment has removed the undo, so the job ends as undo_failed. */
        jobq__undo_fail_rollback(
            job, "the handler no longer gives it an undo; restore that, and retry the job");
    } else if (is_next_to_undo) {
        *begun_out = step;
        jobq__step_to_public(step, step_out);
        step_out->state = JOBQ_STEP_UNDO;
    } else if (jobq__step_has_ended(&step->record, jobq__steps_now(job))) {
        *begun_out = step;
        jobq__step_to_public(step, step_out);
    } else {
        step_out->state = JOBQ_STEP_SKIPPED;
        /* If the run never reaches its undo, the job's error names the first skipped step. */
        if (!run->skipped_step)
            run->skipped_step = step->name;
    }
    return 0;
}

/* ---- whether a step may begin ---------------------------------------------------------------- */

int jobq_step_check_caller(const char *name, const char *enclosing_step,
                           const char *open_connection)
{
    jobq__error_clear();
    /* A later run skips the enclosing function, and so would never reach this step or its undo. */
    if (enclosing_step)
        return jobq__error_set(
            JOBQ_ESTATE, "step \"%s\" cannot begin inside step \"%s\"; steps cannot be nested",
            name, enclosing_step);
    if (open_connection)
        return jobq__error_set(JOBQ_ETRANSACTION,
                               "step \"%s\": a transaction is open on %s, and a rollback would not "
                               "undo the stored step; begin and commit the transaction inside the "
                               "step, between its checkpoints",
                               name, open_connection);
    return 0;
}

void jobq_job_allow_overlapping_steps(jobq_job *job)
{
    if (job)
        job->steps_may_overlap = true;
}

static int check_earlier_steps(const jobq_job *job, const char *name)
{
    /* A handler that has caught this error may take the step for failed, and charge again. */
    if (job->lost_result)
        return jobq__error_set(JOBQ_ESTEPVALUE, "%s", job->lost_result);
    return job->steps_may_overlap ? 0 : jobq_step_check_caller(name, job->steps->enclosing, NULL);
}

static int check_job(const jobq_job *job, const char *name)
{
    if (!job)
        return jobq__error_set(JOBQ_EINVAL, "job must not be NULL");
    if (!job->ops) /* a read-only copy for event listeners */
        return jobq__error_set(JOBQ_EINVAL, "a job that is attached to an event cannot run steps");
    if (jobq__queue_is_internal(job->queue))
        return jobq__error_set(JOBQ_EINVAL, "a failure hook cannot run steps; push a job instead");
    if (job->has_outcome && !job->suspended)
        return jobq__error_set(JOBQ_ESTATE,
                               "step \"%s\" cannot run: the job's outcome is already set (%s)",
                               name, jobq_outcome_name(job->outcome));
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

    rc = jobq__step_check_name("step", name);
    if (rc < 0)
        return rc;
    rc = check_job(job, name);
    if (rc < 0)
        return rc;

    /* This is the answer unless a step begins below. SIZE_MAX is the handle of no step. */
    *step_out = (jobq_step){.state = JOBQ_STEP_SUSPENDED, .handle = SIZE_MAX};
    if (job->suspended || job->must_fail) /* an earlier step has ended this run */
        return 0;
    rc = jobq__job_check_uninterrupted(job);
    if (rc < 0)
        return rc;

    rc = jobq__undo_load(job); /* reads the stored steps once, and sets job->undo_run */
    if (rc < 0)
        return rc;
    rc = check_earlier_steps(job, name);
    if (rc < 0)
        return rc;
    if (job->undo_run)
        return begin_in_undo_run(job, name, kind, has_undo, begun_out, step_out);
    job->cause.began_step = true; /* if the job now dies, the worker checks for undos */
    return jobq__steps_begin(job, name, kind, has_undo, begun_out, step_out);
}

/* ---- functions, commits and calls ------------------------------------------------------------ */

/* The library never calls a step's function. The handler begins the step, such as "charge", and
 * step_out->state tells it what to do:
 *
 *     RUNNING       charge the card, then call jobq_job_step_done or jobq_job_step_failed
 *     DONE, FAILED  use the result or error that an earlier run has stored
 *     UNDO          refund the charge instead
 *     SUSPENDED     return, because this run is over
 */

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

    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): the state RUNNING implies `begun`. */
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
