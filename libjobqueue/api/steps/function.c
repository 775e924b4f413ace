/* SPDX-License-Identifier: MIT
 *
 * Stores the tries of a step's function or undo: their starts, checkpoints, results and failures.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step when its job gives up, like a
 * compensation in a saga.
 *
 * The binding (the PHP or Python extension) starts a try, and calls the application's function. The
 * sections of this file follow what can happen next:
 *
 * - The function stores a "checkpoint": a cursor, such as a row number, from which a later try
 *   continues.
 * - It returns, and its result is stored.
 * - It throws. The job is then "suspended" for the step's backoff: its run ends, and it goes back
 *   to the queue without using one of its own tries.
 * - A crash or timeout cuts it short. The next run counts this "interruption" as a failure when it
 *   starts the next try.
 *
 * Three types describe a step:
 *
 * - jobq__step_record is what the store keeps. jobq__steps_write stores it. That counts as progress
 *   and resets the job's own tries and timeout, unless the write is marked `makes_no_progress`.
 * - jobq__begun_step is this run's state of the step, including its current record.
 * - jobq_step is the copy that the binding sees.
 */
#include "api/steps/function.h"

#include <string.h>

#include "api/steps/undo.h"
#include "core/job/backoff.h"
#include "util/error.h"
#include "util/rng.h"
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

/* Updates the binding's copy of the step. */
void jobq__step_to_public(const jobq__begun_step *begun, jobq_step *step_out)
{
    *step_out = jobq__step_of_record(&begun->record);
    step_out->handle = begun->handle;
}

/* ---- checkpoints ----------------------------------------------------------------------------- */

/* Makes `record` the step's record in memory, with its own copy of the caller's cursor. The copy is
 * needed because a later failure is stored together with the last checkpoint. */
static int keep_checkpoint(jobq_job *job, jobq__begun_step *begun, jobq__step_record *record)
{
    if (record->value.body) {
        if (record->value.n > begun->cursor_capacity) {
            char *cursor = jobq__arena_alloc(&job->arena, record->value.n * 2);

            if (!cursor)
                return jobq__error_nomem();
            begun->cursor = cursor;
            begun->cursor_capacity = record->value.n * 2;
        }
        record->value.body = memcpy(begun->cursor, record->value.body, record->value.n);
    }
    begun->record = *record;
    return 0;
}

static void forget_failures(jobq__step_record *record)
{
    record->failures = record->crashes = record->due_at_ms = record->failed_in_fence = 0;
    record->error_class = record->error_message = NULL;
}

