/* SPDX-License-Identifier: MIT
 *
 * Waits for jobs by polling, because the server has no notifications. The interval starts at 10 ms
 * and grows while nothing happens. It persists across calls, so that a series of short waits also
 * backs off. The backoff also applies when ready jobs are locked by another connection.
 *
 * The control version is a counter of pauses, restarts and cancel requests; a change ends the wait.
 *
 * A wait usually follows an exchange, the call that acknowledges and reserves jobs. If that found
 * the queues empty, the first poll is skipped. A worker with many queues passes a watch (watch.c)
 * instead of their names.
 */
#include <poll.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/exchange.sql.inc"
#include "util/clock.h"
#include "util/platform.h"

enum {
    MAX_WAIT_MS = 1000000000,
    CONTROL_POLL_MS = 750,        /* workers must notice a pause or restart within a second */
    EMPTY_RESULT_VALID_US = 5000, /* how long the result of an exchange can replace a poll */
    RECENT_ACTIVITY_US = 100000,
    POLL_AGAIN = 100 /* a result of sleep_until_poll, distinct from JOBQ_WAIT_* */
};

typedef struct {
    const jobq_wait *wait;
    int64_t due_in_ms; /* of the next delayed job, -1 = none */
    int result;        /* JOBQ_WAIT_TIMEOUT if there is no reason to end the wait */
} poll_state;

static bool has_queues(const jobq_wait *wait)
{
    return wait->queue_count > 0 || wait->watch;
}

/* Polls the queues of a watch. The first query names no queue, and only reads the control version
 * and the next due time. The watch's own timer can make that time earlier. */
static int poll_watch(mysql_store *store, jobq_watch *watch, mysql_poll *found)
{
    int rc = jobq__mysql_poll_queues(store, NULL, 0, found);
    int64_t timer_in_ms;

    rc = rc ? rc : jobq__mysql_find_work(store, watch);
    found->any_ready = watch->is_due;
    timer_in_ms = watch->timer_ms - jobq__clock_mono_ms();
    if (watch->timer_ms && (found->due_in_ms < 0 || timer_in_ms < found->due_in_ms))
        found->due_in_ms = timer_in_ms > 0 ? timer_in_ms : 0;
    return rc;
}

/* Sets state->result if the wait should end. JOBQ_WAIT_JOBS covers all kinds of work: a job is
 * ready or due, limits, schedules or flows need processing (any_needs_round), or the particular job
 * that the caller waits for has finished. */
static int poll_once(mysql_store *store, void *context)
{
    poll_state *state = context;
    const jobq_wait *wait = state->wait;
    mysql_poll found = {0};
    int rc = wait->watch ? poll_watch(store, wait->watch, &found)
                         : jobq__mysql_poll_queues(store, wait->queues, wait->queue_count, &found);
    bool has_work = found.any_ready || found.any_needs_round;

    if (rc == 0 && !has_work && wait->job.p) {
        rc = jobq__mysql_select_row(store, SQL_JOB_IS_UNFINISHED, ARGS(bytes_arg(wait->job)), NULL);
        has_work = rc == 0; /* no row: the awaited job has finished */
    }
    if (rc < 0)
        return rc;
    state->due_in_ms = has_queues(wait) ? found.due_in_ms : -1;
    if (has_work || state->due_in_ms == 0)
        state->result = JOBQ_WAIT_JOBS;
    else if (wait->control_version && found.control_version != *wait->control_version)
        state->result = JOBQ_WAIT_CONTROL;
    return 0;
}

/* ---- reusing the result of the last exchange ------------------------------------------------- */

/* Whether a queue has limits, schedules or flows that a worker must process now. */
static bool has_coordination_work(const jobq_exchange *exchange)
{
    for (size_t i = 0; exchange->status && i < exchange->queue_count; i++)
        if (exchange->status[i].flags & JOBQ_QUEUE_HAS_RUNNABLE ||
            (exchange->status[i].due_at_ms && exchange->status[i].due_at_ms <= exchange->now_ms))
            return true;
    return false;
}

static bool found_no_more_work(const jobq_exchange *exchange)
{
    const bool asked_for_jobs = exchange->want > 0 && exchange->queue_count > 0;
    const bool maintenance_is_due =
        exchange->next_due_ms && exchange->next_due_ms <= exchange->now_ms;

    return asked_for_jobs && exchange->exhausted && !exchange->skipped_locked &&
           !maintenance_is_due && !has_coordination_work(exchange);
}

/* Remembers in store->found_empty whether an exchange that returned `rc` left no work. `active`
 * says that it settled or reserved jobs. An idle check of the internal queues, which hold `failed`
 * callbacks, says nothing about the worker's other queues and is ignored. */
