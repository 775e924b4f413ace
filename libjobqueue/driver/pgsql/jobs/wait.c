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
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <string.h>

#include "driver/common/watch.h"
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/client.sql.inc"
#include "driver/pgsql/sql/queries/jobs.sql.inc"
#include "util/clock.h"
#include "util/hash.h"
#include "util/os/platform.h"

enum { MAX_WAIT_MS = 1000000000 }; /* keeps the conversion to microseconds from overflowing */

/* Every NOTIFY wakes the server process of each listening connection. Only this many idle workers
 * of a queue therefore listen: those that a push would choose first. The others poll. */
enum { PG_MAX_LISTENING = 8 };

/* A client that waits for a job registers for notifications as if for a queue whose name is this
 * byte plus the job's id. No real queue name starts with it. */
enum { PG_JOB_PREFIX = '\x02' };

/* What is being waited for. This does not change during a wait. */
typedef struct {
    const jobq_wait *params;
    char job_key[131];     /* PG_JOB_PREFIX and the awaited job's id, "" = none */
    int64_t listener_hash; /* of the queues and the job, to tell if they are registered */
} pgsql_wait;

/* When a sleep ends even without a notification. INT64_MAX means never. */
typedef struct {
    int64_t timeout_at_us; /* the wait times out */
    int64_t due_us;        /* the next work, such as a delayed job, is due */
    int64_t next_check_us; /* the store should be queried again */
} pgsql_timers;

/* Why a sleep has ended. */
enum {
    PG_SLEEP_AGAIN,   /* nothing relevant has happened */
    PG_SLEEP_CHECK,   /* it is time to query the store */
    PG_SLEEP_WOKEN,   /* the caller's wake_fd is readable */
    PG_SLEEP_TIMEOUT, /* the wait has timed out */
    PG_SLEEP_JOBS,    /* work was announced or has become due */
    PG_SLEEP_CONTROL  /* a change of the control version was announced */
};

enum {
    REGISTRATION_TTL_MS = 60000,
    RENEW_MARGIN_US = 30000000 /* a registration is renewed when this much of it remains */
};

enum {
    CHECK_INTERVAL_US = 1000000, /* a job can be pushed, or can end, without a notification */
    CONTROL_POLL_MS = 900        /* maximum interval when polling for pauses and restarts */
};

/* Every listener knows when the next delayed job or round is due, but one is enough for it. The
 * others check this much later, and normally find that it has been done. Nothing cancels these
 * checks, so their delays grow quadratically: a late one covers many jobs. */
static int64_t check_delay_us(const pgsql_store *store)
{
    return store->listener_position * store->listener_position * PG_DELAY_PER_POSITION_US;
}

static bool awaits_job(const pgsql_wait *wait)
{
    return wait->job_key[0] != '\0';
}

static bool has_control_changed(const pgsql_store *store, const jobq_wait *params)
{
    return params->control_version && *params->control_version != store->control_version;
}

/* Converts a due time on the server's clock (0 = never) to the monotonic clock (INT64_MAX =
 * never). */
static int64_t to_monotonic_us(int64_t due_ms, int64_t now_ms)
{
    if (due_ms <= 0 || due_ms - now_ms >= MAX_WAIT_MS)
        return INT64_MAX;
    return jobq__clock_mono_us() + (due_ms - now_ms) * 1000;
}

/* ---- queues that are known to be empty ------------------------------------------------------- */

/* A wait normally starts with a check. But if the preceding exchange left the queues empty while
 * the connection was registered, that exchange serves as the check. This saves a query each time a
 * worker becomes idle. */

/* Records that the exchange left its queues empty, so that the next wait can skip a query. */
static void remember_empty_queues(pgsql_store *store, const jobq_exchange *exchange,
                                  int64_t next_delayed_ms)
{
    store->empty_queues.found_us = jobq__clock_mono_us();
    store->empty_queues.hash = jobq__sql_hash_queues(exchange->queues, exchange->queue_count,
                                                     /* include_internal */ false);
    store->empty_queues.until_us = to_monotonic_us(next_delayed_ms, exchange->now_ms);
}

/* Returns whether the last exchange covered the queues of this wait. Internal queues are ignored,
 * because only some exchanges include them. */
static bool were_queues_fetched(const pgsql_store *store, const jobq_wait *params)
{
    /* A worker with a watch leaves the queues without known work out of its exchanges, so a shorter
     * list still covers the watch. Only an exchange with no queues at all proves nothing. The hash
     * of the empty list identifies that case. */
    if (params->watch)
        return store->empty_queues.hash !=
               jobq__sql_hash_queues(NULL, 0, /* include_internal */ false);
    return store->empty_queues.hash ==
           jobq__sql_hash_queues(params->queues, params->queue_count, /* include_internal */ false);
}

