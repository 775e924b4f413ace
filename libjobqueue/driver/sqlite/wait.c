/* SPDX-License-Identifier: MIT
 *
 * Waits until a job may be ready. SQLite cannot notify other processes, so this polls: after 1 ms,
 * and then at intervals that double up to 20 ms.
 */
#include "driver/sqlite/sql/queries/wait.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "driver/watch.h"
#include "util/fd.h"

enum {
    MAX_INTERVAL_MS = 20,
    RECHECK_MS = 1000 /* of an unchanged database, because a claim expires without a write */
};

/* ---- checking for jobs ----------------------------------------------------------------------- */

static int check_queue(sqlite_store *store, jobq_slice queue, bool include_rounds, int64_t *due_out,
                       int64_t *control_version_out)
{
    enum { HAS_WORK, NEXT_DUE, CONTROL_VERSION, NEXT_ROUND, COLUMNS };
    int64_t row[COLUMNS];
    const int rc = jobq__sqlite_select(
        store, SQL_POLL_QUEUE,
        ARGS(STRING(queue), INTEGER(include_rounds), INTEGER(jobq__sqlite_clock_ms(store))), row,
        COLUMNS);

    if (rc <= 0)
        return rc;
    if (row[NEXT_DUE] > 0)
        jobq__keep_earliest(due_out, row[NEXT_DUE]);
    if (row[NEXT_ROUND] > 0)
        jobq__keep_earliest(due_out, row[NEXT_ROUND]);
    *control_version_out = row[CONTROL_VERSION];
    return row[HAS_WORK] != 0;
}

int jobq__sqlite_poll(sqlite_store *store, const jobq_slice *queues, size_t count,
                      bool include_rounds, int64_t *due_out, int64_t *control_version_out)
{
    int rc = 0;

    *due_out = 0;
    if (count == 0)
        rc = check_queue(store, jobq__slice(NULL, 0), include_rounds, due_out, control_version_out);
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = check_queue(store, queues[i], include_rounds, due_out, control_version_out);
    return rc;
}

/* Returns 1 if the awaited job has finished or does not exist. Returns 0 if `id` is absent. */
static int check_job(sqlite_store *store, jobq_slice id)
{
    const int rc =
        id.p ? jobq__sqlite_select(store, SQL_IS_JOB_LIVE, ARGS(STRING(id)), NULL, 0) : 1;

    return rc < 0 ? rc : !rc;
}

static int find_work(sqlite_store *store, jobq_watch *watch)
{
    sqlite_rows rows = jobq__sqlite_query(
        store, SQL_FIND_WORK,
        ARGS(INTEGER(jobq__sqlite_clock_ms(store)), INTEGER(JOBQ__WATCH_AHEAD_MS)));

    return jobq__sqlite_end_query(&rows, jobq__sql_read_work(&rows.base, watch));
}

int jobq__sqlite_watch(void *store, jobq_watch *watch)
{
    const int rc = jobq__sqlite_enter(store);

    return rc ? rc : jobq__sqlite_leave(store, find_work(store, watch));
}

/* Returns 1 if a watched queue has work now. Brings *due_ms forward to the watch's timer. */
static int check_watch(sqlite_store *store, jobq_watch *watch, int64_t *due_ms)
{
    const int rc = find_work(store, watch);

    if (watch->timer_ms)
        jobq__keep_earliest(due_ms,
                            jobq__sqlite_clock_ms(store) + watch->timer_ms - jobq__clock_mono_ms());
    return rc ? rc : watch->is_due;
}

/* ---- the wait -------------------------------------------------------------------------------- */

typedef struct {
    const jobq_wait *params;
    int64_t recheck_at_ms; /* monotonic */
    int64_t due_ms;        /* when the next delayed job or timer is due, 0 = never */
} wait_state;

/* Returns JOBQ_WAIT_JOBS, JOBQ_WAIT_CONTROL (after a pause, restart or cancel request), 0 if
 * nothing was found, or an error. */
static int check_store(sqlite_store *store, wait_state *state)
{
    const jobq_wait *params = state->params;
    int64_t control_version = 0;
    int rc = jobq__sqlite_poll(store, params->queues, params->queue_count,
                               /* include_rounds */ true, &state->due_ms, &control_version);

    if (rc == 0 && params->watch)
        rc = check_watch(store, params->watch, &state->due_ms);
    rc = rc ? rc : check_job(store, params->job);
    if (rc != 0)
        return rc < 0 ? rc : JOBQ_WAIT_JOBS;
    if (params->job.p && params->queue_count == 0)
        state->due_ms = 0; /* a caller that waits for one job ignores other due jobs */
    if (params->control_version && control_version != *params->control_version)
        return JOBQ_WAIT_CONTROL;
    return 0;
}

/* Skips the check if no other connection has committed since the previous one. An idle poll then
 * has the same cost for any number of queues. */
static int check_if_changed(sqlite_store *store, wait_state *state, int64_t now_ms)
{
    int64_t version = 0;
    const int rc = jobq__sqlite_select_integer(store, SQL_GET_DATA_VERSION, NO_ARGS, &version);

    if (rc < 0 || (version == store->checked_version && now_ms < state->recheck_at_ms))
        return rc;
    store->checked_version = version;
    state->recheck_at_ms = now_ms + RECHECK_MS;
    return check_store(store, state);
}

/* The store is not held while sleeping, so that another thread can fork. */
int jobq__sqlite_wait(void *store, const jobq_wait *params)
{
    const int64_t start_ms = jobq__clock_mono_ms();
    const int64_t timeout_ms = params->timeout_ms < 0 ? INT64_MAX : params->timeout_ms;
    const int64_t max_ms = jobq__min(params->poll_ms > 0 ? params->poll_ms : 1, MAX_INTERVAL_MS);
    wait_state state = {.params = params};

    for (int64_t interval_ms = 1;; interval_ms = jobq__min(2 * interval_ms, max_ms)) {
        const int64_t now_ms = jobq__clock_mono_ms(), left_ms = timeout_ms - (now_ms - start_ms);
        int64_t due_in_ms;
        int rc = jobq__sqlite_enter(store);

        rc = rc ? rc : jobq__sqlite_leave(store, check_if_changed(store, &state, now_ms));
        if (rc != 0)
            return rc;
        due_in_ms = state.due_ms ? state.due_ms - jobq__sqlite_clock_ms(store) : INT64_MAX;
        if (due_in_ms <= 0)
            return JOBQ_WAIT_JOBS;
        rc = jobq__fd_wait(params->wake_fd,
                           left_ms > 0 ? jobq__min(interval_ms, jobq__min(left_ms, due_in_ms)) : 0);
        if (rc != 0)
            return rc > 0 ? JOBQ_WAIT_WOKEN : jobq__error_wait_failed("sqlite");
        if (left_ms <= 0)
            return JOBQ_WAIT_TIMEOUT;
    }
}
