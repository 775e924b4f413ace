/* SPDX-License-Identifier: MIT
 *
 * Tracks a worker's outages, of which there are two kinds:
 *
 * - The store fails. The scheduler's modules report the result of each store call here. A failure
 *   is logged, counted and emitted as the event store.error, and delays further calls by a backoff.
 * - The application cannot start jobs, for example because its own database is down.
 *
 * policy.c decides when the worker retries or stops, from what this file writes to
 * scheduler->input. For example, it stops the worker after max_reserve_failures failures in a row.
 * scheduler->outage has the remaining state, which policy.c does not need.
 */
#include "worker/scheduler/outage.h"

#include <jobqueue/sys/array.h>

#include "util/clock.h"
#include "util/rng.h"
#include "worker/scheduler/event_queue.h"

enum { MIN_RETRY_MS = 50, MIN_CONTACT_GAP_MS = 1000, MAX_CONTACT_GAP_MS = 15000 };

/* ---- outages of the store -------------------------------------------------------------------- */

/* Makes policy.c stop the worker, by lowering the limit of failures to their current number. */
static void give_up(jobq__policy_input *input)
{
    input->limits.max_reserve_failures = input->outage.failures;
}

/* Makes the worker stop if the last error is fatal, such as failed authentication or a missing
 * database.
 * - A worker that has never connected stops at once, as misconfigured.
 * - Otherwise a failover may be the cause, so the worker stops only when all errors have been fatal
 *   for a whole lease period. It exits with 1 so that it is restarted, because a new process may
 *   read a new password. */
static void stop_on_fatal_error(jobq__scheduler *scheduler)
{
    jobq__outage *outage = scheduler->outage;
    const bool is_fatal = jobq_error_is_fatal(jobq_error_last());

    /* The period starts with the outage, and again with each error that is not fatal. */
    if (!is_fatal || scheduler->input.outage.failures == 1)
        outage->fatal_since_ms = scheduler->now_ms;

    if (is_fatal && !outage->ever_connected) {
        outage->exit_code = JOBQ__EXIT_BAD_CONFIGURATION;
        give_up(&scheduler->input);
    } else if (scheduler->now_ms - outage->fatal_since_ms >= scheduler->input.lease_ms) {
        give_up(&scheduler->input);
    }
}

static void emit_store_error(jobq__scheduler *scheduler)
{
    const jobq__policy_input *input = &scheduler->input;
    const jobq_event_field data[] = {
        {.key = "message", .text = jobq_error_message(jobq_error_last())},
        {.key = "failures", .number = (double)input->outage.failures},
        {.key = "retry", .number = (double)(input->outage.retry_at_ms - scheduler->now_ms) / 1000}};

    jobq__event_queue_add(scheduler, "store.error", jobq__slice(NULL, 0), data,
                          JOBQ_ARRAY_LENGTH(data));
}

/* Logs each distinct error once a minute, and every outage that outlasts one retry. */
static void log_failure(jobq__scheduler *scheduler)
{
    const char *message = jobq_error_message(jobq_error_last());
    const bool is_unlogged_outage =
        scheduler->input.outage.failures > 1 && !scheduler->outage->logged;
    const bool is_misconfigured = scheduler->outage->exit_code == JOBQ__EXIT_BAD_CONFIGURATION;

    if (jobq__scheduler_should_log(scheduler, "store", jobq__slice_text(message)) ||
        is_unlogged_outage || is_misconfigured) {
        jobq__logger_error(scheduler->logger, "store call failed: %s", message);
        scheduler->outage->logged = true;
    }
}

static void report_recovery(jobq__scheduler *scheduler)
{
    const double downtime = (double)(scheduler->now_ms - scheduler->outage->since_ms) / 1000;
    const jobq_event_field data[] = {
        {.key = "failures", .number = (double)scheduler->input.outage.failures},
        {.key = "downtime", .number = downtime}};

    if (scheduler->input.outage.failures > 0)
        jobq__event_queue_add(scheduler, "store.recovered", jobq__slice(NULL, 0), data,
                              JOBQ_ARRAY_LENGTH(data));
    if (scheduler->outage->logged)
        jobq__logger_info(scheduler->logger, "The store is available again after %.1f s", downtime);
    scheduler->outage->logged = false;
}

/* Returns the backoff, less the time that the failed call took (call_ms). The backoff is capped at
 * a third of the lease, so that a worker with a short lease can renew it after an outage before
 * other workers take over its jobs (core/rescue.h). */
static int64_t retry_delay_ms(const jobq__policy_input *input, int64_t call_ms)
{
    int64_t delay_ms = jobq__outage_backoff_ms(input->outage.failures, jobq__rng_unit());

    if (delay_ms > input->lease_ms / 3)
        delay_ms = input->lease_ms / 3;
    return jobq__max(delay_ms - call_ms, MIN_RETRY_MS);
}

/* To "rescue" is to requeue the jobs of a worker whose lease has expired (core/rescue.h). In an
 * outage, healthy workers cannot renew their leases either, so this worker rescues nothing for a
 * lease period. If it was waiting to rescue jobs, it no longer polls or delays its exit. */
