/* SPDX-License-Identifier: MIT
 *
 * The exchange: one transaction that settles a worker's finished jobs (records their outcomes) and
 * reserves its next jobs. The fast path uses one compound statement (fast_path.c), and the slow
 * path uses separate statements (settle.c, reserve.c).
 *
 * With skip_locked, MariaDB runs the statements that settle jobs with a lock timeout of 0. MySQL's
 * minimum is a second, so there they use NOWAIT (settle.c). Reserving must keep its timeout: with
 * 0, MariaDB fails the commit of a transaction in which SKIP LOCKED has skipped a row.
 */
#include "driver/mysql/exchange.h"

typedef struct {
    jobq_exchange *x;
    jobq__sql_batch_end start; /* the end of x->out before this exchange */
    bool one_by_one;           /* a multi-row statement missed a job, so settle each separately */
} exchange_call;

static bool wants_jobs(const jobq_exchange *x)
{
    return x->want > 0 && x->queue_count > 0;
}

static bool must_not_wait(const jobq_exchange *x)
{
    return x->skip_locked && x->settle_count > 0;
}

static bool has_reserved_jobs(const exchange_call *call)
{
    return jobq__sql_end_of_batch(call->x->out).count > call->start.count;
}

static int settle_and_reserve(mysql_store *store, const exchange_call *call, mysql_status *status)
{
    jobq_exchange *x = call->x;
    int rc = jobq__mysql_begin(store);

    for (size_t i = 0; i < x->settle_count; i++)
        if (x->settle[i].op == JOBQ_OP_REQUEUE)
            status->any_rescued = true; /* the requeued job may be a rescued one */
    /* Stores the list of jobs that the worker has started. This comes first so that the worker's
     * row is locked before its jobs, in the same order as maintenance locks them. */
    if (rc == 0 && x->running_count)
        rc = jobq__mysql_run(store, SQL_RUNNING_LIST_SET,
                             ARGS(int_arg(status->worker), bytes_arg(jobq__running_bytes(x))));
    x->running_stored = rc == 0 && x->running_count && store->matched_rows > 0;
    store->no_wait = must_not_wait(x);
    rc = rc ? rc : jobq__mysql_settle(store, x, status, call->one_by_one);
    store->no_wait = false;
    /* The status was read before the settlements. */
    for (size_t i = 0; x->status && i < x->queue_count && rc == 0; i++)
        if (jobq__mysql_journal_is_pending(store, x->queues[i]))
            mark_due(&x->status[i], status->now_ms);
    return rc == 0 && wants_jobs(x) ? jobq__mysql_reserve(store, x, status) : rc;
}

static int run_slow_path(mysql_store *store, exchange_call *call, mysql_status *status)
{
    jobq_exchange *x = call->x;
    const bool must_write = jobq__exchange_must_persist(x);
    /* With nothing to write, check for ready jobs before starting a transaction. */
    const bool check_ready = !must_write && wants_jobs(x);
    int rc = jobq__mysql_read_status(store, x, check_ready, status);

    store->reserved_count = 0;
    if (rc == 0 && (must_write || status->any_ready))
        rc = settle_and_reserve(store, call, status);
    if (rc == SETTLE_MISMATCH) {
        jobq__mysql_roll_back(store);
        call->one_by_one = true;
        rc = settle_and_reserve(store, call, status);
    }
    if (check_ready && !status->any_ready)
        x->exhausted = true;
    return rc;
}

/* Reserves the jobs beyond the fast path's limit. Errors are ignored, because the fast path has
 * already committed. */
static void reserve_more(mysql_store *store, const exchange_call *call, mysql_status *status)
{
    jobq_exchange more = *call->x;
    const jobq__sql_batch_end before = jobq__sql_end_of_batch(more.out);
    const jobq_record *job = call->start.last ? call->start.last->next : more.out->first;
    struct jobq_error saved;
    int rc;

    for (; job; job = job->next)
        more.want_bytes -= more.want_bytes > job->body.n ? job->body.n : more.want_bytes;
    if (call->x->want_bytes && !more.want_bytes)
        return;
    more.settle_count = 0;
    more.want -= store->reserved_count;
    jobq__error_save(&saved);
    rc = jobq__mysql_begin(store);
    rc = rc ? rc : jobq__mysql_reserve(store, &more, status);
    rc = rc ? rc : jobq__mysql_commit(store);
    if (rc == 0) {
        call->x->exhausted = more.exhausted;
        return;
    }
    jobq__mysql_roll_back(store);
    store->should_retry = false;
    jobq__sql_truncate_batch(more.out, before);
    jobq__error_restore(&saved);
}

