/* SPDX-License-Identifier: MIT
 *
 * Builds an exchange and handles its reply. Start at settle_and_fetch. Suppose that A has ended, B
 * is running, and the worker wants two more jobs:
 *
 *   request                      reply   effect on the job table
 *   settlement: A is done        ok      A is removed
 *   settlement: B is at 40%      ok      B stays; such a settlement is called an "update"
 *   fetch from "mail", want 2    C, D    C and D are added, and are PREFETCHED until their turn
 *
 * If the reply is lost, both settlements stay UNCONFIRMED, and are sent again. C and D may be
 * reserved without the worker knowing it. The worker therefore "reconciles": it compares its table
 * with the store's list of its jobs, and requeues those two.
 *
 * A fetch reads either the ordinary queues or the hook queues
 */
#include "worker/engine/exchange.h"

#include "config/settings.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/engine/control/cancellation.h"
#include "worker/engine/control/control.h"
#include "worker/engine/control/pause_state.h"
#include "worker/engine/fetch/accept.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/fetch/peers.h"
#include "worker/engine/fetch/weights.h"
#include "worker/engine/jobs/failure_hooks.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/progress.h"
#include "worker/engine/jobs/write_ahead.h"
#include "worker/engine/outage.h"
#include "worker/engine/periodic/coordination.h"
#include "worker/engine/periodic/maintenance.h"
#include "worker/engine/periodic/rounds.h"
#include "worker/engine/settle/corrections.h"
#include "worker/engine/settle/postponed.h"
#include "worker/engine/settle/reconcile.h"
#include "worker/engine/settle/settlement.h"

enum { SETTLE_BYTES = 4 << 20 /* result bytes per exchange; one job may exceed it */ };

static bool uses_hook_queues(const jobq__engine *engine)
{
    return engine->input.hooks.is_fetching;
}

/* These errors guarantee that no settlement was applied. */
static bool is_definite_failure(int rc)
{
    return rc == JOBQ_EBUSY || rc == JOBQ_ETIMEOUT || rc == JOBQ_ECONNECT || rc == JOBQ_ECONF ||
           rc == JOBQ_ENOMEM;
}

/* ---- ended and fetched jobs ------------------------------------------------------------------ */

/* Fills engine->settlements from the ended jobs, and sets *count_out. Returns false if a
 * settlement that is due has to wait for a later exchange. */
static bool build_settlements(jobq__engine *engine, size_t *count_out)
{
    jobq__inflight *inflight = engine->jobs->ended.first;
    size_t n = 0, bytes = 0;

    jobq__arena_reset(&engine->arena);
    for (; inflight && n < engine->settlements->max; inflight = inflight->next) {
        if (!jobq__settlement_is_due(engine, inflight))
            continue;
        bytes += inflight->result_data.n;
        if (n > 0 && bytes > SETTLE_BYTES)
            break;
        if (!jobq__settlement_prepare(engine, inflight, &engine->settlements->items[n]))
            break;
        /* A dead job is stored together with its hook job. If memory ran out while that was built,
         * both wait for a later exchange. */
        if (jobq__hooks_is_needed(engine, inflight) && !engine->settlements->items[n].failure_hook)
            break;
        engine->settlements->jobs[n++] = inflight;
    }
    *count_out = n;
    return !inflight;
}

static void handle_update_reply(jobq__engine *engine, jobq__inflight *inflight,
                                const jobq_settlement *update)
{
    if (update->op == JOBQ_OP_PROGRESS)
        jobq__progress_handle_reply(engine, inflight, update->result);
    else
        jobq__write_ahead_handle_reply(engine, inflight, update);
}

/* Handles the store's replies to the first n settlements. Those without a reply are sent again in
 * the next exchange. Returns true if a job became ready again. */
static bool complete_settlements(jobq__engine *engine, size_t n)
{
    bool made_jobs_ready = false;

    for (size_t i = 0; i < n; i++) {
        const jobq_settlement *settlement = &engine->settlements->items[i];
        jobq__inflight *inflight = engine->settlements->jobs[i];

        if (settlement->result == JOBQ__UNCONFIRMED)
            continue;
        jobq__coordination_record_settlement(engine, inflight, settlement);
        if (jobq__settlement_is_update(settlement)) {
            handle_update_reply(engine, inflight, settlement);
            continue;
        }
        inflight->status = settlement->result;
        if (settlement->op == JOBQ_OP_REQUEUE ||
            (settlement->op == JOBQ_OP_RETRY && settlement->delay_ms <= 0))
            made_jobs_ready = true;
        jobq__settlement_complete(engine, inflight);
    }
    return made_jobs_ready;
}

