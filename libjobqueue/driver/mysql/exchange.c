/* SPDX-License-Identifier: MIT
 *
 * Settles a batch and reserves the next one in a single transaction. The fast path uses one
 * compound statement (fast_path.c), and the slow path uses separate statements (settle.c,
 * reserve.c).
 */
#include "driver/mysql/reserve.h"
#include "util/error.h"

#define SET_RUNNING "UPDATE jobqueue_worker SET running=?2 WHERE worker=?1 AND rescued=0"

typedef struct {
    jobq_exchange *x;
    bool one_by_one;
    jobq_record *last; /* the end of the batch before this call */
    size_t count;
} exchange_params;

/* Removes the jobs that a failed attempt added to the batch. */
static void restore_batch(const exchange_params *e)
{
    jobq_batch *out = e->x->out;

    if (!out)
        return;
    out->last = e->last;
    out->count = e->count;
    if (e->last)
        e->last->next = NULL;
    else
        out->first = NULL;
}

static void keep_earliest(int64_t *due, int64_t candidate)
{
    if (*due == 0 || candidate < *due)
        *due = candidate;
}

/* The next due time includes the delays and retentions that this exchange has just stored. */
static void set_next_due(jobq_exchange *x, const mysql_state *state)
{
    x->now_ms = state->now_ms;
    x->control_version = state->control;
    x->next_due_ms = state->next_due;
    if (state->next_lease_expiry)
        keep_earliest(&x->next_due_ms, state->next_lease_expiry);
    for (size_t i = 0; i < x->settle_count; i++) {
        const jobq_settlement *s = &x->settle[i];

        if (s->op == JOBQ_OP_RETRY && s->delay_ms > 0)
            keep_earliest(&x->next_due_ms, state->now_ms + s->delay_ms);
        if ((s->op == JOBQ_OP_DONE || s->op == JOBQ_OP_DEAD) && s->keep_ms > 0)
            keep_earliest(&x->next_due_ms, state->now_ms + s->keep_ms);
    }
}

/* Runs before the settlements, so that the worker's row is locked before its jobs, in the same
 * order as maintenance locks them. */
static int store_running(mysql_store *store, jobq_exchange *x, const mysql_state *state)
{
    const mysql_arg args[] = {number_arg(state->worker), bytes_arg(jobq__running_bytes(x))};
    const int64_t rows = x->running_count ? jobq__mysql_run(store, SET_RUNNING, args) : 0;

    x->running_stored = rows > 0;
    return rows < 0 ? (int)rows : 0;
}

static int settle_and_reserve(mysql_store *store, exchange_params *e, mysql_state *state)
{
    jobq_exchange *x = e->x;
    int rc = jobq__mysql_begin(store);

    for (size_t i = 0; i < x->settle_count; i++)
        if (x->settle[i].op == JOBQ_OP_REQUEUE) {
            state->any_rescued = true; /* the requeued job may be a rescued one */
            jobq__mysql_reset_scan_starts(store);
        }
    rc = rc ? rc : store_running(store, x, state);
    rc = rc ? rc : jobq__mysql_settle(store, x, state, e->one_by_one);
    if (rc == 0 && x->want > 0 && x->queue_count > 0)
        rc = jobq__mysql_reserve(store, x, state);
    return rc;
}

static int run_slow_path(mysql_store *store, exchange_params *e, mysql_state *state)
{
    jobq_exchange *x = e->x;
    bool wants = x->want > 0 && x->queue_count > 0;
    /* With nothing to write, check for ready jobs before starting a transaction. */
    size_t queues_to_check = !jobq__exchange_must_persist(x) && wants ? x->queue_count : 0;
    int rc = jobq__mysql_read_state(store, x->worker, x->queues, queues_to_check, state);

    store->claimed = 0;
    if (rc == 0 && (jobq__exchange_must_persist(x) || (queues_to_check && state->any_ready)))
        rc = settle_and_reserve(store, e, state);
    if (rc == MYSQL_MISMATCH) {
        jobq__mysql_roll_back(store);
        e->one_by_one = true;
        rc = settle_and_reserve(store, e, state);
    }
    if (queues_to_check && !state->any_ready)
        x->exhausted = true;
    return rc;
}

/* Reserves the jobs beyond the fast path's limit. Errors are ignored, because the fast path has
 * already committed. */
static void reserve_more(mysql_store *store, exchange_params *e, mysql_state *state)
{
    jobq_exchange more = *e->x;
    exchange_params before = {.x = e->x, .last = e->x->out->last, .count = e->x->out->count};
    struct jobq_error saved;
    int rc;

    for (const jobq_record *r = e->last ? e->last->next : more.out->first; r; r = r->next)
        more.want_bytes -= more.want_bytes > r->body.n ? r->body.n : more.want_bytes;
    if (e->x->want_bytes && !more.want_bytes)
        return;
    more.settle_count = 0;
    more.want -= store->claimed;
    jobq__error_save(&saved);
    rc = jobq__mysql_begin(store);
    rc = rc ? rc : jobq__mysql_reserve(store, &more, state);
    rc = rc ? rc : jobq__mysql_commit(store);
    if (rc == 0) {
        e->x->exhausted = more.exhausted;
        return;
    }
    jobq__mysql_roll_back(store);
    store->transient = false;
    restore_batch(&before);
    jobq__error_restore(&saved);
}

static int run_fast_path(mysql_store *store, exchange_params *e, mysql_state *state)
{
    int rc = jobq__mysql_fast_exchange(store, e->x, state);

    e->one_by_one |= rc == MYSQL_MISMATCH;
    if (rc <= 0)
        return rc;
    restore_batch(e);
    return run_slow_path(store, e, state);
}

static int exchange(mysql_store *store, void *payload)
{
    exchange_params *e = payload;
    jobq_exchange *x = e->x;
    mysql_state state = {0};
    const bool fast = !e->one_by_one && jobq__mysql_can_use_fast_path(store, x);
    int rc;

    restore_batch(e);
    rc = fast ? run_fast_path(store, e, &state) : run_slow_path(store, e, &state);
    if (rc == 0 && x->settled && store->claimed >= MYSQL_FAST_PATH_MAX && x->want > store->claimed)
        reserve_more(store, e, &state);
    if (rc == 0 && x->want > 0 && x->queue_count > 0)
        rc = jobq__mysql_check_skipped(store, x, x->out && x->out->count > e->count, &state);
    if (rc == 0)
        set_next_due(x, &state);
    store->transient &= !x->settled;
    return rc;
}

int jobq__mysql_exchange(void *handle, jobq_exchange *x)
{
    mysql_store *store = handle;
    exchange_params e = {.x = x};
    int rc;

    x->settled = false;
    if (x->out) {
        e.last = x->out->last;
        e.count = x->out->count;
    }
    rc = jobq__mysql_run_operation(store, x->settle_count ? MYSQL_REPORT_UNKNOWN : 0, exchange, &e);
    x->settled |= rc == 0;
    if (rc < 0)
        restore_batch(&e);
    if (rc < 0 || x->settle_count || (x->out && x->out->count > e.count))
        store->gap_ms = 0; /* reset the polling backoff */
    jobq__mysql_record_exchange(store, x, rc, store->gap_ms == 0);
    return rc;
}
