/* SPDX-License-Identifier: MIT
 *
 * The scheduler's main store calls (exchange, renew, maintain and wait) and outage handling. A
 * failed call is logged, counted and retried after a backoff.
 */
#include <string.h>
#include <unistd.h>

#include "core/job/failure_hook.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"
#include "worker/scheduler/scheduler.h"

enum {
    SETTLE_BYTES = 4 << 20, /* result bytes per exchange; one job may exceed it */
    MAINTAIN_LIMIT = 1000,
    MAINTAIN_AGAIN_MS = 200, /* delay after a maintenance run that did nothing */
    MIN_RETRY_MS = 50,
    MIN_CONTACT_GAP_MS = 1000,
    MAX_CONTACT_GAP_MS = 15000,
    PEERS_CACHE_MS = 1000
};

/* ---- outages --------------------------------------------------------------------------------- */

/* These errors guarantee that no settlement was applied. Other errors require reconciliation. */
static bool is_outcome_known(int rc)
{
    return rc == JOBQ_EBUSY || rc == JOBQ_ETIMEOUT || rc == JOBQ_ECONNECT || rc == JOBQ_ECONF ||
           rc == JOBQ_ENOMEM;
}

/* A permanent error before the first successful call is a configuration error: exit with 2. Later
 * the same errors (authentication, missing database) also occur during a failover and are retried.
 */
static void detect_configuration_error(jobq__scheduler *scheduler)
{
    if (scheduler->ever_connected || !jobq_error_is_fatal(jobq_error_last()))
        return;
    scheduler->failure_exit = 2;
    scheduler->s.max_reserve_failures = scheduler->s.reserve_failures;
}

static void emit_store_error(jobq__scheduler *scheduler)
{
    const jobq__policy_input *s = &scheduler->s;
    const jobq__event_field data[] = {
        {.key = "message", .text = jobq_error_message(jobq_error_last())},
        {.key = "failures", .number = (double)s->reserve_failures},
        {.key = "retry", .number = (double)(s->retry_at_ms - scheduler->now_ms) / 1000}};

    if (s->reserve_failures == 1)
        scheduler->outage_since_ms = scheduler->now_ms;
    jobq__event_queue_add(scheduler, "store.error", jobq__slice(NULL, 0), data, 3);
}

/* Logs each distinct error once a minute, and every outage that outlasts one retry. */
static void log_failure(jobq__scheduler *scheduler)
{
    const char *message = jobq_error_message(jobq_error_last());

    if (jobq__scheduler_should_log(scheduler, "store", jobq__slice_text(message)) ||
        (scheduler->s.reserve_failures > 1 && !scheduler->outage_logged) ||
        scheduler->failure_exit == 2) {
        jobq__logger_error(scheduler->logger, "could not reserve a job: %s", message);
        scheduler->outage_logged = true;
    }
}

static void report_recovery(jobq__scheduler *scheduler)
{
    const jobq__event_field data[] = {
        {.key = "failures", .number = (double)scheduler->s.reserve_failures},
        {.key = "downtime",
         .number = (double)(scheduler->now_ms - scheduler->outage_since_ms) / 1000}};

    if (scheduler->s.reserve_failures > 0)
        jobq__event_queue_add(scheduler, "store.recovered", jobq__slice(NULL, 0), data, 2);
    if (scheduler->outage_logged)
        jobq__logger_info(scheduler->logger, "The store is available again after %.1f s",
                          data[1].number);
    scheduler->outage_logged = false;
}

/* The time spent in the failed call counts towards the backoff. The cap lets a worker with a short
 * lease renew it within the grace period that other workers allow after an outage. */
static int64_t retry_delay_ms(const jobq__policy_input *s, int64_t call_ms)
{
    int64_t delay_ms = jobq__outage_backoff_ms(s->reserve_failures, jobq__rng_unit());

    if (delay_ms > s->lease_ms / 3)
        delay_ms = s->lease_ms / 3;
    return delay_ms - call_ms > MIN_RETRY_MS ? delay_ms - call_ms : MIN_RETRY_MS;
}

