/* SPDX-License-Identifier: MIT
 *
 * Waits for jobs by polling, because the server has no notifications. The interval starts at 10 ms
 * and grows while nothing happens. It persists across calls, so that a series of short waits also
 * backs off. The backoff also applies when ready jobs are locked by another connection.
 */
#include <poll.h>

#include "driver/mysql/mysql.h"
#include "util/clock.h"
#include "util/error.h"

/* CONTROL_POLL_MS lets workers notice a pause, restart or cancel request within a second. */
enum { FAR_MS = 1000000000, CONTROL_POLL_MS = 750 };
enum { JUST_NOW_US = 5000, RECENT_ACTIVITY_US = 100000 };

typedef struct {
    const jobq_wait *w;
    int64_t due_in_ms; /* of the next delayed job, -1 = none */
    int result;        /* JOBQ_WAIT_JOBS, JOBQ_WAIT_CONTROL, 0 = nothing */
} poll_state;

#define HAS_NOT_ENDED "SELECT 1 FROM jobqueue_job WHERE id=?1 AND state_or_worker NOT IN (3, 4)"

static int poll_once(mysql_store *store, void *payload)
{
    poll_state *l = payload;
    const mysql_arg id = bytes_arg(l->w->job);
    int64_t control = 0, ignored;
    bool unfinished = true;
    int rc =
        jobq__mysql_poll_queues(store, l->w->queues, l->w->queue_count, &l->due_in_ms, &control);

    if (rc == 0 && l->w->job.p)
        rc = jobq__mysql_select_int(store, HAS_NOT_ENDED, &id, &unfinished, &ignored);
    if (l->w->queue_count == 0)
        l->due_in_ms = -1; /* no queues are being watched */
    l->result = JOBQ_WAIT_TIMEOUT;
    if (rc > 0 || l->due_in_ms == 0 || !unfinished)
        l->result = JOBQ_WAIT_JOBS;
    else if (l->w->control_version && control != *l->w->control_version)
        l->result = JOBQ_WAIT_CONTROL;
    return rc < 0 ? rc : 0;
}

/* ---- reusing the result of the last exchange ------------------------------------------------- */

/* Internal queues are left out of the hash, because skipping their first poll is harmless. */
static uint64_t hash_queues(const jobq_slice *queues, size_t count)
{
    uint64_t sum = UINT64_C(14695981039346656037);

    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k <= queues[i].n && !jobq__queue_is_internal(queues[i]); k++)
            sum = (sum ^ (k < queues[i].n ? ((const unsigned char *)queues[i].p)[k] : 256U)) *
                  UINT64_C(1099511628211);
    return sum;
}

void jobq__mysql_record_exchange(mysql_store *store, const jobq_exchange *x, int rc, bool active)
{
    const int64_t now_us = jobq__clock_mono_us();

    if (rc == 0 && active)
        store->active_us = now_us;
    else if (rc == 0 && x->queue_count > 0 && jobq__queue_is_internal(x->queues[0]))
        return; /* an exchange on internal queues does not invalidate the result */
    store->found_empty.at_us = 0;
    if (rc < 0 || !x->exhausted || x->skipped_locked || x->want == 0 || x->queue_count == 0 ||
        (x->next_due_ms && x->next_due_ms <= x->now_ms))
        return;
    store->found_empty.at_us = now_us;
    store->found_empty.queues = hash_queues(x->queues, x->queue_count);
    store->found_empty.due_in_ms = x->next_due_ms ? x->next_due_ms - x->now_ms : -1;
    store->found_empty.control = x->control_version;
}

/* Whether an exchange has just found the same queues empty. */
static bool is_known_empty(const mysql_store *store, const jobq_wait *w)
{
    const int64_t age_us = jobq__clock_mono_us() - store->found_empty.at_us;

    return !w->job.p && store->found_empty.at_us != 0 && age_us <= JUST_NOW_US &&
           store->found_empty.queues == hash_queues(w->queues, w->queue_count) &&
           (!w->control_version || *w->control_version == store->found_empty.control);
}

/* ---- the wait -------------------------------------------------------------------------------- */

/* Returns 1 if woken, 0 on timeout, or an error. */
static int sleep_until(const jobq_wait *w, int64_t until_us)
{
    struct pollfd fd = {.fd = w->wake_fd, .events = POLLIN};
    int64_t left_us = until_us - jobq__clock_mono_us();
    int n = jobq__poll_us(&fd, 1, left_us);

    return n < 0 ? jobq__error_wait_failed("mysql") : n;
}

int jobq__mysql_check_skipped(mysql_store *store, jobq_exchange *x, bool got,
                              const mysql_state *state)
{
    bool due = state->next_due && state->next_due <= state->now_ms;
    int64_t ignored, control;
    int rc = state->any_ready; /* usually known from the state query */

    if (x->want_skipped_locked && !state->ready_checked && !got)
        rc = jobq__mysql_poll_queues(store, x->queues, x->queue_count, &ignored, &control);
    if (rc < 0)
        return rc;
    x->skipped_locked = rc > 0 && !got;
    x->exhausted = x->exhausted && !x->skipped_locked;
    store->contended = x->skipped_locked || (!got && due);
    return 0;
}

static int64_t next_poll_us(mysql_store *store, const poll_state *l, int64_t end_us)
{
    int64_t now_us = jobq__clock_mono_us();
    int64_t max_ms =
        l->w->control_version && l->w->poll_ms > CONTROL_POLL_MS ? CONTROL_POLL_MS : l->w->poll_ms;
    int64_t until_us = now_us + jobq__poll_backoff(&store->gap_ms, max_ms) * 1000;

    if (l->due_in_ms > 0 && l->due_in_ms < FAR_MS && now_us + l->due_in_ms * 1000 < until_us)
        until_us = now_us + l->due_in_ms * 1000;
    return until_us < end_us ? until_us : end_us;
}

enum { POLL_AGAIN = 100 }; /* distinct from JOBQ_WAIT_* */

/* Sleeps until the next poll. After recent activity the caller's next exchange serves as that poll,
 * which saves a round trip. */
static int pause_for(mysql_store *store, const poll_state *l, int64_t end_us, bool known)
{
    int rc = sleep_until(l->w, next_poll_us(store, l, end_us));
    int64_t now_us = jobq__clock_mono_us();

    if (rc != 0)
        return rc < 0 ? rc : JOBQ_WAIT_WOKEN;
    if (now_us >= end_us)
        return JOBQ_WAIT_TIMEOUT;
    return known && now_us - store->active_us < RECENT_ACTIVITY_US ? JOBQ_WAIT_JOBS : POLL_AGAIN;
}

int jobq__mysql_wait(void *handle, const jobq_wait *w)
{
    mysql_store *store = handle;
    int64_t limit_ms = w->timeout_ms < 0 || w->timeout_ms > FAR_MS ? FAR_MS : w->timeout_ms;
    int64_t end_us = jobq__clock_mono_us() + limit_ms * 1000;
    bool contended = store->contended && w->queue_count > 0,
         known = !contended && is_known_empty(store, w);

    for (bool pause = contended || known;; pause = known = false) {
        poll_state l = {.w = w, .due_in_ms = known ? store->found_empty.due_in_ms : -1};
        int rc = pause ? 0 : jobq__mysql_run_operation(store, 0, poll_once, &l);

        if (rc < 0)
            return rc;
        if (l.result) {
            store->gap_ms = contended ? store->gap_ms : 0;
            return l.result;
        }
        rc = pause_for(store, &l, end_us, known);
        if (rc != POLL_AGAIN)
            return rc;
    }
}
