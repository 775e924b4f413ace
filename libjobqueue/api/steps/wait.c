/* SPDX-License-Identifier: MIT
 *
 * The steps that sleep or wait for a signal. Take a wait for the signal "approved":
 *
 * 1. The first run finds no such signal. It stores the step's due time, and the key that the signal
 *    will have. The job now awaits that key, and is suspended.
 * 2. When the key is written or the due time comes, the handler runs again from the top.
 * 3. That run stores the signal's value, or else a timeout, as the step's outcome.
 */
#include <jobqueue/steps.h>
#include <string.h>

#include "api/steps/begin.h"
#include "api/steps/function.h"
#include "util/error.h"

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
    jobq__step_write write = {.awaited = key};

    if (begun->is_stored)
        return jobq__steps_write(job, begun, &write);

    record.state = JOBQ_STEP_SUSPENDED;
    /* Our estimate of the store's clock may be behind. Adding the largest possible lag ensures that
     * the wait does not end early. */
    if (duration_ms > 0)
        record.started_at_ms = jobq__steps_now(job) + jobq__steps_clock_lag(job);
    record.due_at_ms = duration_ms < 0 ? 0 : record.started_at_ms + duration_ms;
    write.record = &record;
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
    if (is_due(job, begun)) { /* a very short sleep may have ended during await_key */
        step_out->state = JOBQ_STEP_DONE;
    } else {
        jobq__steps_set_event(job, JOBQ__STEP_EVENT_SLEEP, "sleeping in step \"%s\"", name);
        jobq__steps_suspend(job, begun->record.due_at_ms, step_out);
    }
    return 0;
}

static void suspend_for_signal(jobq_job *job, const jobq__begun_step *begun, size_t name_count,
                               jobq_step *step_out)
{
    jobq__steps_set_event(job, JOBQ__STEP_EVENT_WAIT, "waiting for %s \"%s\"",
                          name_count > 1 ? "one of the signals" : "signal",
                          begun->record.signals ? begun->record.signals : begun->name);
    jobq__steps_suspend(job, begun->record.due_at_ms, step_out);
}

/* The names of which any one ends a wait. */
typedef struct {
    const char *const *names;
    size_t count;
} signal_wait;

typedef struct {
    const char *name; /* NULL if no signal was found */
    jobq__step_record record;
    jobq__step_key key;
} found_signal;

/* Searches the cache for the oldest unused signal with one of the names. If there is none, the job
 * must await *key_to_await.
 *
 * A job can await only one key. With one name, that is the key of the next signal of that name.
 * With several, it is the next "arrival" key, which a signal of any name also writes. */
static int find_signal(jobq_job *job, const signal_wait *wait, found_signal *found,
                       jobq__step_key *key_to_await)
{
    jobq__steps_next_arrival(job, key_to_await);
    for (size_t i = 0; i < wait->count; i++) {
        jobq__step_key key;
        jobq__step_record record;
        jobq_slice stored;
        const int rc = jobq__steps_next_signal(job, wait->names[i], &key);

        if (rc < 0)
            return rc;
        if (wait->count == 1)
            *key_to_await = key;
        stored = jobq__steps_get(job, jobq__slice(key.bytes, key.n));
        if (!stored.p)
            continue;
        if (!jobq__step_record_decode(stored, &record))
            return jobq__steps_unreadable(job, "signal", wait->names[i]);
        if (!found->name || record.position < found->record.position) {
            found->name = wait->names[i];
            found->record = record;
            found->key = key;
        }
    }
    return 0;
}

/* Stores the signal that was found and marks it as used, or else stores a timeout. */
static int end_wait(jobq_job *job, jobq__begun_step *begun, const signal_wait *wait,
                    const found_signal *found)
{
    jobq__step_record record = begun->record;
    jobq__step_write write = {.record = &record};

    record.state = found->name ? JOBQ_STEP_DONE : JOBQ_STEP_TIMED_OUT;
    record.ended_at_ms = jobq__steps_now(job);
    if (record.ended_at_ms < record.started_at_ms) /* await_key may have set a future start */
        record.ended_at_ms = record.started_at_ms;
    if (found->name) {
        record.value = found->record.value;
        /* A wait for one signal is named after it, and so need not store which one it took. */
        record.signals = wait->count > 1 ? found->name : NULL;
        write.other = (jobq_kv){jobq__slice(found->key.bytes, found->key.n),
                                jobq__slice_text(JOBQ__SIGNAL_USED)};
    }
    return jobq__steps_write(job, begun, &write);
}

/* Returns the names separated by ", ", or NULL if out of memory. */
static const char *join_names(jobq_job *job, const signal_wait *wait)
{
    char *text = jobq__arena_alloc(&job->arena, wait->count * (JOBQ__STEP_NAME_MAX + 2));
    char *end = text;

    if (!text)
        return NULL;
    for (size_t i = 0; i < wait->count; i++) {
        if (i > 0)
            end = stpcpy(end, ", ");
        end = stpcpy(end, wait->names[i]);
    }
    return text;
}

/* Ends the wait if a signal has arrived or the timeout has passed. Otherwise the step is left
 * stored as SUSPENDED. */
static int continue_wait(jobq_job *job, jobq__begun_step *begun, const signal_wait *wait,
                         int64_t timeout_ms)
{
    int rc;

    if (wait->count > 1) { /* lets operators see what the job is waiting for */
        begun->record.signals = join_names(job, wait);
        if (!begun->record.signals)
            return jobq__error_nomem();
    }
    for (;;) {
        found_signal found = {0};
        jobq__step_key key_to_await;
        jobq_slice key;

        rc = find_signal(job, wait, &found, &key_to_await);
        if (rc < 0)
            return rc;
        if (found.name)
            return end_wait(job, begun, wait, &found);

        key = jobq__slice(key_to_await.bytes, key_to_await.n);
        rc = await_key(job, begun, key, timeout_ms);
        if (rc < 0)
            return rc;
        if (!jobq__steps_get(job, key).p) /* still no signal: time out, or go on waiting */
            return is_due(job, begun) ? end_wait(job, begun, wait, &found) : 0;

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
    const signal_wait wait = {.names = names, .count = count};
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

    jobq__step_to_public(begun, step_out);
    if (step_out->state == JOBQ_STEP_DONE)
        return find_taken_name(begun, &wait, index_out ? index_out : &unused_index);
    if (step_out->state == JOBQ_STEP_SUSPENDED)
        suspend_for_signal(job, begun, count, step_out);
    return 0;
}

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
            jobq__step_error_copy(
                job, &(jobq__begun_step){.name = name},
                (jobq__job_error){.message = jobq__slice_text(jobq_error_message(&error))}));
    return jobq__error_restore(&error);
}
