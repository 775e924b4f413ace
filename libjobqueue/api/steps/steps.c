/* SPDX-License-Identifier: MIT
 *
 * The public functions for a handler's steps. A step is a named part of a handler whose outcome is
 * stored, so that a later run of the job does not repeat it. The kinds are:
 *
 * - a function (function.c), which may have an "undo" that compensates it if the job gives up;
 * - a commit, after which the earlier steps are no longer undone;
 * - a call, which pushes child jobs and waits for them (call.c);
 * - a sleep;
 * - a wait for a signal, a named value that is sent to the job.
 *
 * A job's steps and signals are stored as key-value pairs, which each run reads into a cache. A
 * step that must wait names one key that it "awaits", and suspends the job, which frees the
 * process. When that key is written or the due time comes, the handler runs again from the top.
 *
 * Each step starts with jobq__step_begin, which has two outputs:
 *
 * - *step_out is the answer for the handler: the stored state, RUNNING if the step has yet to be
 *   carried out, or UNDO if its undo must run instead.
 * - `begun` is the library's own state of the step. It is NULL if the step must not proceed, for
 *   example because an earlier step has suspended the job.
 */
#include <jobqueue/steps.h>
#include <string.h>

#include "api/steps/begin.h"
#include "api/steps/call.h"
#include "api/steps/function.h"
#include "api/steps/undo.h"
#include "orchestration/flows/parent.h"
#include "util/error.h"

/* ---- functions and commits ------------------------------------------------------------------- */

