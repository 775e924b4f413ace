/* SPDX-License-Identifier: MIT
 *
 * A sleep ends for the first of these reasons that applies:
 *
 *     PG_SLEEP_   on                    or at           the caller then
 *     WOKEN       a readable wake_fd                    returns
 *     JOBS        PG_NOTIFY_READY       due_us          fetches the new or due job
 *     CONTROL     PG_NOTIFY_CONTROL                     queries for a pause, restart or cancel
 *     CHECK       PG_NOTIFY_DELAYED     next_check_us   queries for jobs and a new due_us
 *     TIMEOUT                           timeout_at_us   returns
 *
 * A wakeup's timer (wakeup.c) also ends it with PG_SLEEP_JOBS.
 */
#include <poll.h>
#include <string.h>

#include "driver/common/watch.h"
#include "driver/pgsql/sql/queries/connect.sql.inc"
#include "driver/pgsql/wait.h"
#include "util/clock.h"
#include "util/os/platform.h"

int jobq__pgsql_update_listening(pgsql_store *store, const pgsql_wait *wait)
{
    const bool is_needed =
        store->listener_position < PG_MAX_LISTENING || jobq__pgsql_awaits_job(wait);
    int rc;

    if (store->pooled || store->listening == is_needed)
        return 0;
    jobq__pgsql_restart_deadline(store);
    rc = jobq__pgsql_command(store, is_needed ? SQL_LISTEN : SQL_UNLISTEN);
    if (rc < 0)
        return rc;
    store->listening = is_needed;
    store->registered_us = jobq__clock_mono_us(); /* check again for pushes that it has missed */
    return 0;
}

/* Returns whether this wait is for the queue or job that a notification names. */
static bool is_awaited(const pgsql_wait *wait, const char *name)
{
    const jobq_wait *params = wait->params;

    if (name[0] == PG_JOB_PREFIX)
        return strcmp(wait->job_key, name) == 0;
    if (params->watch)
        return jobq__watch_find(params->watch, jobq__slice_text(name)) < params->watch->count;
    for (size_t i = 0; i < params->queue_count; i++)
        if (jobq__slice_equal(params->queues[i], jobq__slice_text(name)))
            return true;
    return false;
}

typedef struct {
    bool ready;           /* a job is ready, or the awaited job has ended */
    bool due_earlier;     /* a new delayed job may be due before timers->due_us */
    bool control_changed; /* there is a new pause, restart or cancel request */
} notifications;

/* A payload's first character is its type. The rest is a wakeup, or names a queue or job. */
static void handle_notification(pgsql_store *store, const pgsql_wait *wait, const char *payload,
                                notifications *seen)
{
    const char type = payload[0];
    const char *subject = payload + 1;

    if (type == PG_NOTIFY_CONTROL) {
        seen->control_changed = true;
    } else if (type == PG_NOTIFY_WAKEUP) {
        if (is_awaited(wait, jobq__pgsql_wakeup_queue(subject)) &&
            !jobq__pgsql_wakeup_start(store, subject))
            seen->ready = true; /* there is no room for the timer, so fetch now */
    } else if (type == PG_NOTIFY_ACKNOWLEDGED) {
        jobq__pgsql_wakeup_cancel(store, subject);
    } else if (type == PG_NOTIFY_READY) {
        seen->ready |= is_awaited(wait, subject);
    } else if (type == PG_NOTIFY_DELAYED) {
        seen->due_earlier |= is_awaited(wait, subject);
    }
}

/* Consumes the notifications that libpq has received, and returns what they mean for this wait. */
static notifications drain_notifications(pgsql_store *store, const pgsql_wait *wait)
{
    notifications seen = {false, false, false};
    PGnotify *notification;

    while ((notification = PQnotifies(store->conn)) != NULL) {
        handle_notification(store, wait, notification->extra, &seen);
        PQfreemem(notification);
    }
    return seen;
}

