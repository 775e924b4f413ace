/* SPDX-License-Identifier: MIT
 *
 * Waits for jobs by polling, because the server has no notifications. The interval starts at 10 ms
 * and grows while nothing happens. It persists across calls, so that a series of short waits also
 * backs off. The backoff also applies when ready jobs are locked by another connection.
 *
 * The control version is a counter of pauses, restarts and cancel requests; a change ends the wait.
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
    POLL_AGAIN = 100 /* distinct from JOBQ_WAIT_* */
};

typedef struct {
    const jobq_wait *w;
    int64_t due_in_ms; /* of the next delayed job, -1 = none */
    int result;        /* JOBQ_WAIT_TIMEOUT if there is no reason to end the wait */
} poll_state;

static bool has_queues(const jobq_wait *w)
{
    return w->queue_count > 0 || w->watch;
}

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

static int poll_once(mysql_store *store, void *context)
{
    poll_state *state = context;
    const jobq_wait *w = state->w;
    mysql_poll found = {0};
    int rc = w->watch ? poll_watch(store, w->watch, &found)
                      : jobq__mysql_poll_queues(store, w->queues, w->queue_count, &found);
    bool has_jobs = found.any_ready || found.any_needs_round;

    if (rc == 0 && !has_jobs && w->job.p) {
        rc = jobq__mysql_select_row(store, SQL_JOB_IS_UNFINISHED, ARGS(bytes_arg(w->job)), NULL);
        has_jobs = rc == 0;
    }
    if (rc < 0)
        return rc;
    state->due_in_ms = has_queues(w) ? found.due_in_ms : -1;
    if (has_jobs || state->due_in_ms == 0)
        state->result = JOBQ_WAIT_JOBS;
    else if (w->control_version && found.control_version != *w->control_version)
        state->result = JOBQ_WAIT_CONTROL;
    return 0;
}

/* ---- reusing the result of the last exchange ------------------------------------------------- */

static bool reported_pending_round(const jobq_exchange *x)
{
    for (size_t i = 0; x->status && i < x->queue_count; i++)
        if (x->status[i].flags & JOBQ_QUEUE_HAS_RUNNABLE ||
            (x->status[i].due_at_ms && x->status[i].due_at_ms <= x->now_ms))
            return true;
    return false;
}

void jobq__mysql_record_exchange(mysql_store *store, const jobq_exchange *x, int rc, bool active)
{
    const int64_t now_us = jobq__clock_mono_us();

    if (rc == 0 && active)
        store->last_active_us = now_us;
    else if (rc == 0 && x->queue_count > 0 && jobq__queue_is_internal(x->queues[0]))
        return; /* an exchange on internal queues does not invalidate the result */
    store->found_empty.at_us = 0;
    if (rc < 0 || !x->exhausted || x->skipped_locked || x->want == 0 || x->queue_count == 0 ||
        (x->next_due_ms && x->next_due_ms <= x->now_ms) || reported_pending_round(x))
        return;
    store->found_empty.at_us = now_us;
    store->found_empty.queues_hash =
        (uint64_t)jobq__sql_hash_queues(x->queues, x->queue_count, /* include_internal */ false);
    store->found_empty.due_in_ms = x->next_due_ms ? x->next_due_ms - x->now_ms : -1;
    store->found_empty.control_version = x->control_version;
}

static bool is_known_empty(const mysql_store *store, const jobq_wait *w)
{
    const int64_t age_us = jobq__clock_mono_us() - store->found_empty.at_us;

    return !w->job.p && store->found_empty.at_us != 0 && age_us <= EMPTY_RESULT_VALID_US &&
           (w->watch || store->found_empty.queues_hash ==
                            (uint64_t)jobq__sql_hash_queues(w->queues, w->queue_count,
                                                            /* include_internal */ false)) &&
           (!w->control_version || *w->control_version == store->found_empty.control_version);
}

/* ---- the wait -------------------------------------------------------------------------------- */

static int64_t next_poll_us(mysql_store *store, const poll_state *state, int64_t deadline_us)
{
    const jobq_wait *w = state->w;
    const int64_t max_ms =
        w->control_version && w->poll_ms > CONTROL_POLL_MS ? CONTROL_POLL_MS : w->poll_ms;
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
    struct pollfd wakeup = {.fd = state->w->wake_fd, .events = POLLIN};
    const int64_t next_us = next_poll_us(store, state, deadline_us);
    const int rc = jobq__os_poll_us(&wakeup, 1, next_us - jobq__clock_mono_us());
    int64_t now_us;

    if (rc != 0)
        return rc < 0 ? jobq__error_wait_failed("mysql") : JOBQ_WAIT_WOKEN;
    now_us = jobq__clock_mono_us();
    if (now_us >= deadline_us)
        return JOBQ_WAIT_TIMEOUT;
    return known_empty && now_us - store->last_active_us < RECENT_ACTIVITY_US ? JOBQ_WAIT_JOBS
                                                                              : POLL_AGAIN;
}

int jobq__mysql_wait(void *handle, const jobq_wait *w)
{
    mysql_store *store = handle;
    const int64_t timeout_ms =
        w->timeout_ms < 0 || w->timeout_ms > MAX_WAIT_MS ? MAX_WAIT_MS : w->timeout_ms;
    const int64_t deadline_us = jobq__clock_mono_us() + timeout_ms * 1000;
    /* The last exchange reserved nothing although jobs were ready or due. A poll would report them
     * again at once, so the wait sleeps first. */
    const bool contended = store->contended && has_queues(w);
    bool known_empty = !contended && is_known_empty(store, w);

    for (bool skip_poll = contended || known_empty;; skip_poll = known_empty = false) {
        poll_state state = {.w = w, .due_in_ms = known_empty ? store->found_empty.due_in_ms : -1};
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
    }
}
