/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/suspend.h"

#include <stdarg.h>
#include <string.h>

#include "util/error.h"
#include "util/str.h"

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
