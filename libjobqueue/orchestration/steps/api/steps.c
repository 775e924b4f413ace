/* SPDX-License-Identifier: MIT
 *
 * The steps that a handler can take without child jobs: functions, sleeps and waits for a signal.
 */
#include <jobqueue/steps.h>
#include <string.h>

#include "orchestration/steps/store.h"
#include "util/error.h"

/* ---- functions ------------------------------------------------------------------------------- */

int jobq_job_step_begin(jobq_job *job, const char *name, jobq_step *step_out)
{
    jobq__begun_step *begun;

    return jobq__steps_begin(job, name, JOBQ_STEP_KIND_FUNCTION, &begun, step_out);
}

/* Returns NULL with the error set to JOBQ_EINVAL if the step is not running. */
static jobq__begun_step *find_running(const jobq_job *job, const jobq_step *step)
{
    jobq__begun_step *begun = step ? jobq__steps_find(job, step->handle) : NULL;

    jobq__error_clear();
    if (begun && begun->record.kind == JOBQ_STEP_KIND_FUNCTION &&
        begun->record.state == JOBQ_STEP_RUNNING)
        return begun;
    jobq__error_invalid("step", "the step is not running: it has ended, or never began");
    return NULL;
}

static void show_record(const jobq__begun_step *begun, jobq_step *step_out)
{
    *step_out = jobq__step_of_record(&begun->record);
    step_out->handle = begun->handle;
}

static int store_value(jobq_job *job, jobq__begun_step *begun, jobq_step_state state,
                       jobq_step_value value)
{
    jobq__step_record record = begun->record;
    jobq__step_write write = {.record = &record};
    const int rc = jobq__step_check_value("step", begun->name, value, jobq__job_max_result(job));

    record.state = state;
    record.value = value;
    record.ended_at_ms = state == JOBQ_STEP_DONE ? jobq__steps_now(job) : 0;
    return rc < 0 ? rc : jobq__steps_write(job, begun, &write);
}

int jobq_job_step_checkpoint(jobq_job *job, jobq_step *step, jobq_step_value cursor)
{
    jobq__begun_step *begun = find_running(job, step);
    const int rc = begun ? store_value(job, begun, JOBQ_STEP_RUNNING, cursor) : JOBQ_EINVAL;

    if (rc == 0 && jobq__steps_suspend_if_stopping(job, step))
        /* The function may catch the suspension, and must not store a partial result then. */
        begun->record.state = JOBQ_STEP_SUSPENDED;
    return rc;
}

int jobq_job_step_done(jobq_job *job, jobq_step *step, jobq_step_value result)
{
    jobq__begun_step *begun = step ? jobq__steps_find(job, step->handle) : NULL;
    int rc;

    if (begun && begun->record.state == JOBQ_STEP_SUSPENDED) {
        jobq__error_clear();
        step->state = JOBQ_STEP_SUSPENDED;
        return 0;
    }
    if (!(begun = find_running(job, step)))
        return JOBQ_EINVAL;
    if ((rc = store_value(job, begun, JOBQ_STEP_DONE, result)) == 0)
        show_record(begun, step);
    return rc;
}

int jobq_job_step_failed(jobq_job *job, jobq_step *step, const char *error_class,
                         const char *error_message, jobq_step_value properties)
{
    jobq__begun_step *begun;
    int rc;

    jobq__error_clear();
    if (jobq_job_is_suspended(job)) /* no further step can begin, so there is nothing to store */
        return 0;
    if (!(begun = find_running(job, step)))
        return JOBQ_EINVAL;
    if ((rc = jobq__step_check_value("step", begun->name, properties, JOBQ__STEPS_MAX_BYTES)) < 0)
        return rc;
    if (properties.body) { /* the failure is written later, when another step begins */
        void *copy = jobq__arena_alloc(&job->arena, properties.n);

        if (!copy)
            return jobq__error_nomem();
        properties.body = memcpy(copy, properties.body, properties.n);
    }
    begun->record.value = properties;
    if ((rc = jobq__steps_fail(job, begun, error_class, error_message)) == 0)
        show_record(begun, step);
    return rc;
}

/* ---- sleeps and waits ------------------------------------------------------------------------ */

