/* SPDX-License-Identifier: MIT
 *
 * The schedules are stored in repeated passes over all of them. Suppose that a deployment moves the
 * daily "report" from 6:00 to 7:00:
 *
 * 1. A new worker's first pass overwrites the stored schedule, so 7:00 takes effect at once.
 * 2. An old worker's later passes leave 7:00 alone, because a live worker declares it.
 * 3. The deployment is rolled back, and the new worker exits. The old worker's next pass restores
 *    6:00. It would also restore a schedule that is missing from the store.
 *
 * Declared limits have passes at the same interval, and one after each failed store call. Those
 * precede the next fetch, so that no job escapes a limit that the store has lost.
 */
#include "worker/engine/periodic/declarations.h"

#include <jobqueue/schedule.h>

#include "api/limits/declared.h"
#include "config/settings.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/application/schedules.h"
#include "worker/engine/outage.h"

/* Never exceeds the time between lease renewals. */
static int64_t pass_interval_ms(const jobq__engine *engine)
{
    return jobq__min(engine->input.lease_ms / 3,
                     jobq__max(engine->settings->sleep_ms, JOBQ__DECLARATIONS_INTERVAL_MS));
}

/* Stores the worker's i-th schedule, or restores it in a later pass. Returns false if the store is
 * unreachable, which ends the pass.
 *
 * A failure is only logged, and not recorded as an outage. If only this operation fails, for
 * example because of a missing privilege, the worker can still run jobs. */
static bool store_schedule(jobq__engine *engine, size_t i)
{
    const jobq_slice name = jobq__worker_schedule_name(engine->worker, i);
    const bool is_later_pass = engine->declarations->first_pass_done;
    const int rc = is_later_pass ? jobq__worker_restore_schedule(engine->worker, i)
                                 : jobq__worker_store_schedule(engine->worker, i);

    if (rc < 0) {
        if (jobq__engine_should_log(engine, "declaration", name))
            jobq__logger_error(
                engine->logger, "cannot store the declared schedule \"%.*s\", will retry: %s",
                (int)name.n, (const char *)name.p, jobq_error_message(jobq_error_last()));
        jobq__error_clear();
        return rc != JOBQ_ECONNECT && rc != JOBQ_ETIMEOUT;
    }
    if (is_later_pass && rc == JOBQ_SCHEDULE_UNCHANGED)
        return true;
    if (is_later_pass)
        jobq__logger_info(engine->logger, "Restored the declared schedule \"%.*s\": %s",
                          (int)name.n, (const char *)name.p,
                          rc == JOBQ_SCHEDULE_CREATED
                              ? "it was missing from the store"
                              : "no live worker declares the stored definition");
    /* The reply to a fetch of jobs also tells the worker when the schedule is next due. */
    jobq__engine_request_fetch(engine);
    return true;
}

static bool is_pass_due(const jobq__engine *engine)
{
    const jobq__declarations *state = engine->declarations;

    if (engine->input.outage.failures > 0 || engine->now_ms < state->pass_at_ms)
        return false;
    /* After a restart request, the new code may have stored other declarations already. */
    if (atomic_load(&engine->control_block->stop_reason) == JOBQ__STOP_RESTART)
        return false;
    /* A worker that is stopping only completes its first pass. */
    return !state->first_pass_done || engine->input.control.stop == JOBQ__SHUTDOWN_NONE;
}

static void store_schedules(jobq__engine *engine)
{
    jobq__declarations *state = engine->declarations;
    const size_t count = jobq__worker_schedule_count(engine->worker);

    if (!is_pass_due(engine))
        return;

    for (; state->next < count; state->next++) {
        /* Many schedules on a slow store must not delay the renewal of the worker's lease. The next
         * call continues at state->next. */
        if (jobq__clock_mono_ms() >= engine->input.deadlines.renew_at_ms)
            return;
        jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
        if (!store_schedule(engine, state->next))
            break;
    }
    state->next = 0;
    state->first_pass_done = true;
    state->pass_at_ms = engine->now_ms + pass_interval_ms(engine);
}

static void log_limit(jobq__logger *logger, const char *queue, const jobq__limit_check *check)
{
    const jobq_slice jobs =
        check->limit->subject.p ? check->limit->subject : jobq__slice_text("all jobs");
    const char *star = check->limit->kind == JOBQ__BY_PREFIX ? "*" : "";

    if (check->outcome == JOBQ__LIMIT_RESTORED)
        jobq__logger_info(logger, "Restored the declared limit for %.*s%s in queue \"%s\"",
                          (int)jobs.n, (const char *)jobs.p, star, queue);
    else if (check->outcome == JOBQ__LIMIT_REMOVED)
        jobq__logger_info(logger,
                          "Removed the limit for %.*s%s in queue \"%s\", which is no longer "
                          "declared",
                          (int)jobs.n, (const char *)jobs.p, star, queue);
    else if (check->outcome == JOBQ__LIMIT_OVERRIDDEN)
        jobq__logger_warning(logger,
                             "the limit for %.*s%s in queue \"%s\" is not as configured, because "
                             "it was set or removed by hand; use \"jobqueue limit\" to change it",
                             (int)jobs.n, (const char *)jobs.p, star, queue);
}

/* Returns whether the pass is done with the queue. Failures are treated as in store_schedule, but
 * an unreachable store is an outage, which keeps the worker from fetching. */
static bool store_next_limit(jobq__engine *engine, jobq__declared_queue *queue)
{
    jobq__limit_check check;
    const int rc = jobq__declared_limits_check(engine->worker->queue, queue, &check);

    if (rc == 0 && check.outcome != JOBQ__LIMITS_CHECKED) {
        log_limit(engine->logger, queue->name, &check);
        jobq__engine_request_fetch(engine);
        return false;
    }
    if (rc == JOBQ_ECONNECT || rc == JOBQ_ETIMEOUT)
        jobq__outage_record_failure(engine, rc);
    else if (rc < 0 && jobq__engine_should_log(engine, "limits", jobq__slice_text(queue->name)))
        jobq__logger_error(engine->logger,
                           "cannot store the declared limits of queue \"%s\", will retry: %s",
                           queue->name, jobq_error_message(jobq_error_last()));
    jobq__error_clear();
    return true;
}

/* Returns false if the pass is interrupted for a renewal of the lease. */
static bool store_limits(jobq__engine *engine)
{
    jobq__declarations *state = engine->declarations;
    jobq__declared_limits *limits = &engine->worker->queue->declared_limits;

    if (!limits->queues || engine->input.control.stop != JOBQ__SHUTDOWN_NONE)
        return true;
    if (engine->now_ms >= limits->check_at_mono_ms)
        state->next_queue = limits->queues;
    while (state->next_queue && !jobq__outage_is_backing_off(engine)) {
        limits->check_at_mono_ms = jobq__clock_mono_ms() + pass_interval_ms(engine);
        jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
        if (store_next_limit(engine, state->next_queue))
            state->next_queue = state->next_queue->next;
        if (state->next_queue && jobq__clock_mono_ms() >= engine->input.deadlines.renew_at_ms)
            return false;
    }
    return true;
}

bool jobq__declarations_store(jobq__engine *engine)
{
    store_schedules(engine);
    return store_limits(engine);
}
