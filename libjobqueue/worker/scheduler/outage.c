/* SPDX-License-Identifier: MIT
 *
 * While the store is down, healthy workers cannot renew their leases, so an outage also suspends
 * rescues (core/rescue.h). With a lease of 30 seconds:
 *
 *      0 s  A call fails. `failures`, the number of failed calls in a row, becomes 1.
 *     40 s  The last of several retries fails. By now every worker's lease has expired.
 *     42 s  A call succeeds. `failures` returns to 0, and store.recovered is emitted.
 *     70 s  Healthy workers have had a lease period to renew, so this one may rescue jobs again.
 */
#include "worker/scheduler/outage.h"

#include <jobqueue/sys/array.h>

#include "util/clock.h"
#include "util/rng.h"
#include "worker/scheduler/event_queue.h"

enum { MIN_RETRY_MS = 50, MIN_CONTACT_GAP_MS = 1000, MAX_CONTACT_GAP_MS = 15000 };

/* ---- stopping after fatal store errors ------------------------------------------------------- */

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

    if (!jobq_error_is_fatal(jobq_error_last())) {
        outage->fatal_since_ms = scheduler->now_ms; /* the lease period starts again */
        return;
    }
    if (scheduler->input.outage.failures == 1)
        outage->fatal_since_ms = scheduler->now_ms;

    if (!outage->ever_connected) {
        outage->exit_code = JOBQ__EXIT_BAD_CONFIGURATION;
        give_up(&scheduler->input);
    } else if (scheduler->now_ms - outage->fatal_since_ms >= scheduler->input.lease_ms) {
        give_up(&scheduler->input);
    }
}

/* ---- log lines and events -------------------------------------------------------------------- */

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

/* Logs the error, unless the same message was logged within the last minute. Even then, it is
 * logged if a retry has failed and this outage has no log line yet, or if the worker is about to
 * stop as misconfigured. */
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

/* ---- recording the results of store calls ---------------------------------------------------- */

/* Returns the backoff, less the time that the failed call took (call_ms). The backoff is capped at
 * a third of the lease, so that this worker renews it before the others resume their rescues. */
static int64_t retry_delay_ms(const jobq__policy_input *input, int64_t call_ms)
{
    int64_t delay_ms = jobq__outage_backoff_ms(input->outage.failures, jobq__rng_unit());

    if (delay_ms > input->lease_ms / 3)
        delay_ms = input->lease_ms / 3;
    return jobq__max(delay_ms - call_ms, MIN_RETRY_MS);
}

static void suspend_rescues(jobq__scheduler *scheduler)
{
    jobq__rescue_record_failure(&scheduler->worker->queue->rescue, scheduler->input.lease_ms);
    /* If the worker was waiting to rescue jobs, it no longer polls or delays its exit for them. */
    scheduler->input.outage.rescue_deferred = false;
    scheduler->input.limits.rescue_delays_exit = false;
}

int jobq__outage_record_failure(jobq__scheduler *scheduler, int rc)
{
    const int64_t call_started_ms = scheduler->now_ms; /* last updated before the call */
    jobq__policy_input *input = &scheduler->input;

    scheduler->now_ms = jobq__clock_mono_ms();
    input->outage.failures++;
    input->outage.retry_at_ms =
        scheduler->now_ms + retry_delay_ms(input, scheduler->now_ms - call_started_ms);
    if (input->outage.failures == 1)
        scheduler->outage->since_ms = scheduler->now_ms;
    scheduler->outage->last_failure_ms = scheduler->now_ms;
    /* heartbeat.c corrects this after a renewal. */
    scheduler->outage->renewals_only = false;

    suspend_rescues(scheduler);
    jobq__scheduler_request_fetch(scheduler); /* jobs may arrive unnoticed during the outage */
    scheduler->worker->queue->declared_limits.check_at_mono_ms = 0; /* they may get lost */
    jobq__error_save(&scheduler->outage->last_error);
    stop_on_fatal_error(scheduler);

    jobq__scheduler_count(scheduler, JOBQ__COUNT_STORE_FAILURES, 1);
    emit_store_error(scheduler);
    log_failure(scheduler);
    return rc;
}

/* An outage can pass unnoticed between two successful calls. If they are more than max_gap_ms
 * apart, rescues therefore wait until the store has been seen up for a while:
 * - Half a lease is enough for a healthy worker, which renews after each third of its lease.
 * - The upper bound is for very long leases. With a lease of an hour, this worker could otherwise
 *   overlook an outage of a minute, in which the shorter leases of other workers expired. */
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
    scheduler->input.outage.renewals_succeed = false; /* set only during an outage */
    scheduler->outage->ever_connected = true;
    /* Revert what stop_on_fatal_error may have changed. */
    scheduler->outage->exit_code = 1; /* used only if the worker gives up in a later outage */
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
