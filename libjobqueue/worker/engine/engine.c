/* SPDX-License-Identifier: MIT */
#include "worker/engine/engine.h"

#include "api/limits/declared.h"
#include "config/settings.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"
#include "worker/engine/children/demand.h"
#include "worker/engine/control/control.h"
#include "worker/engine/control/pause_state.h"
#include "worker/engine/event_queue.h"
#include "worker/engine/exchange.h"
#include "worker/engine/fetch/accept.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/fetch/peers.h"
#include "worker/engine/fetch/weights.h"
#include "worker/engine/jobs/failure_hooks.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/progress.h"
#include "worker/engine/jobs/write_ahead.h"
#include "worker/engine/outage.h"
#include "worker/engine/periodic/backlogs.h"
#include "worker/engine/periodic/coordination.h"
#include "worker/engine/periodic/declarations.h"
#include "worker/engine/periodic/heartbeat.h"
#include "worker/engine/periodic/long_wait.h"
#include "worker/engine/periodic/maintenance.h"
#include "worker/engine/periodic/rounds.h"
#include "worker/engine/periodic/unserved.h"
#include "worker/engine/settle/postponed.h"
#include "worker/engine/settle/reconcile.h"
#include "worker/engine/settle/report.h"
#include "worker/engine/settle/settlement.h"

/* The common state and the state of each module, in one allocation. `common` comes first, so that
 * freeing it frees the whole. */
typedef struct {
    jobq__engine common;
    jobq__active active;
    jobq__backlogs backlogs;
    jobq__control control;
    jobq__coordination coordination;
    jobq__declarations declarations;
    jobq__demand demand;
    jobq__event_queue events;
    jobq__heartbeat_state heartbeat;
    jobq__hooks hooks;
    jobq__job_table jobs;
    jobq__long_wait long_wait;
    jobq__maintenance maintenance;
    jobq__outage outage;
    jobq__pause_state pauses;
    jobq__peers peers;
    jobq__postponed postponed;
    jobq__progress progress;
    jobq__reconcile reconcile;
    jobq__resolve_cache resolved;
    jobq__running_log running_log;
    jobq__settlements settlements;
    jobq__unserved unserved;
    jobq__weights weights;
    jobq__write_ahead write_ahead;
} storage;

enum {
    POLL_MIN_MS = 10,           /* the shortest interval for polling the store */
    DELAYED_ROUND_POLL_MS = 100 /* see would_wait_spin */
};

/* ---- creating and freeing -------------------------------------------------------------------- */

static jobq__engine *allocate(void)
{
    storage *all = jobq__zalloc(sizeof(*all));

    if (!all)
        return NULL;
    all->common.active = &all->active;
    all->common.backlogs = &all->backlogs;
    all->common.control = &all->control;
    all->common.coordination = &all->coordination;
    all->common.declarations = &all->declarations;
    all->common.demand = &all->demand;
    all->common.events = &all->events;
    all->common.heartbeat = &all->heartbeat;
    all->common.hooks = &all->hooks;
    all->common.jobs = &all->jobs;
    all->common.long_wait = &all->long_wait;
    all->common.maintenance = &all->maintenance;
    all->common.outage = &all->outage;
    all->common.pauses = &all->pauses;
    all->common.peers = &all->peers;
    all->common.postponed = &all->postponed;
    all->common.progress = &all->progress;
    all->common.reconcile = &all->reconcile;
    all->common.resolved = &all->resolved;
    all->common.running_log = &all->running_log;
    all->common.settlements = &all->settlements;
    all->common.unserved = &all->unserved;
    all->common.weights = &all->weights;
    all->common.write_ahead = &all->write_ahead;
    return &all->common;
}

static void set_limits(jobq__engine *engine)
{
    const jobq__settings *settings = engine->settings;
    jobq__policy_input *input = &engine->input;

    input->limits.once = settings->once;
    input->limits.stop_when_empty = settings->stop_when_empty;
    input->limits.stop_when_empty_for_ms = settings->stop_when_empty_for_ms;
    input->limits.max_jobs = settings->max_jobs;
    input->limits.max_time_ms = settings->max_time_ms;
    input->limits.max_reserve_failures = settings->max_reserve_failures;
    input->lease_ms = settings->lease_ms;
    input->limits.started_ms = engine->worker->started_mono_ms;
}

