/* SPDX-License-Identifier: MIT
 *
 * Waits for work in an inline worker.
 */
#include "worker/common/signals.h"
#include "worker/inline/inline.h"
#include "worker/scheduler/control.h"

/* The binding's callbacks let other threads use the queue handle meanwhile. */
static void wait_without_handle(const jobq__scheduler *scheduler, int64_t wait_ms)
{
    const jobq_worker_hooks *callbacks = &scheduler->worker->callbacks;

    if (callbacks->idle_enter)
        callbacks->idle_enter(callbacks->user_data);
    jobq__fd_wait(jobq__signals_fd(), wait_ms);
    if (callbacks->idle_leave)
        callbacks->idle_leave(callbacks->user_data);
}

/* Waits for a job on an in-process store (`memory:`). Only another thread can push the job, and it
 * needs this worker's queue handle to do so. The worker therefore must not block inside the store.
 * It polls, sleeps without the handle until the pushing thread wakes it, and polls again. */
static void wait_on_memory_store(jobq__scheduler *scheduler, int64_t wait_ms)
{
    jobq__scheduler_wait_store(scheduler, /* timeout_ms */ 0, /* wake_fd */ -1);
    if (scheduler->input.fetch.may_have_jobs || scheduler->control->change_reported)
        return;
    wait_without_handle(scheduler, wait_ms);
    jobq__scheduler_wait_store(scheduler, /* timeout_ms */ 0, /* wake_fd */ -1);
}

void jobq__inline_wait(jobq__scheduler *scheduler, bool watch_store, int64_t wait_ms)
{
    if (!watch_store)
        wait_without_handle(scheduler, wait_ms);
    else if (jobq__store_driver(scheduler->store)->features & JOBQ_FEATURE_SHARED) /* not memory: */
        jobq__scheduler_wait_store(scheduler, wait_ms, jobq__signals_fd());
    else
        wait_on_memory_store(scheduler, wait_ms);
}