void jobq__mysql_prepare_next_wait(mysql_store *store, const jobq_exchange *exchange, int rc,
                                   bool active)
{
    const int64_t now_us = jobq__clock_mono_us();

    if (rc == 0 && active)
        store->last_active_us = now_us;
    else if (rc == 0 && exchange->queue_count > 0 && jobq__queue_is_internal(exchange->queues[0]))
        return;
    store->found_empty.at_us = 0;
    if (rc < 0 || !found_no_more_work(exchange))
        return;
    store->found_empty.at_us = now_us;
    store->found_empty.queues_hash = (uint64_t)jobq__sql_hash_queues(
        exchange->queues, exchange->queue_count, /* include_internal */ false);
    store->found_empty.due_in_ms =
        exchange->next_due_ms ? exchange->next_due_ms - exchange->now_ms : -1;
    store->found_empty.control_version = exchange->control_version;
}

/* Whether an exchange has just found the queues of this wait empty, so that a poll is pointless. */
static bool is_known_empty(const mysql_store *store, const jobq_wait *wait)
{
    const int64_t age_us = jobq__clock_mono_us() - store->found_empty.at_us;

    if (wait->job.p || store->found_empty.at_us == 0 || age_us > EMPTY_RESULT_VALID_US)
        return false;
    if (wait->control_version && *wait->control_version != store->found_empty.control_version)
        return false;
    if (wait->watch)
        return true;
    return store->found_empty.queues_hash ==
           (uint64_t)jobq__sql_hash_queues(wait->queues, wait->queue_count,
                                           /* include_internal */ false);
}

/* ---- the wait -------------------------------------------------------------------------------- */

/* Returns the monotonic time of the next poll, and lengthens the interval for the one after it. */
static int64_t schedule_next_poll(mysql_store *store, const poll_state *state, int64_t deadline_us)
{
    const jobq_wait *wait = state->wait;
    const int64_t max_ms =
        wait->control_version && wait->poll_ms > CONTROL_POLL_MS ? CONTROL_POLL_MS : wait->poll_ms;
    int64_t sleep_ms = jobq__poll_backoff(&store->poll_interval_ms, max_ms), next_us;

    if (state->due_in_ms > 0 && state->due_in_ms < sleep_ms)
        sleep_ms = state->due_in_ms;
    next_us = jobq__clock_mono_us() + sleep_ms * 1000;
    return next_us < deadline_us ? next_us : deadline_us;
}

/* Sleeps until the next poll, and returns POLL_AGAIN or the result of the wait. If this connection
 * settled or reserved a job within RECENT_ACTIVITY_US, the first sleep after an empty exchange ends
 * with JOBQ_WAIT_JOBS without a poll. The caller then tries to reserve jobs directly, which takes
 * one round trip instead of two if there are any. */
static int sleep_until_poll(mysql_store *store, const poll_state *state, int64_t deadline_us,
                            bool known_empty)
{
    struct pollfd wakeup = {.fd = state->wait->wake_fd, .events = POLLIN};
    const int64_t next_us = schedule_next_poll(store, state, deadline_us);
    const int rc = jobq__os_poll_us(&wakeup, 1, next_us - jobq__clock_mono_us());
    int64_t now_us;

    if (rc != 0)
        return rc < 0 ? jobq__error_wait_failed("mysql") : JOBQ_WAIT_WOKEN;
    now_us = jobq__clock_mono_us();
    if (now_us >= deadline_us)
        return JOBQ_WAIT_TIMEOUT;
    if (known_empty && now_us - store->last_active_us < RECENT_ACTIVITY_US)
        return JOBQ_WAIT_JOBS;
    return POLL_AGAIN;
}

int jobq__mysql_wait(void *handle, const jobq_wait *wait)
{
    mysql_store *store = handle;
    const int64_t timeout_ms =
        wait->timeout_ms < 0 || wait->timeout_ms > MAX_WAIT_MS ? MAX_WAIT_MS : wait->timeout_ms;
    const int64_t deadline_us = jobq__clock_mono_us() + timeout_ms * 1000;
    /* The last exchange reserved nothing although jobs were ready or due. A poll would report them
     * again at once, so the wait sleeps first. */
    const bool contended = store->contended && has_queues(wait);
    bool known_empty = !contended && is_known_empty(store, wait);
    bool skip_poll = contended || known_empty;

    for (;;) {
        poll_state state = {.wait = wait,
                            .due_in_ms = known_empty ? store->found_empty.due_in_ms : -1,
                            .result = JOBQ_WAIT_TIMEOUT};
        int rc =
            skip_poll ? 0 : jobq__mysql_run_operation(store, MYSQL_AUTOCOMMIT, poll_once, &state);

        if (rc < 0)
            return rc;
        if (state.result != JOBQ_WAIT_TIMEOUT) {
            if (!contended)
                store->poll_interval_ms = 0;
            return state.result;
        }
        rc = sleep_until_poll(store, &state, deadline_us, known_empty);
        if (rc != POLL_AGAIN)
            return rc;
        skip_poll = known_empty = false;
    }
}