static int init_modules(jobq__engine *engine, jobq__delivery *deliveries, size_t capacity)
{
    const jobq_worker *worker = engine->worker;
    const size_t array_length = worker->queue_count + 1; /* never 0 */
    int rc;

    engine->queues = jobq__zalloc(array_length * sizeof(*engine->queues));
    engine->write_ahead->running_tokens = jobq__zalloc(capacity * sizeof(jobq_lease_token));
    if (!engine->queues || !engine->write_ahead->running_tokens)
        return jobq__error_nomem();
    for (size_t i = 0; i < worker->queue_count; i++)
        engine->queues[i] = jobq__slice_text(worker->queues[i]);
    engine->outage->exit_code = 1; /* used only if the worker gives up on a failing store */
    /* This process may replace a crashed one that had already connected. */
    engine->outage->ever_connected = atomic_load(&engine->control_block->registered);

    jobq__heartbeat_init(engine);
    jobq__weights_init(engine);
    rc = jobq__hooks_init(engine);
    if (rc >= 0)
        rc = jobq__active_init(engine, engine->hooks->queues);
    if (rc >= 0)
        rc = jobq__control_init(engine);
    if (rc >= 0)
        rc = jobq__coordination_init(engine);
    if (rc >= 0)
        rc = jobq__long_wait_init(engine);
    if (rc >= 0)
        rc = jobq__declared_limits_serve(worker->queue, engine->queues, worker->queue_count);
    if (rc >= 0)
        rc = jobq__settlements_init(engine, capacity);
    if (rc < 0)
        return rc;
    return jobq__jobs_init(engine, deliveries, capacity);
}

int jobq__engine_new(jobq_worker *worker, jobq__delivery *deliveries, size_t n,
                     jobq__engine **engine_out)
{
    jobq__engine *engine = allocate();
    int rc;

    if (!engine)
        return jobq__error_nomem();
    engine->worker = worker;
    engine->store = worker->queue->store;
    engine->control_block = worker->shared.control_block;
    engine->metrics = &worker->queue->metrics;
    engine->settings = &worker->run_conf->s;
    engine->id = jobq__slice_text(engine->control_block->worker_id);
    /* A worker that rests between jobs, or runs only one, does not prefetch. */
    engine->prefetch.fixed_count =
        engine->settings->rest_ms > 0 || engine->settings->once ? 0 : engine->settings->prefetch;
    engine->now_ms = jobq__clock_mono_ms();
    set_limits(engine);
    rc = init_modules(engine, deliveries, n);
    if (rc < 0) {
        jobq__engine_free(engine);
        return rc;
    }
    *engine_out = engine;
    return 0;
}

void jobq__engine_free(jobq__engine *engine)
{
    if (!engine)
        return;
    jobq__jobs_free(engine);
    jobq__settlements_free(engine);
    jobq__active_free(engine);
    jobq__control_free(engine);
    jobq__coordination_free(engine);
    jobq__hooks_free(engine);
    jobq__long_wait_free(engine);
    jobq__heartbeat_free(engine);
    while (engine->events->first)
        jobq__event_queue_drop(engine);
    jobq__batch_free(&engine->peers->records);
    jobq__free(engine->resolved->entries);
    jobq__free(engine->write_ahead->running_tokens);
    jobq__batch_free(&engine->scratch);
    jobq__arena_free(&engine->arena);
    jobq__buf_free(&engine->backlogs->queues);
    jobq__buf_free(&engine->buf);
    jobq__free(engine->queues);
    jobq__free(engine->children);
    jobq__free(engine);
}

/* ---- the policy's input ---------------------------------------------------------------------- */

/* Whether the worker has no jobs and can expect none. */
static bool is_idle(const jobq__policy_input *input)
{
    const bool none_ready =
        input->fetch.vetoed || input->control.all_paused ||
        (jobq__policy_queues_are_empty(input) && !input->fetch.ready_jobs_locked);

    return none_ready && input->jobs.assigned == 0 && input->jobs.prefetched == 0 &&
           input->jobs.unsettled == 0 && !input->fetch.round_pending;
}

/* Counts the outcomes that an exit would lose. An unstarted job is only being given back. */
static int64_t count_results(const jobq__engine *engine)
{
    int64_t n = 0;

    for (const jobq__inflight *inflight = engine->jobs->ended.first; inflight;
         inflight = inflight->next)
        n += inflight->outcome != JOBQ_OUTCOME_UNSTARTED;
    return n;
}

