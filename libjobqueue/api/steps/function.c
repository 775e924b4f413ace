/* SPDX-License-Identifier: MIT */
#include "api/steps/function.h"

#include "api/steps/undo.h"
#include "core/retry/retry.h"
#include "util/error.h"
#include "util/rng.h"
#include "util/str.h"

#include <jobqueue/sys/attempt.h>
#include <string.h>

/* A failed try: an exception, or an interruption whose outcome is the error's class. */
typedef struct {
    jobq__job_error error;
    jobq_step_value code;
    bool is_final; /* the error must not be retried */
} step_failure;

/* ---- counting failed tries ------------------------------------------------------------------- */

/* These functions change a step's record only in memory. The caller stores it. */

/* Returns the backoff after that many failures, or -1 if the step is not retried. */
static int64_t get_retry_delay(const jobq_job *job, const jobq__policy *policy, int64_t failures)
{
    const int64_t delay_ms = jobq__backoff_add_jitter(jobq__backoff_ms(&policy->backoff, failures),
                                                      policy->jitter, jobq__rng_unit());
    const bool is_late =
        policy->retry_until_at_ms && jobq__steps_now(job) + delay_ms >= policy->retry_until_at_ms;
    const bool is_out_of_tries = policy->tries > 0 && failures >= policy->tries;

    return is_late || is_out_of_tries ? -1 : delay_ms;
}

static jobq_slice or_empty(jobq_slice text)
{
    return text.p ? text : jobq__slice_text("");
}

jobq__job_error jobq__step_error_copy(jobq_job *job, const jobq__begun_step *begun,
                                      jobq__job_error error)
{
    const bool is_undo = begun->record.kind == JOBQ_STEP_KIND_UNDO;
    const jobq_slice location = or_empty(error.where);
    char where[JOBQ__JOB_ERROR_WHERE_MAX];

    jobq__format(where, sizeof(where), "%sstep \"%s\"%s%.*s", is_undo ? "undo of " : "",
                 begun->name, location.n ? " at " : "", (int)location.n, (const char *)location.p);
    return jobq__job_error_copy(job, &job->arena,
                                (jobq__job_error){or_empty(error.class_name),
                                                  or_empty(error.message), jobq__slice_text(where),
                                                  or_empty(error.trace)});
}

static bool has_class(const step_failure *failure, const char *class_name)
{
    return jobq__slice_equal(failure->error.class_name, jobq__slice_text(class_name));
}

static bool forbids_retry(const jobq__policy *policy, const step_failure *failure)
{
    return failure->is_final || (policy->fail_on_timeout && has_class(failure, "timed_out"));
}

static void set_failure_fields(const jobq_job *job, jobq__step_record *record,
                               jobq__job_error error, bool is_final)
{
    record->error_class = error.class_name.p;
    record->error_message = job->policy.error_class_only ? "" : error.message.p;
    record->error_where = error.where.p;
    record->error_trace = job->policy.error_class_only ? "" : error.trace.p;
    record->failed_in_fence = job->fence;
    record->failures++;
    if (is_final) {
        record->state = JOBQ_STEP_FAILED;
        record->ended_at_ms = jobq__steps_now(job);
    }
}

/* Returns the reason with which a job without steps would die of this final failure. */
static uint8_t find_reason(const jobq__policy *policy, const step_failure *failure,
                           int64_t failures)
{
    if (failure->is_final)
        return JOBQ__REASON_NOT_RETRYABLE;
    return jobq__policy_reached(policy->tries, failures) ? JOBQ__REASON_ATTEMPTS_EXHAUSTED
                                                         : JOBQ__REASON_DEADLINE_PASSED;
}

/* Counts a try whose function has thrown. `error` is the result of jobq__step_error_copy. Returns
 * true if the step is retried, at record->due_at_ms. Otherwise the record's state is now FAILED. */
static bool count_failure(const jobq_job *job, jobq__step_record *record,
                          const jobq__policy *policy, const step_failure *failure,
                          jobq__job_error error)
{
    const int64_t delay_ms =
        forbids_retry(policy, failure) ? -1 : get_retry_delay(job, policy, record->failures + 1);
    const bool will_retry = delay_ms >= 0;

    set_failure_fields(job, record, error, /* is_final */ !will_retry);
    record->is_started = false; /* or the next run could count this try again, as interrupted */
    record->error_code = failure->code;
    if (will_retry)
        record->due_at_ms = jobq__steps_now(job) + delay_ms;
    else
        record->reason = find_reason(policy, failure, record->failures);
    return will_retry;
}

/* Returns why the previous run ended, from the last entry in the job's history that is not a
 * release. The default is a crash, because a worker that died may have left no entry. The strings
 * are in job->scratch. */
