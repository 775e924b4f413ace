/* SPDX-License-Identifier: MIT
 *
 * Waits for jobs. No other thread or process can push to this store, so only a timer or wake_fd
 * ends a wait.
 */
#include "driver/memory/memory.h"
#include "util/fd.h"

static bool has_ready(const mem_store *store, const jobq_wait *w)
{
    for (const mem_job *job = store->first; job; job = job->next)
        for (size_t i = 0; i < w->queue_count && job->state == JOBQ_READY; i++)
            if (jobq__slice_equal(job->queue, w->queues[i]))
                return true;
    return false;
}

/* Whether one of the queues has a ready job or needs a round of the coordinator. */
static bool has_work(const mem_store *store, const jobq_wait *w)
{
    const int64_t now_ms = jobq__memory_now_ms(store);

    for (size_t i = 0; i < w->queue_count; i++) {
        const jobq_queue_status status =
            jobq__memory_status(jobq__memory_find_queue(store, w->queues[i]), now_ms);
        const bool is_due = status.due_at_ms > 0 && status.due_at_ms <= now_ms;

        if (!status.claimed_until_ms && (is_due || status.flags & JOBQ_QUEUE_HAS_RUNNABLE))
            return true;
    }
    return has_ready(store, w);
}

static bool has_finished(const mem_store *store, jobq_slice id)
{
    const mem_job *job = id.p ? jobq__memory_by_id(store, id) : NULL;

    return id.p && (!job || jobq__memory_has_ended(job));
}

int jobq__memory_wait(void *handle, const jobq_wait *w)
{
    mem_store *store = handle;
    /* A caller that waits for one job ignores other due jobs. */
    int64_t due_ms = w->queue_count || !w->job.p
                         ? jobq__memory_next_due(store, /* with_workers */ false, NULL)
                         : 0;
    int64_t remaining_ms = due_ms - jobq__memory_now_ms(store);
    bool due_first = due_ms > 0 && (w->timeout_ms < 0 || remaining_ms <= w->timeout_ms);
    int rc;

    if (has_work(store, w) || has_finished(store, w->job) || (due_ms > 0 && remaining_ms <= 0))
        return JOBQ_WAIT_JOBS;
    if (w->control_version && *w->control_version != store->control_version)
        return JOBQ_WAIT_CONTROL;
    rc = jobq__fd_wait(w->wake_fd, due_first ? remaining_ms : w->timeout_ms);
    if (rc < 0)
        return jobq__error_wait_failed("memory");
    if (rc > 0)
        return JOBQ_WAIT_WOKEN;
    return due_first ? JOBQ_WAIT_JOBS : JOBQ_WAIT_TIMEOUT;
}
