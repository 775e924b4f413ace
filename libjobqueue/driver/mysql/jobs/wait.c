/* SPDX-License-Identifier: MIT
 *
 * Blocks an idle worker until its queues may have work, or a client until a job has ended. MySQL
 * has no notifications, so a wait polls, sleeps and polls again. The sleeps start at 10 ms and grow
 * with each poll, even from one wait to the next. Only reserving or settling a job shortens them,
 * and by a fixed factor. A job thus causes the same number of polls, however many workers are idle.
 *
 * The last exchange decides how jobq__mysql_wait begins:
 *
 *     the exchange found                  recorded in          the wait begins with
 *     jobs locked by other connections    store->contended     a sleep, to avoid a busy loop
 *     no more work, at most 5 ms ago      store->found_empty   a sleep, to save a query
 *     anything else                                            a poll
 */
#include <poll.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/jobs/status.sql.inc"
#include "util/clock.h"
#include "util/os/platform.h"

enum {
    MAX_WAIT_MS = 1000000000,
    CONTROL_POLL_MS = 750,        /* workers must notice a pause or restart within a second */
    EMPTY_RESULT_VALID_US = 5000, /* how long the result of an exchange can replace a poll */
    SPEEDUP_PER_EXCHANGE = 2,     /* divides the interval after an exchange that handled jobs */
    KEEP_WAITING = 100 /* a result that is distinct from JOBQ_WAIT_*, which all end the wait */
};

typedef struct {
    const jobq_wait *wait;
    int64_t due_in_ms; /* of the next delayed job, -1 = none */
    int result;        /* KEEP_WAITING, JOBQ_WAIT_JOBS or JOBQ_WAIT_CONTROL */
} poll_state;

static bool has_queues(const jobq_wait *wait)
{
    return wait->queue_count > 0 || wait->watch;
}

/* Given no queues, the usual poll reads only the control version and the next due time. */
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

/* Sets state->result if the wait should end. */
static int poll_once(mysql_store *store, void *context)
{
    poll_state *state = context;
    const jobq_wait *wait = state->wait;
    mysql_poll found = {0};
    int rc = wait->watch ? poll_watch(store, wait->watch, &found)
                         : jobq__mysql_poll_queues(store, wait->queues, wait->queue_count, &found);
    bool has_work = found.any_ready || found.any_coordinator_due;

    if (rc == 0 && !has_work && wait->job.p) {
        const int is_unfinished =
            jobq__mysql_select_row(store, SQL_JOB_IS_UNFINISHED, ARGS(bytes_arg(wait->job)), NULL);

        if (is_unfinished < 0)
            return is_unfinished;
        has_work = !is_unfinished;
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

static bool has_coordination_work(const jobq_exchange *exchange)
{
    for (size_t i = 0; exchange->status && i < exchange->queue_count; i++) {
        const jobq_queue_status *queue = &exchange->status[i];

        if (queue->flags & JOBQ_QUEUE_HAS_RUNNABLE)
            return true;
        if (queue->due_at_ms && queue->due_at_ms <= exchange->now_ms)
            return true;
    }
    return false;
}

static bool found_no_more_work(const jobq_exchange *exchange)
{
    const bool asked_for_jobs = exchange->want > 0 && exchange->queue_count > 0;
    const bool maintenance_is_due =
        exchange->next_due_ms && exchange->next_due_ms <= exchange->now_ms;

    return asked_for_jobs && exchange->exhausted && !exchange->ready_jobs_locked &&
           !maintenance_is_due && !has_coordination_work(exchange);
}

void jobq__mysql_prepare_next_wait(mysql_store *store, const jobq_exchange *exchange, int rc,
                                   bool active)
{
    /* Some exchanges check only the internal queues of failure hooks. Finding those empty must not
     * overwrite what is known about the ordinary queues. */
    if (rc == 0 && !active && exchange->queue_count > 0 &&
        jobq__queue_is_internal(exchange->queues[0]))
        return;
    if (rc == 0 && active)
        store->poll_interval_ms /= SPEEDUP_PER_EXCHANGE;

    store->found_empty.at_us = 0;
    if (rc < 0 || !found_no_more_work(exchange))
        return;
    store->found_empty.at_us = jobq__clock_mono_us();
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
    if (wait->watch) /* it replaces wait->queues, so there is no list to compare */
        return true;
    return store->found_empty.queues_hash ==
           (uint64_t)jobq__sql_hash_queues(wait->queues, wait->queue_count,
                                           /* include_internal */ false);
}

/* ---- the wait -------------------------------------------------------------------------------- */

/* Returns the monotonic time of the next poll, and lengthens the interval for the one after it. */
static int64_t schedule_next_poll(mysql_store *store, const jobq_wait *wait, int64_t due_in_ms,
                                  int64_t deadline_us)
{
    const int64_t max_ms =
        wait->control_version && wait->poll_ms > CONTROL_POLL_MS ? CONTROL_POLL_MS : wait->poll_ms;
    int64_t sleep_ms = jobq__poll_backoff(&store->poll_interval_ms, max_ms), next_us;

    /* If workers that have long been idle woke for a due time too, all would do so together. */
    if (due_in_ms > 0 && due_in_ms < sleep_ms && sleep_ms < max_ms)
        sleep_ms = due_in_ms;
    next_us = jobq__clock_mono_us() + sleep_ms * 1000;
    return next_us < deadline_us ? next_us : deadline_us;
}

/* Returns KEEP_WAITING when it is time for the next poll, or else the result of the wait. */
static int sleep_until_poll(mysql_store *store, const jobq_wait *wait, int64_t due_in_ms,
                            int64_t deadline_us)
{
    struct pollfd wakeup = {.fd = wait->wake_fd, .events = POLLIN};
    const int64_t next_us = schedule_next_poll(store, wait, due_in_ms, deadline_us);
    const int rc = jobq__os_poll_us(&wakeup, 1, next_us - jobq__clock_mono_us());

    if (rc != 0)
        return rc < 0 ? jobq__error_wait_failed("mysql") : JOBQ_WAIT_WOKEN;
    return jobq__clock_mono_us() >= deadline_us ? JOBQ_WAIT_TIMEOUT : KEEP_WAITING;
}

int jobq__mysql_wait(void *handle, const jobq_wait *wait)
{
    mysql_store *store = handle;
    const int64_t timeout_ms =
        wait->timeout_ms < 0 || wait->timeout_ms > MAX_WAIT_MS ? MAX_WAIT_MS : wait->timeout_ms;
    const int64_t deadline_us = jobq__clock_mono_us() + timeout_ms * 1000;
    int result = KEEP_WAITING;

    if (store->contended && has_queues(wait))
        result = sleep_until_poll(store, wait, /* due_in_ms */ -1, deadline_us);
    else if (is_known_empty(store, wait))
        result = sleep_until_poll(store, wait, store->found_empty.due_in_ms, deadline_us);

    while (result == KEEP_WAITING) {
        poll_state state = {.wait = wait, .due_in_ms = -1, .result = KEEP_WAITING};
        const int rc = jobq__mysql_run_operation(store, MYSQL_AUTOCOMMIT, poll_once, &state);

        if (rc < 0)
            return rc;
        if (state.result != KEEP_WAITING) {
            if (wait->job.p) /* the next job that this client awaits may end soon too */
                store->poll_interval_ms = 0;
            return state.result;
        }
        result = sleep_until_poll(store, wait, state.due_in_ms, deadline_us);
    }
    return result;
}