static void recheck_empty_queues_if_due(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;

    if (input->limits.confirm_empty_at_ms > 0 &&
        input->now_ms >= input->limits.confirm_empty_at_ms) {
        input->limits.confirm_empty_at_ms = 0;
        jobq__engine_request_fetch(engine);
    }
}

static void read_control_block(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;

    input->control.stop = atomic_load(&engine->control_block->stop);
    input->control.stop_requested = atomic_load(&engine->control_block->stop_requested) != 0;
    input->control.paused = atomic_load(&engine->control_block->paused) != 0;
    /* The scope "command" stops the worker as a restart request does. */
    if (atomic_load(&engine->control_block->should_recycle))
        input->limits.recycle_reason = engine->settings->recycle_scope == JOBQ__RECYCLE_COMMAND
                                           ? JOBQ__STOP_RESTART
                                           : JOBQ__STOP_RECYCLE;
}

static void count_unsettled_jobs(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;

    input->jobs.unsettled = (int64_t)engine->jobs->ended.count;
    input->jobs.postponed = (int64_t)engine->jobs->postponed_count;
    /* The exact count takes a loop, and matters only while outcomes cannot be stored. */
    input->jobs.unsaved_results = input->outage.failures > 0 || input->jobs.postponed > 0
                                      ? count_results(engine)
                                      : input->jobs.unsettled;
    /* Postponed jobs keep their entries in the job table, and can fill it. */
    input->fetch.no_room = input->jobs.postponed > 0 && engine->jobs->unused.count == 0;
}

static void update_idle_times(jobq__policy_input *input)
{
    if (!is_idle(input))
        input->limits.empty_since_ms = 0;
    else if (input->limits.empty_since_ms == 0)
        input->limits.empty_since_ms = input->now_ms;
    if (input->control.stop == JOBQ__SHUTDOWN_NONE || input->jobs.assigned > 0)
        input->control.idle_since_ms = 0;
    else if (input->control.idle_since_ms == 0)
        input->control.idle_since_ms = input->now_ms;
}

void jobq__engine_update_input(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;

    input->now_ms = engine->now_ms;
    recheck_empty_queues_if_due(engine);
    jobq__hooks_update_input(engine);
    read_control_block(engine);

    /* A job that has run moves from ran_count to jobs_run when its outcome is stored. */
    input->jobs.total_run = atomic_load(&engine->control_block->jobs_run) + engine->jobs->ran_count;
    input->jobs.assigned = (int64_t)engine->jobs->assigned_count;
    input->jobs.prefetched = (int64_t)engine->jobs->prefetched.count;
    input->jobs.pending_starts = (int64_t)engine->write_ahead->waiting_jobs;

    input->hooks.events_pending = jobq__event_queue_pending(engine);
    input->outage.in_doubt = engine->reconcile->needed;
    jobq__control_update_input(engine);
    jobq__heartbeat_update_input(engine);
    jobq__rounds_update_input(engine);
    jobq__progress_set_deadline(engine);
    input->deadlines.metrics_at_ms = jobq__metrics_next_flush(engine->metrics, engine->now_ms);

    count_unsettled_jobs(engine);
    update_idle_times(input);
}

/* ---- executing the actions ------------------------------------------------------------------- */

/* A busy worker usually needs only the action `exchange`. If a store call fails, the worker backs
 * off, and skips the remaining calls. */

bool jobq__engine_is_connected(const jobq__engine *engine)
{
    return engine->registered && engine->input.outage.failures == 0;
}

void jobq__engine_deregister(jobq__engine *engine, bool flush_metrics)
{
    if (!jobq__engine_is_connected(engine))
        return;
    if (flush_metrics)
        jobq__report_flush_metrics(engine);
    jobq__store_deregister(engine->store, engine->id);
}

/* Warns if the store is configured to evict data when its memory is full, as Redis can be. An error
 * is ignored, because the worker's other store calls detect an outage. */
static void warn_about_eviction(jobq__engine *engine)
{
    jobq_diagnose_params report = {.out = &engine->scratch, .eviction_only = true};
    const bool can_evict = jobq__store_driver(engine->store)->features & JOBQ_FEATURE_EVICTION;

    if (!can_evict || !engine->logger)
        return;
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    if (jobq__store_diagnose(engine->store, &report) < 0)
        jobq__error_clear();
    else if (report.findings && report.findings->severity == JOBQ_DIAGNOSE_PROBLEM)
        jobq__logger_warning(engine->logger, "%s; %s", report.findings->text,
                             report.findings->advice);
}

