/* SPDX-License-Identifier: MIT
 *
 * Waits until a job may be ready, using two inotify descriptors.
 *
 * notify_fd watches the -shm file for IN_ATTRIB. This library touches that file after it commits a
 * push, so the queues are checked immediately.
 *
 * change_fd watches the WAL for IN_MODIFY, to detect pushes by other programs. The event arrives
 * before the commit is visible, so the queues are checked several times at growing intervals. It
 * also watches the directory, to detect that the database was deleted or replaced.
 *
 * Checks that find no job (empty checks) lower the check rate, so that traffic on other queues
 * costs little. Without inotify the driver polls with backoff.
 */
#include <fcntl.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "driver/sqlite/sql/queries/wait.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "util/platform.h"

enum {
    MAX_CHECK_INTERVAL_US = 30 * 1000000, /* in case an event is missed */
    QUIET_US = 50000,                     /* a pause this long resets the count of empty checks */
    MAX_WAIT_MS = 1000000000 /* keeps the conversion to microseconds from overflowing */
};

enum { FEW_EMPTY_CHECKS = 8, MANY_EMPTY_CHECKS = 12, VERY_MANY_EMPTY_CHECKS = 40 };

/* Rechecks: the times after a WAL write at which the queues are checked. */
static const int64_t recheck_us[] = {200, 500, 1000, 2000, 5000, 10000};
enum { RECHECKS = JOBQ_ARRAY_LENGTH(recheck_us) };
/* Afterwards the interval doubles up to this maximum, until RECHECK_PERIOD_US have passed. */
enum { MAX_RECHECK_INTERVAL_US = 1000000, RECHECK_PERIOD_US = 10000000 };

/* ---- checking for jobs ----------------------------------------------------------------------- */

