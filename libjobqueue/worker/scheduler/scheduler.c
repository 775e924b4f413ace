/* SPDX-License-Identifier: MIT
 *
 * A busy worker usually needs only the action `exchange`. If a store call fails, the worker backs
 * off, and skips the remaining calls.
 */
#include "worker/scheduler/scheduler.h"

#include "util/error.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/backlogs.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/coordination.h"
#include "worker/scheduler/declarations.h"
#include "worker/scheduler/exchange.h"
#include "worker/scheduler/heartbeat.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/long_wait.h"
#include "worker/scheduler/maintenance.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/pause_state.h"
#include "worker/scheduler/postponed.h"
#include "worker/scheduler/reconcile.h"
#include "worker/scheduler/report.h"
#include "worker/scheduler/rounds.h"
#include "worker/scheduler/settlement.h"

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