static size_t accept_all(jobq__engine *engine, jobq__fetch_batch *fetch)
{
    size_t n = 0;

    jobq__cancellation_check_flows(engine, fetch);
    fetch->ref_count++; /* keeps the batch alive during the loop */
    for (const jobq_record *record = fetch->batch.first; record; record = record->next, n++) {
        const jobq__inflight *inflight = jobq__accept_job(engine, record, fetch);

        /* A job that could not be entered is still reserved in the store. */
        engine->reconcile->needed |= !inflight;

        /* The dead worker may have left more jobs. A fetch takes only want_rescued of them and
         * fills up with newer jobs. Keep the next fetches small, so that few newer jobs overtake
         * the remaining rescued ones. */
        if (record->was_rescued)
            jobq__prefetch_reset(&engine->prefetch);
    }
    jobq__jobs_unref_batch(engine, fetch);
    return n;
}

/* ---- building the request -------------------------------------------------------------------- */

/* The queues of ended jobs stay active, because settling a job can create work there. */
static int select_queues(jobq__engine *engine, int64_t want)
{
    /* Even without fetching, an exchange regularly asks whether limits or schedules are due. */
    const int64_t status_at_ms = engine->input.deadlines.status_at_ms;
    const bool polls_status = status_at_ms != 0 && engine->now_ms >= status_at_ms;

    if (want <= 0 && !polls_status)
        return 0; /* an exchange that only settles jobs needs no queues */
    for (const jobq__inflight *job = engine->jobs->ended.first; job; job = job->next) {
        const size_t i =
            jobq__active_find(engine, jobq__slice(job->delivery->queue, job->delivery->queue_n));

        if (i != SIZE_MAX)
            engine->active->selected[i] = true;
    }
    jobq__rounds_keep_active(engine);
    return jobq__active_select(engine,
                               /* is_fetch */ want > 0 && !uses_hook_queues(engine));
}

/* Adds the outcomes of ended jobs, the starts of the next jobs, and progress reports. */
static void add_writes(jobq__engine *engine, jobq_exchange *exchange, int64_t want)
{
    const bool settles_all = build_settlements(engine, &exchange->settle_count);
    const bool fetches_hooks = want > 0 && uses_hook_queues(engine);

    /* A job's start is recorded as late as possible, because a crash of the worker then counts
     * against the job. It is too early if the previous job's outcome is not in this call, or if
     * this call fetches hook jobs, which would run first. */
    if (settles_all && !fetches_hooks)
        jobq__write_ahead_attach(engine, exchange);

    /* The updates follow the outcomes in the list of settlements. */
    if (engine->write_ahead->waiting_jobs > 0)
        exchange->settle_count = jobq__write_ahead_add_writes(engine, exchange->settle_count);
    exchange->settle_count = jobq__progress_add_writes(engine, exchange->settle_count);
}

static void add_fetch(jobq__engine *engine, jobq_exchange *exchange, size_t want,
                      int64_t want_rescued)
{
    if (uses_hook_queues(engine)) {
        exchange->queues = engine->active->hook_queues;
        exchange->queue_count = engine->active->hook_count;
    } else {
        exchange->queues = engine->active->queues;
        exchange->queue_count = engine->active->queue_count;
    }
    exchange->want = want;
    exchange->want_rescued = want_rescued > 0 ? (size_t)want_rescued : 0;
    exchange->want_bytes = JOBQ__PREFETCH_BYTES;
    /* A fetch skips jobs that another transaction has locked, so an empty result does not prove
     * that the queues are empty. Finding out may cost a query. It is needed only if an empty result
     * could make the worker exit, or stop looking for a hook job. */
    exchange->want_ready_jobs_locked = engine->input.limits.stop_when_empty ||
                                       engine->input.limits.stop_when_empty_for_ms > 0 ||
                                       (uses_hook_queues(engine) && engine->input.hooks.pending);
}

static void build_request(jobq__engine *engine, jobq_exchange *exchange, int64_t want,
                          int64_t want_rescued)
{
    const size_t room = engine->jobs->unused.count;

    *exchange = (jobq_exchange){.worker = engine->id,
                                .lease_ms = engine->settings->lease_ms,
                                .settle = engine->settlements->items,
                                .skip_locked = true};
    add_writes(engine, exchange, want);
    if (want > 0 && (uses_hook_queues(engine) || engine->pauses->unpaused_queue_count > 0))
        add_fetch(engine, exchange, (size_t)want < room ? (size_t)want : room, want_rescued);
}

/* ---- calling the store ----------------------------------------------------------------------- */

