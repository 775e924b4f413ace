/* SPDX-License-Identifier: MIT
 *
 * Waits until a job may be ready. SQLite cannot notify other processes, so this polls: after 1 ms,
 * and then at intervals that double up to 20 ms.
 */
#include "driver/sqlite/sql/queries/jobs/wait.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "util/os/fd.h"

enum {
    MAX_INTERVAL_MS = 20,
    /* Even an unchanged database is checked this often, because a claim can expire without a
     * write. */
    RECHECK_MS = 1000
};

/* ---- checking for jobs ----------------------------------------------------------------------- */

/* Returns 1 if the queue has work now, 0 if not, or an error. With `include_coordinator`, a due
 * round counts as work. Lowers *due_out to the time of the next work. If `queue` is a NULL slice,
 * this only reads the next due time and the control version. */
static int check_queue(sqlite_store *store, jobq_slice queue, bool include_coordinator,
                       int64_t *due_out, int64_t *control_version_out)
{
    enum { HAS_WORK, NEXT_DUE, CONTROL_VERSION, NEXT_COORDINATOR_RUN, COLUMNS };
    int64_t row[COLUMNS];
    const int rc = jobq__sqlite_select(
        store, SQL_POLL_QUEUE,
        ARGS(STRING(queue), INTEGER(include_coordinator), INTEGER(jobq__sqlite_clock_ms(store))),
        row, COLUMNS);

    if (rc <= 0)
        return rc;
    if (row[NEXT_DUE] > 0)
        jobq__keep_earliest(due_out, row[NEXT_DUE]);
    if (row[NEXT_COORDINATOR_RUN] > 0)
        jobq__keep_earliest(due_out, row[NEXT_COORDINATOR_RUN]);
    *control_version_out = row[CONTROL_VERSION];
    return row[HAS_WORK] != 0;
}

int jobq__sqlite_poll(sqlite_store *store, const jobq_slice *queues, size_t count,
                      bool include_coordinator, int64_t *due_out, int64_t *control_version_out)
{
    int has_work = 0;

    *due_out = 0;
    if (count == 0)
        has_work = check_queue(store, jobq__slice(NULL, 0), include_coordinator, due_out,
                               control_version_out);
    for (size_t i = 0; i < count && has_work == 0; i++)
        has_work = check_queue(store, queues[i], include_coordinator, due_out, control_version_out);
    return has_work;
}

/* Returns 1 if the awaited job has finished or does not exist, 0 if not, or an error. `id` is a
 * NULL slice if the caller awaits no job. */
static int has_job_finished(sqlite_store *store, jobq_slice id)
{
    int is_unfinished;

    if (!id.p)
        return 0;
    is_unfinished = jobq__sqlite_select(store, SQL_IS_JOB_LIVE, ARGS(STRING(id)), NULL, 0);
    return is_unfinished < 0 ? is_unfinished : !is_unfinished;
}

/* Returns 1 if a watched queue has work now. Lowers *due_ms to the time of their next work, which
 * is converted from the monotonic clock to the store's. */
static int check_watch(sqlite_store *store, jobq_watch *watch, int64_t *due_ms)
{
    const int rc = jobq__sqlite_find_work(store, watch);

    if (watch->timer_ms)
        jobq__keep_earliest(due_ms,
                            jobq__sqlite_clock_ms(store) + watch->timer_ms - jobq__clock_mono_ms());
    return rc ? rc : watch->is_due;
}

/* ---- the wait -------------------------------------------------------------------------------- */

typedef struct {
    const jobq_wait *params;
    int64_t recheck_at_ms; /* when to check even an unchanged database; monotonic */
    int64_t due_ms;        /* when the next delayed job or timer is due, 0 = never */
} wait_state;

/* Returns JOBQ_WAIT_JOBS, JOBQ_WAIT_CONTROL, 0 if nothing was found, or an error. Also sets
 * state->due_ms, at which the wait will end. */
static int find_wake_reason(sqlite_store *store, wait_state *state)
{
    const jobq_wait *params = state->params;
    int64_t control_version = 0;
    int has_work =
        jobq__sqlite_poll(store, params->queues, params->queue_count,
                          /* include_coordinator */ true, &state->due_ms, &control_version);

    if (has_work == 0 && params->watch)
        has_work = check_watch(store, params->watch, &state->due_ms);
    if (has_work == 0)
        has_work = has_job_finished(store, params->job);
    if (has_work < 0)
        return has_work;
    if (has_work)
        return JOBQ_WAIT_JOBS;

    /* A producer that only waits for a result must not wake because some delayed job is due. */
    if (params->job.p && params->queue_count == 0)
        state->due_ms = 0;
    if (params->control_version && control_version != *params->control_version)
        return JOBQ_WAIT_CONTROL;
    return 0;
}

/* Like find_wake_reason, but returns 0 at once if the database has not changed since the last
 * check. SQLite's data_version shows that: it changes whenever another connection commits. An idle
 * poll then has the same cost for any number of queues. */
static int find_wake_reason_if_changed(sqlite_store *store, wait_state *state, int64_t now_ms)
{
    int64_t version = 0;
    const int rc = jobq__sqlite_select_integer(store, SQL_GET_DATA_VERSION, NO_ARGS, &version);

    if (rc < 0 || (version == store->polled_data_version && now_ms < state->recheck_at_ms))
        return rc;
    store->polled_data_version = version;
    state->recheck_at_ms = now_ms + RECHECK_MS;
    return find_wake_reason(store, state);
}

static int64_t time_until_due_ms(const sqlite_store *store, const wait_state *state)
{
    return state->due_ms ? state->due_ms - jobq__sqlite_clock_ms(store) : INT64_MAX;
}

/* The store's handle is unlocked during each sleep, because a fork in another thread has to wait
 * for it. */
int jobq__sqlite_wait(void *store, const jobq_wait *params)
{
    const int64_t start_ms = jobq__clock_mono_ms();
    const int64_t timeout_ms = params->timeout_ms < 0 ? INT64_MAX : params->timeout_ms;
    const int64_t max_interval_ms = jobq__min(jobq__max(params->poll_ms, 1), MAX_INTERVAL_MS);
    wait_state state = {.params = params};

    for (int64_t interval_ms = 1;; interval_ms = jobq__min(2 * interval_ms, max_interval_ms)) {
        const int64_t now_ms = jobq__clock_mono_ms();
        const int64_t left_ms = timeout_ms - (now_ms - start_ms);
        const int rc = jobq__sqlite_enter(store);
        int64_t due_in_ms, sleep_ms;
        int outcome, woken;

        if (rc < 0)
            return rc;
        outcome = jobq__sqlite_leave(store, find_wake_reason_if_changed(store, &state, now_ms));
        if (outcome != 0)
            return outcome;
        due_in_ms = time_until_due_ms(store, &state);
        if (due_in_ms <= 0)
            return JOBQ_WAIT_JOBS;

        sleep_ms = jobq__min(interval_ms, jobq__min(left_ms, due_in_ms));
        woken = jobq__fd_wait(params->wake_fd, jobq__max(sleep_ms, 0));
        if (woken < 0)
            return jobq__error_wait_failed("sqlite");
        if (woken)
            return JOBQ_WAIT_WOKEN;
        if (left_ms <= 0)
            return JOBQ_WAIT_TIMEOUT;
    }
}