int jobq_job_step_checkpoint(jobq_job *job, jobq_step *step, jobq_step_value cursor)
{
    jobq__begun_step *begun = find_running(job, step);
    jobq__step_record record;
    jobq__step_write write = {.record = &record};
    int rc;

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

/* Returns true, and updates *step, if a checkpoint of the step has suspended the job. */
static bool report_if_suspended(const jobq_job *job, jobq_step *step)
{
    const jobq__begun_step *begun = step ? jobq__steps_find(job, step->handle) : NULL;

    if (!begun || begun->record.state != JOBQ_STEP_SUSPENDED)
        return false;
    jobq__error_clear();
    step->state = JOBQ_STEP_SUSPENDED;
    return true;
}

/* ---- results --------------------------------------------------------------------------------- */

/* Stores the step or undo as done. `reason` is NULL, or says why the function's result could not be
 * kept. The result of an undo is ignored. */
static int store_result(jobq_job *job, jobq_step *step, jobq_step_value result, const char *reason)
{
    jobq__begun_step *begun;
    jobq__step_record record;
    int rc;

    if (report_if_suspended(job, step))
        return 0;
    begun = find_running(job, step);
    if (!begun)
        return JOBQ_EINVAL;

    record = begun->record;
    forget_failures(&record);
    record.state = JOBQ_STEP_DONE;
    if (is_undo(begun)) {
        record.value = (jobq_step_value){0};
        record.done_in_fence = job->fence; /* the fence is the number of the current run */
    } else {
        record.value = result;
        record.error_class = reason ? "result_lost" : NULL;
        record.error_message = reason;
    }
    record.ended_at_ms = jobq__steps_now(job);
    rc = jobq__step_check_value("step", begun->name, record.value, jobq__job_max_result(job));
    if (rc >= 0) /* writing the record of an ended step also copies it to begun->record */
        rc = jobq__steps_write(job, begun, &(jobq__step_write){.record = &record});
    if (rc < 0)
        return rc;

    jobq__steps_set_running(job, begun, /* is_running */ false);
    jobq__step_to_public(begun, step);
    if (is_undo(begun)) /* a run performs only one undo */
        jobq__undo_end_run(job, begun, step);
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

/* ---- failures -------------------------------------------------------------------------------- */

/* Returns the backoff after that many failures, or -1 if the step is not retried. */
static int64_t retry_delay(const jobq_job *job, const jobq__policy *policy, int64_t failures)
{
    const int64_t delay_ms = jobq__backoff_add_jitter(jobq__backoff_ms(&policy->backoff, failures),
                                                      policy->jitter, jobq__rng_unit());
    const bool is_late =
        policy->retry_until_at_ms && jobq__steps_now(job) + delay_ms >= policy->retry_until_at_ms;

    return is_late || (policy->tries > 0 && failures >= policy->tries) ? -1 : delay_ms;
}

/* Converts a step's failure to an error of the job, with a location such as `step "charge" at
 * Order.php:12`. The job owns the strings. */
jobq__job_error jobq__step_error_copy(jobq_job *job, const jobq__begun_step *begun,
                                      const jobq_step_failure *failure)
{
    const char *location = failure->where ? failure->where : "";
    char where[JOBQ__JOB_ERROR_WHERE_MAX];

    jobq__format(where, sizeof(where), "%sstep \"%s\"%s%s", is_undo(begun) ? "undo of " : "",
                 begun->name, *location ? " at " : "", location);
    return jobq__job_error_copy(
        job, &job->arena,
        (jobq__job_error){jobq__slice_text(failure->error_class ? failure->error_class : ""),
                          jobq__slice_text(failure->message ? failure->message : ""),
                          jobq__slice_text(where),
                          jobq__slice_text(failure->trace ? failure->trace : "")});
}

static bool forbids_retry(const jobq__policy *policy, const jobq_step_failure *failure)
{
    return failure->is_final || (policy->fail_on_timeout && failure->error_class &&
                                 strcmp(failure->error_class, "timed_out") == 0);
}

/* Counts a failed try in `record` and keeps its error. `is_final` means that no retry follows. */
static void set_failure_fields(const jobq_job *job, jobq__step_record *record,
                               jobq__job_error error, bool is_final)
{
    record->error_class = error.class_name.p;
    record->error_message = job->policy.error_class_only ? "" : error.message.p;
    record->error_where = error.where.p;
    record->error_trace = job->policy.error_class_only ? "" : error.trace.p;
    record->failed_in_fence = job->fence; /* the number of the current run */
    record->failures++;
    if (is_final) {
        record->state = JOBQ_STEP_FAILED;
        record->ended_at_ms = jobq__steps_now(job);
    }
}

/* Stores a failed try and suspends the job until the retry. After a final failure, the job runs
 * again at once, and the step throws its stored error in that new run. The handler's catch block
 * thus never sees variables that the failed function had half changed. */
static int store_failure(jobq_job *job, jobq__begun_step *begun, const jobq_step_failure *failure,
                         jobq_step *step_out)
{
    const jobq__job_error error = jobq__step_error_copy(job, begun, failure);
    const jobq__policy policy = jobq__steps_policy(job, failure->options, is_undo(begun));
    jobq__step_record record = begun->record;
    const int64_t delay_ms =
        forbids_retry(&policy, failure) ? -1 : retry_delay(job, &policy, record.failures + 1);
    const bool will_retry = delay_ms >= 0;
    jobq__step_write write = {.record = &record, .makes_no_progress = will_retry};
    int rc;

    set_failure_fields(job, &record, error, /* is_final */ !will_retry);
    record.is_started = false; /* or the next run could count this try again, as interrupted */
    record.error_code = failure->code;
    if (will_retry) {
        record.due_at_ms = jobq__steps_now(job) + delay_ms;
        /* A suspended job wakes early when the key that it awaits is written, as by a signal.
         * Nothing should cut a backoff short, so the job awaits a key that nobody writes. */
        write.awaited = jobq__slice_text(JOBQ__NEVER_WRITTEN_KEY);
    }
    rc = jobq__steps_write(job, begun, &write);
    if (rc < 0)
        return rc;

    if (!job->suspended) /* if several steps fail in one run, the first error is reported */
        job->suspension_error = error;
    if (will_retry)
        begun->record.state = JOBQ_STEP_SUSPENDED;
    jobq__steps_suspend(job, will_retry ? record.due_at_ms : record.ended_at_ms, step_out);
    jobq__steps_set_running(job, begun, /* is_running */ false);
    jobq__step_to_public(begun, step_out);
    if (is_undo(begun) && !will_retry)
        jobq__undo_end_run(job, begun, step_out);
    return 0;
}

int jobq_job_step_failed(jobq_job *job, jobq_step *step, const jobq_step_failure *failure)
{
    jobq__begun_step *begun;
    int rc;

    if (!failure)
        return jobq__error_set(JOBQ_EINVAL, "failure must not be NULL");
    if (report_if_suspended(job, step))
        return 0;
    begun = find_running(job, step);
    if (!begun)
        return JOBQ_EINVAL;
    rc = jobq__step_check_value("step", begun->name, failure->code, JOBQ__STEPS_MAX_BYTES);
    return rc < 0 ? rc : store_failure(job, begun, failure, step);
}

/* ---- interruptions --------------------------------------------------------------------------- */

/* Returns why the previous run ended, from the last entry in the job's history that is not a
 * release. The default is a crash, because a worker that died may have left no entry. The strings
 * are in job->scratch. */
static jobq_step_failure read_interruption(jobq_job *job)
{
    jobq_step_failure failure = {.error_class = "crashed", .message = JOBQ__LOST_TEXT};
    const jobq_record *found = jobq__job_find_record(job);
    jobq__history_entry entry;

    for (size_t i = 0; found && i < found->history_count; i++)
        if (jobq__history_entry_read(found->history[i], &job->scratch.arena, &entry) &&
            entry.outcome.p && strcmp(entry.outcome.p, "released") != 0)
            failure = (jobq_step_failure){
                .error_class = entry.outcome.p, .message = entry.message.p, .trace = entry.trace.p};
    if (strcmp(failure.error_class, "lease_lost") == 0) /* the whole worker died */
        failure.error_class = "crashed";
    return failure;
}

/* Counts the try that an earlier run could not finish as a failure. The job has already waited
 * between the two runs, so no further backoff applies. */
static void add_interruption(jobq_job *job, jobq__begun_step *begun, jobq__policy policy)
{
    const jobq_step_failure failure = read_interruption(job);
    jobq__step_record *record = &begun->record;
    bool has_crashed_too_often, is_final;

    if (strcmp(failure.error_class, "crashed") == 0)
        record->crashes++;
    record->error_code = failure.code;

    policy.backoff = (jobq__backoff){.count = 1}; /* a single delay of 0 */
    /* With unlimited tries (0), max_crashes still ends a step that keeps crashing. */
    has_crashed_too_often =
        policy.tries == 0 && policy.max_crashes > 0 && record->crashes >= policy.max_crashes;
    is_final = retry_delay(job, &policy, record->failures + 1) < 0 ||
               forbids_retry(&policy, &failure) || has_crashed_too_often;
    set_failure_fields(job, record, jobq__step_error_copy(job, begun, &failure), is_final);
}

/* ---- starting a try -------------------------------------------------------------------------- */

/* Records what the worker needs in order to report a crash or timeout of this try, and starts the
 * step's timeout. */
static void mark_running(jobq_job *job, jobq__begun_step *begun, const jobq__policy *policy)
{
    /* An empty failure yields just the location, such as `step "charge"`. */
    begun->where = jobq__step_error_copy(job, begun, &(jobq_step_failure){0}).where.p;
    begun->timeout_ms = policy->timeout_ms;
    begun->backoff_ms = retry_delay(job, policy, begun->record.failures + 1);
    jobq__steps_set_running(job, begun, /* is_running */ true);
}

/* Starts a try, after counting the previous one if it was interrupted. If that was the last allowed
 * try, begun->record becomes FAILED and nothing starts. Returns 0 or an error code.
 *
 * The start of a first try is normally not stored, so that a successful step costs a single write.
 * After a crash, the next run assumes that the first step without a record was interrupted. A wrong
 * guess would do harm in these cases, so the start is stored:
 *
 * - The step has an undo, which must run only if the step has really started.
 * - The step has a single try, and would fail without having run.
 * - The job's own start must be stored, for example because this is its last attempt. */
static int start_try(jobq_job *job, jobq__begun_step *begun, const jobq__policy *policy,
                     bool has_undo)
{
    const bool stores_every_start = has_undo || policy->tries == 1;
    /* Such a step cannot have been interrupted unless it has a record in the store. */
    const bool has_never_started = stores_every_start && !begun->is_stored;
    const bool was_interrupted = !has_never_started && jobq__steps_was_interrupted(job, begun);
    /* Merely starting a try is no progress. After an interruption, the write does reset the job's
     * own tries, so that one crash does not count against both the step and the job. */
    jobq__step_write write = {.record = &begun->record, .makes_no_progress = !was_interrupted};
    int rc = 0;

    begun->record.is_started = true;
    begun->record.due_at_ms = 0;
    if (was_interrupted)
        add_interruption(job, begun, *policy);
    if (was_interrupted || begun->is_stored || stores_every_start ||
        jobq__retry_must_record_start(&job->policy, &job->counters))
        rc = jobq__steps_write(job, begun, &write);
    if (rc < 0 || begun->record.state != JOBQ_STEP_RUNNING)
        return rc;
    mark_running(job, begun, policy);
    return 0;
}

/* Starts a try of the step's function. The binding calls the function if step_out->state is
 * RUNNING. */
int jobq__function_start(jobq_job *job, jobq__begun_step *begun, const jobq_conf *options,
                         bool has_undo, jobq_step *step_out)
{
    const jobq__policy policy = jobq__steps_policy(job, options, /* is_undo */ false);
    const int rc = start_try(job, begun, &policy, has_undo);

    if (rc == 0)
        jobq__step_to_public(begun, step_out);
    return rc;
}

/* Starts a try of the step's undo. The binding calls the undo if step_out->state is UNDO. */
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
    if (rc == 0 && begun->record.state == JOBQ_STEP_RUNNING)
        rc = start_try(job, begun, &policy, /* has_undo */ false);
    if (rc < 0)
        return rc;

    jobq__step_to_public(begun, step_out);
    /* Tell the binding to call the undo, and give it the result of the step that it reverses. */
    step_out->state = JOBQ_STEP_UNDO;
    if (step.kind == JOBQ_STEP_KIND_FUNCTION && step.state == JOBQ_STEP_DONE)
        step_out->result = step.value;
    if (begun->record.state != JOBQ_STEP_RUNNING) /* for example, crashes have used up its tries */
        jobq__undo_end_run(job, begun, step_out);
    return 0;
}

/* Derives the idempotency key that the function can pass to external services. It includes a stored
 * "generation", so that a step which was undone gets a new key when it runs again. */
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