/* Whether these queues were empty too recently to need a check, unless a notification arrived. */
static bool are_known_empty(const pgsql_store *store, const jobq_wait *params, int64_t now_us)
{
    const bool is_still_empty = store->empty_queues.found_us != 0 &&
                                now_us - store->empty_queues.found_us <= CHECK_INTERVAL_US &&
                                now_us < store->empty_queues.until_us;

    return is_still_empty && were_queues_fetched(store, params);
}

/* ---- checking -------------------------------------------------------------------------------- */

/* A push sends a NOTIFY only if the table `listener` has a row for its queue. Pushes thus cost no
 * NOTIFY while all workers are busy. The check writes these rows. For a worker of the queue "mail":
 *
 *      0 s  It becomes idle. The check finds nothing, and registers it for "mail" until 60 s.
 *     30 s  A periodic check renews the registration until 90 s.
 *     40 s  A push notifies it, and the wait ends. The registration stays for the next wait.
 *     41 s  It has been busy for a second, so its next fetch removes the registration (exchange.c).
 */

/* Whether the registration is missing, expires soon, or does not cover this wait. A connection
 * behind a pooler gets no notifications, and so never registers. */
static bool must_register(const pgsql_store *store, const pgsql_wait *wait)
{
    const bool awaits_anything = wait->params->queue_count > 0 || awaits_job(wait);

    if (store->pooled || !awaits_anything)
        return false;
    return store->listener_expires_us - jobq__clock_mono_us() < RENEW_MARGIN_US ||
           store->listener_hash != wait->listener_hash;
}

static void record_registration(pgsql_store *store, const pgsql_wait *wait)
{
    bool is_new = store->listener_expires_us == 0 || store->listener_hash != wait->listener_hash;

    store->listener_expires_us = jobq__clock_mono_us() + (int64_t)REGISTRATION_TTL_MS * 1000;
    store->listener_hash = wait->listener_hash;
    /* See recheck_us. */
    if (is_new)
        store->registered_us = jobq__clock_mono_us();
}

/* Returns JOBQ_WAIT_JOBS if the awaited job has finished or does not exist, otherwise 0 or an
 * error. */
static int check_job(pgsql_store *store, const pgsql_wait *wait)
{
    pgsql_params args = {0};
    int64_t has_ended = false;
    int rc;

    if (!awaits_job(wait))
        return 0;
    jobq__pgsql_add_text(&args, wait->params->job);
    rc = jobq__pgsql_run_integers(store, SQL_HAS_ENDED, &args, PG_SAFE_TO_RETRY, &has_ended, 1);
    return has_ended ? JOBQ_WAIT_JOBS : rc;
}

/* The result of the stored function poll(). */
enum {
    POLL_NOW,          /* the server's time in ms */
    POLL_READY,        /* whether a job is ready */
    POLL_NEXT_DELAYED, /* when the next delayed job is due; 0 = never */
    POLL_ELAPSED_US,   /* how long the query took */
    POLL_CONTROL_VERSION,
    POLL_COORDINATE_AT, /* when the next round is due; 0 = never */
    POLL_LISTENER_POSITION,
    POLL_COLUMNS
};

/* Calls the stored function poll(), which also registers this connection if that is necessary. */
static int run_poll_query(pgsql_store *store, const pgsql_wait *wait, int64_t due_mark,
                          int64_t row[POLL_COLUMNS])
{
    const bool registering = must_register(store, wait);
    pgsql_params args = {0};
    int rc;

    jobq__pgsql_restart_deadline(store);
    /* An awaited job is registered like one more queue, whose name is job_key. */
    jobq__pgsql_add_array(&args, PG_TEXT, wait->params->queue_count + (awaits_job(wait) ? 1 : 0));
    for (size_t i = 0; i < wait->params->queue_count; i++)
        jobq__pgsql_append_slice(&args, wait->params->queues[i]);
    if (awaits_job(wait))
        jobq__pgsql_append_slice(&args, jobq__slice_text(wait->job_key));
    jobq__pgsql_add_marks(store, &args, wait->params->queues, wait->params->queue_count);
    jobq__pgsql_add_optional_int(&args, !store->pooled, store->listener_key);
    jobq__pgsql_add_optional_int(&args, registering, REGISTRATION_TTL_MS);
    jobq__pgsql_add_int(&args, due_mark);
    rc = jobq__pgsql_run_integers(store, SQL_POLL, &args, PG_SAFE_TO_RETRY, row, POLL_COLUMNS);
    if (rc < 0)
        return rc;
    /* Watches share one placeholder queue, but cannot stand in for each other. */
    store->listener_position =
        wait->params->watch ? 0 : jobq__min(row[POLL_LISTENER_POSITION], PG_MAX_LISTENING);
    store->discarded_notification = false;
    if (registering)
        record_registration(store, wait);
    return 0;
}