int jobq__scheduler_fail(jobq__scheduler *scheduler, int rc)
{
    const int64_t call_started_ms = scheduler->now_ms;
    jobq__policy_input *s = &scheduler->s;

    scheduler->now_ms = jobq__clock_mono_ms();
    s->reserve_failures++;
    s->retry_at_ms = scheduler->now_ms + retry_delay_ms(s, scheduler->now_ms - call_started_ms);
    jobq__rescue_record_failure(&scheduler->worker->queue->rescue, s->lease_ms);
    s->rescue_deferred = s->awaits_rescue = false;
    scheduler->last_failure_ms = scheduler->now_ms;
    scheduler->renewals_only = false;
    s->woken = true; /* store_empty is no longer reliable */
    jobq__error_save(&scheduler->last_error);
    detect_configuration_error(scheduler);
    jobq__scheduler_count(scheduler, JOBQ__COUNT_STORE_FAILURES, 1);
    emit_store_error(scheduler);
    log_failure(scheduler);
    return rc;
}

/* A worker renews three times per lease, so half a lease without contact is an interruption. The
 * upper bound protects workers with the default lease from a worker with a much longer one. */
static void record_contact(jobq__scheduler *scheduler, int64_t store_ms)
{
    int64_t max_gap_ms = scheduler->s.lease_ms / 2;

    if (max_gap_ms < MIN_CONTACT_GAP_MS)
        max_gap_ms = MIN_CONTACT_GAP_MS;
    if (max_gap_ms > MAX_CONTACT_GAP_MS)
        max_gap_ms = MAX_CONTACT_GAP_MS;
    jobq__scheduler_set_clock(scheduler, store_ms);
    jobq__rescue_record_contact(&scheduler->worker->queue->rescue, max_gap_ms);
}

static void succeed(jobq__scheduler *scheduler, int64_t store_ms)
{
    record_contact(scheduler, store_ms);
    report_recovery(scheduler);
    scheduler->s.reserve_failures = 0;
    scheduler->s.renewable = false;
    scheduler->ever_connected = true;
    scheduler->failure_exit = 1;
    scheduler->s.max_reserve_failures = scheduler->settings->max_reserve_failures;
}

/* Schedules maintenance. It runs at least once per lease, because another worker may start and die
 * while this one sleeps. */
static void set_due(jobq__scheduler *scheduler, int64_t next_due_ms)
{
    int64_t latest = scheduler->now_ms + scheduler->s.lease_ms;
    int64_t at = next_due_ms
                     ? scheduler->now_ms + (next_due_ms - jobq__scheduler_store_now(scheduler))
                     : latest;

    if (at < scheduler->maintain_not_before_ms)
        at = scheduler->maintain_not_before_ms;
    scheduler->s.maintain_at_ms = at > latest ? latest : at < 1 ? 1 : at;
}

/* An exchange may report only on the queues it was asked for, and knows nothing of a deferred
 * rescue. In those cases it cannot postpone maintenance. */
static void update_maintenance_time(jobq__scheduler *scheduler, const jobq_exchange *x)
{
    const int64_t before_ms = scheduler->s.maintain_at_ms;

    set_due(scheduler, x->next_due_ms);
    if ((scheduler->s.fetched_hooks || x->queue_count == 0 || scheduler->s.rescue_deferred) &&
        before_ms && before_ms < scheduler->s.maintain_at_ms)
        scheduler->s.maintain_at_ms = before_ms;
}

/* ---- other workers --------------------------------------------------------------------------- */

static void refresh_peers(jobq__scheduler *scheduler)
{
    if (scheduler->peers_read_at_ms &&
        scheduler->now_ms - scheduler->peers_read_at_ms < PEERS_CACHE_MS)
        return;
    jobq__batch_reset(&scheduler->peers);
    jobq__scheduler_extend_watchdog(scheduler, jobq__scheduler_call_budget(scheduler));
    if (jobq__store_workers(scheduler->store, &scheduler->peers) < 0)
        jobq__batch_reset(&scheduler->peers);
    scheduler->peers_read_at_ms = scheduler->now_ms;
}

