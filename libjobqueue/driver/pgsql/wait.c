/* SPDX-License-Identifier: MIT
 *
 * Waiting until a job may be ready.
 *
 * An idle worker registers in the `listener` table. Pushes notify only queues that have listeners,
 * so they cost no NOTIFY while all workers are busy. A push that started before the registration
 * notifies no one, so the worker polls twice more shortly after registering. An exchange removes
 * the registration once the worker has been busy for a second.
 *
 * A client that waits for the end of one job registers under JOB_MARK and the job's id.
 * Behind a pooler there are no notifications, and the worker polls at growing intervals.
 */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/clock.h"
#include "util/error.h"

#define POLL "SELECT * FROM @.poll($1, $2, $3, $4, $5, $6, $7, $8)"
#define ENDED "SELECT @.has_ended($1)"

/* An awaited job is also polled, because it can finish without a notification. */
enum { JOB_MARK = 2, JOB_CHECK_US = 1000000 };
enum {
    REGISTERED_MS = 60000, /* lifetime of a registration */
    RENEW_US = 35000000,   /* renew it when less than this remains */
    SAFETY_US = 30000000,  /* maximum interval between checks */
    EMPTY_US = 20000000,   /* how long an exchange's "empty" result is trusted */
    CONTROL_MS = 900,      /* maximum polling interval when watching the control version */
    FAR_MS = 1000000000
};
/* The times after registering at which the queues are checked again. */
static const int64_t recheck_us[] = {10000, 100000};
enum { RECHECKS = sizeof(recheck_us) / sizeof(recheck_us[0]) };

typedef struct {
    const jobq_wait *w;
    int64_t hash;     /* of the queues */
    int64_t end_us;   /* INT64_MAX = none */
    int64_t due_us;   /* when the next delayed job is due */
    int64_t check_us; /* time of the next scheduled check */
    int step;         /* index into recheck_us; RECHECKS when finished */
    int64_t poll_ms;
    char job[131]; /* JOB_MARK and the awaited job's id, "" = none */
} wait_state;

/* ---- state from the last exchange ------------------------------------------------------------ */

/* Comparisons with an exchange omit internal queues, because a worker always waits for them but
 * fetches from them only occasionally. */
static int64_t hash_queues(const jobq_slice *queues, size_t n, bool include_internal)
{
    uint64_t hash = PG_HASH_BEGIN;

    for (size_t i = 0; i < n; i++) {
        if (!include_internal && jobq__queue_is_internal(queues[i]))
            continue;
        hash = jobq__pgsql_hash(hash, queues[i]);
        hash = jobq__pgsql_hash(hash, jobq__slice("\xff", 1)); /* no name has this byte */
    }
    return (int64_t)hash;
}

void jobq__pgsql_record_exchange(pgsql_store *store, const jobq_exchange *x, size_t got,
                                 int64_t delayed_ms)
{
    int64_t now_us = jobq__clock_mono_us();

    if (got > 0)
        store->miss_backoff_ms = 0;
    store->fetch_missed = store->check_found_job && got == 0;
    store->check_found_job = false;
    store->empty_us = 0;
    if (!x->exhausted || store->idle_until_us == 0)
        return;
    store->empty_us = now_us;
    store->empty_hash = hash_queues(x->queues, x->queue_count, false);
    store->empty_due_us = delayed_ms > 0 && delayed_ms - x->now_ms < FAR_MS
                              ? now_us + (delayed_ms - x->now_ms) * 1000
                              : INT64_MAX;
}

/* ---- checking for jobs ----------------------------------------------------------------------- */

static bool must_register(const pgsql_store *store, const wait_state *v)
{
    return store->listening && (v->w->queue_count > 0 || v->job[0]) &&
           (store->idle_until_us - jobq__clock_mono_us() < RENEW_US || store->idle_hash != v->hash);
}

static void record_registration(pgsql_store *store, wait_state *v)
{
    bool fresh = store->idle_until_us == 0 || store->idle_hash != v->hash;

    store->idle_until_us = jobq__clock_mono_us() + (int64_t)REGISTERED_MS * 1000;
    store->idle_hash = v->hash;
    if (fresh)
        store->registered_us = jobq__clock_mono_us();
}

