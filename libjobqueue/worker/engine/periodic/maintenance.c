/* SPDX-License-Identifier: MIT
 *
 * After an outage of the store, the leases of healthy workers have expired too. A rescue is
 * therefore "deferred" until those workers have had time to renew them (core/rescue.h).
 */
#include "worker/engine/periodic/maintenance.h"

#include "worker/engine/control/pause_state.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/jobs/failure_hooks.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/outage.h"

enum {
    MAX_JOBS_PER_RUN = 1000,
    IDLE_PAUSE_MS = 200 /* the minimum pause after a run that did nothing */
};

/* Schedules maintenance for next_due_ms (on the store's clock; 0 if nothing is due), but no later
 * than one lease period from now. Another worker may start and die in the meantime, and next_due_ms
 * does not include its lease. */
static void schedule_next_run(jobq__engine *engine, int64_t next_due_ms)
{
    const int64_t earliest_ms = jobq__max(engine->maintenance->not_before_ms, JOBQ__DUE_NOW);
    const int64_t latest_ms = engine->now_ms + engine->input.lease_ms;
    int64_t at_ms = latest_ms;

    if (next_due_ms) /* convert it to the monotonic clock */
        at_ms = engine->now_ms + (next_due_ms - jobq__engine_store_now(engine));
    engine->maintenance->wanted_at_ms = at_ms;
    engine->input.deadlines.maintain_at_ms = jobq__min(jobq__max(at_ms, earliest_ms), latest_ms);
}

bool jobq__maintenance_is_delayed(const jobq__engine *engine)
{
    return engine->maintenance->wanted_at_ms <= engine->now_ms &&
           engine->now_ms < engine->maintenance->not_before_ms;
}

/* After a run that found nothing, another worker was probably faster, and will be so again. If all
 * idle workers kept their timers, each would run maintenance for every delayed job. This one
 * therefore sets no timer for a tenth of a lease. Its wait on the store still reports due jobs. */
static int64_t due_time_for_idle_worker(const jobq__engine *engine, int64_t next_due_ms)
{
    if (jobq__jobs_count(engine) > 0 || next_due_ms <= jobq__engine_store_now(engine))
        return next_due_ms;
    return jobq__max(next_due_ms, engine->maintenance->yield_until_ms);
}

static bool has_skipped_queues(const jobq__engine *engine, const jobq_exchange *exchange)
{
    return engine->input.hooks.is_fetching || exchange->want == 0 ||
           exchange->queue_count < engine->pauses->unpaused_queue_count;
}

/* The reply may overlook a skipped queue or a deferred rescue. Such an incomplete reply may bring
 * maintenance forward, but must not postpone it. */
void jobq__maintenance_reschedule(jobq__engine *engine, const jobq_exchange *exchange)
{
    const int64_t planned_ms = engine->input.deadlines.maintain_at_ms;
    const int64_t wanted_ms = engine->maintenance->wanted_at_ms;
    const bool is_incomplete =
        has_skipped_queues(engine, exchange) || engine->input.outage.rescue_deferred;

    if (exchange->settle_count > 0) /* the worker is not idle */
        engine->maintenance->yield_until_ms = 0;
    schedule_next_run(engine, due_time_for_idle_worker(engine, exchange->next_due_ms));
    if (is_incomplete && planned_ms && planned_ms < engine->input.deadlines.maintain_at_ms) {
        engine->input.deadlines.maintain_at_ms = planned_ms;
        engine->maintenance->wanted_at_ms = wanted_ms;
    }
}

/* Sets *allowed if this maintenance run may rescue jobs. The store's clock is read first, which
 * confirms that the store responds. Without that check, a frozen server could receive the request
 * to rescue jobs and execute it when it resumes. No worker could renew its lease during the freeze,
 * so the server would requeue the jobs of healthy workers. */
static int decide_rescue(jobq__engine *engine, bool *allowed)
{
    jobq__rescue_decision decision;
    int64_t store_ms;
    int rc;

    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__rescue_read_clock(&engine->worker->queue->rescue, engine->store, &store_ms);
    if (rc < 0)
        return rc;
    jobq__outage_record_contact(engine, store_ms);
    rc = jobq__rescue_check(&engine->worker->queue->rescue, engine->store, store_ms, engine->queues,
                            engine->worker->queue_count, &decision);
    engine->input.outage.rescue_deferred = decision.deferred;
    /* A worker that would exit because its queues are empty stays for the pending rescue. */
    engine->input.limits.rescue_delays_exit = decision.wait_ms > 0;
    *allowed = decision.allowed;
    return rc;
}

static void request_new_jobs(jobq__engine *engine)
{
    engine->active->reuse_until_ms = 0; /* drop the cached list of queues that have work */
    jobq__engine_request_fetch(engine);
    if (engine->hooks->is_awaiting_retry)
        engine->input.hooks.should_fetch = true;
}

static void schedule_after_run(jobq__engine *engine, const jobq_maintenance *result)
{
    const int64_t rescue_check_ms = engine->now_ms + JOBQ__RESCUE_POLL_MS;

    engine->maintenance->not_before_ms = result->handled > 0 ? 0 : engine->now_ms + IDLE_PAUSE_MS;
    engine->maintenance->yield_until_ms =
        result->handled > 0 ? 0 : result->now_ms + engine->input.lease_ms / 10;
    /* A run that has left `more` work is followed by another at once. */
    schedule_next_run(engine, result->more ? result->now_ms
                                           : due_time_for_idle_worker(engine, result->next_due_ms));
    if (engine->input.outage.rescue_deferred &&
        engine->input.deadlines.maintain_at_ms > rescue_check_ms)
        engine->input.deadlines.maintain_at_ms = rescue_check_ms;
}

/* Also schedules the next run. Returns 0 after an error. */
size_t jobq__maintenance_run(jobq__engine *engine)
{
    jobq__crash_entry crash_entry = {0};
    jobq_maintenance params = {.limit = MAX_JOBS_PER_RUN,
                               .stalls_per_crash = JOBQ__STALLS_PER_CRASH};
    int rc = decide_rescue(engine, &params.allow_rescue);

    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    if (rc < 0) {
        jobq__outage_record_failure(engine, rc);
        return 0;
    }

    /* A crashed job gets a history entry. Only the driver knows the dead worker's id, so it builds
     * the entry as head + id + tail. */
    jobq__crash_entry_init(&crash_entry, jobq__engine_store_now(engine));
    params.crash_entry_head = jobq__slice(crash_entry.head, sizeof(crash_entry.head));
    params.crash_entry_tail = jobq__slice(crash_entry.tail, crash_entry.tail_n);
    rc = jobq__store_maintain(engine->store, &params);
    if (rc < 0) {
        jobq__outage_record_failure(engine, rc);
        return 0;
    }

    jobq__engine_set_clock(engine, params.now_ms);
    if (params.handled > 0)
        request_new_jobs(engine);
    schedule_after_run(engine, &params);
    return params.handled;
}