/* Returns the server's time at which a worker is next needed, or 0 for never. */
static int64_t next_due_ms(const jobq_wait *params, const int64_t row[POLL_COLUMNS])
{
    const int64_t delayed_ms = params->queue_count > 0 ? row[POLL_NEXT_DELAYED] : 0;
    const int64_t coordinate_ms = row[POLL_COORDINATE_AT];

    if (coordinate_ms > 0 && (delayed_ms == 0 || coordinate_ms < delayed_ms))
        return coordinate_ms;
    return delayed_ms;
}

/* Whether a round or a delayed job needs this worker now. A job that has only just become due is
 * left to the listeners before it. */
static bool has_due_work(const pgsql_store *store, const jobq_wait *params,
                         const int64_t row[POLL_COLUMNS])
{
    const int64_t delay_ms = store->listening ? check_delay_us(store) / 1000 : 0;

    if (row[POLL_COORDINATE_AT] > 0 && row[POLL_COORDINATE_AT] <= row[POLL_NOW])
        return true;
    return params->queue_count > 0 && row[POLL_NEXT_DELAYED] > 0 &&
           row[POLL_NEXT_DELAYED] + delay_ms <= row[POLL_NOW];
}

/* Registers if necessary, and queries the store. Returns a JOBQ_WAIT_* value that ends the wait, an
 * error, or 0 if nothing was found. *due_us_out then says when the next work is due. */
static int check_store(pgsql_store *store, const pgsql_wait *wait, int64_t *due_us_out)
{
    const int64_t due_mark = jobq__pgsql_begin_due_scan(store);
    jobq_watch *watch = wait->params->watch;
    int64_t row[POLL_COLUMNS], due_ms;
    bool has_work;
    int rc = run_poll_query(store, wait, due_mark, row);

    rc = rc ? rc : jobq__pgsql_refresh_watch(store, watch);
    if (rc < 0)
        return rc;

    due_ms = next_due_ms(wait->params, row);
    *due_us_out = to_monotonic_us(due_ms, row[POLL_NOW]);
    /* The cost decides how often a scan may ignore due_mark and read the whole index. The mark must
     * not advance, because poll() has not made the due jobs ready. */
    jobq__pgsql_end_due_scan(store, due_mark, row[POLL_ELAPSED_US], /* all_handled */ false,
                             row[POLL_NOW]);
    store->control_version = row[POLL_CONTROL_VERSION];
    has_work =
        row[POLL_READY] || (watch && watch->is_due) || has_due_work(store, wait->params, row);
    /* A worker that only polls mostly sees work for which a listener has just been woken. It takes
     * over only if its next check finds work too. */
    store->has_left_work = has_work && !store->has_left_work && !store->listening &&
                           store->listener_position == PG_MAX_LISTENING;
    if (has_work && !store->has_left_work)
        return JOBQ_WAIT_JOBS;

    /* No job is ready, so other workers were faster. Cancel the wakeups' timers. */
    store->wakeup_count = 0;
    return has_control_changed(store, wait->params) ? JOBQ_WAIT_CONTROL : check_job(store, wait);
}

int jobq__pgsql_is_any_ready(pgsql_store *store, const jobq_slice *queues, size_t count,
                             bool *ready_out)
{
    pgsql_params args = {0};
    int64_t row[POLL_COLUMNS];
    int rc;

    jobq__pgsql_add_text_array(&args, queues, count);
    jobq__pgsql_add_marks(store, &args, NULL, 0);
    jobq__pgsql_add_null(&args, PG_INT8); /* listener_key */
    jobq__pgsql_add_null(&args, PG_INT8); /* listener_ttl */
    jobq__pgsql_add_int(&args, 0);        /* due_mark */
    rc = jobq__pgsql_run_integers(store, SQL_POLL, &args, PG_SAFE_TO_RETRY, row, POLL_COLUMNS);
    if (rc == 0)
        *ready_out = row[POLL_READY];
    return rc;
}

/* ---- sleeping -------------------------------------------------------------------------------- */

/* A sleep ends for the first of these reasons that applies:
 *
 *     PG_SLEEP_   on                    or at           the caller then
 *     WOKEN       a readable wake_fd                    returns
 *     JOBS        PG_NOTIFY_READY       due_us          fetches the new or due job
 *     CONTROL     PG_NOTIFY_CONTROL                     queries for a pause, restart or cancel
 *     CHECK       PG_NOTIFY_DELAYED     next_check_us   queries for jobs and a new due_us
 *     TIMEOUT                           timeout_at_us   returns
 *
 * A wakeup's timer (wakeup.c) also ends it with PG_SLEEP_JOBS. */

