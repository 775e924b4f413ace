/* SPDX-License-Identifier: MIT
 *
 * Blocks an idle worker until one of its queues may have work, or a client until a job has ended.
 *
 * wait_loop(), near the end, alternates between two things:
 *
 * - A check queries the store. It also registers the connection in the table `listener`. Pushes
 *   notify only queues that have listeners, so they cost no NOTIFY while all workers are busy.
 * - A sleep lasts until a notification arrives or a timer expires. Behind a connection pooler there
 *   are no notifications (store->listening is false), so the checks repeat at growing intervals.
 *
 * Between two waits, a worker makes an "exchange", the call that acknowledges finished jobs and
 * reserves new ones. What must outlast a wait is kept in the store, in groups of fields that each
 * have a section below:
 *
 *   watch_*       a long list of queues that stays registered    "watches"
 *   listener_*    this connection's registration                 "checking for jobs"
 *   wakeup*       timers for jobs that were announced            "notifications"
 *   empty_queues  the queues that the last exchange left empty   "skipping the first check"
 *   locked_job    signs of a ready job that cannot be reserved   "backing off from a locked job"
 *
 * Points in time that are named *_us are on the monotonic clock.
 */
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/connect.sql.inc"
#include "driver/pgsql/sql/queries/worker.sql.inc"
#include "driver/watch.h"
#include "util/clock.h"
#include "util/hash.h"
#include "util/platform.h"

/* A client that waits for a job registers as if for a queue named JOB_PREFIX plus the job's id. No
 * real queue name starts with this byte. */
enum { JOB_PREFIX = '\x02' };
enum { JOB_CHECK_INTERVAL_US = 1000000 }; /* a job can finish without a notification */
enum {
    REGISTRATION_TTL_MS = 60000,      /* lifetime of a registration */
    WATCH_TTL_MS = 600000,            /* likewise for a watch (see below) */
    RENEW_MARGIN_US = 35000000,       /* renew a registration that expires within this time */
    MAX_CHECK_INTERVAL_US = 30000000, /* maximum interval between checks */
    EMPTY_VALID_US = 20000000,        /* how long an exchange's "empty" result is trusted */
    CONTROL_POLL_MS = 900,            /* maximum interval when polling for pauses and restarts */
    MAX_WAIT_MS = 1000000000          /* keeps the conversion to microseconds from overflowing */
};
/* A push that starts before the registration sends no notification. If it commits after the check,
 * it would go unnoticed. The queues are therefore checked again this long after registering. */
static const int64_t recheck_us[] = {10000, 100000};
enum { RECHECKS = JOBQ_ARRAY_LENGTH(recheck_us) };

typedef struct {
    const jobq_wait *params;
    int64_t listener_hash; /* of the queues and the job, to tell if they are registered */
    int64_t timeout_at_us; /* when the wait times out; INT64_MAX = never */
    int64_t due_us;        /* when the next work, such as a delayed job, is due */
    int64_t next_check_us; /* time of the next scheduled check */
    int recheck_index;     /* index into recheck_us; RECHECKS when finished */
    int64_t backoff_ms;    /* without notifications: the growing interval between checks */
    char job_key[131];     /* JOB_PREFIX and the awaited job's id, "" = none */
} wait_state;

static bool awaits_job(const wait_state *state)
{
    return state->job_key[0] != '\0';
}

/* Converts a due time on the server's clock (0 = never) to the monotonic clock (INT64_MAX =
 * never). */
static int64_t to_monotonic_us(int64_t due_ms, int64_t now_ms)
{
    if (due_ms <= 0 || due_ms - now_ms >= MAX_WAIT_MS)
        return INT64_MAX;
    return jobq__clock_mono_us() + (due_ms - now_ms) * 1000;
}

/* ---- watches --------------------------------------------------------------------------------- */