/* Heartbeats are regular, so they also trigger two polls. */
static void send_heartbeat_and_request_polls(jobq__engine *engine)
{
    const bool was_registered = engine->registered;

    if (jobq__heartbeat_send(engine, engine->settings->lease_ms, /* current */ NULL) == 0)
        engine->input.hooks.should_fetch |= was_registered;
    /* A worker with very many queues checks its idle ones only when it fetches (active.c). */
    if (engine->active->is_watching)
        jobq__engine_request_fetch(engine);
    if (!was_registered && engine->registered)
        warn_about_eviction(engine);
}

static void settle_and_fetch(jobq__engine *engine, const jobq__actions *actions,
                             int64_t want_rescued)
{
    engine->input.hooks.is_fetching = actions->hooks;
    jobq__exchange_run(engine, actions->want, want_rescued);
    /* The fetch may have returned a job that must wait for a limit. A second exchange gives that
     * job back now. Otherwise the coordinator would not see it, and would let later jobs go
     * first. */
    if (engine->coordination->has_jobs_to_block && !jobq__outage_is_backing_off(engine))
        jobq__exchange_run(engine, /* want */ 0, /* want_rescued */ 0);
    /* Apply new pauses and cancellations before the fetched jobs are assigned. */
    if (jobq__control_is_due(engine) && !jobq__outage_is_backing_off(engine))
        jobq__control_read(engine);
    /* The exchange may have made a round due, but starting the fetched jobs can be more urgent. */
    if (!jobq__rounds_yields_to_jobs(engine) && !jobq__outage_is_backing_off(engine))
        jobq__rounds_run_due(engine);
}

/* Whether an ended job has a concurrency slot that other jobs may be waiting for. A queue with
 * runnable jobs can supply this worker without that slot. */
static bool has_slots_to_free(jobq__engine *engine)
{
    for (const jobq__inflight *job = engine->jobs->ended.first; job; job = job->next) {
        const jobq_slice queue = jobq__slice(job->delivery->queue, job->delivery->queue_n);

        if (job->delivery->admission && jobq__settlement_is_due(engine, job) &&
            !jobq__coordination_has_runnable(engine, queue))
            return true;
    }
    return false;
}

/* An ended job occupies its concurrency slots until it is settled. A worker that has no job left to
 * start settles first, so that this round can refill them: one exchange saves a whole round. */
static void free_slots_and_run_rounds(jobq__engine *engine)
{
    if (engine->jobs->prefetched.count == 0 && has_slots_to_free(engine))
        jobq__exchange_run(engine, /* want */ 0, /* want_rescued */ 0);
    if (!jobq__outage_is_backing_off(engine))
        jobq__rounds_run_due(engine);
}

static void call_store(jobq__engine *engine, const jobq__actions *actions, int64_t want_rescued)
{
    if (engine->reconcile->needed && !jobq__outage_is_backing_off(engine))
        jobq__reconcile_run(engine);
    if (actions->control && !jobq__outage_is_backing_off(engine))
        jobq__control_read(engine);
    if (actions->maintain && !jobq__outage_is_backing_off(engine))
        jobq__maintenance_run(engine);
    if (actions->coordinate && !jobq__outage_is_backing_off(engine))
        free_slots_and_run_rounds(engine);
    if (actions->exchange && !jobq__outage_is_backing_off(engine))
        settle_and_fetch(engine, actions, want_rescued);
    if (actions->flush_metrics && !jobq__outage_is_backing_off(engine))
        jobq__report_flush_metrics(engine);
    jobq__backlogs_tick(engine);
}

static int choose_exit_code(const jobq__engine *engine, const jobq__actions *actions)
{
    return actions->stop_reason == JOBQ__STOP_STORE_FAILURES ? engine->outage->exit_code
                                                             : actions->exit_code;
}