/* Executes LISTEN or UNLISTEN if the connection's position among the listeners requires that. */
static int update_listening(pgsql_store *store, const pgsql_wait *wait)
{
    const bool is_needed = store->listener_position < PG_MAX_LISTENING || awaits_job(wait);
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
static bool drain_earlier_notifications(pgsql_store *store, const pgsql_wait *wait)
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
    timers->next_check_us = jobq__min(timers->next_check_us, at_us + check_delay_us(store));
}

/* Replaces timers->due_us with a later check, unless this is the first of the idle listeners. */
static void defer_due_time(const pgsql_store *store, pgsql_timers *timers)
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

/* Sleeps until a relevant notification or a timer. Returns a PG_SLEEP_ value or an error. */
static int sleep_until_event(pgsql_store *store, const pgsql_wait *wait, const pgsql_timers *timers)
{
    pgsql_timers current = *timers;
    int result;

    do
        result = sleep_once(store, wait, &current);
    while (result == PG_SLEEP_AGAIN);
    return result;
}

/* ---- the loop -------------------------------------------------------------------------------- */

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
    return now_us + CHECK_INTERVAL_US;
}

/* The first check can be skipped if an exchange has just found the queues empty and any later push
 * would have seen the registration. */
static bool can_skip_first_check(const pgsql_store *store, const pgsql_wait *wait)
{
    const int64_t now_us = jobq__clock_mono_us();
    const bool is_registered = store->listening && !must_register(store, wait) &&
                               !jobq__pgsql_must_register_watch(store, wait->params->watch);
    /* Just after a registration, a push that did not see it may still commit (see recheck_us). The
     * factor 2 is a safety margin. */
    const bool registered_recently = now_us - store->registered_us < 2 * recheck_us[RECHECKS - 1];

    if (awaits_job(wait) || has_control_changed(store, wait->params))
        return false;
    if (!is_registered || registered_recently || store->discarded_notification)
        return false;
    return are_known_empty(store, wait->params, now_us);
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
        sleep_result = sleep_until_event(store, wait, &timers);
    while (sleep_result == PG_SLEEP_CHECK);
    return to_wait_result(sleep_result);
}

/* Ends the wait after a check has found work. Returns a JOBQ_WAIT_* value or an error. */
static int end_wait_with_jobs(pgsql_store *store, const pgsql_wait *wait, int64_t timeout_at_us)
{
    /* A job that stays locked must not hide a pause or restart. */
    if (store->locked_job.is_suspected && has_control_changed(store, wait->params))
        return JOBQ_WAIT_CONTROL;
    store->locked_job.check_found_work = true;
    return store->locked_job.is_suspected ? back_off_from_locked_job(store, wait, timeout_at_us)
                                          : JOBQ_WAIT_JOBS;
}

/* Returns a JOBQ_WAIT_* value or an error. */
static int wait_loop(pgsql_store *store, const pgsql_wait *wait, int64_t timeout_at_us)
{
    const bool was_notified = drain_earlier_notifications(store, wait);
    const jobq_watch *watch = wait->params->watch;
    pgsql_timers timers = {.timeout_at_us = timeout_at_us};
    int64_t backoff_ms = 0;
    int check_result = 0; /* 0 until a check returns a JOBQ_WAIT_* value or an error */

    if (!was_notified && can_skip_first_check(store, wait))
        timers.due_us = store->empty_queues.until_us; /* as the exchange has reported */
    else
        check_result = check_store(store, wait, &timers.due_us);

    while (check_result == 0) {
        const int rc = update_listening(store, wait);
        int sleep_result;

        if (rc < 0)
            return rc;
        store->locked_job.is_suspected = false; /* no job is ready, not even a locked one */
        timers.next_check_us = schedule_check(store, wait, &backoff_ms);
        defer_due_time(store, &timers);
        if (watch && watch->timer_ms) /* when a watched queue next has work; also monotonic */
            timers.due_us = jobq__min(timers.due_us, watch->timer_ms * 1000);
        sleep_result = sleep_until_event(store, wait, &timers);
        if (sleep_result != PG_SLEEP_CHECK && sleep_result != PG_SLEEP_CONTROL)
            return to_wait_result(sleep_result);
        check_result = check_store(store, wait, &timers.due_us);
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
        timeout_at_us = jobq__clock_mono_us() + jobq__min(params->timeout_ms, MAX_WAIT_MS) * 1000;
    rc = update_listening(store, &wait);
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
        remember_empty_queues(store, exchange, next_delayed_ms);
}