/* A worker with very many queues passes them as a "watch" (driver/watch.h). The list is registered
 * once for many waits, and one query finds the queues that have work.
 *
 * The list stays registered while the worker is busy, so the worker needs another way to say that
 * it is idle. It registers for this placeholder queue, which turns on the notifications for all
 * queues of its watch. */
static const jobq_slice watch_placeholder_queue = {"", 0};

static bool must_register_watch(const pgsql_store *store, const jobq_watch *watch)
{
    return watch && store->listening &&
           (store->watch_hash != watch->hash || jobq__clock_mono_us() >= store->watch_renew_us);
}

static int register_watch(pgsql_store *store, const jobq_watch *watch)
{
    pgsql_params args = {0};
    int rc;

    jobq__pgsql_add_text_array(&args, watch->queues, watch->count);
    jobq__pgsql_add_int(&args, store->listener_key);
    jobq__pgsql_add_int(&args, WATCH_TTL_MS);
    rc = jobq__pgsql_run_integers(store, SQL_REGISTER_WATCH, &args, PG_SAFE_TO_RETRY, NULL, 0);
    if (rc < 0)
        return rc;
    store->registered_us = jobq__clock_mono_us();
    store->watch_hash = watch->hash;
    store->watch_renew_us = store->registered_us + (int64_t)WATCH_TTL_MS / 2 * 1000;
    return 0;
}

/* Stores in the watch which of its queues have work, and when more is due. */
static int find_work(pgsql_store *store, jobq_watch *watch)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    PGresult *res;
    int rc;

    jobq__pgsql_add_int(&args, MAX_CHECK_INTERVAL_US / 1000); /* how far to look ahead, in ms */
    rc = jobq__pgsql_run(store, SQL_FIND_WORK, &args, PG_SAFE_TO_RETRY, &res);
    if (rc < 0)
        return rc;
    rows = jobq__pgsql_rows(res);
    return jobq__pgsql_free_rows(&rows, jobq__sql_read_work(&rows.base, watch));
}

int jobq__pgsql_watch(void *store, jobq_watch *watch)
{
    const int rc = jobq__pgsql_enter(store);

    return rc ? rc : jobq__pgsql_leave(store, find_work(store, watch));
}

/* Registers the watch if necessary, and finds its queues that have work. `watch` may be NULL. */
static int refresh_watch(pgsql_store *store, jobq_watch *watch)
{
    int rc;

    if (!watch)
        return 0;
    rc = must_register_watch(store, watch) ? register_watch(store, watch) : 0;
    return rc ? rc : find_work(store, watch);
}

/* Makes the wait end at `due_us`, or earlier if a watched queue has work by then. */
static void set_due_time(wait_state *state, int64_t due_us)
{
    const jobq_watch *watch = state->params->watch;

    state->due_us = watch && watch->timer_ms ? jobq__min(due_us, watch->timer_ms * 1000) : due_us;
}

/* ---- checking for jobs ----------------------------------------------------------------------- */

/* A registration outlasts the wait. An exchange removes it once the worker has been busy for a
 * second, and sets store->listener_expires_us to 0. */
static bool must_register(const pgsql_store *store, const wait_state *state)
{
    const bool awaits_anything = state->params->queue_count > 0 || awaits_job(state);

    if (!store->listening || !awaits_anything)
        return false;
    return store->listener_expires_us - jobq__clock_mono_us() < RENEW_MARGIN_US ||
           store->listener_hash != state->listener_hash;
}

static void record_registration(pgsql_store *store, const wait_state *state)
{
    bool is_new = store->listener_expires_us == 0 || store->listener_hash != state->listener_hash;

    store->listener_expires_us = jobq__clock_mono_us() + (int64_t)REGISTRATION_TTL_MS * 1000;
    store->listener_hash = state->listener_hash;
    /* A mere renewal leaves no gap in the notifications, so it needs no rechecks. */
    if (is_new)
        store->registered_us = jobq__clock_mono_us();
}