/* Whether another worker on one of our queues may hold jobs that it has not started. */
static bool peer_may_return_jobs(jobq__scheduler *scheduler)
{
    scheduler->peers_read_at_ms = 0;
    refresh_peers(scheduler);
    for (const jobq_worker_record *w = scheduler->peers.first_worker; w; w = w->next)
        for (size_t i = 0; w->reserved > w->running && i < scheduler->worker->queue_count; i++)
            if (jobq__lines_contain(w->queues, scheduler->queues[i].p, scheduler->queues[i].n))
                return true;
    return false;
}

/* The queues may look empty only because another worker has prefetched the remaining jobs. Before
 * stop_when_empty ends this worker, it waits once for that worker's prefetch timeout. */
static void wait_for_peers(jobq__scheduler *scheduler, size_t fetched)
{
    jobq__policy_input *s = &scheduler->s;

    if (fetched > 0) {
        scheduler->checked_peers = false;
        s->confirm_empty_at_ms = 0;
    }
    if (!s->stop_when_empty || s->once || scheduler->checked_peers ||
        scheduler->assigned + scheduler->held.count + scheduler->ended.count > 0)
        return;
    scheduler->checked_peers = true;
    if (peer_may_return_jobs(scheduler))
        s->confirm_empty_at_ms =
            scheduler->now_ms + 2 * jobq__prefetch_timeout_ms(&scheduler->prefetch);
}

/* ---- exchange -------------------------------------------------------------------------------- */

static size_t build_settlements(jobq__scheduler *scheduler)
{
    size_t n = 0, bytes = 0;

    jobq__arena_reset(&scheduler->arena);
    for (jobq__inflight *inflight = scheduler->ended.first; inflight && n < scheduler->settle_max;
         inflight = inflight->next) {
        bytes += inflight->result_data.n;
        if (n > 0 && bytes > SETTLE_BYTES)
            break;
        jobq__delivery_settlement(scheduler, inflight, &scheduler->settlements[n]);
        scheduler->settling[n++] = inflight;
    }
    return n;
}

/* Returns true if a job became ready again. Unanswered settlements wait for the next exchange. */
static bool complete_settlements(jobq__scheduler *scheduler, size_t n)
{
    bool back = false;

    for (size_t i = 0; i < n; i++) {
        const jobq_settlement *settlement = &scheduler->settlements[i];

        if (settlement->result == JOBQ__UNCONFIRMED)
            continue;
        if (jobq__settlement_is_interim(settlement)) {
            jobq__interim_complete(scheduler, scheduler->settling[i], settlement);
            continue;
        }
        scheduler->settling[i]->status = settlement->result;
        back = back || settlement->op == JOBQ_OP_REQUEUE ||
               (settlement->op == JOBQ_OP_RETRY && settlement->delay_ms <= 0);
        jobq__delivery_complete(scheduler, scheduler->settling[i]);
    }
    return back;
}

static size_t accept_all(jobq__scheduler *scheduler, jobq__fetch_batch *fetch)
{
    size_t n = 0;

    fetch->jobs++; /* keeps the batch alive during the loop */
    for (const jobq_record *record = fetch->batch.first; record; record = record->next, n++) {
        const jobq__inflight *inflight = jobq__delivery_accept(scheduler, record, fetch);

        scheduler->needs_reconcile |= !inflight;
        /* More rescued jobs may follow, and prefetched ones would overtake them. */
        if (record->was_rescued)
            jobq__prefetch_reset(&scheduler->prefetch);
    }
    if (--fetch->jobs == 0)
        jobq__scheduler_release_batch(scheduler, fetch);
    return n;
}

static void prepare(jobq__scheduler *scheduler, jobq_exchange *x, int64_t want,
                    int64_t want_rescued)
{
    size_t max = scheduler->unused.count;

    *x = (jobq_exchange){.worker = scheduler->id,
                         .lease_ms = scheduler->settings->lease_ms,
                         .settle = scheduler->settlements};
    x->settle_count = build_settlements(scheduler);
    if (x->settle_count == scheduler->ended.count)
        jobq__write_ahead_attach(scheduler, x);
    x->settle_count = jobq__interim_add_settlements(scheduler, x->settle_count);
    if (want <= 0 || (!scheduler->s.fetched_hooks && scheduler->control.serve_count == 0))
        return;
    x->queues = scheduler->s.fetched_hooks ? scheduler->hook_queues : scheduler->control.serve;
    x->queue_count = scheduler->s.fetched_hooks ? scheduler->worker->queue_count
                                                : scheduler->control.serve_count;
    x->want = (size_t)want < max ? (size_t)want : max;
    x->want_rescued = want_rescued > 0 ? (size_t)want_rescued : 0;
    x->want_bytes = JOBQ__PREFETCH_BYTES;
    x->want_skipped_locked = scheduler->s.stop_when_empty ||
                             scheduler->s.stop_when_empty_for_ms > 0 ||
                             (scheduler->s.fetched_hooks && scheduler->s.hooks_pending);
}