/* Consumes the notifications that arrived before this wait. Returns whether any concerns it. */
bool jobq__pgsql_drain_earlier_notifications(pgsql_store *store, const pgsql_wait *wait)
{
    const notifications seen = drain_notifications(store, wait);

    return seen.ready || seen.due_earlier || seen.control_changed ||
           jobq__pgsql_wakeup_next_us(store) <= jobq__clock_mono_us();
}

/* The polled descriptors. The caller makes FD_WAKE readable to end the wait. */
enum { FD_WAKE, FD_SERVER, FD_COUNT };

static int wait_for_descriptors(const pgsql_store *store, const pgsql_wait *wait,
                                const pgsql_timers *timers, struct pollfd fds[FD_COUNT])
{
    int64_t now_us = jobq__clock_mono_us(), wakeup_us = jobq__pgsql_wakeup_next_us(store);
    int64_t until = jobq__min(timers->next_check_us, timers->due_us);

    until = jobq__min(until, jobq__min(timers->timeout_at_us, wakeup_us));
    fds[FD_WAKE] = (struct pollfd){.fd = wait->params->wake_fd, .events = POLLIN};
    fds[FD_SERVER] =
        (struct pollfd){.fd = store->listening ? PQsocket(store->conn) : -1, .events = POLLIN};
    return jobq__os_poll_us(fds, FD_COUNT, until - now_us);
}

static void schedule_check_in_turn(const pgsql_store *store, pgsql_timers *timers, int64_t at_us)
{
    timers->next_check_us =
        jobq__min(timers->next_check_us, at_us + jobq__pgsql_check_delay_us(store));
}

void jobq__pgsql_defer_due_time(const pgsql_store *store, pgsql_timers *timers)
{
    if (store->listener_position == 0 || timers->due_us == INT64_MAX)
        return;
    if (store->listening)
        schedule_check_in_turn(store, timers, timers->due_us);
    timers->due_us = INT64_MAX;
}

/* Sleeps until the next event or timer. Returns a PG_SLEEP_ value or an error. */
static int sleep_once(pgsql_store *store, const pgsql_wait *wait, pgsql_timers *timers)
{
    struct pollfd fds[FD_COUNT] = {{0}};
    /* Notifications that arrived along with a result do not make the socket readable. */
    notifications seen = drain_notifications(store, wait);
    const bool notified = seen.ready | seen.due_earlier | seen.control_changed;
    int64_t now_us;

    if (!notified && wait_for_descriptors(store, wait, timers, fds) < 0)
        return jobq__error_wait_failed("postgresql");
    if (fds[FD_WAKE].revents)
        return PG_SLEEP_WOKEN;
    if (fds[FD_SERVER].revents) { /* only after polling, so `seen` is still empty */
        if (!PQconsumeInput(store->conn) || PQstatus(store->conn) == CONNECTION_BAD)
            return jobq__pgsql_connection_error(store, /* in_doubt */ false);
        seen = drain_notifications(store, wait);
    }

    now_us = jobq__clock_mono_us();
    seen.ready |= now_us >= jobq__pgsql_wakeup_next_us(store);
    if (seen.ready || now_us >= timers->due_us)
        return PG_SLEEP_JOBS;
    if (seen.control_changed && wait->params->control_version)
        return PG_SLEEP_CONTROL;
    if (seen.due_earlier)
        schedule_check_in_turn(store, timers, now_us);
    if (now_us >= timers->next_check_us)
        return PG_SLEEP_CHECK;
    return now_us >= timers->timeout_at_us ? PG_SLEEP_TIMEOUT : PG_SLEEP_AGAIN;
}

int jobq__pgsql_sleep(pgsql_store *store, const pgsql_wait *wait, const pgsql_timers *timers)
{
    pgsql_timers current = *timers;
    int result;

    do
        result = sleep_once(store, wait, &current);
    while (result == PG_SLEEP_AGAIN);
    return result;
}
