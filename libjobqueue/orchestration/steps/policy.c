/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/policy.h"

enum { UNDO_FALLBACK_TRIES = 3 };

jobq__policy jobq__steps_policy(const jobq_job *job, const jobq_conf *options, bool is_undo)
{
    jobq__policy policy = job->policy;

    policy.timeout_ms = job->steps->job_timeout_ms;
    jobq__policy_apply_step(&policy, options);
    /* An undo ignores retry_until, since that deadline may be why the job gave up. If the tries are
     * unlimited (0), it needs another limit instead. */
    if (is_undo && policy.retry_until_at_ms) {
        policy.retry_until_at_ms = 0;
        if (policy.tries == 0)
            policy.tries = UNDO_FALLBACK_TRIES;
    }
    return policy;
}

/* Returns the first running step that has no record in the store. The worker reports it in its
 * status, because operators could not see it otherwise. */
static jobq_running_step first_unstored(const jobq__begun_step *running)
{
    for (const jobq__begun_step *step = running; step; step = step->next_running)
        if (!step->is_stored)
            return (jobq_running_step){step->name, step->occurrence, step->record.started_at_ms};
    return (jobq_running_step){0};
}

/* Returns the running step with the shortest timeout (0 is unlimited), or NULL if none runs. */
static const jobq__begun_step *find_shortest_timeout(const jobq__begun_step *running)
{
    const jobq__begun_step *shortest = running;

    for (const jobq__begun_step *step = running; step; step = step->next_running)
        if (!shortest->timeout_ms || (step->timeout_ms && step->timeout_ms < shortest->timeout_ms))
            shortest = step;
    return shortest;
}

/* Gives the job the settings of its running step, or its own timeout if no step runs, and
 * restarts the timeout. Of several concurrent steps, the one with the shortest timeout is used. */
static void apply_running_steps_to_job(jobq_job *job)
{
    const jobq__begun_step *shortest = find_shortest_timeout(job->steps->running);

    job->running_step = shortest ? shortest->where : NULL;
    job->unstored_step = first_unstored(job->steps->running);
    job->step_backoff_ms = shortest ? shortest->backoff_ms : 0;
    job->policy.timeout_ms = shortest ? shortest->timeout_ms : job->steps->job_timeout_ms;
    jobq_job_reset_timeout(job);
}

void jobq__steps_set_running(jobq_job *job, jobq__begun_step *step, bool is_running)
{
    jobq__begun_step **link = &job->steps->running;

    while (*link && *link != step)
        link = &(*link)->next_running;
    if (is_running)
        *link = step;
    else if (*link)
        *link = step->next_running;

    apply_running_steps_to_job(job);
}