/* Keeps outdated, paused and limited jobs from starting. Returns 0 or an error code. */
static int check_fetched_jobs(jobq__engine *engine, jobq_exchange *exchange)
{
    /* An application may have committed a push that replaces a fetched unique job, but has not
     * taken effect yet. In that case, this applies the push and fetches again. */
    int rc = jobq__deferred_refetch(engine->store, exchange);

    if (rc >= 0) /* mark the jobs to which a pause or limit applies */
        rc = jobq__mark_held_jobs(engine->store, exchange);
    if (rc < 0) /* the caller drops the fetched jobs, but they are still reserved */
        engine->reconcile->needed = true;
    return rc;
}

static int call_store(jobq__engine *engine, jobq_exchange *exchange)
{
    const int64_t start_ms = jobq__clock_mono_ms();
    int rc;

    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__store_exchange(engine->store, exchange);
    if (rc != 0)
        return rc;
    jobq__prefetch_record_round_trip(&engine->prefetch, jobq__clock_mono_ms() - start_ms);
    return check_fetched_jobs(engine, exchange);
}

/* ---- after a failed call --------------------------------------------------------------------- */

static void mark_maybe_settled(jobq__engine *engine, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const jobq_settlement *settlement = &engine->settlements->items[i];

        if (settlement->result == JOBQ__UNCONFIRMED && !jobq__settlement_is_update(settlement))
            engine->settlements->jobs[i]->maybe_settled = true;
    }
}

static int handle_failure(jobq__engine *engine, jobq_exchange *exchange, jobq__fetch_batch *fetch,
                          int rc)
{
    const bool is_outcome_unknown = !is_definite_failure(rc);
    const bool fetch_timed_out = exchange->want > 0 && rc == JOBQ_ETIMEOUT;

    jobq__jobs_release_batch(engine, fetch);
    jobq__outage_record_failure(engine, rc);
    /* The store may have reserved jobs, or may still do so. The worker therefore reconciles now,
     * and again when it is idle. */
    if (is_outcome_unknown || fetch_timed_out)
        engine->reconcile->needed = engine->reconcile->needed_when_idle = true;
    if (is_outcome_unknown)
        mark_maybe_settled(engine, exchange->settle_count);
    complete_settlements(engine, exchange->settle_count);
    jobq__write_ahead_complete(engine, exchange);
    return rc;
}

/* ---- after a successful call ----------------------------------------------------------------- */

/* A worker learns from its fetches when maintenance is due. If it has not fetched for a while,
 * because every child process was busy, it may have missed that time. Returns whether the reply
 * shows this, and maintenance may run now. */
static bool reveals_overdue_jobs(const jobq__engine *engine, const jobq_exchange *exchange)
{
    const bool is_known_to_be_due = engine->input.deadlines.maintain_at_ms > 0 &&
                                    engine->input.deadlines.maintain_at_ms <= engine->now_ms;

    return !uses_hook_queues(engine) && !is_known_to_be_due &&
           engine->now_ms >= engine->maintenance->not_before_ms &&
           jobq__exchange_is_overdue(exchange);
}

/* Makes the overdue delayed jobs ready, and gives the fetched jobs back. An overdue job in the
 * queue "high" would otherwise wait behind the jobs that were just fetched from "low". */
static void let_overdue_jobs_go_first(jobq__engine *engine)
{
    if (jobq__maintenance_run(engine) > 0)
        jobq__jobs_requeue_prefetched(engine);
}

/* Whether a round is due in one of the queues, which explains a wakeup without a job. */
static bool shows_due_round(const jobq_exchange *exchange)
{
    for (size_t i = 0; exchange->status && i < exchange->queue_count; i++) {
        const jobq_queue_status *status = &exchange->status[i];

        if (status->reported && status->claimed_until_ms == 0 && status->due_at_ms > 0 &&
            status->due_at_ms <= exchange->now_ms)
            return true;
    }
    return false;
}

/* After a fetch from the ordinary queues: notes whether they are empty, and requests the fetches
 * that must follow. `more_queues` means that the fetch left out queues that should now be fetched
 * from. */
static void plan_next_fetch(jobq__engine *engine, const jobq_exchange *exchange, size_t fetched,
                            bool more_queues)
{
    const bool expected_jobs = engine->input.fetch.may_have_jobs; /* as after a wakeup */
    const bool never_polled_hooks = engine->hooks->polled_ms == 0;

    /* The store also wakes the worker for a hook job, which this fetch could not find. */
    if (fetched == 0 && ((expected_jobs && !shows_due_round(exchange)) || never_polled_hooks))
        engine->input.hooks.should_fetch = true;
    jobq__engine_record_fetch(engine, /* exhausted */ fetched == 0 || exchange->exhausted,
                              exchange->ready_jobs_locked);
    jobq__active_record_fetch(engine, fetched);
    if (more_queues)
        jobq__engine_request_fetch(engine);
    jobq__peers_delay_empty_exit(engine, fetched, /* idle */ jobq__jobs_count(engine) == 0);
    jobq__reconcile_request_if_idle(engine);
}