static bool has_control_changed(const pgsql_store *store, const jobq_wait *w)
{
    return w->control_version && *w->control_version != store->control;
}

/* Returns JOBQ_WAIT_JOBS if the awaited job has finished or does not exist. */
static int check_job(pgsql_store *store, const wait_state *v)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    if (!v->job[0])
        return 0;
    jobq__pgsql_text(&p, v->w->job);
    rc = jobq__pgsql_run(store, ST_ENDED, ENDED, &p, false, &res);
    if (rc < 0)
        return rc;
    rc = jobq__pgsql_get(res, 0, 0) ? JOBQ_WAIT_JOBS : 0;
    PQclear(res);
    return rc;
}

/* Returns JOBQ_WAIT_JOBS, JOBQ_WAIT_CONTROL, or 0 if nothing was found. */
static int read_check_result(pgsql_store *store, wait_state *v, const PGresult *res, int64_t mark)
{
    int64_t now_us = jobq__clock_mono_us(), now_ms = jobq__pgsql_get(res, 0, 0),
            due_ms = jobq__pgsql_get(res, 0, 2);

    due_ms = v->w->queue_count > 0 ? due_ms : 0;
    v->due_us =
        due_ms > 0 && due_ms - now_ms < FAR_MS ? now_us + (due_ms - now_ms) * 1000 : INT64_MAX;
    jobq__pgsql_advance_due_mark(store, mark, jobq__pgsql_get(res, 0, 3), false, now_ms);
    store->control = jobq__pgsql_get(res, 0, 4);
    if (jobq__pgsql_get(res, 0, 1) || (due_ms > 0 && due_ms <= now_ms))
        return JOBQ_WAIT_JOBS;
    store->wakeup_count = 0; /* their jobs have been reserved */
    return has_control_changed(store, v->w) ? JOBQ_WAIT_CONTROL : 0;
}

static int check(pgsql_store *store, wait_state *v)
{
    bool registering = must_register(store, v);
    int64_t mark = jobq__pgsql_due_mark(store);
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    store->deadline_us = jobq__clock_mono_us() + store->read_ms * 1000;
    jobq__pgsql_array(&p, PG_TEXT, v->w->queue_count + (v->job[0] != 0));
    for (size_t i = 0; i < v->w->queue_count; i++)
        jobq__pgsql_put_slice(&p, v->w->queues[i]);
    if (v->job[0])
        jobq__pgsql_put_slice(&p, jobq__slice_text(v->job));
    jobq__pgsql_end(&p);
    jobq__pgsql_put_marks(store, &p, v->w->queues, v->w->queue_count);
    if (registering)
        jobq__pgsql_int(&p, store->idle_key);
    else
        jobq__pgsql_null(&p, PG_INT8);
    jobq__pgsql_int(&p, REGISTERED_MS);
    jobq__pgsql_int(&p, mark);
    rc = jobq__pgsql_run(store, ST_POLL, POLL, &p, false, &res);
    if (rc < 0)
        return rc;
    if (registering)
        record_registration(store, v);
    rc = read_check_result(store, v, res, mark);
    PQclear(res);
    return rc ? rc : check_job(store, v);
}

/* Ignores low-water marks and row locks, and does not register a listener. */
int jobq__pgsql_is_any_ready(pgsql_store *store, const jobq_slice *queues, size_t count,
                             bool *ready_out)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_texts(&p, queues, count);
    jobq__pgsql_put_marks(store, &p, NULL, 0);
    jobq__pgsql_null(&p, PG_INT8);
    jobq__pgsql_int(&p, 0);
    jobq__pgsql_int(&p, 0);
    rc = jobq__pgsql_run(store, ST_POLL, POLL, &p, false, &res);
    if (rc < 0)
        return rc;
    *ready_out = jobq__pgsql_get(res, 0, 1) != 0;
    PQclear(res);
    return 0;
}

/* ---- notifications --------------------------------------------------------------------------- */

static int listen(pgsql_store *store)
{
    char sql[96];

    if (store->pooled || store->listening)
        return 0;
    snprintf(sql, sizeof(sql), "LISTEN \"%s\"", store->channel);
    store->deadline_us = jobq__clock_mono_us() + store->read_ms * 1000;
    store->listening = jobq__pgsql_command(store, sql) == 0;
    return store->listening ? 0 : jobq__error_code();
}

