/* SPDX-License-Identifier: MIT
 *
 * Lets a job wait without occupying a worker. A "suspended" job ends its run and returns to the
 * queue. It names one key of its attachments (key-value pairs that are stored with it), and the
 * store wakes it when that key is written. Often that is the key of a signal, a named value such as
 * "approved" that the application sends to the job.
 */
#include "orchestration/steps/suspend.h"

#include <stdarg.h>
#include <string.h>

#include "util/error.h"
#include "util/str.h"

/* Sets *out to the key of the oldest unconsumed signal of this name, which may not exist yet.
 * The signals of one name are numbered, and used_signals is how many are known to be consumed. */
int jobq__steps_next_signal(jobq_job *job, const char *name, jobq__step_key *out)
{
    jobq__name_counters *counters = jobq__step_cache_counters(&job->steps->cache, name);

    if (!counters)
        return jobq__error_nomem();
    for (;; counters->used_signals++) {
        const jobq_slice key =
            jobq__step_key_make(out, JOBQ__KEY_SIGNAL, name, counters->used_signals);

        if (!jobq__signal_is_used(jobq__steps_get(job, key)))
            return 0;
    }
}

/* Sets *out to a key that the next signal of any name will write. A job can await only one key, so
 * it awaits this "arrival" key to wait for any of several signals. */
void jobq__steps_next_arrival(const jobq_job *job, jobq__step_key *out)
{
    jobq__step_key_make(out, JOBQ__KEY_ARRIVAL, "*", job->steps->signal_count);
}

void jobq__steps_set_event(jobq_job *job, uint8_t event, const char *format, ...)
{
    char text[UINT8_MAX + 1];
    va_list arguments;

    if (job->suspended)
        return;
    va_start(arguments, format);
    jobq__vformat(text, sizeof(text), format, arguments);
    va_end(arguments);
    job->cause.step_event = event;
    job->step_detail = jobq__arena_slice(&job->arena, text, strlen(text));
}

const char *jobq_job_step_detail(const jobq_job *job)
{
    return job ? job->step_detail.p : NULL;
}

/* The job runs again at `due_at_ms` at the latest (0 = no limit). */
void jobq__steps_suspend(jobq_job *job, int64_t due_at_ms, jobq_step *step_out)
{
    step_out->state = JOBQ_STEP_SUSPENDED;
    jobq__job_suspend(job, due_at_ms ? due_at_ms - jobq__steps_now(job) : JOBQ__TEN_YEARS_MS);
}

static bool must_stop(jobq_job *job)
{
    if (job->suspended || jobq_job_is_stopping(job))
        return true;
    /* A job whose lease is lost also counts as cancelled, but it gets an error instead. */
    return jobq_job_is_cancelled(job) && !jobq_job_is_lost(job);
}

bool jobq__steps_suspend_if_stopping(jobq_job *job, jobq_step *step_out)
{
    if (!must_stop(job))
        return false;
    jobq__steps_suspend(job, jobq__steps_now(job), step_out);
    return true;
}
