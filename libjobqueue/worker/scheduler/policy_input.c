/* SPDX-License-Identifier: MIT
 *
 * Takes the snapshot from which policy.c chooses the next actions.
 */
#include "worker/scheduler/control.h"
#include "worker/scheduler/event_queue.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/progress.h"
#include "worker/scheduler/reconcile.h"
#include "worker/scheduler/rounds.h"
#include "worker/scheduler/scheduler.h"
#include "worker/scheduler/write_ahead.h"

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
