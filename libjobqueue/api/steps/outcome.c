/* SPDX-License-Identifier: MIT
 *
 * For a step "import":
 *
 *     run  the function        the binding calls          the stored record
 *     1    reaches row 500     jobq_job_step_checkpoint   RUNNING, cursor 500
 *     1    throws              jobq_job_step_failed       RUNNING, cursor 500, 1 failure
 *     2    resumes, returns 9  jobq_job_step_done         DONE, result 9
 *
 * The same calls serve an undo. Each changes a copy of begun->record, stores the copy, and then
 * updates `step`.
 */
#include <jobqueue/sys/attempt.h>
#include <string.h>

#include "api/steps/function.h"
#include "api/steps/retry.h"
#include "api/steps/undo.h"
#include "util/error.h"
#include "util/str.h"

static bool is_undo(const jobq__begun_step *begun)
{
    return begun->record.kind == JOBQ_STEP_KIND_UNDO;
}

/* Returns NULL with the error set to JOBQ_EINVAL if the step is not running. */
static jobq__begun_step *find_running(const jobq_job *job, const jobq_step *step)
{
    jobq__begun_step *begun = step ? jobq__steps_find(job, step->handle) : NULL;

    jobq__error_clear();
    if (begun && (begun->record.kind == JOBQ_STEP_KIND_FUNCTION || is_undo(begun)) &&
        begun->record.state == JOBQ_STEP_RUNNING)
        return begun;
    jobq__error_invalid("step", "the step is not running: it has ended, or never began");
    return NULL;
}

static void forget_failures(jobq__step_record *record)
{
    record->failures = record->crashes = record->due_at_ms = record->failed_in_fence = 0;
    record->error_class = record->error_message = NULL;
}

/* Nothing more is stored for a function once a checkpoint has suspended the job, or the handler has
 * released or failed it. In that case, this updates *step and returns true. */
static bool report_if_suspended(const jobq_job *job, jobq_step *step)
{
    const jobq__begun_step *begun = step ? jobq__steps_find(job, step->handle) : NULL;

    if (!begun || (begun->record.state != JOBQ_STEP_SUSPENDED && !job->has_explicit_outcome))
        return false;
    jobq__error_clear();
    step->state = JOBQ_STEP_SUSPENDED;
    return true;
}

/* Stores the step or undo as done. The result of an undo is ignored.
 *
 * `why_lost` is NULL, or says why the function's result could not be kept. The step is then done
 * all the same, so that its work is not repeated, but has an error in place of its result. */
static int store_result(jobq_job *job, jobq_step *step, jobq_step_value result,
                        const char *why_lost)
{
    jobq__begun_step *begun;
    jobq__step_record record;
    int rc;

    if (report_if_suspended(job, step))
        return 0;
    begun = find_running(job, step);
    if (!begun)
        return JOBQ_EINVAL;
    job->steps->enclosing = NULL;

    record = begun->record;
    forget_failures(&record);
    record.state = JOBQ_STEP_DONE;
    if (is_undo(begun)) {
        record.value = (jobq_step_value){0};
        record.done_in_fence = job->fence;
    } else {
        record.value = result;
        record.error_class = why_lost ? "result_lost" : NULL;
        record.error_message = why_lost;
    }
    record.ended_at_ms = jobq__steps_now(job);
    rc = jobq__step_check_value("step", begun->name, record.value, jobq__job_max_result(job));
    if (rc >= 0) /* writing the record of an ended step also copies it to begun->record */
        rc = jobq__steps_write(job, begun, &(jobq__step_write){.record = &record});
    if (rc < 0)
        return rc;

    jobq__steps_set_running(job, begun, /* is_running */ false);
    jobq__step_to_public(begun, step);
    if (is_undo(begun)) { /* a run performs only one undo */
        jobq__steps_set_event(job, JOBQ__STEP_EVENT_UNDONE, "step \"%s\" was undone", begun->name);
        jobq__undo_end_run(job, begun, step);
    } else if (why_lost) {
        job->lost_result = step->error_message;
    }
    return 0;
}

int jobq_job_step_done(jobq_job *job, jobq_step *step, jobq_step_value result)
{
    return store_result(job, step, result, NULL);
}

int jobq_job_step_done_without_result(jobq_job *job, jobq_step *step, const char *reason)
{
    char text[JOBQ__HISTORY_MESSAGE_MAX + 1];

    jobq__job_error_sanitize(text, sizeof(text) - 1, jobq__slice_text(reason ? reason : ""));
    return store_result(job, step, (jobq_step_value){0}, text);
}

void jobq_job_ignore_lost_result(jobq_job *job)
{
    if (job)
        job->lost_result = NULL;
}

/* Stores a failed try and suspends the job until the retry. After a final failure, the job runs
 * again at once, and the step throws its stored error in that new run. The handler's catch block
 * thus never sees variables that the failed function had half changed. */