static int run_fast_path(mysql_store *store, exchange_call *call, mysql_status *status)
{
    int rc;

    store->no_wait = must_not_wait(call->x);
    rc = jobq__mysql_fast_exchange(store, call->x, status);
    store->no_wait = false;
    if (rc > 0) {
        call->one_by_one = rc == SQL_FAST_PATH_MISMATCH;
        jobq__sql_truncate_batch(call->x->out, call->start);
        return run_slow_path(store, call, status);
    }
    if (rc == 0 && store->reserved_count >= FAST_PATH_MAX_JOBS &&
        call->x->want > store->reserved_count)
        reserve_more(store, call, status);
    return rc;
}

/* Sets x->skipped_locked if jobs are ready, but none was reserved because other transactions had
 * locked them. */
static int check_skipped_locked(mysql_store *store, const exchange_call *call,
                                const mysql_status *status)
{
    jobq_exchange *x = call->x;
    const bool is_empty = !has_reserved_jobs(call);
    const bool any_due = status->next_due && status->next_due <= status->now_ms;
    mysql_poll found = {.any_ready = status->any_ready};
    int rc = 0;

    if (is_empty && x->want_skipped_locked && !status->ready_checked)
        rc = jobq__mysql_poll_queues(store, x->queues, x->queue_count, &found);
    if (rc < 0)
        return rc;
    x->skipped_locked = is_empty && found.any_ready;
    x->exhausted &= !x->skipped_locked;
    store->contended = x->skipped_locked || (is_empty && any_due);
    return 0;
}

/* The next due time includes the delays and retentions that this exchange has just stored. */
static void report_status(jobq_exchange *x, const mysql_status *status)
{
    x->now_ms = status->now_ms;
    x->control_version = status->control_version;
    x->next_due_ms = status->next_due;
    if (status->next_lease_expiry)
        jobq__keep_earliest(&x->next_due_ms, status->next_lease_expiry);
    for (size_t i = 0; i < x->settle_count; i++) {
        const jobq_settlement *s = &x->settle[i];

        if (s->op == JOBQ_OP_RETRY && s->delay_ms > 0)
            jobq__keep_earliest(&x->next_due_ms, status->now_ms + s->delay_ms);
        if ((s->op == JOBQ_OP_DONE || s->op == JOBQ_OP_DEAD) && s->keep_ms > 0)
            jobq__keep_earliest(&x->next_due_ms, status->now_ms + s->keep_ms);
    }
}

static int exchange(mysql_store *store, void *context)
{
    exchange_call *call = context;
    jobq_exchange *x = call->x;
    mysql_status status = {0};
    int rc;

    jobq__sql_truncate_batch(x->out, call->start);
    if (!call->one_by_one && jobq__mysql_can_use_fast_path(store, x))
        rc = run_fast_path(store, call, &status);
    else
        rc = run_slow_path(store, call, &status);
    x->found_lock = rc == JOBQ_EBUSY && must_not_wait(x) &&
                    (jobq__mysql_last_error_is(MYSQL_LOCK_WAIT_TIMEOUT) ||
                     jobq__mysql_last_error_is(MYSQL_LOCK_NOWAIT));
    if (rc == 0 && wants_jobs(x))
        rc = check_skipped_locked(store, call, &status);
    if (rc == 0)
        report_status(x, &status);
    store->should_retry &= !x->settled && !x->found_lock; /* never store the outcomes twice */
    return rc;
}

int jobq__mysql_exchange(void *handle, jobq_exchange *x)
{
    const int flags = MYSQL_NEEDS_SERVER_START | (x->settle_count ? MYSQL_REPORT_UNKNOWN : 0);
    mysql_store *store = handle;
    exchange_call call = {.x = x, .start = jobq__sql_end_of_batch(x->out)};
    int rc;

    x->settled = false;
    rc = jobq__mysql_run_operation(store, flags, exchange, &call);
    x->settled |= rc == 0;
    if (rc < 0)
        jobq__sql_truncate_batch(x->out, call.start);
    /* After any activity or error, the next wait starts with the shortest polling interval. */
    if (rc < 0 || x->settle_count || has_reserved_jobs(&call))
        store->poll_interval_ms = 0;
    jobq__mysql_record_exchange(store, x, rc, /* active */ store->poll_interval_ms == 0);
    return rc;
}