static int run_exchange(jobq__scheduler *scheduler, jobq_exchange *x)
{
    const int64_t start_ms = jobq__clock_mono_ms();
    int rc;

    jobq__scheduler_extend_watchdog(scheduler, jobq__scheduler_call_budget(scheduler));
    rc = jobq__store_exchange(scheduler->store, x);
    if (rc == 0)
        jobq__prefetch_record_round_trip(&scheduler->prefetch, jobq__clock_mono_ms() - start_ms);
    return rc;
}

static int fail_exchange(jobq__scheduler *scheduler, jobq_exchange *x, jobq__fetch_batch *fetch,
                         int rc)
{
    jobq__scheduler_release_batch(scheduler, fetch);
    jobq__scheduler_fail(scheduler, rc);
    /* A fetch that timed out may still have reserved jobs. */
    if (!is_outcome_known(rc) || (x->want > 0 && rc == JOBQ_ETIMEOUT))
        scheduler->needs_reconcile = scheduler->reconcile_when_idle = true;
    for (size_t i = 0; !is_outcome_known(rc) && i < x->settle_count; i++)
        if (scheduler->settlements[i].result == JOBQ__UNCONFIRMED &&
            !jobq__settlement_is_interim(&scheduler->settlements[i]))
            scheduler->settling[i]->maybe_settled = true;
    complete_settlements(scheduler, x->settle_count);
    jobq__write_ahead_complete(scheduler, x);
    return rc;
}

/* Delayed jobs can come due unnoticed, for example while every child is busy. */
static bool reveals_overdue_jobs(const jobq__scheduler *scheduler, const jobq_exchange *x)
{
    const bool expected =
        scheduler->s.maintain_at_ms > 0 && scheduler->s.maintain_at_ms <= scheduler->now_ms;

    return !scheduler->s.fetched_hooks && !expected &&
           scheduler->now_ms >= scheduler->maintain_not_before_ms && jobq__exchange_is_overdue(x);
}

/* The promoted jobs may outrank the fetched ones, so the fetched ones go back. */
static void promote_before_starting(jobq__scheduler *scheduler)
{
    if (jobq__scheduler_maintain(scheduler) > 0)
        jobq__assign_requeue_held(scheduler);
}

/* The store may execute an exchange after it has timed out here, and after the reconciliation that
 * followed. The jobs it reserved must be found before the queues are considered empty. */
static void reconcile_if_idle(jobq__scheduler *scheduler)
{
    if (!scheduler->reconcile_when_idle ||
        scheduler->assigned + scheduler->held.count + scheduler->ended.count > 0)
        return;
    scheduler->reconcile_when_idle = false;
    scheduler->needs_reconcile = scheduler->s.woken = true;
}

