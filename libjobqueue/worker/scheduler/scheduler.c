/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/scheduler.h"

#include "api/limits/declared.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"
#include "worker/scheduler/accept.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/backlogs.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/coordination.h"
#include "worker/scheduler/declarations.h"
#include "worker/scheduler/demand.h"
#include "worker/scheduler/event_queue.h"
#include "worker/scheduler/exchange.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/heartbeat.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/long_wait.h"
#include "worker/scheduler/maintenance.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/pause_state.h"
#include "worker/scheduler/peers.h"
#include "worker/scheduler/postponed.h"
#include "worker/scheduler/progress.h"
#include "worker/scheduler/reconcile.h"
#include "worker/scheduler/report.h"
#include "worker/scheduler/rounds.h"
#include "worker/scheduler/settlement.h"
#include "worker/scheduler/weights.h"
#include "worker/scheduler/write_ahead.h"

/* The common state and the state of each module, in one allocation. `common` comes first, so that
 * freeing it frees the whole. */
typedef struct {
    jobq__scheduler common;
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
    jobq__weights weights;
    jobq__write_ahead write_ahead;
} storage;

enum {
    POLL_MIN_MS = 10,           /* the shortest interval for polling the store */
    DELAYED_ROUND_POLL_MS = 100 /* see would_wait_spin */
};

/* ---- creating and freeing -------------------------------------------------------------------- */

static jobq__scheduler *allocate(void)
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
    all->common.weights = &all->weights;
    all->common.write_ahead = &all->write_ahead;
    return &all->common;
}

static void set_limits(jobq__scheduler *scheduler)
{
    const jobq__settings *settings = scheduler->settings;
    jobq__policy_input *input = &scheduler->input;

    input->limits.once = settings->once;
    input->limits.stop_when_empty = settings->stop_when_empty;
    input->limits.stop_when_empty_for_ms = settings->stop_when_empty_for_ms;
    input->limits.max_jobs = settings->max_jobs;
    input->limits.max_time_ms = settings->max_time_ms;
    input->limits.max_reserve_failures = settings->max_reserve_failures;
    input->lease_ms = settings->lease_ms;
    input->limits.started_ms = scheduler->worker->started_mono_ms;
}

static int init_modules(jobq__scheduler *scheduler, jobq__delivery *deliveries, size_t capacity)
{
    const jobq_worker *worker = scheduler->worker;
    const size_t array_length = worker->queue_count + 1; /* never 0 */
    int rc;

    scheduler->queues = jobq__zalloc(array_length * sizeof(*scheduler->queues));
    scheduler->write_ahead->running_tokens = jobq__zalloc(capacity * sizeof(jobq_lease_token));
    if (!scheduler->queues || !scheduler->write_ahead->running_tokens)
        return jobq__error_nomem();
    for (size_t i = 0; i < worker->queue_count; i++)
        scheduler->queues[i] = jobq__slice_text(worker->queues[i]);
    scheduler->outage->exit_code = 1; /* used only if the worker gives up on a failing store */
    /* This process may replace a crashed one that had already connected. */
    scheduler->outage->ever_connected = atomic_load(&scheduler->control_block->registered);

    jobq__heartbeat_init(scheduler);
    jobq__weights_init(scheduler);
    rc = jobq__hooks_init(scheduler);
    if (rc >= 0)
        rc = jobq__active_init(scheduler, scheduler->hooks->queues);
    if (rc >= 0)
        rc = jobq__control_init(scheduler);
    if (rc >= 0)
        rc = jobq__coordination_init(scheduler);
    if (rc >= 0)
        rc = jobq__long_wait_init(scheduler);
    if (rc >= 0)
        rc = jobq__declared_limits_serve(worker->queue, scheduler->queues, worker->queue_count);
    if (rc >= 0)
        rc = jobq__settlements_init(scheduler, capacity);
    if (rc < 0)
        return rc;
    return jobq__jobs_init(scheduler, deliveries, capacity);
}