static step_failure read_interruption(jobq_job *job)
{
    const jobq_slice crashed = jobq__slice_text("crashed");
    step_failure failure = {
        .error = {.class_name = crashed, .message = jobq__slice_text(JOBQ__LOST_TEXT)}};
    const jobq_record *found = jobq__job_find_record(job);
    jobq__history_entry entry;

    if (found && jobq__history_read_last_attempt(found->history, found->history_count,
                                                 &job->scratch.arena, &entry))
        failure.error = (jobq__job_error){
            .class_name = jobq__history_entry_is_crash(&entry) ? crashed : entry.outcome,
            .message = entry.message,
            .trace = entry.trace};
    return failure;
}

/* Counts a try that a crash or timeout cut short in the job's previous run. If no retry is left,
 * the state of begun->record is now FAILED.
 *
 * The job has already waited between the two runs, so no further backoff applies. */
static void count_interruption(jobq_job *job, jobq__begun_step *begun, jobq__policy policy)
{
    const step_failure failure = read_interruption(job);
    jobq__step_record *record = &begun->record;
    bool has_crashed_too_often, is_final;

    if (has_class(&failure, "crashed"))
        record->crashes++;
    record->error_code = (jobq_step_value){0}; /* only an exception has a code */

    /* With unlimited tries (0), max_crashes still ends a step that keeps crashing. */
    has_crashed_too_often =
        policy.tries == 0 && policy.max_crashes > 0 && record->crashes >= policy.max_crashes;
    /* Ask whether an immediate retry is allowed, by using a backoff whose only delay is 0. */
    policy.backoff = (jobq__backoff){.count = 1};
    is_final = get_retry_delay(job, &policy, record->failures + 1) < 0 ||
               forbids_retry(&policy, &failure) || has_crashed_too_often;
    set_failure_fields(job, record, jobq__step_error_copy(job, begun, failure.error), is_final);
    if (is_final)
        record->reason = find_reason(&policy, &failure, record->failures);
}

/* ---- starting a try -------------------------------------------------------------------------- */

/* A try that is interrupted, as by a crash, stores no failure, so the next run has to count it.
 * That run decides by the step's record:
 *
 *     record                                          was the step interrupted?
 *     has a start, but no end                         yes
 *     none, and the step stores every start           no
 *     none, and it does not store its first start     assumed, for the first such step
 *
 * The last row is the usual one, because it lets a successful step cost a single write. */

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
    begun->backoff_ms = get_retry_delay(job, policy, begun->record.failures + 1);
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
        count_interruption(job, begun, *policy);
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

/* ---- storing its outcome --------------------------------------------------------------------- */

/* For a step "import":
 *
 *     run  the function        the binding calls          the stored record
 *     1    reaches row 500     jobq_job_step_checkpoint   RUNNING, cursor 500
 *     1    throws              jobq_job_step_failed       RUNNING, cursor 500, 1 failure
 *     2    resumes, returns 9  jobq_job_step_done         DONE, result 9
 *
 * The same calls serve an undo. Each changes a copy of begun->record, stores the copy, and then
 * updates `step`. */

static bool is_undo(const jobq__begun_step *begun)
{
    return begun->record.kind == JOBQ_STEP_KIND_UNDO;
}

jobq__begun_step *jobq__function_find_running(const jobq_job *job, const jobq_step *step)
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
    begun = jobq__function_find_running(job, step);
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
static int store_failure(jobq_job *job, jobq__begun_step *begun, const step_failure *failure,
                         const jobq__policy *policy, jobq_step *step_out)
{
    const jobq__job_error error = jobq__step_error_copy(job, begun, failure->error);
    jobq__step_record record = begun->record;
    const bool will_retry = count_failure(job, &record, policy, failure, error);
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
    step_failure failure = {.code = code};
    jobq__begun_step *begun;
    jobq__policy policy;
    int64_t delay_ms;
    int rc;

    if (!exception)
        return jobq__error_set(JOBQ_EINVAL, "exception must not be NULL");
    if (report_if_suspended(job, step))
        return 0;
    begun = jobq__function_find_running(job, step);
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
    jobq__begun_step *begun = jobq__function_find_running(job, step);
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
    const jobq__begun_step *begun = jobq__function_find_running(job, step);
    jobq__step_key key;

    if (!begun)
        return JOBQ_EINVAL;
    jobq__step_key_make(&key, JOBQ__KEY_GENERATION, begun->name, begun->occurrence);
    jobq__step_idempotency_key(job->id, job->enqueued_at_ms, begun->name, begun->occurrence,
                               jobq__steps_get(job, jobq__slice(key.bytes, key.n)), key_out);
    return 0;
}