static int begin_function(jobq_job *job, const char *name, const jobq_conf *options, bool has_undo,
                          jobq_step *step_out)
{
    jobq__begun_step *begun;
    int rc = jobq__step_begin(job, name, JOBQ_STEP_KIND_FUNCTION, has_undo, &begun, step_out);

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
    /* Suppose that an earlier run completed the step "charge", and this run took a branch without
     * it. Committing would silently drop the undo of "charge", so the job fails instead (rc is 1).
     * The state SUSPENDED makes the handler return. */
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

/* ---- calls ----------------------------------------------------------------------------------- */

static int check_call(const jobq_call *call, const jobq_step *children_out)
{
    if (call->timeout_ms < -1 || call->timeout_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("within", "within must be 0 to 315619200 seconds, got %lld ms",
                                   (long long)call->timeout_ms);
    if (call->count > JOBQ__CALL_MAX_CHILDREN)
        return jobq__error_set(JOBQ_ELIMIT,
                               "a call can have at most %d child jobs, got %zu; make several calls",
                               JOBQ__CALL_MAX_CHILDREN, call->count);
    for (size_t i = 0; i < call->count; i++)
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

/* ---- sleeps and waits ------------------------------------------------------------------------ */

/* Fails the job because two concurrent branches of its handler wait at once, although a job can
 * await only one key. Returns JOBQ_EINVAL. */
int jobq_job_reject_concurrent_wait(jobq_job *job, const char *name)
{
    struct jobq_error error;

    if (!jobq_job_is_suspended(job) || !name)
        return jobq__error_set(JOBQ_EINVAL, "the job must be suspended, and name must not be NULL");
    jobq__error_invalid(name,
                        "step \"%s\" cannot wait while another step of job %s waits; wait for "
                        "one after the other, or for several signals or child jobs in one step",
                        name, job->id);
    jobq__error_save(&error);
    /* A job that is being undone was suspended by an undo, not by a wait, and must not fail. */
    if (!job->undo_run)
        jobq__job_force_failure(
            job, JOBQ_OUTCOME_NOT_RETRYABLE, JOBQ__REASON_NONE,
            jobq__step_error_copy(job, &(jobq__begun_step){.name = name},
                                  &(jobq_step_failure){.message = jobq_error_message(&error)}));
    return jobq__error_restore(&error);
}

/* `min_ms` is 0, or -1 where that value is allowed and means "no timeout". */
static int check_duration(const char *what, int64_t ms, int64_t min_ms)
{
    if (ms >= min_ms && ms <= JOBQ__TEN_YEARS_MS)
        return 0;
    return jobq__error_invalid(what, "%s must be 0 to 315619200 seconds, got %lld ms", what,
                               (long long)ms);
}

/* Stores `key` as the one that wakes the job, but does not suspend the job. The same store call
 * reads the current value of `key` into the cache.
 *
 * For a new step, this also stores the due time and sets it in begun->record. Later runs keep that
 * time. A `duration_ms` of -1 means no due time. */
static int await_key(jobq_job *job, jobq__begun_step *begun, jobq_slice key, int64_t duration_ms)
{
    jobq__step_record record = begun->record;
    jobq__step_write write = {.record = begun->is_stored ? NULL : &record, .awaited = key};

    record.state = JOBQ_STEP_SUSPENDED;
    /* Our estimate of the store's clock may be behind. Adding the largest possible lag ensures that
     * the wait does not end early. */
    if (duration_ms > 0)
        record.started_at_ms = jobq__steps_now(job) + jobq__steps_clock_lag(job);
    record.due_at_ms = duration_ms < 0 ? 0 : record.started_at_ms + duration_ms;
    return jobq__steps_write(job, begun, &write);
}

static bool is_due(const jobq_job *job, const jobq__begun_step *begun)
{
    return begun->record.due_at_ms > 0 && jobq__steps_now(job) >= begun->record.due_at_ms;
}

/* A sleep awaits a key that nobody writes, so only the due time wakes the job. The end of the sleep
 * is not stored, because it follows from that time. */
int jobq_job_sleep(jobq_job *job, const char *name, int64_t duration_ms, jobq_step *step_out)
{
    jobq__begun_step *begun;
    int rc;

    rc = check_duration("duration", duration_ms, /* min_ms */ 0);
    if (rc < 0)
        return rc;
    rc = jobq__step_begin(job, name, JOBQ_STEP_KIND_SLEEP, /* has_undo */ false, &begun, step_out);
    if (rc < 0 || !begun)
        return rc;
    if (!is_due(job, begun)) {
        rc = await_key(job, begun, jobq__slice_text(JOBQ__NEVER_WRITTEN_KEY), duration_ms);
        if (rc < 0)
            return rc;
    }
    if (is_due(job, begun)) /* a very short sleep may have ended during await_key */
        step_out->state = JOBQ_STEP_DONE;
    else
        jobq__steps_suspend(job, begun->record.due_at_ms, step_out);
    return 0;
}

/* A wait for a signal that has any of `names`. find_signal sets the other fields. */
typedef struct {
    const char *const *names;
    size_t count;
    const char *found_name; /* of the oldest unused signal, or NULL if there is no such signal */
    jobq__step_record found_signal;
    jobq__step_key found_key;
    jobq__step_key key_to_await; /* applies if no signal was found */
} signal_wait;

/* Searches the cache for the oldest unused signal with one of the names.
 *
 * A job can await only one key. With one name, that is the key of the next signal of that name.
 * With several, it is the next "arrival" key, which a signal of any name also writes. */
static int find_signal(jobq_job *job, signal_wait *wait)
{
    jobq__steps_next_arrival(job, &wait->key_to_await);
    for (size_t i = 0; i < wait->count; i++) {
        jobq__step_key key;
        jobq__step_record record;
        jobq_slice stored;
        const int rc = jobq__steps_next_signal(job, wait->names[i], &key);

        if (rc < 0)
            return rc;
        if (wait->count == 1)
            wait->key_to_await = key;
        stored = jobq__steps_get(job, jobq__slice(key.bytes, key.n));
        if (!stored.p)
            continue;
        if (!jobq__step_record_decode(stored, &record))
            return jobq__steps_unreadable(job, "signal", wait->names[i]);
        if (!wait->found_name || record.position < wait->found_signal.position) {
            wait->found_name = wait->names[i];
            wait->found_signal = record;
            wait->found_key = key;
        }
    }
    return 0;
}

/* Stores the signal that was found and marks it as used, or else stores a timeout. */
static int end_wait(jobq_job *job, jobq__begun_step *begun, const signal_wait *wait)
{
    jobq__step_record record = begun->record;
    jobq__step_write write = {.record = &record};

    record.state = wait->found_name ? JOBQ_STEP_DONE : JOBQ_STEP_TIMED_OUT;
    record.ended_at_ms = jobq__steps_now(job);
    if (record.ended_at_ms < record.started_at_ms) /* await_key may have set a future start */
        record.ended_at_ms = record.started_at_ms;
    if (wait->found_name) {
        record.value = wait->found_signal.value;
        /* A wait for one signal is named after it, and so need not store which one it took. */
        record.signals = wait->count > 1 ? wait->found_name : NULL;
        write.other = (jobq_kv){jobq__slice(wait->found_key.bytes, wait->found_key.n),
                                jobq__slice_text(JOBQ__SIGNAL_USED)};
    }
    return jobq__steps_write(job, begun, &write);
}

/* Returns the names separated by ", ", or NULL if out of memory. */
static const char *join_names(jobq_job *job, const signal_wait *wait)
{
    char *text = jobq__arena_alloc(&job->arena, wait->count * (JOBQ__STEP_NAME_MAX + 2));
    char *end = text;

    for (size_t i = 0; text && i < wait->count; i++)
        end = stpcpy(stpcpy(end, i ? ", " : ""), wait->names[i]);
    return text;
}

/* Ends the wait if a signal has arrived or the timeout has passed. Otherwise the step is left
 * stored as SUSPENDED. */
static int continue_wait(jobq_job *job, jobq__begun_step *begun, signal_wait *wait,
                         int64_t timeout_ms)
{
    int rc;

    if (wait->count > 1) { /* lets operators see what the job is waiting for */
        begun->record.signals = join_names(job, wait);
        if (!begun->record.signals)
            return jobq__error_nomem();
    }
    for (;;) {
        jobq_slice key;

        rc = find_signal(job, wait);
        if (rc < 0)
            return rc;
        if (wait->found_name)
            return end_wait(job, begun, wait);

        key = jobq__slice(wait->key_to_await.bytes, wait->key_to_await.n);
        rc = await_key(job, begun, key, timeout_ms);
        if (rc < 0)
            return rc;
        if (!jobq__steps_get(job, key).p)
            return is_due(job, begun) ? end_wait(job, begun, wait) : 0;

        /* await_key found the key already written: a signal has arrived during this run, so search
         * again. An arrival key does not contain the signal, which must be read first. */
        if (wait->count > 1) {
            rc = jobq__steps_read_signals(job);
            if (rc < 0)
                return rc;
        }
    }
}

/* Sets *index_out to the index in wait->names of the signal that ended the wait. Fails if the
 * handler has changed and no longer lists that name. */
static int find_taken_name(const jobq__begun_step *begun, const signal_wait *wait,
                           size_t *index_out)
{
    const char *taken = begun->record.signals ? begun->record.signals : begun->name;

    for (*index_out = 0; *index_out < wait->count; ++*index_out)
        if (strcmp(wait->names[*index_out], taken) == 0)
            return 0;
    return jobq__error_invalid(
        begun->name,
        "step \"%s\" took the signal \"%s\" in an earlier run, so it must still wait for that name",
        begun->name, taken);
}

int jobq_job_wait_for_any(jobq_job *job, const char *const *names, size_t count, int64_t timeout_ms,
                          jobq_step *step_out, size_t *index_out)
{
    signal_wait wait = {.names = names, .count = count};
    jobq__begun_step *begun;
    size_t unused_index;
    int rc = check_duration("timeout", timeout_ms, /* min_ms */ -1);

    if (!names || count == 0)
        return jobq__error_invalid("names", "a wait needs at least one signal name");
    /* The first name is also the step's name, which jobq__step_begin validates. */
    for (size_t i = 1; rc == 0 && i < count; i++)
        rc = jobq__step_check_name("signal", names[i]);
    if (rc < 0)
        return rc;

    rc = jobq__step_begin(job, names[0], JOBQ_STEP_KIND_WAIT, /* has_undo */ false, &begun,
                          step_out);
    if (rc < 0 || !begun)
        return rc;
    if (!begun->is_stored || begun->record.state == JOBQ_STEP_SUSPENDED) {
        rc = continue_wait(job, begun, &wait, timeout_ms);
        if (rc < 0)
            return rc;
    }

    jobq__step_to_public(begun, step_out); /* copies the record to *step_out */
    if (step_out->state == JOBQ_STEP_DONE)
        return find_taken_name(begun, &wait, index_out ? index_out : &unused_index);
    if (step_out->state == JOBQ_STEP_SUSPENDED)
        jobq__steps_suspend(job, begun->record.due_at_ms, step_out);
    return 0;
}
