/* SPDX-License-Identifier: MIT
 *
 * Blocks an idle worker until one of its queues may have work, or a client until a job has ended.
 *
 * A worker for the queue "mail" goes through these steps, of which wait_loop() runs the last two:
 *
 * 1. Its exchange finds no job.
 * 2. It "checks": one query registers it for "mail" and looks for work again. The registration also
 *    serves later waits.
 * 3. It sleeps until one of these happens:
 *
 *        a push is announced, or work is due (due_us)      return JOBQ_WAIT_JOBS
 *        the caller's timeout expires (timeout_at_us)      return JOBQ_WAIT_TIMEOUT
 *        the caller's wake_fd becomes readable             return JOBQ_WAIT_WOKEN
 *        the next check is due (next_check_us)             go to step 2
 *        a pause, restart or cancel request is announced   go to step 2
 *
 * A check returns JOBQ_WAIT_CONTROL if the control version has changed.
 *
 * Behind a connection pooler, there are no notifications, and the checks repeat at growing
 * intervals. Idle workers beyond PG_MAX_LISTENING only check too, at a fixed interval.
 */
#include "driver/pgsql/wait.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "util/clock.h"
#include "util/hash.h"

enum {
    JOB_CHECK_INTERVAL_US = 1000000, /* a job can finish without a notification */
    CONTROL_POLL_MS = 900            /* maximum interval when polling for pauses and restarts */
};

/* A push that starts before the registration sends no notification. If it commits after the check,
 * it would go unnoticed. The queues are therefore checked again this long after registering. */
static const int64_t recheck_us[] = {10000, 100000};
enum { RECHECKS = JOBQ_ARRAY_LENGTH(recheck_us) };

/* Returns the limit of a backoff: the caller's poll interval, but short enough for a worker to
 * notice a pause or restart within a second. */
static int64_t max_poll_interval_ms(const jobq_wait *params)
{
    return params->control_version && params->poll_ms > CONTROL_POLL_MS ? CONTROL_POLL_MS
                                                                        : params->poll_ms;
}

/* Returns the time of the next check, which happens even if no notification arrives. */
static int64_t schedule_check(const pgsql_store *store, const pgsql_wait *wait, int64_t *backoff_ms)
{
    const int64_t now_us = jobq__clock_mono_us();

    if (store->pooled)
        return now_us + jobq__poll_backoff(backoff_ms, max_poll_interval_ms(wait->params)) * 1000;
    if (!store->listening)
        return now_us + (int64_t)CONTROL_POLL_MS * 1000;
    for (size_t i = 0; i < RECHECKS; i++) {
        const int64_t at_us = store->registered_us + recheck_us[i];

        if (at_us > now_us)
            return at_us;
    }
    return now_us +
           (jobq__pgsql_awaits_job(wait) ? JOB_CHECK_INTERVAL_US : PG_MAX_CHECK_INTERVAL_US);
}

/* The first check can be skipped if an exchange has just found the queues empty and any later push
 * would have sent a notification. */
static bool can_skip_first_check(const pgsql_store *store, const pgsql_wait *wait)
{
    const int64_t now_us = jobq__clock_mono_us();
    const bool is_registered = store->listening && !jobq__pgsql_must_register(store, wait) &&
                               !jobq__pgsql_must_register_watch(store, wait->params->watch);
    /* Just after a registration, a push that did not see it may still commit (see recheck_us). The
     * factor 2 is a safety margin. */
    const bool registered_recently = now_us - store->registered_us < 2 * recheck_us[RECHECKS - 1];

    if (jobq__pgsql_awaits_job(wait) || jobq__pgsql_has_control_changed(store, wait->params))
        return false;
    if (!is_registered || registered_recently || store->discarded_notification)
        return false;
    return jobq__pgsql_are_known_empty(store, wait->params, now_us);
}

static int to_wait_result(int sleep_result)
{
    static const int wait_results[] = {[PG_SLEEP_WOKEN] = JOBQ_WAIT_WOKEN,
                                       [PG_SLEEP_TIMEOUT] = JOBQ_WAIT_TIMEOUT,
                                       [PG_SLEEP_JOBS] = JOBQ_WAIT_JOBS,
                                       [PG_SLEEP_CONTROL] = JOBQ_WAIT_CONTROL};

    return sleep_result < 0 ? sleep_result : wait_results[sleep_result];
}

/* If another transaction has locked a ready job, every check finds it and every exchange skips it.
 * store->locked_job prevents a busy loop:
 *
 * 1. A check finds work. end_wait_with_jobs() sets check_found_work.
 * 2. The exchange reserves nothing. detect_locked_job() sets is_suspected.
 * 3. If the next wait finds work at once, end_wait_with_jobs() backs off. Otherwise another worker
 *    was merely faster, and wait_loop() clears is_suspected. */

static void detect_locked_job(pgsql_store *store, size_t reserved)
{
    if (reserved > 0)
        store->locked_job.backoff_ms = 0;
    store->locked_job.is_suspected = store->locked_job.check_found_work && reserved == 0;
    store->locked_job.check_found_work = false;
}

/* Sleeps for a growing interval, without checks, which would only find the locked job again.
 * Returns a JOBQ_WAIT_* value or an error. */
