/* SPDX-License-Identifier: MIT
 *
 * After an outage of the store, the leases of healthy workers have expired too. A rescue is
 * therefore "deferred" until those workers have had time to renew them (core/rescue.h).
 */
#include "worker/scheduler/maintenance.h"

#include "worker/scheduler/active.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/pause_state.h"

enum {
    MAX_JOBS_PER_RUN = 1000,
    IDLE_PAUSE_MS = 200 /* the minimum pause after a run that did nothing */
};

/* Schedules maintenance for next_due_ms (on the store's clock; 0 if nothing is due), but no later
 * than one lease period from now. Another worker may start and die in the meantime, and next_due_ms
 * does not include its lease. */
static void schedule_next_run(jobq__scheduler *scheduler, int64_t next_due_ms)
{
    const int64_t earliest_ms = jobq__max(scheduler->maintenance->not_before_ms, JOBQ__DUE_NOW);
    const int64_t latest_ms = scheduler->now_ms + scheduler->input.lease_ms;
    int64_t at_ms = latest_ms;

    if (next_due_ms) /* convert it to the monotonic clock */
        at_ms = scheduler->now_ms + (next_due_ms - jobq__scheduler_store_now(scheduler));
    scheduler->input.deadlines.maintain_at_ms = jobq__min(jobq__max(at_ms, earliest_ms), latest_ms);
}

/* After a run that found nothing, another worker was probably faster, and will be so again. If all
 * idle workers kept their timers, each would run maintenance for every delayed job. This one
 * therefore sets no timer for a tenth of a lease. Its wait on the store still reports due jobs. */
static int64_t due_time_for_idle_worker(const jobq__scheduler *scheduler, int64_t next_due_ms)
{
    if (jobq__jobs_count(scheduler) > 0 || next_due_ms <= jobq__scheduler_store_now(scheduler))
        return next_due_ms;
    return jobq__max(next_due_ms, scheduler->maintenance->yield_until_ms);
}

static bool has_skipped_queues(const jobq__scheduler *scheduler, const jobq_exchange *exchange)
{
    return scheduler->input.hooks.is_fetching || exchange->want == 0 ||
           exchange->queue_count < scheduler->pauses->unpaused_queue_count;
}

/* The reply may overlook a skipped queue or a deferred rescue. Such an incomplete reply may bring
 * maintenance forward, but must not postpone it. */
void jobq__maintenance_reschedule(jobq__scheduler *scheduler, const jobq_exchange *exchange)
{
    const int64_t planned_ms = scheduler->input.deadlines.maintain_at_ms;
    const bool is_incomplete =
        has_skipped_queues(scheduler, exchange) || scheduler->input.outage.rescue_deferred;

    if (exchange->settle_count > 0) /* the worker is not idle */
        scheduler->maintenance->yield_until_ms = 0;
    schedule_next_run(scheduler, due_time_for_idle_worker(scheduler, exchange->next_due_ms));
    if (is_incomplete && planned_ms && planned_ms < scheduler->input.deadlines.maintain_at_ms)
        scheduler->input.deadlines.maintain_at_ms = planned_ms;
}

/* Sets *allowed if this maintenance run may rescue jobs. The store's clock is read first, which
 * confirms that the store responds. Without that check, a frozen server could receive the request
 * to rescue jobs and execute it when it resumes. No worker could renew its lease during the freeze,
 * so the server would requeue the jobs of healthy workers. */
static int decide_rescue(jobq__scheduler *scheduler, bool *allowed)
{
    jobq__rescue_decision decision;
    int64_t store_ms;
    int rc;

    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__store_now(scheduler->store, &store_ms);
    if (rc < 0)
        return rc;
    jobq__outage_record_contact(scheduler, store_ms);
    rc = jobq__rescue_check(&scheduler->worker->queue->rescue, scheduler->store, store_ms,
                            scheduler->queues, scheduler->worker->queue_count, &decision);
    scheduler->input.outage.rescue_deferred = decision.deferred;
    /* A worker that would exit because its queues are empty stays for the pending rescue. */
    scheduler->input.limits.rescue_delays_exit = decision.wait_ms > 0;
    *allowed = decision.allowed;
    return rc;
}

static void request_new_jobs(jobq__scheduler *scheduler)
{
    scheduler->active->reuse_until_ms = 0; /* drop the cached list of queues that have work */
    jobq__scheduler_request_fetch(scheduler);
    if (scheduler->hooks->is_awaiting_retry)
        scheduler->input.hooks.should_fetch = true;
}

static void schedule_after_run(jobq__scheduler *scheduler, const jobq_maintenance *result)
{
    const int64_t rescue_check_ms = scheduler->now_ms + JOBQ__RESCUE_POLL_MS;

    scheduler->maintenance->not_before_ms =
        result->handled > 0 ? 0 : scheduler->now_ms + IDLE_PAUSE_MS;
    scheduler->maintenance->yield_until_ms =
        result->handled > 0 ? 0 : result->now_ms + scheduler->input.lease_ms / 10;
    /* A run that has left `more` work is followed by another at once. */
    schedule_next_run(scheduler, result->more
                                     ? result->now_ms
                                     : due_time_for_idle_worker(scheduler, result->next_due_ms));
    if (scheduler->input.outage.rescue_deferred &&
        scheduler->input.deadlines.maintain_at_ms > rescue_check_ms)
        scheduler->input.deadlines.maintain_at_ms = rescue_check_ms;
}

/* Also schedules the next run. Returns 0 after an error. */
size_t jobq__maintenance_run(jobq__scheduler *scheduler)
{
    jobq__crash_entry crash_entry = {0};
    jobq_maintenance params = {.limit = MAX_JOBS_PER_RUN,
                               .stalls_per_crash = JOBQ__STALLS_PER_CRASH};
    int rc = decide_rescue(scheduler, &params.allow_rescue);

    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (rc < 0) {
        jobq__outage_record_failure(scheduler, rc);
        return 0;
    }

    /* A crashed job gets a history entry. Only the driver knows the dead worker's id, so it builds
     * the entry as head + id + tail. */
    jobq__crash_entry_init(&crash_entry, jobq__scheduler_store_now(scheduler));
    params.crash_entry_head = jobq__slice(crash_entry.head, sizeof(crash_entry.head));
    params.crash_entry_tail = jobq__slice(crash_entry.tail, crash_entry.tail_n);
    rc = jobq__store_maintain(scheduler->store, &params);
    if (rc < 0) {
        jobq__outage_record_failure(scheduler, rc);
        return 0;
    }

    jobq__scheduler_set_clock(scheduler, params.now_ms);
    if (params.handled > 0)
        request_new_jobs(scheduler);
    schedule_after_run(scheduler, &params);
    return params.handled;
}
