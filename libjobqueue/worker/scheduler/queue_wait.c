/* SPDX-License-Identifier: MIT
 *
 * Only the wait for a free worker counts, and not the time for which a concurrency or rate limit
 * holds a job back. A job under such a limit is in the state "blocked" during both waits: it
 * becomes ready only when the limit allows it and a worker asks for jobs.
 */
#include "worker/scheduler/queue_wait.h"

#include "worker/scheduler/coordination.h"
#include "worker/scheduler/job_table.h"

static int64_t age_of(const jobq__scheduler *scheduler, const jobq_record *record)
{
    const int64_t age_ms = jobq__scheduler_store_now(scheduler) - record->available_at_ms;

    return age_ms > 0 ? age_ms : 0;
}

/* Sets *job_out to the queue's first job in `state`, or to NULL. Returns 0 or an error code. The
 * queue's statistics are not used, because they take longer the more jobs there are. */
static int read_first_job(jobq__scheduler *scheduler, jobq_slice queue, uint8_t state,
                          const jobq_record **job_out)
{
    jobq_list_params list = {
        .queue = queue, .state = state, .limit = 1, .keys_only = true, .out = &scheduler->scratch};
    int rc;

    jobq__batch_reset(list.out);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__store_list(scheduler->store, &list);
    *job_out = list.out->first;
    return rc;
}

static bool has_idle_child(const jobq__scheduler *scheduler)
{
    return scheduler->input.fetch.children_with_room > 0;
}

/* Returns the wait of the queue's first ready job, 0 if there is none, or an error code. */
static int64_t ready_wait_ms(jobq__scheduler *scheduler, jobq_slice queue)
{
    const bool found_queues_empty = scheduler->input.limits.empty_since_ms > 0;
    const jobq_record *job;
    int rc;

    /* An idle worker need not look for a ready job, because the store would have woken it. */
    if (found_queues_empty && has_idle_child(scheduler))
        return 0;
    rc = read_first_job(scheduler, queue, JOBQ_READY, &job);
    if (rc < 0 || !job)
        return rc;

    /* A job that is pushed to a queue with a limit can be ready until a worker applies the limit.
     * Ask for that now, so that blocked_wait_ms measures the job next time. */
    if (jobq__coordination_must_block(scheduler, job)) {
        jobq__coordination_request_blocking(scheduler, queue);
        return 0;
    }
    return age_of(scheduler, job);
}

/* Returns how long the queue's first blocked job has waited for a worker, or an error code. If a
 * rate limit held the job back for an hour, and has had room for the last 10 s while all child
 * processes were busy, the result is 10 s. *runnable_since_ms remembers between calls when those
 * 10 s began. */
static int64_t blocked_wait_ms(jobq__scheduler *scheduler, jobq_slice queue,
                               int64_t *runnable_since_ms)
{
    const jobq_record *job;
    int rc;

    if (has_idle_child(scheduler) || !jobq__coordination_has_runnable(scheduler, queue)) {
        *runnable_since_ms = 0;
        return 0;
    }

    if (*runnable_since_ms == 0)
        *runnable_since_ms = scheduler->now_ms;
    rc = read_first_job(scheduler, queue, JOBQ_BLOCKED, &job);
    if (rc < 0 || !job)
        return rc;
    return jobq__min(age_of(scheduler, job), scheduler->now_ms - *runnable_since_ms);
}

static int64_t longest_prefetched_wait_ms(const jobq__scheduler *scheduler, jobq_slice queue)
{
    int64_t wait_ms = 0;

    for (const jobq__inflight *job = scheduler->jobs->prefetched.first; job; job = job->next)
        if (job->record && jobq__slice_equal(job->record->queue, queue))
            wait_ms = jobq__max(wait_ms, age_of(scheduler, job->record));
    return wait_ms;
}

int64_t jobq__queue_wait_measure_ms(jobq__scheduler *scheduler, jobq_slice queue,
                                    int64_t *runnable_since_ms)
{
    const int64_t ready_ms = ready_wait_ms(scheduler, queue);
    int64_t blocked_ms;

    if (ready_ms < 0)
        return ready_ms;
    blocked_ms = blocked_wait_ms(scheduler, queue, runnable_since_ms);
    if (blocked_ms < 0)
        return blocked_ms;
    return jobq__max(jobq__max(ready_ms, blocked_ms), longest_prefetched_wait_ms(scheduler, queue));
}