static void begin_shutdown(jobq__engine *engine, const jobq__actions *actions, int exit_code)
{
    uint32_t reason = actions->stop_reason;

    /* The store calls may have failed because of a wrong password, for example. */
    if (reason == JOBQ__STOP_STORE_FAILURES && exit_code == JOBQ__EXIT_BAD_CONFIGURATION)
        reason = JOBQ__STOP_BAD_CONFIGURATION;
    /* Paused queues count as empty although they may have jobs, so the stop message names them. */
    if (reason == JOBQ__STOP_EMPTY)
        jobq__pause_state_describe(engine, engine->control_block->stop_detail,
                                   sizeof(engine->control_block->stop_detail));
    jobq__control_block_stop(engine->control_block, JOBQ__SHUTDOWN_DRAIN, reason,
                             actions->stop_number);
    if (engine->children) /* an inline worker has no master */
        jobq__wake_master(&engine->worker->shared);
}

/* Sets the exit code, and begins the shutdown. A worker that later gives up on storing its outcomes
 * calls this again, for the exit code alone. */
static void apply_stop(jobq__engine *engine, const jobq__actions *actions)
{
    const int exit_code = choose_exit_code(engine, actions);

    if (exit_code != 0)
        jobq__control_block_set_exit_code(engine->control_block, exit_code);
    if (actions->stop_reason) /* 0 if the worker is already stopping */
        begin_shutdown(engine, actions, exit_code);
}

void jobq__engine_execute(jobq__engine *engine, const jobq__actions *actions, int64_t want_rescued)
{
    if (actions->stop_reason)
        apply_stop(engine, actions);
    if (actions->requeue)
        jobq__jobs_requeue_prefetched(engine);
    if (actions->renew)
        send_heartbeat_and_request_polls(engine);
    if (engine->registered && jobq__declarations_store(engine))
        call_store(engine, actions, want_rescued);
    if (jobq__engine_is_connected(engine)) {
        jobq__long_wait_tick(engine);
        jobq__unserved_tick(engine);
    }
    if (actions->give_up) {
        apply_stop(engine, actions);
        jobq__settlement_abandon_all(engine);
    }
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Whether a wait on the store would end at once, for work that this worker cannot do yet:
 *
 * - With the queues "high,low", the last fetch omitted "low" because the next round will make jobs
 *   of "high" ready. The store would report the jobs in "low".
 * - A round is due, but this worker is delaying it. The store would report the due round. */
static bool would_wait_spin(const jobq__engine *engine)
{
    return engine->coordination->omitted_queues ||
           engine->now_ms < engine->coordination->poll_until_ms;
}

/* Replaces the wait on the store with a short sleep in those two cases. */
static void sleep_before_fetch(jobq__engine *engine, int64_t timeout_ms, int wake_fd)
{
    const int64_t ms = engine->coordination->omitted_queues ? POLL_MIN_MS : DELAYED_ROUND_POLL_MS;

    jobq__fd_wait(wake_fd, timeout_ms < ms ? timeout_ms : ms);
    jobq__engine_request_fetch(engine);
}

void jobq__engine_wait_store(jobq__engine *engine, int64_t timeout_ms, int wake_fd)
{
    jobq_wait params = {.timeout_ms = timeout_ms,
                        .wake_fd = wake_fd,
                        .control_version = engine->control->seen_version < 0
                                               ? NULL
                                               : &engine->control->seen_version};
    int rc;

    if (would_wait_spin(engine)) {
        sleep_before_fetch(engine, timeout_ms, wake_fd);
        return;
    }

    params.poll_ms =
        engine->settings->sleep_ms > POLL_MIN_MS ? engine->settings->sleep_ms : POLL_MIN_MS;
    jobq__engine_extend_watchdog(engine, timeout_ms);
    if (engine->active->is_watching) {
        rc = jobq__active_wait(engine, params);
    } else {
        params.queue_count = engine->active->queue_count;
        params.queues = jobq__hooks_watch(engine, engine->active->queues, &params.queue_count);
        rc = jobq__store_wait(engine->store, &params);
    }

    /* The store also reports a delayed job that is due, and would do so again at once until
     * maintenance has made it ready. */
    if (rc == JOBQ_WAIT_JOBS && jobq__maintenance_is_delayed(engine))
        jobq__fd_wait(wake_fd, jobq__min(timeout_ms, POLL_MIN_MS));

    if (rc == JOBQ_WAIT_JOBS)
        jobq__engine_request_fetch(engine);
    else if (rc == JOBQ_WAIT_CONTROL)
        engine->control->change_reported = true;
    else if (rc < 0 && rc != JOBQ_EINTR)
        jobq__outage_record_failure(engine, rc);
}