static int check_queue(sqlite_store *store, jobq_slice queue, bool include_rounds, int64_t *due_out,
                       int64_t *control_version_out)
{
    enum { HAS_WORK, NEXT_DUE, CONTROL_VERSION, NEXT_ROUND, COLUMNS };
    int64_t row[COLUMNS];
    const int rc = jobq__sqlite_select(
        store, SQL_POLL_QUEUE,
        ARGS(STRING(queue), INTEGER(include_rounds), INTEGER(jobq__clock_wall_ms())), row, COLUMNS);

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

/* ---- inotify --------------------------------------------------------------------------------- */

/* Touches the -shm file, which idle workers watch. Touching the WAL instead would change its
 * timestamps, which its next sync would have to write too. With synchronous=full, that reduces the
 * push rate by a quarter. */
void jobq__sqlite_notify(const sqlite_store *store)
{
    /* A failure only delays workers by milliseconds. */
    utimensat(AT_FDCWD, store->shm_path, NULL, 0);
}

void jobq__sqlite_stop_watching(sqlite_store *store)
{
    if (store->notify_fd >= 0)
        close(store->notify_fd);
    if (store->change_fd >= 0)
        close(store->change_fd);
    store->notify_fd = store->change_fd = -1;
}

static void watch(sqlite_store *store)
{
    if (store->notify_fd >= 0)
        return;
    store->notify_fd = jobq__os_watch_open();
    store->change_fd = jobq__os_watch_open();
    if (store->notify_fd < 0 || store->change_fd < 0 ||
        jobq__os_watch_add(store->notify_fd, store->shm_path, JOBQ__WATCH_ATTRIBUTES) < 0 ||
        jobq__os_watch_add(store->change_fd, store->wal_path, JOBQ__WATCH_CONTENT) < 0 ||
        jobq__os_watch_add(store->change_fd, store->directory, JOBQ__WATCH_ENTRIES) < 0)
        jobq__sqlite_stop_watching(store); /* fall back to polling */
}

static jobq__file_events drain_events(const sqlite_store *store, int fd)
{
    const char *slash = strrchr(store->path, '/');

    return jobq__os_watch_read(fd, slash ? slash + 1 : store->path, "-wal");
}

/* ---- the wait -------------------------------------------------------------------------------- */

/* The polled descriptors. The caller makes FD_WAKE readable to end the wait. */
enum { FD_WAKE, FD_NOTIFY, FD_CHANGE, FD_COUNT };

typedef struct {
    const jobq_wait *params;
    int64_t end_us;        /* INT64_MAX = none */
    int64_t due_us;        /* when the next delayed job or timer is due */
    int64_t next_check_us; /* time of the next scheduled check */
    int64_t last_check_us;
    int64_t changed_us; /* time of the WAL write that started the rechecks, 0 = none */
    int recheck_index;  /* index into recheck_us; RECHECKS when finished */
    bool rechecking;    /* a recheck is pending, so change_fd is not polled */
    int empty_checks;   /* consecutive empty checks in quick succession */
    int64_t poll_ms;    /* polling backoff state */
} wait_state;

/* Returns JOBQ_WAIT_JOBS, JOBQ_WAIT_CONTROL (after a pause, restart or cancel request), 0 if
 * nothing was found, or an error. */
static int check_store(sqlite_store *store, wait_state *state)
{
    int64_t due_ms = 0, now_us = jobq__clock_mono_us(), now_ms = jobq__clock_wall_ms();
    int64_t control_version = 0;
    int rc;

    store->deadline_us = now_us + store->timeout_ms * 1000;
    rc = jobq__sqlite_poll(store, state->params->queues, state->params->queue_count,
                           /* include_rounds */ true, &due_ms, &control_version);
    rc = rc ? rc : check_job(store, state->params->job);
    if (rc != 0)
        return rc < 0 ? rc : JOBQ_WAIT_JOBS;
    if (state->params->job.p && state->params->queue_count == 0)
        due_ms = 0; /* a caller that waits for one job ignores other due jobs */
    if (due_ms > 0 && due_ms <= now_ms)
        return JOBQ_WAIT_JOBS;
    if (state->params->control_version && control_version != *state->params->control_version)
        return JOBQ_WAIT_CONTROL;
    state->due_us =
        due_ms > 0 && due_ms - now_ms < MAX_WAIT_MS ? now_us + (due_ms - now_ms) * 1000 : INT64_MAX;
    state->empty_checks = now_us - state->last_check_us > QUIET_US ? 1 : state->empty_checks + 1;
    state->last_check_us = now_us;
    return 0;
}

/* The minimum interval between checks. It grows with empty checks to keep CPU use below 1%. */
static int64_t min_interval_us(const wait_state *state)
{
    return state->empty_checks <= FEW_EMPTY_CHECKS         ? 0
           : state->empty_checks <= VERY_MANY_EMPTY_CHECKS ? 1000
                                                           : 5000;
}

/* Returns the time until the next check, once the rechecks in recheck_us are over. A slow commit
 * may become visible only after them, and causes no further inotify event when it does. The checks
 * therefore continue at growing intervals for RECHECK_PERIOD_US. */
static int64_t late_interval_us(const wait_state *state, int64_t now_us)
{
    const int64_t elapsed_us = now_us - state->changed_us;

    if (state->changed_us == 0 || elapsed_us >= RECHECK_PERIOD_US)
        return MAX_CHECK_INTERVAL_US;
    return elapsed_us < recheck_us[RECHECKS - 1]  ? recheck_us[RECHECKS - 1]
           : elapsed_us < MAX_RECHECK_INTERVAL_US ? elapsed_us
                                                  : MAX_RECHECK_INTERVAL_US;
}

static void schedule_check(const sqlite_store *store, wait_state *state)
{
    int64_t now_us = jobq__clock_mono_us();

    if (store->notify_fd < 0) {
        state->next_check_us =
            now_us + jobq__poll_backoff(&state->poll_ms, state->params->poll_ms) * 1000;
        return;
    }
    state->rechecking = state->recheck_index < RECHECKS;
    if (state->rechecking) {
        state->next_check_us = state->changed_us + recheck_us[state->recheck_index++];
        return;
    }
    state->next_check_us = now_us + late_interval_us(state, now_us);
}

/* Ignores notify_fd until the minimum interval since the last check has passed. */
static int poll_once(const sqlite_store *store, const wait_state *state,
                     struct pollfd fds[FD_COUNT])
{
    int64_t now_us = jobq__clock_mono_us();
    int64_t until = state->next_check_us < state->due_us ? state->next_check_us : state->due_us;
    int64_t allowed_us = state->last_check_us + min_interval_us(state);
    bool notify_masked = now_us < allowed_us;

    until = state->end_us < until ? state->end_us : until;
    until = notify_masked && allowed_us < until ? allowed_us : until;
    fds[FD_WAKE] = (struct pollfd){.fd = state->params->wake_fd, .events = POLLIN};
    fds[FD_NOTIFY] = (struct pollfd){.fd = notify_masked ? -1 : store->notify_fd, .events = POLLIN};
    fds[FD_CHANGE] =
        (struct pollfd){.fd = state->rechecking ? -1 : store->change_fd, .events = POLLIN};
    return jobq__os_poll_us(fds, FD_COUNT, until - now_us);
}

/* Watches the files again after one of them was recreated. Fails if that was the database. */
static int rewatch(sqlite_store *store)
{
    jobq__sqlite_stop_watching(store);
    if (jobq__sqlite_is_same_file(store)) {
        watch(store);
        return 0;
    }
    return jobq__sqlite_file_replaced_error(store, SQLITE_OK);
}

/* After many empty checks the writes are probably for other queues, so only one recheck runs. */
static void start_rechecks(wait_state *state)
{
    state->changed_us = jobq__clock_mono_us();
    state->recheck_index = state->empty_checks > MANY_EMPTY_CHECKS ? RECHECKS - 1 : 0;
}

static int read_events(sqlite_store *store, wait_state *state, const struct pollfd fds[FD_COUNT],
                       bool *check_now)
{
    int64_t now_us = jobq__clock_mono_us();
    jobq__file_events seen = {false, false, false};

    if (fds[FD_NOTIFY].revents)
        *check_now = drain_events(store, store->notify_fd).any;
    if (fds[FD_CHANGE].revents)
        seen = drain_events(store, store->change_fd);
    if (seen.replaced) {
        *check_now = true;
        return rewatch(store);
    }
    if (seen.modified && !*check_now) {
        start_rechecks(state);
        schedule_check(store, state);
    }
    if (now_us >= state->next_check_us)
        *check_now = true;
    return 0;
}

enum { SLEEP_AGAIN, SLEEP_CHECK, SLEEP_WOKEN, SLEEP_TIMEOUT, SLEEP_JOB_DUE };

static int sleep_once(sqlite_store *store, wait_state *state)
{
    struct pollfd fds[FD_COUNT];
    bool check_now = false;
    int64_t now_us;
    int poll_error, rc;

    jobq__sqlite_sleep_begin(store);
    poll_error = poll_once(store, state, fds) < 0 ? jobq__error_wait_failed("sqlite") : 0;
    if ((rc = jobq__sqlite_sleep_end(store)) < 0)
        return rc;
    if (poll_error < 0)
        return poll_error;
    if (fds[FD_WAKE].revents)
        return SLEEP_WOKEN;
    rc = read_events(store, state, fds, &check_now);
    if (rc < 0)
        return rc;
    now_us = jobq__clock_mono_us();
    if (check_now)
        return SLEEP_CHECK;
    return now_us >= state->due_us   ? SLEEP_JOB_DUE
           : now_us >= state->end_us ? SLEEP_TIMEOUT
                                     : SLEEP_AGAIN;
}

static int wait_loop(sqlite_store *store, wait_state *state)
{
    static const int wait_results[] = {[SLEEP_WOKEN] = JOBQ_WAIT_WOKEN,
                                       [SLEEP_TIMEOUT] = JOBQ_WAIT_TIMEOUT,
                                       [SLEEP_JOB_DUE] = JOBQ_WAIT_JOBS};

    for (;;) {
        int rc = check_store(store, state);

        if (rc != 0)
            return rc;
        schedule_check(store, state);
        do
            rc = sleep_once(store, state);
        while (rc == SLEEP_AGAIN);
        if (rc != SLEEP_CHECK)
            return rc < 0 ? rc : wait_results[rc];
        /* This is the last recheck. Discard old events, so that only a new write restarts the
         * series. */
        if (state->rechecking && state->recheck_index == RECHECKS &&
            drain_events(store, store->change_fd).replaced)
            rc = rewatch(store);
        if (rc < 0)
            return rc;
    }
}

int jobq__sqlite_wait(void *handle, const jobq_wait *params)
{
    sqlite_store *store = handle;
    wait_state state = {
        .params = params, .end_us = INT64_MAX, .due_us = INT64_MAX, .recheck_index = RECHECKS};
    jobq__file_events seen;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    if (params->timeout_ms >= 0)
        state.end_us = jobq__clock_mono_us() +
                       (params->timeout_ms < MAX_WAIT_MS ? params->timeout_ms : MAX_WAIT_MS) * 1000;
    watch(store);
    drain_events(store, store->notify_fd);
    seen = drain_events(store, store->change_fd);
    if (seen.modified) /* probably this connection's own write, so skip the early rechecks */
        state.changed_us = jobq__clock_mono_us();
    if (seen.replaced)
        rc = rewatch(store);
    return jobq__sqlite_leave(store, rc ? rc : wait_loop(store, &state));
}
