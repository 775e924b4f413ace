/* SPDX-License-Identifier: MIT
 *
 * Schedules and runs the store's maintenance, which makes due delayed jobs ready ("promotes" them)
 * and requeues the jobs of workers whose lease has expired ("rescues" them).
 *
 * A rescue is deferred while the other worker may still renew its lease (core/rescue.h). Results go
 * into scheduler->input, from which policy.c selects the next actions. The watchdog is extended
 * before each store call, so that the supervising process does not kill this one as hung.
 */
#include "worker/scheduler/maintenance.h"

#include "worker/scheduler/active.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/outage.h"

enum { MAINTAIN_LIMIT = 1000, MAINTAIN_AGAIN_MS = 200 /* after a run that did nothing */ };

/* Schedules maintenance for next_due_ms (on the store's clock; 0 if nothing is due), but no later
 * than one lease period from now. Another worker may start and die in the meantime, and next_due_ms
 * does not include its lease. */
static void schedule_next_run(jobq__scheduler *scheduler, int64_t next_due_ms)
{
    int64_t latest = scheduler->now_ms + scheduler->input.lease_ms;
    int64_t at = next_due_ms
                     ? scheduler->now_ms + (next_due_ms - jobq__scheduler_store_now(scheduler))
                     : latest;

    if (at < scheduler->maintenance->not_before_ms)
        at = scheduler->maintenance->not_before_ms;
    scheduler->input.deadlines.maintain_at_ms = jobq__min(jobq__max(at, JOBQ__DUE_NOW), latest);
}

/* An exchange (the call that acknowledges and fetches jobs) reports when maintenance is due. The
 * report is incomplete if the exchange did not fetch from all ordinary queues or if a rescue is
 * deferred. An incomplete report may bring maintenance forward, but must not postpone it. */
void jobq__maintenance_reschedule(jobq__scheduler *scheduler, const jobq_exchange *exchange)
{
    const int64_t before_ms = scheduler->input.deadlines.maintain_at_ms;
    const bool is_incomplete = scheduler->input.hooks.is_fetching || exchange->want == 0 ||
                               exchange->queue_count < scheduler->control->served_count ||
                               scheduler->input.outage.rescue_deferred;

    schedule_next_run(scheduler, exchange->next_due_ms);
    if (is_incomplete && before_ms && before_ms < scheduler->input.deadlines.maintain_at_ms)
        scheduler->input.deadlines.maintain_at_ms = before_ms;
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
    scheduler->input.limits.rescue_delays_exit = decision.wait_ms > 0;
    *allowed = decision.allowed;
    return rc;
}

/* Runs maintenance once and schedules the next run. Returns the number of jobs handled, which is 0
 * after an error. */
size_t jobq__maintenance_run(jobq__scheduler *scheduler)
{
    /* When the store rescues a job, it counts a crash if the dead worker had reported the job as
     * running, and otherwise a "stall", which does not use a try. stalls_per_crash consecutive
     * stalls count as one crash.
     *
     * crash_entry is a template for the job's history entry about a crash. The driver completes it
     * by inserting the dead worker's id between `head` and `tail`. */
    jobq__crash_entry crash_entry = {0};
    jobq_maintenance params = {.limit = MAINTAIN_LIMIT, .stalls_per_crash = JOBQ__STALLS_PER_CRASH};
    int rc = decide_rescue(scheduler, &params.allow_rescue);

    jobq__crash_entry_init(&crash_entry, jobq__scheduler_store_now(scheduler));
    params.crash_entry_head = jobq__slice(crash_entry.head, sizeof(crash_entry.head));
    params.crash_entry_tail = jobq__slice(crash_entry.tail, crash_entry.tail_n);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (rc == 0)
        rc = jobq__store_maintain(scheduler->store, &params);
    if (rc < 0) {
        jobq__outage_record_failure(scheduler, rc);
        return 0;
    }

    jobq__scheduler_set_clock(scheduler, params.now_ms);
    if (params.handled > 0) {
        scheduler->active->reuse_until_ms = 0; /* ask again which queues have work */
        jobq__scheduler_request_fetch(scheduler);
        /* The retry of a failure-hook job (a `failed` callback) may have been promoted. */
        scheduler->input.hooks.poll |= scheduler->hooks->retry_pending;
    }

    scheduler->maintenance->not_before_ms =
        params.handled > 0 ? 0 : scheduler->now_ms + MAINTAIN_AGAIN_MS;
    schedule_next_run(scheduler, params.more ? params.now_ms : params.next_due_ms);
    if (scheduler->input.outage.rescue_deferred &&
        scheduler->input.deadlines.maintain_at_ms > scheduler->now_ms + JOBQ__RESCUE_POLL_MS)
        scheduler->input.deadlines.maintain_at_ms = scheduler->now_ms + JOBQ__RESCUE_POLL_MS;
    return params.handled;
}
