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
 * Empty checks lower the check rate, so that traffic on other queues costs little. Without inotify
 * the driver polls with backoff.
 */
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "driver/sqlite/sqlite.h"
#include "util/clock.h"
#include "util/error.h"

#define POLL                                                                \
    "SELECT (SELECT EXISTS(SELECT 1 FROM jobqueue_ready WHERE queue=q.id) " \
    "OR EXISTS(SELECT 1 FROM jobqueue_rescued WHERE queue=q.id) "           \
    "FROM jobqueue_queue q WHERE q.name=?1), "                              \
    "(SELECT due FROM jobqueue_delayed ORDER BY due LIMIT 1), "             \
    "(SELECT value FROM jobqueue_control WHERE name='control')"

#define JOB_STATE "SELECT state FROM jobqueue_job WHERE id=?1"

enum { SAFETY_US = 30 * 1000000, QUIET_US = 50000, FAR_MS = 1000000000 };

/* The times after a WAL write at which the queues are checked. */
static const int64_t recheck_us[] = {200, 500, 1000, 2000, 5000, 10000};
enum { RECHECKS = sizeof(recheck_us) / sizeof(recheck_us[0]) };
/* Afterwards the interval doubles, up to LATE_GAP_US, until LATE_US have passed. */
enum { LATE_GAP_US = 1000000, LATE_US = 10000000 };

/* ---- checking for jobs ----------------------------------------------------------------------- */

/* Returns 1 if a job is ready. A single statement needs only one read transaction. */
static int check_queue(sqlite_store *store, jobq_slice queue, int64_t *due_out,
                       int64_t *control_out)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_POLL, POLL);
    int rc;

    if (!stmt)
        return jobq__error_code();
    jobq__sqlite_bind(stmt, 1, queue);
    rc = jobq__sqlite_row(store, stmt);
    if (rc > 0) {
        rc = sqlite3_column_int(stmt, 0);
        *due_out = sqlite3_column_int64(stmt, 1);
        *control_out = sqlite3_column_int64(stmt, 2);
    }
    sqlite3_reset(stmt);
    return rc;
}

int jobq__sqlite_poll(sqlite_store *store, const jobq_slice *queues, size_t count, int64_t *due_out,
                      int64_t *control_out)
{
    int rc = count ? 0 : check_queue(store, jobq__slice(NULL, 0), due_out, control_out);

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = check_queue(store, queues[i], due_out, control_out);
    return rc;
}

/* Returns 1 if the awaited job has finished or does not exist. Returns 0 if `id` is absent. */
static int check_job(sqlite_store *store, jobq_slice id)
{
    sqlite3_stmt *stmt = id.p ? jobq__sqlite_prepare(store, ST_JOB_STATE, JOB_STATE) : NULL;
    int rc;

    if (!stmt)
        return id.p ? jobq__error_code() : 0;
    jobq__sqlite_bind(stmt, 1, id);
    rc = jobq__sqlite_row(store, stmt);
    if (rc >= 0)
        rc = rc == 0 || sqlite3_column_int(stmt, 0) != SQL_LIVE;
    sqlite3_reset(stmt);
    return rc;
}

/* ---- inotify --------------------------------------------------------------------------------- */

void jobq__sqlite_wait_close(sqlite_store *store)
{
    if (store->notify_fd >= 0)
        close(store->notify_fd);
    if (store->change_fd >= 0)
        close(store->change_fd);
    store->notify_fd = store->change_fd = -1;
}

static void watch(sqlite_store *store)
{
    uint32_t directory_events = IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO | IN_ONLYDIR;

    if (store->notify_fd >= 0)
        return;
    store->notify_fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    store->change_fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (store->notify_fd < 0 || store->change_fd < 0 ||
        inotify_add_watch(store->notify_fd, store->shm_path, IN_ATTRIB) < 0 ||
        inotify_add_watch(store->change_fd, store->wal_path, IN_MODIFY) < 0 ||
        inotify_add_watch(store->change_fd, store->directory, directory_events) < 0)
        jobq__sqlite_wait_close(store); /* fall back to polling */
}

static bool is_database_event(const sqlite_store *store, const struct inotify_event *event)
{
    const char *name = strrchr(store->path, '/');
    size_t n;

    name = name ? name + 1 : store->path;
    n = strlen(name);
    return event->len > 0 && strncmp(event->name, name, n) == 0 &&
           (event->name[n] == '\0' || strcmp(event->name + n, "-wal") == 0);
}

typedef struct {
    bool any, modified, replaced;
} changes;