static bool is_awaited(const wait_state *v, const char *text)
{
    const jobq_wait *w = v->w;

    if (text[0] == JOB_MARK)
        return strcmp(v->job, text) == 0;
    for (size_t i = 0; i < w->queue_count; i++)
        if (jobq__slice_equal(w->queues[i], jobq__slice_text(text)))
            return true;
    return false;
}

typedef struct {
    bool ready, earlier, control;
} notifications;

/* Processes the notifications received so far. */
static notifications drain(pgsql_store *store, const wait_state *v)
{
    notifications seen = {false, false, false};
    PGnotify *notification;

    while ((notification = PQnotifies(store->conn)) != NULL) {
        const char *text = notification->extra;

        if (text[0] == PG_NOTIFY_CONTROL[0]) {
            seen.control = true;
        } else if (text[0] == PG_NOTIFY_WAKEUP[0]) {
            if (is_awaited(v, jobq__pgsql_wakeup_queue(text + 1)))
                seen.ready |= !jobq__pgsql_wakeup_add(store, text + 1);
        } else if (text[0] == PG_NOTIFY_ACKNOWLEDGED[0]) {
            jobq__pgsql_wakeup_cancel(store, text + 1);
        } else if (text[0] && is_awaited(v, text + 1)) {
            seen.ready |= text[0] == PG_NOTIFY_READY[0];
            seen.earlier |= text[0] == PG_NOTIFY_DELAYED[0];
        }
        PQfreemem(notification);
    }
    return seen;
}

/* ---- the wait -------------------------------------------------------------------------------- */

static int64_t longest_gap_ms(const jobq_wait *w)
{
    return w->control_version && w->poll_ms > CONTROL_MS ? CONTROL_MS : w->poll_ms;
}

static void plan_next(const pgsql_store *store, wait_state *v)
{
    int64_t now_us = jobq__clock_mono_us();

    while (v->step < RECHECKS && store->registered_us + recheck_us[v->step] <= now_us)
        v->step++;
    if (!store->listening) {
        v->check_us = now_us + jobq__poll_backoff(&v->poll_ms, longest_gap_ms(v->w)) * 1000;
    } else if (v->step < RECHECKS) {
        v->check_us = store->registered_us + recheck_us[v->step++];
    } else {
        v->check_us = now_us + (v->job[0] ? JOB_CHECK_US : SAFETY_US);
    }
}

static int poll_once(const pgsql_store *store, const wait_state *v, struct pollfd fds[2])
{
    int64_t now_us = jobq__clock_mono_us(), wakeup_us = jobq__pgsql_wakeup_next_us(store);
    int64_t until = v->check_us < v->due_us ? v->check_us : v->due_us;

    until = v->end_us < until ? v->end_us : until;
    until = wakeup_us < until ? wakeup_us : until;
    fds[0] = (struct pollfd){.fd = v->w->wake_fd, .events = POLLIN};
    fds[1] = (struct pollfd){.fd = store->listening ? PQsocket(store->conn) : -1, .events = POLLIN};
    return jobq__poll_us(fds, 2, until - now_us);
}

enum { ROUND_AGAIN, ROUND_CHECK, ROUND_WOKEN, ROUND_END, ROUND_JOBS, ROUND_CONTROL };

/* Sleeps until the next event or timer. Returns a ROUND_ value or an error. */
static int wait_round(pgsql_store *store, const wait_state *v)
{
    struct pollfd fds[2] = {{0}};
    /* Notifications that arrived along with a result do not make the socket readable. */
    notifications seen = drain(store, v);
    const bool notified = seen.ready | seen.earlier | seen.control;
    int64_t now_us;

    if (!notified && poll_once(store, v, fds) < 0)
        return jobq__error_wait_failed("postgresql");
    if (fds[0].revents)
        return ROUND_WOKEN;
    if (fds[1].revents) {
        if (!PQconsumeInput(store->conn) || PQstatus(store->conn) == CONNECTION_BAD)
            return jobq__pgsql_connection_error(store, false);
        seen = drain(store, v);
    }
    now_us = jobq__clock_mono_us();
    seen.ready |= now_us >= jobq__pgsql_wakeup_next_us(store);
    if (seen.ready || now_us >= v->due_us)
        return ROUND_JOBS;
    if (seen.control && v->w->control_version)
        return ROUND_CONTROL;
    if (seen.earlier || now_us >= v->check_us)
        return ROUND_CHECK;
    return now_us >= v->end_us ? ROUND_END : ROUND_AGAIN;
}