int jobq__scheduler_exchange(jobq__scheduler *scheduler, int64_t want, int64_t want_rescued)
{
    jobq__fetch_batch *fetch = jobq__scheduler_acquire_batch(scheduler);
    jobq_exchange x;
    size_t got;
    bool back;
    int rc;

    if (!fetch)
        return jobq__scheduler_fail(scheduler, jobq__error_nomem());
    prepare(scheduler, &x, want, want_rescued);
    x.out = &fetch->batch;
    rc = run_exchange(scheduler, &x);
    if (rc < 0)
        return fail_exchange(scheduler, &x, fetch, rc);
    succeed(scheduler, x.now_ms);
    jobq__control_record_version(scheduler, x.control_version);
    back = complete_settlements(scheduler, x.settle_count);
    got = accept_all(scheduler, fetch);
    jobq__write_ahead_complete(scheduler, &x);
    /* Jobs may have been pushed while the settled ones ran. Only a fetch can rule that out. */
    if (x.settle_count > 0)
        scheduler->s.store_empty = false;
    if (x.want > 0 && scheduler->s.fetched_hooks) {
        jobq__hooks_record_poll(scheduler, &x, got);
    } else if (x.want > 0) {
        /* Poll the hook queues after the first empty fetch, and after a wakeup that found no
         * job. */
        scheduler->s.poll_hooks |= got == 0 && (scheduler->s.woken || !scheduler->polled_hooks);
        scheduler->s.store_empty = got == 0 || x.exhausted;
        scheduler->s.skipped_locked = x.skipped_locked;
        scheduler->s.woken = false;
        wait_for_peers(scheduler, got);
        reconcile_if_idle(scheduler);
    }
    if (back) /* requeued jobs are ready again */
        scheduler->s.store_empty = false;
    if (got > 0 && reveals_overdue_jobs(scheduler, &x))
        promote_before_starting(scheduler);
    else
        update_maintenance_time(scheduler, &x);
    return 0;
}

/* ---- renew ----------------------------------------------------------------------------------- */

void jobq__scheduler_lose(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__child_state *child =
        scheduler->children ? &scheduler->children[inflight->delivery->slot] : NULL;

    inflight->lost = true;
    scheduler->s.poll_hooks |= inflight->delivery->hook; /* it may be ready again */
    if (inflight->phase == JOBQ__INFLIGHT_PREFETCHED) {
        jobq__scheduler_drop(scheduler, inflight);
    } else if (inflight->phase == JOBQ__INFLIGHT_ASSIGNED && child) {
        if (jobq__slot_revoke(child->slot, inflight->delivery->number))
            jobq__scheduler_drop(scheduler, inflight);
        else
            jobq__slot_mark(child->slot, inflight->delivery->number, JOBQ__MARK_LOST);
    }
}

/* The worker's lease expired and its jobs were rescued, so all of its tokens are invalid. */
static void lose_all(jobq__scheduler *scheduler)
{
    jobq__logger_error(scheduler->logger,
                       "the lease of worker %s ran out; the jobs it held go to others",
                       scheduler->control_block->worker_id);
    for (size_t i = 0; i < scheduler->inflight_count; i++)
        if (scheduler->inflights[i].phase != JOBQ__INFLIGHT_FREE)
            jobq__scheduler_lose(scheduler, &scheduler->inflights[i]);
}

static size_t list_running(jobq__scheduler *scheduler, jobq__inflight *const *soon, size_t soon_n)
{
    size_t n = jobq__write_ahead_list_running(scheduler);

    for (size_t i = 0; i < soon_n && n < scheduler->inflight_count; i++)
        scheduler->running[n++] = soon[i]->delivery->token;
    return n;
}

/* Reconciles if the store's job count differs from the local one in two consecutive renewals. */
static void compare_counts(jobq__scheduler *scheduler, int64_t held)
{
    size_t ours = scheduler->held.count + scheduler->ended.count + scheduler->assigned;

    scheduler->count_mismatches = held == (int64_t)ours ? 0 : scheduler->count_mismatches + 1;
    if (scheduler->count_mismatches >= 2)
        scheduler->needs_reconcile = true;
}

static int fail_renewal(jobq__scheduler *scheduler, int rc)
{
    const bool only = scheduler->s.reserve_failures == 0 || scheduler->renewals_only;

    jobq__scheduler_fail(scheduler, rc);
    scheduler->renewals_only = only;
    scheduler->s.renewable = false;
    return rc;
}

/* A successful renewal does not end an outage in which other calls have failed. */
static void succeed_renewal(jobq__scheduler *scheduler, int64_t store_ms)
{
    if (scheduler->s.reserve_failures == 0 || scheduler->renewals_only) {
        succeed(scheduler, store_ms);
        return;
    }
    jobq__scheduler_set_clock(scheduler, store_ms);
    scheduler->s.renewable = true;
}