static changes drain(const sqlite_store *store, int fd)
{
    _Alignas(struct inotify_event) char bytes[4096];
    changes seen = {false, false, false};
    ssize_t n;

    while (fd >= 0 && (n = read(fd, bytes, sizeof(bytes))) > 0)
        for (char *p = bytes; p < bytes + n;) {
            const struct inotify_event *event = (const void *)p;

            seen.any = true;
            seen.modified |= (event->mask & (IN_MODIFY | IN_Q_OVERFLOW)) != 0;
            seen.replaced |= (event->mask & IN_IGNORED) != 0 || is_database_event(store, event);
            p += sizeof(*event) + event->len;
        }
    return seen;
}

/* ---- the wait -------------------------------------------------------------------------------- */

typedef struct {
    const jobq_wait *w;
    int64_t end_us;   /* INT64_MAX = none */
    int64_t due_us;   /* when the next delayed job is due */
    int64_t check_us; /* time of the next scheduled check */
    int64_t last_check_us;
    int64_t changed_us; /* time of the WAL write that started the rechecks, 0 = none */
    int step;           /* index into recheck_us; RECHECKS when finished */
    bool scheduled;     /* a recheck is pending, so change_fd is not polled */
    int empty_checks;   /* consecutive empty checks in quick succession */
    int64_t poll_ms;    /* polling backoff state */
} wait_state;

/* Returns JOBQ_WAIT_JOBS, JOBQ_WAIT_CONTROL, 0 if nothing was found, or an error. */
static int check(sqlite_store *store, wait_state *v)
{
    int64_t due_ms = 0, now_us = jobq__clock_mono_us(), now_ms = jobq__clock_wall_ms();
    int64_t control = 0;
    int rc;

    store->deadline_us = now_us + store->timeout_ms * 1000;
    rc = jobq__sqlite_poll(store, v->w->queues, v->w->queue_count, &due_ms, &control);
    rc = rc ? rc : check_job(store, v->w->job);
    if (rc != 0)
        return rc < 0 ? rc : JOBQ_WAIT_JOBS;
    if (v->w->job.p && v->w->queue_count == 0)
        due_ms = 0; /* a caller that waits for one job ignores other due jobs */
    if (due_ms > 0 && due_ms <= now_ms)
        return JOBQ_WAIT_JOBS;
    if (v->w->control_version && control != *v->w->control_version)
        return JOBQ_WAIT_CONTROL;
    v->due_us =
        due_ms > 0 && due_ms - now_ms < FAR_MS ? now_us + (due_ms - now_ms) * 1000 : INT64_MAX;
    v->empty_checks = now_us - v->last_check_us > QUIET_US ? 1 : v->empty_checks + 1;
    v->last_check_us = now_us;
    return 0;
}

/* The minimum interval between checks. It grows with empty checks to keep CPU use below 1%. */
static int64_t gap_us(const wait_state *v)
{
    return v->empty_checks <= 8 ? 0 : v->empty_checks <= 40 ? 1000 : 5000;
}

/* A slow commit causes no further event when it becomes visible, so the checks continue. */
static int64_t late_gap_us(const wait_state *v, int64_t now_us)
{
    const int64_t ago_us = now_us - v->changed_us;

    if (v->changed_us == 0 || ago_us >= LATE_US)
        return SAFETY_US;
    return ago_us < recheck_us[RECHECKS - 1] ? recheck_us[RECHECKS - 1]
           : ago_us < LATE_GAP_US            ? ago_us
                                             : LATE_GAP_US;
}

static void plan_next(const sqlite_store *store, wait_state *v)
{
    int64_t now_us = jobq__clock_mono_us();

    if (store->notify_fd < 0) {
        v->check_us = now_us + jobq__poll_backoff(&v->poll_ms, v->w->poll_ms) * 1000;
        return;
    }
    v->scheduled = v->step < RECHECKS;
    if (v->scheduled) {
        v->check_us = v->changed_us + recheck_us[v->step++];
        return;
    }
    v->check_us = now_us + late_gap_us(v, now_us);
}

/* Ignores notify_fd until the minimum interval since the last check has passed. */
static int poll_once(const sqlite_store *store, const wait_state *v, struct pollfd fds[3])
{
    int64_t now_us = jobq__clock_mono_us();
    int64_t until = v->check_us < v->due_us ? v->check_us : v->due_us;
    int64_t allowed_us = v->last_check_us + gap_us(v);
    bool notify_masked = now_us < allowed_us;

    until = v->end_us < until ? v->end_us : until;
    until = notify_masked && allowed_us < until ? allowed_us : until;
    fds[0] = (struct pollfd){.fd = v->w->wake_fd, .events = POLLIN};
    fds[1] = (struct pollfd){.fd = notify_masked ? -1 : store->notify_fd, .events = POLLIN};
    fds[2] = (struct pollfd){.fd = v->scheduled ? -1 : store->change_fd, .events = POLLIN};
    return jobq__poll_us(fds, 3, until - now_us);
}

