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
#include "worker/engine/outage.h"

#include <jobqueue/sys/array.h>

#include "config/settings.h"
#include "util/clock.h"
#include "util/rng.h"
#include "worker/engine/event_queue.h"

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
static void stop_on_fatal_error(jobq__engine *engine)
{
    jobq__outage *outage = engine->outage;

    if (!jobq_error_is_fatal(jobq_error_last())) {
        outage->fatal_since_ms = engine->now_ms; /* the lease period starts again */
        return;
    }
    if (engine->input.outage.failures == 1)
        outage->fatal_since_ms = engine->now_ms;

    if (!outage->ever_connected) {
        outage->exit_code = JOBQ__EXIT_BAD_CONFIGURATION;
        give_up(&engine->input);
    } else if (engine->now_ms - outage->fatal_since_ms >= engine->input.lease_ms) {
        give_up(&engine->input);
    }
}

/* ---- log lines and events -------------------------------------------------------------------- */

static void emit_store_error(jobq__engine *engine)
{
    const jobq__policy_input *input = &engine->input;
    const jobq_event_field data[] = {
        {.key = "message", .text = jobq_error_message(jobq_error_last())},
        {.key = "failures", .number = (double)input->outage.failures},
        {.key = "retry", .number = (double)(input->outage.retry_at_ms - engine->now_ms) / 1000}};

    jobq__event_queue_add(engine, "store.error", jobq__slice(NULL, 0), data,
                          JOBQ_ARRAY_LENGTH(data));
}

/* Logs the error, unless the same message was logged within the last minute. Even then, it is
 * logged if a retry has failed and this outage has no log line yet, or if the worker is about to
 * stop as misconfigured. */
static void log_failure(jobq__engine *engine)
{
    const char *message = jobq_error_message(jobq_error_last());
    const bool is_unlogged_outage = engine->input.outage.failures > 1 && !engine->outage->logged;
    const bool is_misconfigured = engine->outage->exit_code == JOBQ__EXIT_BAD_CONFIGURATION;

    if (jobq__engine_should_log(engine, "store", jobq__slice_text(message)) || is_unlogged_outage ||
        is_misconfigured) {
        jobq__logger_error(engine->logger, "store call failed: %s", message);
        engine->outage->logged = true;
    }
}

static void report_recovery(jobq__engine *engine)
{
    const double downtime = (double)(engine->now_ms - engine->outage->since_ms) / 1000;
    const jobq_event_field data[] = {
        {.key = "failures", .number = (double)engine->input.outage.failures},
        {.key = "downtime", .number = downtime}};

    if (engine->input.outage.failures > 0)
        jobq__event_queue_add(engine, "store.recovered", jobq__slice(NULL, 0), data,
                              JOBQ_ARRAY_LENGTH(data));
    if (engine->outage->logged)
        jobq__logger_info(engine->logger, "The store is available again after %.1f s", downtime);
    engine->outage->logged = false;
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

static void suspend_rescues(jobq__engine *engine)
{
    jobq__rescue_record_failure(&engine->worker->queue->rescue, engine->input.lease_ms);
    /* If the worker was waiting to rescue jobs, it no longer polls or delays its exit for them. */
    engine->input.outage.rescue_deferred = false;
    engine->input.limits.rescue_delays_exit = false;
}

int jobq__outage_record_failure(jobq__engine *engine, int rc)
{
    const int64_t call_started_ms = engine->now_ms; /* last updated before the call */
    jobq__policy_input *input = &engine->input;

    engine->now_ms = jobq__clock_mono_ms();
    input->outage.failures++;
    input->outage.retry_at_ms =
        engine->now_ms + retry_delay_ms(input, engine->now_ms - call_started_ms);
    if (input->outage.failures == 1)
        engine->outage->since_ms = engine->now_ms;
    engine->outage->last_failure_ms = engine->now_ms;
    /* heartbeat.c corrects this after a renewal. */
    engine->outage->renewals_only = false;

    suspend_rescues(engine);
    jobq__engine_request_fetch(engine); /* jobs may arrive unnoticed during the outage */
    engine->worker->queue->declared_limits.check_at_mono_ms = 0; /* they may get lost */
    jobq__error_save(&engine->outage->last_error);
    stop_on_fatal_error(engine);

    jobq__engine_count(engine, JOBQ__COUNT_STORE_FAILURES, 1);
    emit_store_error(engine);
    log_failure(engine);
    return rc;
}

/* An outage can pass unnoticed between two successful calls. If they are more than max_gap_ms
 * apart, rescues therefore wait until the store has been seen up for a while:
 * - Half a lease is enough for a healthy worker, which renews after each third of its lease.
 * - The upper bound is for very long leases. With a lease of an hour, this worker could otherwise
 *   overlook an outage of a minute, in which the shorter leases of other workers expired. */
void jobq__outage_record_contact(jobq__engine *engine, int64_t store_ms)
{
    int64_t max_gap_ms = engine->input.lease_ms / 2;

    if (max_gap_ms < MIN_CONTACT_GAP_MS)
        max_gap_ms = MIN_CONTACT_GAP_MS;
    if (max_gap_ms > MAX_CONTACT_GAP_MS)
        max_gap_ms = MAX_CONTACT_GAP_MS;
    jobq__engine_set_clock(engine, store_ms);
    jobq__rescue_record_contact(&engine->worker->queue->rescue, max_gap_ms);
}

void jobq__outage_record_success(jobq__engine *engine, int64_t store_ms)
{
    jobq__outage_record_contact(engine, store_ms);
    report_recovery(engine);
    engine->input.outage.failures = 0;
    engine->input.outage.renewals_succeed = false; /* set only during an outage */
    engine->outage->ever_connected = true;
    /* Revert what stop_on_fatal_error may have changed. */
    engine->outage->exit_code = 1; /* used only if the worker gives up in a later outage */
    engine->input.limits.max_reserve_failures = engine->settings->max_reserve_failures;
}

bool jobq__outage_is_backing_off(const jobq__engine *engine)
{
    return engine->input.outage.failures > 0 && engine->now_ms < engine->input.outage.retry_at_ms;
}

/* ---- outages of the application -------------------------------------------------------------- */

/* Returns the time from which policy.c waits one lease period before it stops the worker, or 0 if
 * the application is healthy. Each store failure restarts the wait: the application may use the
 * same database server as the store, and restarting the worker would not repair that server. */
static int64_t cannot_start_since_ms(const jobq__engine *engine)
{
    const int64_t since_ms = atomic_load(&engine->control_block->app_outage.since_ms);

    return since_ms ? jobq__max(since_ms, engine->outage->last_failure_ms) : 0;
}

bool jobq__outage_check_application(jobq__engine *engine)
{
    jobq__control_block *block = engine->control_block;
    jobq__outage *outage = engine->outage;

    engine->input.limits.cannot_start_since_ms = cannot_start_since_ms(engine);
    if (atomic_exchange(&block->app_outage.unlogged, 0)) {
        jobq__logger_error(engine->logger, "cannot start jobs, retrying: %s",
                           block->app_outage.cause);
        outage->app_since_ms = engine->now_ms;
    }
    if (atomic_load(&block->app_outage.since_ms))
        return true;

    if (outage->app_since_ms)
        jobq__logger_note(engine->logger, "recovered after %.1f s; starting jobs again",
                          (double)(engine->now_ms - outage->app_since_ms) / 1000);
    outage->app_since_ms = 0;
    return false;
}