/* `includes_postponed` says that this call also resent any settlements that had met a lock. */
static void handle_success(jobq__engine *engine, jobq_exchange *exchange, jobq__fetch_batch *fetch,
                           bool includes_postponed)
{
    size_t fetched;
    bool made_jobs_ready, more_queues;

    jobq__outage_record_success(engine, exchange->now_ms);
    jobq__control_record_version(engine, exchange->control_version);

    made_jobs_ready = complete_settlements(engine, exchange->settle_count);
    jobq__postponed_schedule_resend(engine, includes_postponed);
    jobq__weights_record_exchange(engine, exchange);
    more_queues = jobq__coordination_record_exchange(engine, exchange);
    fetched = accept_all(engine, fetch);
    jobq__write_ahead_complete(engine, exchange);

    /* Jobs may have been pushed while the settled ones ran. Only a fetch can rule that out. */
    if (exchange->settle_count > 0)
        engine->input.fetch.store_empty = false;
    if (exchange->want > 0 && uses_hook_queues(engine)) {
        jobq__hooks_record_poll(engine, exchange, fetched);
        jobq__hooks_load_dead_jobs(engine);
    } else if (exchange->want > 0) {
        plan_next_fetch(engine, exchange, fetched, more_queues);
    }
    if (made_jobs_ready) {
        engine->input.fetch.store_empty = false;
        engine->active->reuse_until_ms = 0; /* ask again which queues have work */
    }

    if (fetched > 0 && reveals_overdue_jobs(engine, exchange))
        let_overdue_jobs_go_first(engine);
    else
        jobq__maintenance_reschedule(engine, exchange);
}

/* ---- the whole exchange ---------------------------------------------------------------------- */

static int settle_and_fetch(jobq__engine *engine, int64_t want, int64_t want_rescued)
{
    jobq__fetch_batch *fetch = jobq__jobs_acquire_batch(engine);
    const bool includes_postponed = engine->now_ms >= engine->input.deadlines.resend_at_ms;
    jobq_exchange exchange;
    int rc;

    if (!fetch)
        return jobq__outage_record_failure(engine, jobq__error_nomem());

    jobq__progress_store_before_retries(engine);
    build_request(engine, &exchange, want, want_rescued);
    jobq__weights_prepare(engine, &exchange);
    jobq__coordination_prepare(engine, &exchange);
    exchange.out = &fetch->batch;

    jobq__corrections_send_reported(engine, exchange.settle_count);
    rc = call_store(engine, &exchange);
    if (rc < 0)
        return handle_failure(engine, &exchange, fetch, rc);

    handle_success(engine, &exchange, fetch, includes_postponed);
    return 0;
}

int jobq__exchange_run(jobq__engine *engine, int64_t want, int64_t want_rescued)
{
    const bool ignores_idle_queues = engine->active->is_watching;
    const int rc = ignores_idle_queues ? select_queues(engine, want) : 0;

    return rc < 0 ? jobq__outage_record_failure(engine, rc)
                  : settle_and_fetch(engine, want, want_rescued);
}

/* Each write takes one exchange. */
bool jobq__exchange_write_ahead(jobq__engine *engine, jobq__inflight *inflight)
{
    const bool reports_start =
        jobq__write_ahead_missing_key_or_rate(inflight) & JOBQ__WRITE_AHEAD_RATE;
    uint8_t missing;

    while ((missing = jobq__write_ahead_missing_key_or_rate(inflight)) != 0) {
        /* Request the write, which add_writes puts into an exchange that fetches nothing. */
        inflight->writes_wanted = missing;
        engine->write_ahead->waiting_jobs = 1;
        jobq__exchange_run(engine, /* want */ 0, /* want_rescued */ 0);
        jobq__write_ahead_clear_requests(engine);
        if (inflight->phase != JOBQ__INFLIGHT_PREFETCHED)
            return false; /* the job was ended */
        if (jobq__write_ahead_missing_key_or_rate(inflight) == missing)
            return false; /* the write failed */
    }
    /* A rate limit counts the start only when a worker processes the report. This worker does so
     * now, because no other worker is woken for it, and the handler is about to block this
     * process. */
    if (reports_start)
        jobq__rounds_run_due(engine);
    return inflight->phase == JOBQ__INFLIGHT_PREFETCHED;
}