static int file_changed(sqlite_store *store)
{
    jobq__sqlite_wait_close(store);
    if (jobq__sqlite_is_same_file(store)) {
        watch(store);
        return 0;
    }
    store->broken = true;
    return jobq__error_set_driver(
        JOBQ_EIO, JOBQ__RETRYABLE, "sqlite", 0,
        "sqlite: %s: the file was deleted or replaced while it was in use", store->path);
}

static void begin_schedule(wait_state *v)
{
    v->changed_us = jobq__clock_mono_us();
    v->step = v->empty_checks > 12 ? RECHECKS - 1 : 0;
}

/* Reads the inotify events and sets *check_now if the queues should be checked. */
static int read_events(sqlite_store *store, wait_state *v, const struct pollfd fds[3],
                       bool *check_now)
{
    int64_t now_us = jobq__clock_mono_us();
    changes seen = {false, false, false};

    if (fds[1].revents)
        *check_now = drain(store, store->notify_fd).any;
    if (fds[2].revents)
        seen = drain(store, store->change_fd);
    if (seen.replaced) {
        *check_now = true;
        return file_changed(store);
    }
    if (seen.modified && !*check_now) {
        begin_schedule(v);
        plan_next(store, v);
    }
    if (now_us >= v->check_us)
        *check_now = true;
    return 0;
}

/* Results of wait_round. */
enum { ROUND_AGAIN, ROUND_CHECK, ROUND_WOKEN, ROUND_END, ROUND_DUE };

static int wait_round(sqlite_store *store, wait_state *v)
{
    struct pollfd fds[3];
    bool check_now = false;
    int64_t now_us;
    int polled, rc;

    jobq__sqlite_sleep_begin(store);
    polled = poll_once(store, v, fds) < 0 ? jobq__error_wait_failed("sqlite") : 0;
    if ((rc = jobq__sqlite_sleep_end(store)) < 0)
        return rc;
    if (polled < 0)
        return polled;
    if (fds[0].revents)
        return ROUND_WOKEN;
    rc = read_events(store, v, fds, &check_now);
    if (rc < 0)
        return rc;
    now_us = jobq__clock_mono_us();
    if (check_now)
        return ROUND_CHECK;
    return now_us >= v->due_us ? ROUND_DUE : now_us >= v->end_us ? ROUND_END : ROUND_AGAIN;
}

static int wait_loop(sqlite_store *store, wait_state *v)
{
    static const int wait_results[] = {[ROUND_WOKEN] = JOBQ_WAIT_WOKEN,
                                       [ROUND_END] = JOBQ_WAIT_TIMEOUT,
                                       [ROUND_DUE] = JOBQ_WAIT_JOBS};

    for (;;) {
        int rc = check(store, v);

        if (rc != 0)
            return rc;
        plan_next(store, v);
        do
            rc = wait_round(store, v);
        while (rc == ROUND_AGAIN);
        if (rc != ROUND_CHECK)
            return rc < 0 ? rc : wait_results[rc];
        /* This is the last recheck. Discard old events, so that only a new write restarts the
         * series. */
        if (v->scheduled && v->step == RECHECKS && drain(store, store->change_fd).replaced)
            rc = file_changed(store);
        if (rc < 0)
            return rc;
    }
}

int jobq__sqlite_wait(void *handle, const jobq_wait *w)
{
    sqlite_store *store = handle;
    wait_state v = {.w = w, .end_us = INT64_MAX, .due_us = INT64_MAX, .step = RECHECKS};
    changes seen;
    int rc = jobq__sqlite_enter(store, false);

    if (rc < 0)
        return rc;
    if (w->timeout_ms >= 0)
        v.end_us = jobq__clock_mono_us() + (w->timeout_ms < FAR_MS ? w->timeout_ms : FAR_MS) * 1000;
    watch(store);
    drain(store, store->notify_fd);
    seen = drain(store, store->change_fd);
    if (seen.modified) /* probably this connection's own write, so skip the early rechecks */
        v.changed_us = jobq__clock_mono_us();
    if (seen.replaced)
        rc = file_changed(store);
    return jobq__sqlite_leave(store, rc ? rc : wait_loop(store, &v));
}