/* The first check can be skipped if an exchange has just found the queues empty and any later push
 * would have sent a notification. */
static bool trust_exchange(pgsql_store *store, wait_state *v)
{
    int64_t now_us = jobq__clock_mono_us();

    if (v->job[0] || must_register(store, v) || !store->listening || store->empty_us == 0 ||
        has_control_changed(store, v->w) ||
        store->empty_hash != hash_queues(v->w->queues, v->w->queue_count, false) ||
        now_us - store->registered_us < 2 * recheck_us[RECHECKS - 1] ||
        now_us - store->empty_us > EMPTY_US || now_us >= store->empty_due_us)
        return false;
    v->due_us = store->empty_due_us;
    return true;
}

static const int wait_results[] = {[ROUND_WOKEN] = JOBQ_WAIT_WOKEN,
                                   [ROUND_END] = JOBQ_WAIT_TIMEOUT,
                                   [ROUND_JOBS] = JOBQ_WAIT_JOBS,
                                   [ROUND_CONTROL] = JOBQ_WAIT_CONTROL};

/* If the previous check also found a job but the exchange reserved nothing, another transaction has
 * locked it. Back off in that case, to avoid a busy loop. */
static int report_ready(pgsql_store *store, wait_state *v)
{
    int rc = ROUND_JOBS;

    if (store->fetch_missed && has_control_changed(store, v->w))
        return JOBQ_WAIT_CONTROL;
    store->check_found_job = true;
    if (store->fetch_missed) {
        store->wakeup_count = 0;
        v->due_us = jobq__clock_mono_us() +
                    jobq__poll_backoff(&store->miss_backoff_ms, longest_gap_ms(v->w)) * 1000;
        v->check_us = INT64_MAX;
        do
            rc = wait_round(store, v);
        while (rc == ROUND_AGAIN || rc == ROUND_CHECK);
    }
    return rc < 0 ? rc : wait_results[rc];
}

static int wait_loop(pgsql_store *store, wait_state *v)
{
    bool known = trust_exchange(store, v);

    for (;;) {
        int rc = known ? 0 : check(store, v);

        known = false;
        if (rc != 0)
            return rc == JOBQ_WAIT_JOBS ? report_ready(store, v) : rc;
        store->fetch_missed = false; /* no locked job remains */
        plan_next(store, v);
        do
            rc = wait_round(store, v);
        while (rc == ROUND_AGAIN);
        if (rc != ROUND_CHECK && rc != ROUND_CONTROL)
            return rc < 0 ? rc : wait_results[rc];
    }
}

static void name_job(wait_state *v)
{
    const jobq_slice id = v->w->job;

    if (id.p && id.n > 0 && id.n < sizeof(v->job) - 1) {
        v->job[0] = JOB_MARK;
        memcpy(v->job + 1, id.p, id.n);
    }
}

int jobq__pgsql_wait(void *handle, const jobq_wait *w)
{
    pgsql_store *store = handle;
    wait_state v = {.w = w, .end_us = INT64_MAX, .due_us = INT64_MAX};
    int rc = jobq__pgsql_enter(store, false);

    if (rc < 0)
        return rc;
    name_job(&v);
    v.hash = hash_queues(w->queues, w->queue_count, true) ^
             (int64_t)jobq__pgsql_hash(0, jobq__slice_text(v.job));
    if (w->timeout_ms >= 0)
        v.end_us = jobq__clock_mono_us() + (w->timeout_ms < FAR_MS ? w->timeout_ms : FAR_MS) * 1000;
    rc = listen(store);
    if (rc == 0) {
        notifications seen = drain(store, &v);

        if (seen.ready || seen.earlier || seen.control ||
            jobq__pgsql_wakeup_next_us(store) <= jobq__clock_mono_us())
            store->empty_us = 0;
        rc = wait_loop(store, &v);
    }
    store->empty_us = 0;
    store->idle_since_us = jobq__clock_mono_us();
    return jobq__pgsql_leave(store, rc);
}
