/* SPDX-License-Identifier: MIT
 *
 * These functions change a step's record only in memory. The caller stores it.
 */
#include "api/steps/retry.h"

#include <string.h>

#include "core/job/retry.h"
#include "util/rng.h"
#include "util/str.h"

int64_t jobq__step_retry_delay(const jobq_job *job, const jobq__policy *policy, int64_t failures)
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

static bool has_class(const jobq__step_failure *failure, const char *class_name)
{
    return jobq__slice_equal(failure->error.class_name, jobq__slice_text(class_name));
}

static bool forbids_retry(const jobq__policy *policy, const jobq__step_failure *failure)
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
static uint8_t find_reason(const jobq__policy *policy, const jobq__step_failure *failure,
                           int64_t failures)
{
    if (failure->is_final)
        return JOBQ__REASON_NOT_RETRYABLE;
    return jobq__policy_reached(policy->tries, failures) ? JOBQ__REASON_ATTEMPTS_EXHAUSTED
                                                         : JOBQ__REASON_DEADLINE_PASSED;
}

bool jobq__step_count_failure(const jobq_job *job, jobq__step_record *record,
                              const jobq__policy *policy, const jobq__step_failure *failure,
                              jobq__job_error error)
{
    const int64_t delay_ms = forbids_retry(policy, failure)
                                 ? -1
                                 : jobq__step_retry_delay(job, policy, record->failures + 1);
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
static jobq__step_failure read_interruption(jobq_job *job)
{
    const jobq_slice crashed = jobq__slice_text("crashed");
    jobq__step_failure failure = {
        .error = {.class_name = crashed, .message = jobq__slice_text(JOBQ__LOST_TEXT)}};
    const jobq_record *found = jobq__job_find_record(job);
    jobq__history_entry entry;

    for (size_t i = 0; found && i < found->history_count; i++)
        if (jobq__history_entry_read(found->history[i], &job->scratch.arena, &entry) &&
            entry.outcome.p && strcmp(entry.outcome.p, "released") != 0)
            failure.error = (jobq__job_error){
                .class_name = entry.outcome, .message = entry.message, .trace = entry.trace};
    if (has_class(&failure, "lease_lost")) /* the whole worker died */
        failure.error.class_name = crashed;
    return failure;
}

/* The job has already waited between the two runs, so no further backoff applies. */
void jobq__step_count_interruption(jobq_job *job, jobq__begun_step *begun, jobq__policy policy)
{
    const jobq__step_failure failure = read_interruption(job);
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
    is_final = jobq__step_retry_delay(job, &policy, record->failures + 1) < 0 ||
               forbids_retry(&policy, &failure) || has_crashed_too_often;
    set_failure_fields(job, record, jobq__step_error_copy(job, begun, failure.error), is_final);
    if (is_final)
        record->reason = find_reason(&policy, &failure, record->failures);
}