static int check_duration(const char *what, int64_t ms, int64_t min_ms)
{
    if (ms >= min_ms && ms <= JOBQ__TEN_YEARS_MS)
        return 0;
    return jobq__error_invalid(what, "%s must be 0 to 315619200 seconds, got %lld ms", what,
                               (long long)ms);
}

/* Awaits `key`. The first run also stores the due time, so that later runs do not start again. */
static int await_key(jobq_job *job, jobq__begun_step *begun, jobq_slice key, int64_t duration_ms)
{
    jobq__step_record record = begun->record;
    jobq__step_write write = {.record = begun->is_stored ? NULL : &record, .awaited = key};

    record.state = JOBQ_STEP_SUSPENDED;
    /* The wait must not end early, so it counts from the latest time that it can be now. */
    if (duration_ms > 0)
        record.started_at_ms += jobq__steps_clock_lag(job);
    record.due_at_ms = duration_ms < 0 ? 0 : record.started_at_ms + duration_ms;
    return jobq__steps_write(job, begun, &write);
}

static bool is_due(const jobq_job *job, const jobq__begun_step *begun)
{
    return begun->record.due_at_ms > 0 && jobq__steps_now(job) >= begun->record.due_at_ms;
}

/* The end of a sleep is not stored, because it follows from the due time. */
int jobq_job_sleep(jobq_job *job, const char *name, int64_t duration_ms, jobq_step *step_out)
{
    static const char never_written[] = "-";
    jobq__begun_step *begun;
    int rc;

    if ((rc = check_duration("duration", duration_ms, 0)) < 0 ||
        (rc = jobq__steps_begin(job, name, JOBQ_STEP_KIND_SLEEP, &begun, step_out)) < 0 || !begun)
        return rc;
    if (!is_due(job, begun) &&
        (rc = await_key(job, begun, jobq__slice_text(never_written), duration_ms)) < 0)
        return rc;
    if (is_due(job, begun))
        step_out->state = JOBQ_STEP_DONE;
    else
        jobq__steps_suspend(job, begun->record.due_at_ms, step_out);
    return 0;
}

/* Stores the outcome of a wait: the signal under `key`, or a timeout if there is none. The same
 * write marks the signal as used. */
static int end_wait(jobq_job *job, jobq__begun_step *begun, jobq_slice key)
{
    const jobq_slice stored = jobq__steps_get(job, key);
    jobq__step_record record = begun->record, signal_record;
    jobq__step_write write = {.record = &record};

    record.state = stored.p ? JOBQ_STEP_DONE : JOBQ_STEP_TIMED_OUT;
    record.ended_at_ms = jobq__steps_now(job);
    if (record.ended_at_ms < record.started_at_ms) /* see await_key */
        record.ended_at_ms = record.started_at_ms;
    if (stored.p) {
        if (!jobq__step_record_decode(stored, &signal_record))
            return jobq__steps_unreadable(job, "signal", begun->name);
        record.value = signal_record.value;
        write.other = (jobq_kv){key, jobq__slice_text(JOBQ__SIGNAL_USED)};
    }
    return jobq__steps_write(job, begun, &write);
}

int jobq_job_wait_for(jobq_job *job, const char *name, int64_t timeout_ms, jobq_step *step_out)
{
    jobq__begun_step *begun;
    jobq__step_key buffer;
    jobq_slice key;
    int rc;

    if ((rc = check_duration("timeout", timeout_ms, -1)) < 0 ||
        (rc = jobq__steps_begin(job, name, JOBQ_STEP_KIND_WAIT, &begun, step_out)) < 0 || !begun)
        return rc;
    if (begun->is_stored && begun->record.state != JOBQ_STEP_SUSPENDED)
        return 0;
    key = jobq__steps_next_signal(job, name, &buffer);
    if (!jobq__steps_get(job, key).p && (rc = await_key(job, begun, key, timeout_ms)) < 0)
        return rc;
    if (!jobq__steps_get(job, key).p && !is_due(job, begun))
        jobq__steps_suspend(job, begun->record.due_at_ms, step_out);
    else if ((rc = end_wait(job, begun, key)) == 0)
        show_record(begun, step_out);
    return rc;
}
