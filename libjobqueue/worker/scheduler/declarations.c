/* SPDX-License-Identifier: MIT
 *
 * Stores the schedules that the worker declares in its code.
 */
#include "worker/scheduler/declarations.h"

#include "util/clock.h"
#include "util/error.h"
#include "worker/common/schedules.h"

enum { RETRY_MS = 5000 };

/* The failure is not recorded as an outage. If only this operation fails, for example because of a
 * missing privilege, the worker can still run jobs. */
static void retry_later(jobq__scheduler *scheduler)
{
    const char *message = jobq_error_message(jobq_error_last());

    scheduler->declarations->retry_at_ms = jobq__clock_mono_ms() + RETRY_MS;
    if (jobq__scheduler_should_log(scheduler, "declaration", jobq__slice_text(message)))
        jobq__logger_error(scheduler->logger, "cannot store a declared schedule, will retry: %s",
                           message);
    jobq__error_clear();
}

void jobq__declarations_store(jobq__scheduler *scheduler)
{
    jobq__declarations *state = scheduler->declarations;
    const size_t count = jobq__worker_schedule_count(scheduler->worker);

    /* After a restart request, the new code may have stored other declarations already. */
    if (scheduler->input.store_failures > 0 ||
        atomic_load(&scheduler->control_block->stop_reason) == JOBQ__STOP_RESTART)
        return;
    /* Many schedules on a slow store must not delay the renewal of the worker's lease. */
    while (state->stored_count < count && scheduler->now_ms >= state->retry_at_ms &&
           jobq__clock_mono_ms() < scheduler->input.renew_at_ms) {
        jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
        if (jobq__worker_store_schedule(scheduler->worker, state->stored_count) < 0) {
            retry_later(scheduler);
            return;
        }
        state->stored_count++;
        scheduler->input.may_have_jobs = true; /* the next fetch reports the schedule's timer */
    }
}