/* A pause, restart or cancel request increments the store's "control version", which ends a
 * worker's wait. params->control_version points to the version that the caller has seen. It is NULL
 * if the caller does not care about such requests. */
static bool has_control_changed(const pgsql_store *store, const jobq_wait *params)
{
    return params->control_version && *params->control_version != store->control_version;
}

/* Returns JOBQ_WAIT_JOBS if the awaited job has finished or does not exist, otherwise 0 or an
 * error. */
static int check_job(pgsql_store *store, const wait_state *state)
{
    pgsql_params args = {0};
    int64_t has_ended = false;
    int rc;

    if (!awaits_job(state))
        return 0;
    jobq__pgsql_add_text(&args, state->params->job);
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
    POLL_COORDINATE_AT, /* when a worker must next apply limits or advance batches; 0 = never */
    POLL_COLUMNS
};

/* Calls the stored function poll(), which also registers this connection if that is necessary.
 * The "marks" are only an optimization: they tell the index scans of ready and delayed jobs where
 * to start, in order to skip deleted rows (scan_start.c). */
static int run_poll_query(pgsql_store *store, const wait_state *state, int64_t due_mark,
                          int64_t row[POLL_COLUMNS])
{
    const bool registering = must_register(store, state);
    pgsql_params args = {0};
    int rc;

    jobq__pgsql_restart_deadline(store);
    jobq__pgsql_add_array(&args, PG_TEXT, state->params->queue_count + (awaits_job(state) ? 1 : 0));
    for (size_t i = 0; i < state->params->queue_count; i++)
        jobq__pgsql_append_slice(&args, state->params->queues[i]);
    if (awaits_job(state))
        jobq__pgsql_append_slice(&args, jobq__slice_text(state->job_key));
    jobq__pgsql_add_marks(store, &args, state->params->queues, state->params->queue_count);
    jobq__pgsql_add_optional_int(&args, registering, store->listener_key);
    jobq__pgsql_add_int(&args, REGISTRATION_TTL_MS);
    jobq__pgsql_add_int(&args, due_mark);
    rc = jobq__pgsql_run_integers(store, SQL_POLL, &args, PG_SAFE_TO_RETRY, row, POLL_COLUMNS);
    if (rc < 0)
        return rc;
    if (registering)
        record_registration(store, state);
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

/* Queries the store for work, and sets the timer for work that is due later. Returns
 * JOBQ_WAIT_JOBS, JOBQ_WAIT_CONTROL (after a pause, restart or cancel request), 0 if nothing was
 * found, or an error. */
static int check_store(pgsql_store *store, wait_state *state)
{
    const int64_t due_mark = jobq__pgsql_begin_due_scan(store);
    jobq_watch *watch = state->params->watch;
    int64_t row[POLL_COLUMNS], due_ms;
    int rc = run_poll_query(store, state, due_mark, row);

    rc = rc ? rc : refresh_watch(store, watch);
    if (rc < 0)
        return rc;

    due_ms = next_due_ms(state->params, row);
    set_due_time(state, to_monotonic_us(due_ms, row[POLL_NOW]));
    /* Record what the scan of delayed jobs has cost. It only read them, so its mark stays. */
    jobq__pgsql_end_due_scan(store, due_mark, row[POLL_ELAPSED_US], /* all_handled */ false,
                             row[POLL_NOW]);
    store->control_version = row[POLL_CONTROL_VERSION];
    if (row[POLL_READY] || (watch && watch->is_due))
        return JOBQ_WAIT_JOBS;
    if (due_ms > 0 && due_ms <= row[POLL_NOW])
        return JOBQ_WAIT_JOBS;

    /* No job is ready, so those that notifications have announced went to other workers. Cancel the
     * timers for fetching them (see "notifications" below). */
    store->wakeup_count = 0;
    return has_control_changed(store, state->params) ? JOBQ_WAIT_CONTROL : check_job(store, state);
}

/* Sets *ready_out to whether one of the queues has a ready job, even a locked one. */
int jobq__pgsql_is_any_ready(pgsql_store *store, const jobq_slice *queues, size_t count,
                             bool *ready_out)
{
    pgsql_params args = {0};
    int64_t row[POLL_COLUMNS];
    int rc;

    jobq__pgsql_add_text_array(&args, queues, count);
    jobq__pgsql_add_marks(store, &args, NULL, 0);
    jobq__pgsql_add_null(&args, PG_INT8); /* listener_key */
    jobq__pgsql_add_int(&args, 0);        /* listener_ttl */
    jobq__pgsql_add_int(&args, 0);        /* due_mark */
    rc = jobq__pgsql_run_integers(store, SQL_POLL, &args, PG_SAFE_TO_RETRY, row, POLL_COLUMNS);
    if (rc == 0)
        *ready_out = row[POLL_READY];
    return rc;
}

/* ---- notifications --------------------------------------------------------------------------- */

/* If every idle worker reacted to a new job, all but one would fetch in vain. A "wakeup" is a
 * notification that avoids this by naming one worker (wakeup.c):
 *
 * 1. Every worker starts a timer, which expires at once only for the named worker.
 * 2. That worker's fetch sends an acknowledgement, which cancels the other timers.
 * 3. If that worker is dead, the next timer expires and another worker fetches the job. */

static int start_listening(pgsql_store *store)
{
    if (store->pooled || store->listening)
        return 0;
    jobq__pgsql_restart_deadline(store);
    store->listening = jobq__pgsql_command(store, SQL_LISTEN) == 0;
    return store->listening ? 0 : jobq__error_code();
}

/* Returns whether this wait is for the queue or job that a notification names. */
static bool is_awaited(const wait_state *state, const char *payload)
{
    const jobq_wait *params = state->params;

    if (payload[0] == JOB_PREFIX)
        return strcmp(state->job_key, payload) == 0;
    if (params->watch)
        return jobq__watch_find(params->watch, jobq__slice_text(payload)) < params->watch->count;
    for (size_t i = 0; i < params->queue_count; i++)
        if (jobq__slice_equal(params->queues[i], jobq__slice_text(payload)))
            return true;
    return false;
}

typedef struct {
    bool ready;       /* a job is ready, or the awaited job has ended */
    bool due_earlier; /* a new delayed job may be due before the timer */
    bool control_changed;
} notifications;

/* Consumes the notifications that libpq has received, and returns what they mean for this wait. A
 * payload's first character is its type. */
static notifications drain_notifications(pgsql_store *store, const wait_state *state)
{
    notifications seen = {false, false, false};
    PGnotify *notification;

    while ((notification = PQnotifies(store->conn)) != NULL) {
        const char *payload = notification->extra;

        if (payload[0] == PG_NOTIFY_CONTROL) {
            seen.control_changed = true;
        } else if (payload[0] == PG_NOTIFY_WAKEUP) {
            if (is_awaited(state, jobq__pgsql_wakeup_queue(payload + 1)) &&
                !jobq__pgsql_wakeup_start(store, payload + 1))
                seen.ready = true; /* there is no room for the timer, so fetch now */
        } else if (payload[0] == PG_NOTIFY_ACKNOWLEDGED) {
            jobq__pgsql_wakeup_cancel(store, payload + 1);
        } else if (payload[0] && is_awaited(state, payload + 1)) {
            seen.ready |= payload[0] == PG_NOTIFY_READY;
            seen.due_earlier |= payload[0] == PG_NOTIFY_DELAYED;
        }
        PQfreemem(notification);
    }
    return seen;
}

/* ---- sleeping -------------------------------------------------------------------------------- */

/* Returns the limit of a backoff: the caller's poll interval, but short enough for a worker to
 * notice a pause or restart within a second. */
static int64_t max_poll_interval_ms(const jobq_wait *params)
{
    return params->control_version && params->poll_ms > CONTROL_POLL_MS ? CONTROL_POLL_MS
                                                                        : params->poll_ms;
}

/* Sets the time of the next check, which happens even if no notification arrives. */
static void schedule_check(const pgsql_store *store, wait_state *state)
{
    int64_t now_us = jobq__clock_mono_us();

    while (state->recheck_index < RECHECKS &&
           store->registered_us + recheck_us[state->recheck_index] <= now_us)
        state->recheck_index++;
    if (!store->listening) {
        state->next_check_us =
            now_us +
            jobq__poll_backoff(&state->backoff_ms, max_poll_interval_ms(state->params)) * 1000;
    } else if (state->recheck_index < RECHECKS) {
        state->next_check_us = store->registered_us + recheck_us[state->recheck_index++];
    } else {
        state->next_check_us =
            now_us + (awaits_job(state) ? JOB_CHECK_INTERVAL_US : MAX_CHECK_INTERVAL_US);
    }
}

/* The polled descriptors. The caller makes FD_WAKE readable to end the wait. */
enum { FD_WAKE, FD_SERVER, FD_COUNT };

static int wait_for_descriptors(const pgsql_store *store, const wait_state *state,
                                struct pollfd fds[FD_COUNT])
{
    int64_t now_us = jobq__clock_mono_us(), wakeup_us = jobq__pgsql_wakeup_next_us(store);
    int64_t until = jobq__min(state->next_check_us, state->due_us);

    until = jobq__min(until, jobq__min(state->timeout_at_us, wakeup_us));
    fds[FD_WAKE] = (struct pollfd){.fd = state->params->wake_fd, .events = POLLIN};
    fds[FD_SERVER] =
        (struct pollfd){.fd = store->listening ? PQsocket(store->conn) : -1, .events = POLLIN};
    return jobq__os_poll_us(fds, FD_COUNT, until - now_us);
}

/* Why a sleep has ended. */
enum {
    SLEEP_AGAIN,   /* nothing relevant has happened */
    SLEEP_CHECK,   /* it is time to query the store */
    SLEEP_WOKEN,   /* FD_WAKE is readable */
    SLEEP_TIMEOUT, /* the wait has timed out */
    SLEEP_JOBS,    /* work was announced or has become due */
    SLEEP_CONTROL  /* a change of the control version was announced */
};

/* Sleeps until the next event or timer. Returns a SLEEP_ value or an error. */
static int sleep_once(pgsql_store *store, const wait_state *state)
{
    struct pollfd fds[FD_COUNT] = {{0}};
    /* Notifications that arrived along with a result do not make the socket readable. */
    notifications seen = drain_notifications(store, state);
    const bool notified = seen.ready | seen.due_earlier | seen.control_changed;
    int64_t now_us;

    if (!notified && wait_for_descriptors(store, state, fds) < 0)
        return jobq__error_wait_failed("postgresql");
    if (fds[FD_WAKE].revents)
        return SLEEP_WOKEN;
    if (fds[FD_SERVER].revents) {
        if (!PQconsumeInput(store->conn) || PQstatus(store->conn) == CONNECTION_BAD)
            return jobq__pgsql_connection_error(store, /* in_doubt */ false);
        seen = drain_notifications(store, state);
    }
    now_us = jobq__clock_mono_us();
    seen.ready |= now_us >= jobq__pgsql_wakeup_next_us(store);
    if (seen.ready || now_us >= state->due_us)
        return SLEEP_JOBS;
    if (seen.control_changed && state->params->control_version)
        return SLEEP_CONTROL;
    if (seen.due_earlier || now_us >= state->next_check_us)
        return SLEEP_CHECK;
    return now_us >= state->timeout_at_us ? SLEEP_TIMEOUT : SLEEP_AGAIN;
}

/* Converts a result of sleep_once() that ends the wait to a JOBQ_WAIT_* value or an error. */
static int to_wait_result(int sleep_result)
{
    static const int wait_results[] = {[SLEEP_WOKEN] = JOBQ_WAIT_WOKEN,
                                       [SLEEP_TIMEOUT] = JOBQ_WAIT_TIMEOUT,
                                       [SLEEP_JOBS] = JOBQ_WAIT_JOBS,
                                       [SLEEP_CONTROL] = JOBQ_WAIT_CONTROL};

    return sleep_result < 0 ? sleep_result : wait_results[sleep_result];
}

/* ---- skipping the first check ---------------------------------------------------------------- */

/* If an exchange has emptied its queues while this connection was registered, they stay empty until
 * a notification arrives or a delayed job is due. */
static void remember_empty_queues(pgsql_store *store, const jobq_exchange *exchange,
                                  int64_t next_delayed_ms)
{
    store->empty_queues.found_us = 0; /* not known to be empty */
    if (!exchange->exhausted || store->listener_expires_us == 0)
        return;
    store->empty_queues.found_us = jobq__clock_mono_us();
    store->empty_queues.hash = jobq__sql_hash_queues(exchange->queues, exchange->queue_count,
                                                     /* include_internal */ false);
    store->empty_queues.until_us = to_monotonic_us(next_delayed_ms, exchange->now_ms);
}

/* Returns whether the last exchange covered the queues of this wait. The internal queues for
 * `failed` callbacks are ignored, because only some exchanges include them. */
static bool were_queues_fetched(const pgsql_store *store, const jobq_wait *params)
{
    /* With a watch, the worker leaves the queues without known work out of its exchanges, so a
     * shorter list still covers the watch. An exchange with no queues at all has not looked for
     * jobs, however, and proves nothing. The hash of the empty list identifies that case. */
    if (params->watch)
        return store->empty_queues.hash !=
               jobq__sql_hash_queues(NULL, 0, /* include_internal */ false);
    return store->empty_queues.hash ==
           jobq__sql_hash_queues(params->queues, params->queue_count, /* include_internal */ false);
}

/* The first check can be skipped if an exchange has just found the queues empty and any later push
 * would have sent a notification. */
static bool can_skip_first_check(const pgsql_store *store, const wait_state *state)
{
    const int64_t now_us = jobq__clock_mono_us();
    const bool is_registered = store->listening && !must_register(store, state) &&
                               !must_register_watch(store, state->params->watch);
    /* Just after a registration, a push that did not see it may still commit. */
    const bool registered_recently = now_us - store->registered_us < 2 * recheck_us[RECHECKS - 1];
    const bool is_still_empty = store->empty_queues.found_us != 0 &&
                                now_us - store->empty_queues.found_us <= EMPTY_VALID_US &&
                                now_us < store->empty_queues.until_us;

    if (awaits_job(state) || has_control_changed(store, state->params))
        return false;
    if (!is_registered || registered_recently)
        return false;
    return is_still_empty && were_queues_fetched(store, state->params);
}

/* ---- backing off from a locked job ----------------------------------------------------------- */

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
static int back_off_from_locked_job(pgsql_store *store, wait_state *state)
{
    const int64_t backoff_ms =
        jobq__poll_backoff(&store->locked_job.backoff_ms, max_poll_interval_ms(state->params));
    int sleep_result;

    store->wakeup_count = 0; /* cancels the wakeup timers */
    state->due_us = jobq__clock_mono_us() + backoff_ms * 1000;
    state->next_check_us = INT64_MAX;
    if (state->params->watch)
        state->params->watch->is_due = false; /* the check's result will be out of date */
    do
        sleep_result = sleep_once(store, state);
    while (sleep_result == SLEEP_AGAIN || sleep_result == SLEEP_CHECK);
    return to_wait_result(sleep_result);
}

/* Ends the wait after a check has found work. Returns a JOBQ_WAIT_* value or an error. */
static int end_wait_with_jobs(pgsql_store *store, wait_state *state)
{
    /* A job that stays locked must not hide a pause or restart. */
    if (store->locked_job.is_suspected && has_control_changed(store, state->params))
        return JOBQ_WAIT_CONTROL;
    store->locked_job.check_found_work = true;
    return store->locked_job.is_suspected ? back_off_from_locked_job(store, state) : JOBQ_WAIT_JOBS;
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* Consumes the notifications that arrived before this wait. Returns whether any needs a check. */
static bool drain_earlier_notifications(pgsql_store *store, const wait_state *state)
{
    const notifications seen = drain_notifications(store, state);

    return seen.ready || seen.due_earlier || seen.control_changed ||
           jobq__pgsql_wakeup_next_us(store) <= jobq__clock_mono_us();
}

/* Returns a JOBQ_WAIT_* value or an error. */
static int wait_loop(pgsql_store *store, wait_state *state)
{
    const bool was_notified = drain_earlier_notifications(store, state);
    int check_result = 0; /* nothing found yet */

    if (!was_notified && can_skip_first_check(store, state))
        set_due_time(state, store->empty_queues.until_us);
    else
        check_result = check_store(store, state);

    while (check_result == 0) {
        int sleep_result;

        store->locked_job.is_suspected = false; /* no job is ready, not even a locked one */
        schedule_check(store, state);
        do
            sleep_result = sleep_once(store, state);
        while (sleep_result == SLEEP_AGAIN);
        /* After SLEEP_CONTROL, the check reads the new control version. */
        if (sleep_result != SLEEP_CHECK && sleep_result != SLEEP_CONTROL)
            return to_wait_result(sleep_result);
        check_result = check_store(store, state);
    }
    return check_result == JOBQ_WAIT_JOBS ? end_wait_with_jobs(store, state) : check_result;
}

static void set_awaited_job(wait_state *state)
{
    const jobq_slice id = state->params->job;

    if (id.p && id.n > 0 && id.n < sizeof(state->job_key) - 1) {
        state->job_key[0] = JOB_PREFIX;
        memcpy(state->job_key + 1, id.p, id.n);
    }
}

static int run_wait(pgsql_store *store, const jobq_wait *params)
{
    wait_state state = {.params = params, .timeout_at_us = INT64_MAX, .due_us = INT64_MAX};
    int rc = jobq__pgsql_enter(store);

    if (rc < 0)
        return rc;
    set_awaited_job(&state);
    state.listener_hash =
        jobq__sql_hash_queues(params->queues, params->queue_count, /* include_internal */ true) ^
        (int64_t)jobq__hash64(0, state.job_key, strlen(state.job_key));
    if (params->timeout_ms >= 0)
        state.timeout_at_us =
            jobq__clock_mono_us() + jobq__min(params->timeout_ms, MAX_WAIT_MS) * 1000;
    rc = start_listening(store);
    if (rc == 0)
        rc = wait_loop(store, &state);
    store->empty_queues.found_us = 0; /* an exchange's result is good for only one wait */
    store->wait_ended_us = jobq__clock_mono_us();
    return jobq__pgsql_leave(store, rc);
}

/* Returns a JOBQ_WAIT_* value or an error. */
int jobq__pgsql_wait(void *store, const jobq_wait *params)
{
    jobq_wait wait = *params;

    if (wait.watch) {
        wait.queues = &watch_placeholder_queue;
        wait.queue_count = 1;
    }
    return run_wait(store, &wait);
}

/* Called after an exchange that has reserved `reserved` jobs. */
void jobq__pgsql_prepare_next_wait(pgsql_store *store, const jobq_exchange *exchange,
                                   size_t reserved, int64_t next_delayed_ms)
{
    detect_locked_job(store, reserved);
    remember_empty_queues(store, exchange, next_delayed_ms);
}