int jobq__scheduler_new(jobq_worker *worker, jobq__delivery *deliveries, size_t n,
                        jobq__scheduler **scheduler_out)
{
    jobq__scheduler *scheduler = allocate();
    int rc;

    if (!scheduler)
        return jobq__error_nomem();
    scheduler->worker = worker;
    scheduler->store = worker->queue->store;
    scheduler->control_block = worker->shared.control_block;
    scheduler->metrics = &worker->queue->metrics;
    scheduler->settings = &worker->run_conf->s;
    scheduler->id = jobq__slice_text(scheduler->control_block->worker_id);
    /* A worker that rests between jobs, or runs only one, does not prefetch. */
    scheduler->prefetch.fixed_count = scheduler->settings->rest_ms > 0 || scheduler->settings->once
                                          ? 0
                                          : scheduler->settings->prefetch;
    scheduler->now_ms = jobq__clock_mono_ms();
    set_limits(scheduler);
    rc = init_modules(scheduler, deliveries, n);
    if (rc < 0) {
        jobq__scheduler_free(scheduler);
        return rc;
    }
    *scheduler_out = scheduler;
    return 0;
}

void jobq__scheduler_free(jobq__scheduler *scheduler)
{
    if (!scheduler)
        return;
    jobq__jobs_free(scheduler);
    jobq__settlements_free(scheduler);
    jobq__active_free(scheduler);
    jobq__control_free(scheduler);
    jobq__coordination_free(scheduler);
    jobq__hooks_free(scheduler);
    jobq__long_wait_free(scheduler);
    jobq__heartbeat_free(scheduler);
    while (scheduler->events->first)
        jobq__event_queue_drop(scheduler);
    jobq__batch_free(&scheduler->peers->records);
    jobq__free(scheduler->resolved->entries);
    jobq__free(scheduler->write_ahead->running_tokens);
    jobq__batch_free(&scheduler->scratch);
    jobq__arena_free(&scheduler->arena);
    jobq__buf_free(&scheduler->backlogs->queues);
    jobq__buf_free(&scheduler->buf);
    jobq__free(scheduler->queues);
    jobq__free(scheduler->children);
    jobq__free(scheduler);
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
static int64_t count_results(const jobq__scheduler *scheduler)
{
    int64_t n = 0;

    for (const jobq__inflight *inflight = scheduler->jobs->ended.first; inflight;
         inflight = inflight->next)
        n += inflight->outcome != JOBQ_OUTCOME_UNSTARTED;
    return n;
}

static void recheck_empty_queues_if_due(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;

    if (input->limits.confirm_empty_at_ms > 0 &&
        input->now_ms >= input->limits.confirm_empty_at_ms) {
        input->limits.confirm_empty_at_ms = 0;
        jobq__scheduler_request_fetch(scheduler);
    }
}

static void read_control_block(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;

    input->control.stop = atomic_load(&scheduler->control_block->stop);
    input->control.stop_requested = atomic_load(&scheduler->control_block->stop_requested) != 0;
    input->control.paused = atomic_load(&scheduler->control_block->paused) != 0;
    /* The scope "command" stops the worker as a restart request does. */
    if (atomic_load(&scheduler->control_block->should_recycle))
        input->limits.recycle_reason = scheduler->settings->recycle_scope == JOBQ__RECYCLE_COMMAND
                                           ? JOBQ__STOP_RESTART
                                           : JOBQ__STOP_RECYCLE;
}

static void count_unsettled_jobs(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;

    input->jobs.unsettled = (int64_t)scheduler->jobs->ended.count;
    input->jobs.postponed = (int64_t)scheduler->jobs->postponed_count;
    /* The exact count takes a loop, and matters only while outcomes cannot be stored. */
    input->jobs.unsaved_results = input->outage.failures > 0 || input->jobs.postponed > 0
                                      ? count_results(scheduler)
                                      : input->jobs.unsettled;
    /* Postponed jobs keep their entries in the job table, and can fill it. */
    input->fetch.no_room = input->jobs.postponed > 0 && scheduler->jobs->unused.count == 0;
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

void jobq__scheduler_update_input(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;

    input->now_ms = scheduler->now_ms;
    recheck_empty_queues_if_due(scheduler);
    jobq__hooks_update_input(scheduler);
    read_control_block(scheduler);

    /* A job that has run moves from ran_count to jobs_run when its outcome is stored. */
    input->jobs.total_run =
        atomic_load(&scheduler->control_block->jobs_run) + scheduler->jobs->ran_count;
    input->jobs.assigned = (int64_t)scheduler->jobs->assigned_count;
    input->jobs.prefetched = (int64_t)scheduler->jobs->prefetched.count;
    input->jobs.pending_starts = (int64_t)scheduler->write_ahead->waiting_jobs;

    input->hooks.events_pending = jobq__event_queue_pending(scheduler);
    input->outage.in_doubt = scheduler->reconcile->needed;
    jobq__control_update_input(scheduler);
    jobq__rounds_update_input(scheduler);
    jobq__progress_set_deadline(scheduler);
    input->deadlines.metrics_at_ms =
        jobq__metrics_next_flush(scheduler->metrics, scheduler->now_ms);

    count_unsettled_jobs(scheduler);
    update_idle_times(input);
}

/* ---- executing the actions ------------------------------------------------------------------- */

/* A busy worker usually needs only the action `exchange`. If a store call fails, the worker backs
 * off, and skips the remaining calls. */

bool jobq__scheduler_is_connected(const jobq__scheduler *scheduler)
{
    return scheduler->registered && scheduler->input.outage.failures == 0;
}

void jobq__scheduler_deregister(jobq__scheduler *scheduler, bool flush_metrics)
{
    if (!jobq__scheduler_is_connected(scheduler))
        return;
    if (flush_metrics)
        jobq__report_flush_metrics(scheduler);
    jobq__store_deregister(scheduler->store, scheduler->id);
}

/* Warns if the store is configured to evict data when its memory is full, as Redis can be. An error
 * is ignored, because the worker's other store calls detect an outage. */
static void warn_about_eviction(jobq__scheduler *scheduler)
{
    jobq_diagnose_params report = {.out = &scheduler->scratch, .eviction_only = true};
    const bool can_evict = jobq__store_driver(scheduler->store)->features & JOBQ_FEATURE_EVICTION;

    if (!can_evict || !scheduler->logger)
        return;
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (jobq__store_diagnose(scheduler->store, &report) < 0)
        jobq__error_clear();
    else if (report.findings && report.findings->severity == JOBQ_DIAGNOSE_PROBLEM)
        jobq__logger_warning(scheduler->logger, "%s; %s", report.findings->text,
                             report.findings->advice);
}

/* Heartbeats are regular, so they also trigger two polls. */
static void send_heartbeat_and_request_polls(jobq__scheduler *scheduler)
{
    const bool was_registered = scheduler->registered;

    if (jobq__heartbeat_send(scheduler, scheduler->settings->lease_ms, /* current */ NULL) == 0)
        scheduler->input.hooks.should_fetch |= was_registered;
    /* A worker with very many queues checks its idle ones only when it fetches (active.c). */
    if (scheduler->active->is_watching)
        jobq__scheduler_request_fetch(scheduler);
    if (!was_registered && scheduler->registered)
        warn_about_eviction(scheduler);
}

static void settle_and_fetch(jobq__scheduler *scheduler, const jobq__actions *actions,
                             int64_t want_rescued)
{
    scheduler->input.hooks.is_fetching = actions->hooks;
    jobq__exchange_run(scheduler, actions->want, want_rescued);
    /* The fetch may have returned a job that must wait for a limit. A second exchange gives that
     * job back now. Otherwise the coordinator would not see it, and would let later jobs go
     * first. */
    if (scheduler->coordination->has_jobs_to_block && !jobq__outage_is_backing_off(scheduler))
        jobq__exchange_run(scheduler, /* want */ 0, /* want_rescued */ 0);
    /* Apply new pauses and cancellations before the fetched jobs are assigned. */
    if (jobq__control_is_due(scheduler) && !jobq__outage_is_backing_off(scheduler))
        jobq__control_read(scheduler);
    /* The exchange may have made a round due, but starting the fetched jobs can be more urgent. */
    if (!jobq__rounds_yields_to_jobs(scheduler) && !jobq__outage_is_backing_off(scheduler))
        jobq__rounds_run_due(scheduler);
}

/* Whether an ended job has a concurrency slot that other jobs may be waiting for. A queue with
 * runnable jobs can supply this worker without that slot. */
static bool has_slots_to_free(jobq__scheduler *scheduler)
{
    for (const jobq__inflight *job = scheduler->jobs->ended.first; job; job = job->next) {
        const jobq_slice queue = jobq__slice(job->delivery->queue, job->delivery->queue_n);

        if (job->delivery->admission && jobq__settlement_is_due(scheduler, job) &&
            !jobq__coordination_has_runnable(scheduler, queue))
            return true;
    }
    return false;
}

/* An ended job occupies its concurrency slots until it is settled. A worker that has no job left to
 * start settles first, so that this round can refill them: one exchange saves a whole round. */
static void free_slots_and_run_rounds(jobq__scheduler *scheduler)
{
    if (scheduler->jobs->prefetched.count == 0 && has_slots_to_free(scheduler))
        jobq__exchange_run(scheduler, /* want */ 0, /* want_rescued */ 0);
    if (!jobq__outage_is_backing_off(scheduler))
        jobq__rounds_run_due(scheduler);
}

static void call_store(jobq__scheduler *scheduler, const jobq__actions *actions,
                       int64_t want_rescued)
{
    if (scheduler->reconcile->needed && !jobq__outage_is_backing_off(scheduler))
        jobq__reconcile_run(scheduler);
    if (actions->control && !jobq__outage_is_backing_off(scheduler))
        jobq__control_read(scheduler);
    if (actions->maintain && !jobq__outage_is_backing_off(scheduler))
        jobq__maintenance_run(scheduler);
    if (actions->coordinate && !jobq__outage_is_backing_off(scheduler))
        free_slots_and_run_rounds(scheduler);
    if (actions->exchange && !jobq__outage_is_backing_off(scheduler))
        settle_and_fetch(scheduler, actions, want_rescued);
    if (actions->flush_metrics && !jobq__outage_is_backing_off(scheduler))
        jobq__report_flush_metrics(scheduler);
    jobq__backlogs_tick(scheduler);
}

static int choose_exit_code(const jobq__scheduler *scheduler, const jobq__actions *actions)
{
    return actions->stop_reason == JOBQ__STOP_STORE_FAILURES ? scheduler->outage->exit_code
                                                             : actions->exit_code;
}

static void begin_shutdown(jobq__scheduler *scheduler, const jobq__actions *actions, int exit_code)
{
    uint32_t reason = actions->stop_reason;

    /* The store calls may have failed because of a wrong password, for example. */
    if (reason == JOBQ__STOP_STORE_FAILURES && exit_code == JOBQ__EXIT_BAD_CONFIGURATION)
        reason = JOBQ__STOP_BAD_CONFIGURATION;
    /* Paused queues count as empty although they may have jobs, so the stop message names them. */
    if (reason == JOBQ__STOP_EMPTY)
        jobq__pause_state_describe(scheduler, scheduler->control_block->stop_detail,
                                   sizeof(scheduler->control_block->stop_detail));
    jobq__control_block_stop(scheduler->control_block, JOBQ__SHUTDOWN_DRAIN, reason,
                             actions->stop_number);
    if (scheduler->children) /* an inline worker has no master */
        jobq__wake_master(&scheduler->worker->shared);
}

/* Sets the exit code, and begins the shutdown. A worker that later gives up on storing its outcomes
 * calls this again, for the exit code alone. */
static void apply_stop(jobq__scheduler *scheduler, const jobq__actions *actions)
{
    const int exit_code = choose_exit_code(scheduler, actions);

    if (exit_code != 0)
        jobq__control_block_set_exit_code(scheduler->control_block, exit_code);
    if (actions->stop_reason) /* 0 if the worker is already stopping */
        begin_shutdown(scheduler, actions, exit_code);
}

void jobq__scheduler_execute(jobq__scheduler *scheduler, const jobq__actions *actions,
                             int64_t want_rescued)
{
    if (actions->stop_reason)
        apply_stop(scheduler, actions);
    if (actions->requeue)
        jobq__jobs_requeue_prefetched(scheduler);
    if (actions->renew)
        send_heartbeat_and_request_polls(scheduler);
    if (scheduler->registered && jobq__declarations_store(scheduler))
        call_store(scheduler, actions, want_rescued);
    if (jobq__scheduler_is_connected(scheduler))
        jobq__long_wait_tick(scheduler);
    if (actions->give_up) {
        apply_stop(scheduler, actions);
        jobq__settlement_abandon_all(scheduler);
    }
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Whether a wait on the store would end at once, for work that this worker cannot do yet:
 *
 * - With the queues "high,low", the last fetch omitted "low" because the next round will make jobs
 *   of "high" ready. The store would report the jobs in "low".
 * - A round is due, but this worker is delaying it. The store would report the due round. */
static bool would_wait_spin(const jobq__scheduler *scheduler)
{
    return scheduler->coordination->omitted_queues ||
           scheduler->now_ms < scheduler->coordination->poll_until_ms;
}

/* Replaces the wait on the store with a short sleep in those two cases. */
static void sleep_before_fetch(jobq__scheduler *scheduler, int64_t timeout_ms, int wake_fd)
{
    const int64_t ms =
        scheduler->coordination->omitted_queues ? POLL_MIN_MS : DELAYED_ROUND_POLL_MS;

    jobq__fd_wait(wake_fd, timeout_ms < ms ? timeout_ms : ms);
    jobq__scheduler_request_fetch(scheduler);
}

void jobq__scheduler_wait_store(jobq__scheduler *scheduler, int64_t timeout_ms, int wake_fd)
{
    jobq_wait params = {.timeout_ms = timeout_ms,
                        .wake_fd = wake_fd,
                        .control_version = scheduler->control->seen_version < 0
                                               ? NULL
                                               : &scheduler->control->seen_version};
    int rc;

    if (would_wait_spin(scheduler)) {
        sleep_before_fetch(scheduler, timeout_ms, wake_fd);
        return;
    }

    params.poll_ms =
        scheduler->settings->sleep_ms > POLL_MIN_MS ? scheduler->settings->sleep_ms : POLL_MIN_MS;
    jobq__scheduler_extend_watchdog(scheduler, timeout_ms);
    if (scheduler->active->is_watching) {
        rc = jobq__active_wait(scheduler, params);
    } else {
        params.queue_count = scheduler->active->queue_count;
        params.queues =
            jobq__hooks_watch(scheduler, scheduler->active->queues, &params.queue_count);
        rc = jobq__store_wait(scheduler->store, &params);
    }

    if (rc == JOBQ_WAIT_JOBS)
        jobq__scheduler_request_fetch(scheduler);
    else if (rc == JOBQ_WAIT_CONTROL)
        scheduler->control->change_reported = true;
    else if (rc < 0 && rc != JOBQ_EINTR)
        jobq__outage_record_failure(scheduler, rc);
}