static int store_failure(jobq_job *job, jobq__begun_step *begun, const jobq__step_failure *failure,
                         const jobq__policy *policy, jobq_step *step_out)
{
    const jobq__job_error error = jobq__step_error_copy(job, begun, failure->error);
    jobq__step_record record = begun->record;
    const bool will_retry = jobq__step_count_failure(job, &record, policy, failure, error);
    const int64_t next_run_at_ms = will_retry ? record.due_at_ms : record.ended_at_ms;
    jobq__step_write write = {.record = &record, .makes_no_progress = will_retry};
    int rc;

    if (will_retry) {
        /* Nothing should cut a backoff short. */
        write.awaited = jobq__slice_text(JOBQ__NEVER_WRITTEN_KEY);
    }
    rc = jobq__steps_write(job, begun, &write);
    if (rc < 0)
        return rc;

    if (!job->suspended) /* if several steps fail in one run, the first error is reported */
        job->suspension_error = error;
    if (will_retry) /* only for this run; the stored record stays RUNNING */
        begun->record.state = JOBQ_STEP_SUSPENDED;
    jobq__steps_set_event(job, will_retry ? JOBQ__STEP_EVENT_RETRY : JOBQ__STEP_EVENT_FAILURE,
                          "%sstep \"%s\" failed %son try %lld", is_undo(begun) ? "undo of " : "",
                          begun->name, will_retry ? "" : "for good ", (long long)record.failures);
    jobq__step_to_public(begun, step_out);
    jobq__steps_suspend(job, next_run_at_ms, step_out);
    jobq__steps_set_running(job, begun, /* is_running */ false);
    if (is_undo(begun) && !will_retry)
        jobq__undo_end_run(job, begun, step_out);
    return will_retry;
}

int jobq_job_step_failed(jobq_job *job, jobq_step *step, const jobq_exception *exception,
                         jobq_step_value code, const jobq_conf *options)
{
    jobq__step_failure failure = {.code = code};
    jobq__begun_step *begun;
    jobq__policy policy;
    int64_t delay_ms;
    int rc;

    if (!exception)
        return jobq__error_set(JOBQ_EINVAL, "exception must not be NULL");
    if (report_if_suspended(job, step))
        return 0;
    begun = find_running(job, step);
    if (!begun)
        return JOBQ_EINVAL;
    job->steps->enclosing = NULL;
    rc = jobq__step_check_value("step", begun->name, code, JOBQ__STEPS_MAX_BYTES);
    if (rc < 0)
        return rc;

    failure.error = (jobq__job_error){exception->class_name, exception->message, exception->where,
                                      exception->trace};
    failure.is_final = !jobq_exception_is_retryable(exception, job);
    policy = jobq__steps_policy(job, options, is_undo(begun));
    delay_ms = jobq__exception_delay_ms(exception);
    if (delay_ms >= 0)
        policy.backoff = (jobq__backoff){.count = 1, .list_ms = {delay_ms}};
    return store_failure(job, begun, &failure, &policy, step);
}

/* Makes `record` the step's record in memory, with its own copy of the caller's cursor. The copy is
 * needed because a later failure is stored together with the last checkpoint. */
static int keep_checkpoint(jobq_job *job, jobq__begun_step *begun, jobq__step_record *record)
{
    if (record->value.body) {
        if (record->value.n > begun->cursor_capacity) {
            /* The arena cannot free the old buffer, so leave room for the cursor to grow. */
            const size_t capacity = record->value.n * 2;
            char *cursor = jobq__arena_alloc(&job->arena, capacity);

            if (!cursor)
                return jobq__error_nomem();
            begun->cursor = cursor;
            begun->cursor_capacity = capacity;
        }
        record->value.body = memcpy(begun->cursor, record->value.body, record->value.n);
    }
    begun->record = *record;
    return 0;
}

int jobq_job_step_checkpoint(jobq_job *job, jobq_step *step, jobq_step_value cursor)
{
    jobq__begun_step *begun = find_running(job, step);
    jobq__step_record record;
    jobq__step_write write = {.record = &record};
    int rc;

    if (report_if_suspended(job, step))
        return 0;
    if (!begun)
        return JOBQ_EINVAL;
    record = begun->record;
    /* Only a new cursor is progress and resets the failures. Otherwise a function that always fails
     * after the same checkpoint would be retried forever. */
    write.makes_no_progress = jobq__slice_equal(jobq__slice(cursor.body, cursor.n),
                                                jobq__slice(record.value.body, record.value.n));
    if (!write.makes_no_progress)
        forget_failures(&record);
    record.value = cursor;
    rc = jobq__step_check_value("step", begun->name, cursor, jobq__job_max_result(job));
    if (rc < 0)
        return rc;

    rc = jobq__steps_write(job, begun, &write);
    if (rc < 0)
        return rc;
    rc = keep_checkpoint(job, begun, &record);
    if (rc < 0)
        return rc;

    step->failures = record.failures;
    /* A stopping worker ends the run here, and the binding throws to leave the function. If the
     * function catches that and returns, this state keeps its partial result from being stored. */
    if (jobq__steps_suspend_if_stopping(job, step))
        begun->record.state = JOBQ_STEP_SUSPENDED;
    return 0;
}

int jobq_job_step_key(const jobq_job *job, const jobq_step *step, char key_out[JOBQ_STEP_KEY_SIZE])
{
    const jobq__begun_step *begun = find_running(job, step);
    jobq__step_key key;

    if (!begun)
        return JOBQ_EINVAL;
    jobq__step_key_make(&key, JOBQ__KEY_GENERATION, begun->name, begun->occurrence);
    jobq__step_idempotency_key(job->id, job->enqueued_at_ms, begun->name, begun->occurrence,
                               jobq__steps_get(job, jobq__slice(key.bytes, key.n)), key_out);
    return 0;
}