int jobq__scheduler_renew(jobq__scheduler *scheduler, int64_t lease_ms, jobq__inflight *const *soon,
                          size_t soon_n)
{
    jobq_renewal r = {.worker = scheduler->id, .lease_ms = lease_ms, .running = scheduler->running};
    bool first = !scheduler->renewed;
    int rc;

    r.running_count = list_running(scheduler, soon, soon_n);
    r.host = jobq__slice_text(scheduler->host);
    r.queues = jobq__slice(scheduler->queue_names.p ? scheduler->queue_names.p : "",
                           scheduler->queue_names.n);
    r.handlers = jobq__slice(scheduler->names.p ? scheduler->names.p : "", scheduler->names.n);
    r.pid = scheduler->children ? scheduler->worker->master_pid : getpid();
    r.processes = scheduler->settings->processes;
    jobq__scheduler_extend_watchdog(scheduler, jobq__scheduler_call_budget(scheduler));
    rc = jobq__store_renew(scheduler->store, &r);
    if (rc < 0 && rc != JOBQ_ELEASE)
        return fail_renewal(scheduler, rc);
    succeed_renewal(scheduler, r.now_ms);
    if (rc == 0)
        jobq__control_record_version(scheduler, r.control_version);
    scheduler->renewed = true;
    scheduler->list_changed = scheduler->lists_unstarted_job = false;
    scheduler->last_renew_ms = scheduler->now_ms;
    if (soon_n == 0)
        scheduler->s.renew_at_ms =
            scheduler->now_ms + (scheduler->s.lease_ms / 3 > 0 ? scheduler->s.lease_ms / 3 : 1);
    if (rc == JOBQ_ELEASE && !first)
        lose_all(scheduler);
    else if (rc == 0)
        compare_counts(scheduler, r.reserved);
    return rc;
}

/* ---- maintain -------------------------------------------------------------------------------- */

/* Reading the clock first confirms that the store responds. A frozen server would otherwise receive
 * the request to rescue jobs, and execute it on resuming, when every lease has expired. */
static int check_rescue(jobq__scheduler *scheduler, bool *allowed)
{
    jobq__rescue_decision decision;
    int64_t store_ms;
    int rc;

    jobq__scheduler_extend_watchdog(scheduler, jobq__scheduler_call_budget(scheduler));
    rc = jobq__store_now(scheduler->store, &store_ms);
    if (rc < 0)
        return rc;
    record_contact(scheduler, store_ms);
    rc = jobq__rescue_check(&scheduler->worker->queue->rescue, scheduler->store, store_ms,
                            scheduler->queues, scheduler->worker->queue_count, &decision);
    scheduler->s.rescue_deferred = decision.deferred;
    scheduler->s.awaits_rescue = decision.wait_ms > 0;
    *allowed = decision.allowed;
    return rc;
}

size_t jobq__scheduler_maintain(jobq__scheduler *scheduler)
{
    jobq__crash_entry lost = {0};
    jobq_maintenance m = {.limit = MAINTAIN_LIMIT, .stalls_per_crash = JOBQ__STALLS_PER_CRASH};
    int rc = check_rescue(scheduler, &m.allow_rescue);

    jobq__crash_entry_init(&lost, jobq__scheduler_store_now(scheduler));
    m.crash_entry_head = jobq__slice(lost.head, sizeof(lost.head));
    m.crash_entry_tail = jobq__slice(lost.tail, lost.tail_n);
    jobq__scheduler_extend_watchdog(scheduler, jobq__scheduler_call_budget(scheduler));
    rc = rc ? rc : jobq__store_maintain(scheduler->store, &m);
    if (rc < 0) {
        jobq__scheduler_fail(scheduler, rc);
        return 0;
    }
    jobq__scheduler_set_clock(scheduler, m.now_ms);
    if (m.handled > 0) {
        scheduler->s.woken = true;
        scheduler->s.poll_hooks |= scheduler->hooks_delayed; /* a hook may have been promoted */
    }
    scheduler->maintain_not_before_ms = m.handled > 0 ? 0 : scheduler->now_ms + MAINTAIN_AGAIN_MS;
    set_due(scheduler, m.more ? m.now_ms : m.next_due_ms);
    if (scheduler->s.rescue_deferred &&
        scheduler->s.maintain_at_ms > scheduler->now_ms + JOBQ__RESCUE_POLL_MS)
        scheduler->s.maintain_at_ms = scheduler->now_ms + JOBQ__RESCUE_POLL_MS;
    return m.handled;
}

