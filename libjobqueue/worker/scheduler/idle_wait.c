/* SPDX-License-Identifier: MIT
 *
 * Lets an idle worker sleep until the store has something for it.
 */
#include "util/os/fd.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/coordination.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/scheduler.h"

enum {
    POLL_MIN_MS = 10,           /* the shortest interval for polling the store */
    DELAYED_ROUND_POLL_MS = 100 /* see would_wait_spin */
};

/* Whether a wait on the store would end at once, for work that this worker cannot do yet:
 *
 * - With the queues "high,low", the last fetch omitted "low" because the next round will make jobs
 *   of "high" ready. The store would report the jobs in "low".
 * - A round is due, but this worker is delaying it. The store would report the due round. */
static bool would_wait_spin(const jobq__scheduler *scheduler)
{
    return scheduler->coordination->omitted_queues ||
           scheduler->now_ms < scheduler->coordination->poll_until_ms;
}

/* Replaces the wait on the store with a short sleep in those two cases. */
static void sleep_before_fetch(jobq__scheduler *scheduler, int64_t timeout_ms, int wake_fd)
{
    const int64_t ms =
        scheduler->coordination->omitted_queues ? POLL_MIN_MS : DELAYED_ROUND_POLL_MS;

    jobq__fd_wait(wake_fd, timeout_ms < ms ? timeout_ms : ms);
    jobq__scheduler_request_fetch(scheduler);
}

void jobq__scheduler_wait_store(jobq__scheduler *scheduler, int64_t timeout_ms, int wake_fd)
{
    jobq_wait params = {.timeout_ms = timeout_ms,
                        .wake_fd = wake_fd,
                        .control_version = scheduler->control->seen_version < 0
                                               ? NULL
                                               : &scheduler->control->seen_version};
    int rc;

    if (would_wait_spin(scheduler)) {
        sleep_before_fetch(scheduler, timeout_ms, wake_fd);
        return;
    }

    params.poll_ms =
        scheduler->settings->sleep_ms > POLL_MIN_MS ? scheduler->settings->sleep_ms : POLL_MIN_MS;
    jobq__scheduler_extend_watchdog(scheduler, timeout_ms);
    if (scheduler->active->is_watching) {
        rc = jobq__active_wait(scheduler, params);
    } else {
        params.queue_count = scheduler->active->queue_count;
        params.queues =
            jobq__hooks_watch(scheduler, scheduler->active->queues, &params.queue_count);
        rc = jobq__store_wait(scheduler->store, &params);
    }

    if (rc == JOBQ_WAIT_JOBS)
        jobq__scheduler_request_fetch(scheduler);
    else if (rc == JOBQ_WAIT_CONTROL)
        scheduler->control->change_reported = true;
    else if (rc < 0 && rc != JOBQ_EINTR)
        jobq__outage_record_failure(scheduler, rc);
}
