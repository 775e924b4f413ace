/* SPDX-License-Identifier: MIT
 *
 * Stores the schedules that the application declares in its worker's code, in repeated passes over
 * all of them. Suppose that a deployment moves the daily "report" from 6:00 to 7:00:
 *
 * 1. A new worker's first pass overwrites the stored schedule, so 7:00 takes effect at once.
 * 2. An old worker's later passes leave 7:00 alone, because a live worker declares it.
 * 3. The deployment is rolled back, and the new worker exits. The old worker's next pass restores
 *    6:00. It would also restore a schedule that is missing from the store.
 *
 * `scheduler` is the worker's loop that fetches and acknowledges jobs; its name has nothing to do
 * with schedules. It keeps calling jobq__declarations_store, which makes a pass when one is due.
 */
#include "worker/scheduler/declarations.h"

#include <jobqueue/schedule.h>

#include "util/clock.h"
#include "util/error.h"
#include "worker/common/schedules.h"

/* The time between passes. The option `sleep` can lengthen it, but it never exceeds the time
 * between lease renewals, which is a third of the lease. */
enum { PASS_INTERVAL_MS = 10000 };

/* Stores the worker's i-th schedule, or restores it in a later pass. Returns false if the store is
 * unreachable, which ends the pass.
 *
 * A failure is only logged, and not recorded as an outage. If only this operation fails, for
 * example because of a missing privilege, the worker can still run jobs. */
static bool store_schedule(jobq__scheduler *scheduler, size_t i)
{
    const jobq_slice name = jobq__worker_schedule_name(scheduler->worker, i);
    const bool is_later_pass = scheduler->declarations->first_pass_done;
    const int rc = is_later_pass ? jobq__worker_restore_schedule(scheduler->worker, i)
                                 : jobq__worker_store_schedule(scheduler->worker, i);

    if (rc < 0) {
        if (jobq__scheduler_should_log(scheduler, "declaration", name))
            jobq__logger_error(
                scheduler->logger, "cannot store the declared schedule \"%.*s\", will retry: %s",
                (int)name.n, (const char *)name.p, jobq_error_message(jobq_error_last()));
        jobq__error_clear();
        return rc != JOBQ_ECONNECT && rc != JOBQ_ETIMEOUT;
    }
    if (is_later_pass && rc == JOBQ_SCHEDULE_UNCHANGED)
        return true;
    if (is_later_pass)
        jobq__logger_info(scheduler->logger, "Restored the declared schedule \"%.*s\": %s",
                          (int)name.n, (const char *)name.p,
                          rc == JOBQ_SCHEDULE_CREATED
                              ? "it was missing from the store"
                              : "no live worker declares the stored definition");
    /* The reply to a fetch of jobs also tells the worker when the schedule is next due. */
    jobq__scheduler_request_fetch(scheduler);
    return true;
}

static bool is_pass_due(const jobq__scheduler *scheduler)
{
    const jobq__declarations *state = scheduler->declarations;

    if (scheduler->input.outage.failures > 0 || scheduler->now_ms < state->pass_at_ms)
        return false;
    /* After a restart request, the new code may have stored other declarations already. */
    if (atomic_load(&scheduler->control_block->stop_reason) == JOBQ__STOP_RESTART)
        return false;
    /* A worker that is stopping only completes its first pass. */
    return !state->first_pass_done || scheduler->input.control.stop == JOBQ__SHUTDOWN_NONE;
}

void jobq__declarations_store(jobq__scheduler *scheduler)
{
    jobq__declarations *state = scheduler->declarations;
    const size_t count = jobq__worker_schedule_count(scheduler->worker);
    const int64_t renewal_ms = scheduler->input.lease_ms / 3;
    const int64_t interval_ms = jobq__max(scheduler->settings->sleep_ms, PASS_INTERVAL_MS);

    if (!is_pass_due(scheduler))
        return;

    for (; state->next < count; state->next++) {
        /* Many schedules on a slow store must not delay the renewal of the worker's lease. The next
         * call continues at state->next. */
        if (jobq__clock_mono_ms() >= scheduler->input.deadlines.renew_at_ms)
            return;
        jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
        if (!store_schedule(scheduler, state->next))
            break; /* the store is unreachable */
    }
    *state =
        (jobq__declarations){.first_pass_done = true,
                             .pass_at_ms = scheduler->now_ms + jobq__min(renewal_ms, interval_ms)};
}