/* ---- wait ------------------------------------------------------------------------------------ */

enum { POLL_MIN_MS = 10 };

void jobq__scheduler_wait_store(jobq__scheduler *scheduler, int64_t timeout_ms, int wake_fd)
{
    jobq_wait w = {.queue_count = scheduler->control.serve_count,
                   .timeout_ms = timeout_ms,
                   .wake_fd = wake_fd,
                   .control_version = scheduler->control.seen_version < 0
                                          ? NULL
                                          : &scheduler->control.seen_version};
    int rc;

    w.queues = jobq__hooks_watch(scheduler, scheduler->control.serve, &w.queue_count);
    w.poll_ms =
        scheduler->settings->sleep_ms > POLL_MIN_MS ? scheduler->settings->sleep_ms : POLL_MIN_MS;
    jobq__scheduler_extend_watchdog(scheduler, timeout_ms + jobq__scheduler_call_budget(scheduler));
    rc = jobq__store_wait(scheduler->store, &w);
    if (rc == JOBQ_WAIT_JOBS)
        scheduler->s.woken = true;
    else if (rc == JOBQ_WAIT_CONTROL)
        scheduler->control.woken = true;
    else if (rc < 0 && rc != JOBQ_EINTR)
        jobq__scheduler_fail(scheduler, rc);
}

/* ---- executing the policy's actions ---------------------------------------------------------- */

bool jobq__scheduler_is_backing_off(const jobq__scheduler *scheduler)
{
    return scheduler->s.reserve_failures > 0 && scheduler->now_ms < scheduler->s.retry_at_ms;
}

/* Every renewal but the first also triggers a poll of the failure-hook queues. */
static void renew(jobq__scheduler *scheduler)
{
    const bool again = scheduler->renewed;

    if (jobq__scheduler_renew(scheduler, scheduler->settings->lease_ms, NULL, 0) == 0)
        scheduler->s.poll_hooks |= again;
}

static void exchange(jobq__scheduler *scheduler, const jobq__actions *actions, int64_t want_rescued)
{
    scheduler->s.fetched_hooks = actions->hooks;
    jobq__scheduler_exchange(scheduler, actions->want, want_rescued);
    /* Apply new pauses and cancellations before the fetched jobs are assigned. */
    if (jobq__control_is_due(scheduler) && !jobq__scheduler_is_backing_off(scheduler))
        jobq__control_read(scheduler);
}

void jobq__scheduler_call(jobq__scheduler *scheduler, const jobq__actions *actions,
                          int64_t want_rescued)
{
    if (actions->renew)
        renew(scheduler);
    if (!scheduler->renewed)
        return;
    if (scheduler->needs_reconcile && !jobq__scheduler_is_backing_off(scheduler))
        jobq__scheduler_reconcile(scheduler);
    if (actions->control && !jobq__scheduler_is_backing_off(scheduler))
        jobq__control_read(scheduler);
    if (actions->maintain && !jobq__scheduler_is_backing_off(scheduler))
        jobq__scheduler_maintain(scheduler);
    if (actions->exchange && !jobq__scheduler_is_backing_off(scheduler))
        exchange(scheduler, actions, want_rescued);
    if (actions->flush_metrics && !jobq__scheduler_is_backing_off(scheduler))
        jobq__scheduler_flush_metrics(scheduler);
}

/* ---- handlers of other workers --------------------------------------------------------------- */

bool jobq__scheduler_peer_has_handler(jobq__scheduler *scheduler, const jobq__delivery *delivery)
{
    const jobq_slice queue =
        jobq__failure_hook_source_queue(jobq__slice(delivery->queue, delivery->queue_n));
    bool found = false;

    refresh_peers(scheduler);
    jobq__buf_reset(&scheduler->buf);
    jobq__buf_addf(&scheduler->buf, "%s@%d", delivery->name, (int)delivery->version);
    for (const jobq_worker_record *w = scheduler->peers.first_worker; w && !found; w = w->next)
        found = jobq__lines_contain(w->queues, queue.p, queue.n) &&
                jobq__lines_contain(w->handlers, scheduler->buf.p, scheduler->buf.n);
    return found;
}