static int back_off_from_locked_job(pgsql_store *store, const pgsql_wait *wait,
                                    int64_t timeout_at_us)
{
    const int64_t backoff_ms =
        jobq__poll_backoff(&store->locked_job.backoff_ms, max_poll_interval_ms(wait->params));
    const pgsql_timers timers = {.timeout_at_us = timeout_at_us,
                                 .due_us = jobq__clock_mono_us() + backoff_ms * 1000,
                                 .next_check_us = INT64_MAX};
    int sleep_result;

    store->wakeup_count = 0; /* cancels the timers for jobs that notifications have announced */
    if (wait->params->watch)
        wait->params->watch->is_due = false; /* forget that the check has found work */
    do
        sleep_result = jobq__pgsql_sleep(store, wait, &timers);
    while (sleep_result == PG_SLEEP_CHECK);
    return to_wait_result(sleep_result);
}

/* Ends the wait after a check has found work. Returns a JOBQ_WAIT_* value or an error. */
static int end_wait_with_jobs(pgsql_store *store, const pgsql_wait *wait, int64_t timeout_at_us)
{
    /* A job that stays locked must not hide a pause or restart. */
    if (store->locked_job.is_suspected && jobq__pgsql_has_control_changed(store, wait->params))
        return JOBQ_WAIT_CONTROL;
    store->locked_job.check_found_work = true;
    return store->locked_job.is_suspected ? back_off_from_locked_job(store, wait, timeout_at_us)
                                          : JOBQ_WAIT_JOBS;
}

/* Returns a JOBQ_WAIT_* value or an error. */
static int wait_loop(pgsql_store *store, const pgsql_wait *wait, int64_t timeout_at_us)
{
    const bool was_notified = jobq__pgsql_drain_earlier_notifications(store, wait);
    const jobq_watch *watch = wait->params->watch;
    pgsql_timers timers = {.timeout_at_us = timeout_at_us};
    int64_t backoff_ms = 0;
    int check_result = 0; /* 0 until a check returns a JOBQ_WAIT_* value or an error */

    if (!was_notified && can_skip_first_check(store, wait))
        timers.due_us = store->empty_queues.until_us; /* as the exchange has reported */
    else
        check_result = jobq__pgsql_check_store(store, wait, &timers.due_us);

    while (check_result == 0) {
        const int rc = jobq__pgsql_update_listening(store, wait);
        int sleep_result;

        if (rc < 0)
            return rc;
        store->locked_job.is_suspected = false; /* no job is ready, not even a locked one */
        timers.next_check_us = schedule_check(store, wait, &backoff_ms);
        jobq__pgsql_defer_due_time(store, &timers);
        if (watch && watch->timer_ms) /* when a watched queue next has work; also monotonic */
            timers.due_us = jobq__min(timers.due_us, watch->timer_ms * 1000);
        sleep_result = jobq__pgsql_sleep(store, wait, &timers);
        if (sleep_result != PG_SLEEP_CHECK && sleep_result != PG_SLEEP_CONTROL)
            return to_wait_result(sleep_result);
        check_result = jobq__pgsql_check_store(store, wait, &timers.due_us);
    }
    return check_result == JOBQ_WAIT_JOBS ? end_wait_with_jobs(store, wait, timeout_at_us)
                                          : check_result;
}

/* Sets the name under which notifications announce the end of the awaited job, if there is one. */
static void set_awaited_job(pgsql_wait *wait)
{
    const jobq_slice id = wait->params->job;

    if (id.p && id.n > 0 && id.n < sizeof(wait->job_key) - 1) {
        wait->job_key[0] = PG_JOB_PREFIX;
        memcpy(wait->job_key + 1, id.p, id.n);
    }
}

static int run_wait(pgsql_store *store, const jobq_wait *params)
{
    pgsql_wait wait = {.params = params};
    int64_t timeout_at_us = INT64_MAX;
    int rc = jobq__pgsql_enter(store);

    if (rc < 0)
        return rc;
    set_awaited_job(&wait);
    /* If this hash differs from that of the last wait, the connection must register again. */
    wait.listener_hash =
        jobq__sql_hash_queues(params->queues, params->queue_count, /* include_internal */ true) ^
        (int64_t)jobq__hash64(0, wait.job_key, strlen(wait.job_key));
    if (params->timeout_ms >= 0)
        timeout_at_us =
            jobq__clock_mono_us() + jobq__min(params->timeout_ms, PG_MAX_WAIT_MS) * 1000;
    rc = jobq__pgsql_update_listening(store, &wait);
    if (rc == 0)
        rc = wait_loop(store, &wait, timeout_at_us);
    store->empty_queues.found_us = 0; /* an exchange's result is good for only one wait */
    store->wait_ended_us = jobq__clock_mono_us();
    return jobq__pgsql_leave(store, rc);
}

/* Registering all queues of a watch is slow, so they stay registered while the worker is busy. They
 * cause notifications only while it is also registered for this placeholder. */
static const jobq_slice watch_placeholder_queue = {"", 0};

int jobq__pgsql_wait(void *store, const jobq_wait *params)
{
    jobq_wait adjusted = *params;

    if (params->watch) {
        adjusted.queues = &watch_placeholder_queue;
        adjusted.queue_count = 1;
    }
    return run_wait(store, &adjusted);
}

void jobq__pgsql_prepare_next_wait(pgsql_store *store, const jobq_exchange *exchange,
                                   size_t reserved, int64_t next_delayed_ms)
{
    detect_locked_job(store, reserved);
    store->empty_queues.found_us = 0; /* not known to be empty */
    if (exchange->exhausted && store->listener_expires_us != 0)
        jobq__pgsql_remember_empty_queues(store, exchange, next_delayed_ms);
}