static void suspend_rescues(jobq__scheduler *scheduler)
{
    jobq__rescue_record_failure(&scheduler->worker->queue->rescue, scheduler->input.lease_ms);
    scheduler->input.outage.rescue_deferred = false;
    scheduler->input.limits.rescue_delays_exit = false;
}

int jobq__outage_record_failure(jobq__scheduler *scheduler, int rc)
{
    const int64_t call_started_ms = scheduler->now_ms;
    jobq__policy_input *input = &scheduler->input;

    scheduler->now_ms = jobq__clock_mono_ms();
    input->outage.failures++;
    input->outage.retry_at_ms =
        scheduler->now_ms + retry_delay_ms(input, scheduler->now_ms - call_started_ms);
    if (input->outage.failures == 1)
        scheduler->outage->since_ms = scheduler->now_ms;
    scheduler->outage->last_failure_ms = scheduler->now_ms;
    /* heartbeat.c sets this flag afterwards if nothing but lease renewals has failed. */
    scheduler->outage->renewals_only = false;

    suspend_rescues(scheduler);
    jobq__scheduler_request_fetch(scheduler); /* jobs may arrive unnoticed during the outage */
    jobq__error_save(&scheduler->outage->last_error);
    stop_on_fatal_error(scheduler);

    jobq__scheduler_count(scheduler, JOBQ__COUNT_STORE_FAILURES, 1);
    emit_store_error(scheduler);
    log_failure(scheduler);
    return rc;
}

/* Notes that the store has answered, with `store_ms` as its time.
 *
 * This worker may requeue the jobs of an expired worker only after a period of uninterrupted
 * contact with the store (core/rescue.h). max_gap_ms is the longest time between two successful
 * calls that still counts as uninterrupted. It is half a lease, because this worker renews its
 * lease every third of a lease. It is capped at MAX_CONTACT_GAP_MS, because a worker with a very
 * long lease could otherwise miss an outage in which the shorter leases of healthy workers
 * expired. */
void jobq__outage_record_contact(jobq__scheduler *scheduler, int64_t store_ms)
{
    int64_t max_gap_ms = scheduler->input.lease_ms / 2;

    if (max_gap_ms < MIN_CONTACT_GAP_MS)
        max_gap_ms = MIN_CONTACT_GAP_MS;
    if (max_gap_ms > MAX_CONTACT_GAP_MS)
        max_gap_ms = MAX_CONTACT_GAP_MS;
    jobq__scheduler_set_clock(scheduler, store_ms);
    jobq__rescue_record_contact(&scheduler->worker->queue->rescue, max_gap_ms);
}

void jobq__outage_record_success(jobq__scheduler *scheduler, int64_t store_ms)
{
    jobq__outage_record_contact(scheduler, store_ms);
    report_recovery(scheduler);
    scheduler->input.outage.failures = 0;
    scheduler->input.outage.renewable = false; /* exempted lease renewals from the backoff */
    scheduler->outage->ever_connected = true;
    /* Revert what stop_on_fatal_error may have changed. */
    scheduler->outage->exit_code = 1;
    scheduler->input.limits.max_reserve_failures = scheduler->settings->max_reserve_failures;
}

bool jobq__outage_is_backing_off(const jobq__scheduler *scheduler)
{
    return scheduler->input.outage.failures > 0 &&
           scheduler->now_ms < scheduler->input.outage.retry_at_ms;
}

/* ---- outages of the application -------------------------------------------------------------- */

/* Returns the time from which policy.c waits one lease period before it stops the worker, or 0 if
 * the application is healthy. Each store failure restarts the wait: the application may use the
 * same database server as the store, and restarting the worker would not repair that server. */
static int64_t cannot_start_since_ms(const jobq__scheduler *scheduler)
{
    const int64_t since_ms = atomic_load(&scheduler->control_block->app_outage.since_ms);

    return since_ms ? jobq__max(since_ms, scheduler->outage->last_failure_ms) : 0;
}

/* Returns whether the application has an outage, and logs its start and end. The processes that
 * run jobs report the outage in the control block, in shared memory (common/loop_events.c). */
bool jobq__outage_check_application(jobq__scheduler *scheduler)
{
    jobq__control_block *block = scheduler->control_block;
    jobq__outage *outage = scheduler->outage;

    scheduler->input.limits.cannot_start_since_ms = cannot_start_since_ms(scheduler);
    if (atomic_exchange(&block->app_outage.unlogged, 0)) {
        jobq__logger_error(scheduler->logger, "cannot start jobs, retrying: %s",
                           block->app_outage.cause);
        outage->app_since_ms = scheduler->now_ms;
    }
    if (atomic_load(&block->app_outage.since_ms))
        return true;

    if (outage->app_since_ms)
        jobq__logger_note(scheduler->logger, "recovered after %.1f s; starting jobs again",
                          (double)(scheduler->now_ms - outage->app_since_ms) / 1000);
    outage->app_since_ms = 0;
    return false;
}
