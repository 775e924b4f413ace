/* SPDX-License-Identifier: MIT
 *
 * The dispatcher's loop. If a child has just finished job A, run_iteration() does this:
 *
 * 1. It reads A's result from the slot, and assigns the prefetched job B to the child.
 * 2. It summarizes the state in scheduler->input: one outcome to store, and room for more jobs.
 * 3. scheduler/policy.c turns that input into actions: acknowledge A, and fetch.
 * 4. It executes the actions, and sleeps until it is woken or something is due.
 */
#include "worker/dispatcher/dispatcher.h"

#include <unistd.h>

#include "util/clock.h"
#include "util/os/platform.h"
#include "worker/common/readiness.h"
#include "worker/dispatcher/autoscale.h"
#include "worker/dispatcher/master_monitor.h"
#include "worker/dispatcher/results.h"
#include "worker/dispatcher/startup.h"
#include "worker/dispatcher/wait.h"
#include "worker/scheduler/assign.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/demand.h"
#include "worker/scheduler/event_queue.h"
#include "worker/scheduler/heartbeat.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/scheduler.h"
#include "worker/scheduler/write_ahead.h"

enum { RUNNING_LIST_INTERVAL_MS = 1000 };

typedef struct {
    jobq__scheduler *scheduler;
    jobq__autoscale autoscale;
    jobq__master_monitor master;
    /* Readable on a wakeup or when the master dies. -1 if unsupported. */
    int wakeup_or_death_fd;
} dispatcher_state;

/* The worker's queues may still be paused. */
static bool is_active(const jobq__policy_input *input)
{
    return input->control.stop == JOBQ__SHUTDOWN_NONE && !input->control.restart &&
           !input->control.paused;
}

/* Hook jobs run even if all queues are paused. */
static bool is_assigning(const jobq__policy_input *input)
{
    return is_active(input) && (!input->control.all_paused || input->hooks.unfinished > 0);
}

static void collect_changes(dispatcher_state *dispatcher)
{
    jobq__scheduler *scheduler = dispatcher->scheduler;

    scheduler->now_ms = jobq__clock_mono_ms();
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);

    if (scheduler->now_ms >= dispatcher->master.check_at_ms)
        jobq__master_monitor_check(&dispatcher->master, scheduler);
    jobq__results_read(scheduler);
    jobq__results_handle_deaths(scheduler);
    jobq__control_end_expired_pauses(scheduler);
    jobq__scheduler_update_input(scheduler);
    jobq__demand_refresh(scheduler);
}

/* Events go first, because a job may crash its child. */
static void dispatch_to_children(jobq__scheduler *scheduler)
{
    jobq__event_queue_deliver(scheduler);

    /* jobq__assign_jobs can request a wakeup, or that a job's start be stored before the job runs.
     * Such requests hold for one iteration, so clear them even if it is not called below. */
    jobq__write_ahead_clear_requests(scheduler);
    scheduler->input.deadlines.children_at_ms = 0;

    if (is_assigning(&scheduler->input) && !jobq__outage_is_backing_off(scheduler)) {
        jobq__assign_jobs(scheduler);
        jobq__demand_refresh(scheduler);
    }
    jobq__scheduler_update_input(scheduler);
}

/* Brings the next lease renewal forward, because it stores the running list. A stale list cannot
 * wait: it names a job that has not started after all, and that a crash would blame wrongly. */
static void schedule_running_list_update(jobq__scheduler *scheduler)
{
    if (scheduler->jobs->running_list_is_stale ||
        (scheduler->jobs->running_list_changed &&
         scheduler->now_ms - scheduler->heartbeat->sent_ms >= RUNNING_LIST_INTERVAL_MS))
        scheduler->input.deadlines.renew_at_ms = scheduler->now_ms;
}

static void publish_state(jobq__scheduler *scheduler)
{
    const bool connected = jobq__scheduler_is_connected(scheduler);
    const bool has_app_outage = jobq__outage_check_application(scheduler);
    const bool can_run_jobs =
        !has_app_outage && atomic_load(&scheduler->control_block->child_started);
    const bool wants_jobs = is_active(&scheduler->input) && !scheduler->input.control.all_paused;
    const bool ready = connected && can_run_jobs && wants_jobs;
    const bool newly_registered = connected && !atomic_load(&scheduler->control_block->registered);
    bool ready_changed;

    if (newly_registered)
        atomic_store(&scheduler->control_block->registered, 1);
    ready_changed = jobq__ready_set(scheduler->worker, ready);
    if ((ready_changed && ready) || newly_registered)
        jobq__wake_master(&scheduler->worker->shared); /* the master notifies systemd */
    atomic_store_explicit(&scheduler->control_block->assigned_jobs,
                          (uint32_t)scheduler->jobs->assigned_count, memory_order_relaxed);
}

/* Returns how many rescued jobs the next fetch may include. Suppose that a worker died with 20
 * jobs, one of which killed it. If this worker prefetched all 20, the other 19 could be caught in a
 * second crash. It therefore holds at most one unstarted rescued job per idle child, or one if no
 * child is idle. */
static int64_t max_rescued_jobs(const jobq__scheduler *scheduler)
{
    int64_t count = jobq__max(scheduler->input.fetch.children_with_room, 1);

    for (const jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        count -= inflight->record && inflight->record->was_rescued;
    return count > 0 ? count : 0;
}

/* Returns true when the dispatcher should exit. */
static bool run_iteration(dispatcher_state *dispatcher)
{
    jobq__scheduler *scheduler = dispatcher->scheduler;
    const jobq__master_monitor *master = &dispatcher->master;
    jobq__seen_requests seen;
    jobq__actions actions;

    /* If a request to stop or pause arrives after this point, the wait below returns at once. */
    seen.stop = atomic_load(&scheduler->control_block->stop);
    seen.paused = atomic_load(&scheduler->control_block->paused);

    collect_changes(dispatcher);
    dispatch_to_children(scheduler);
    jobq__autoscale_tick(&dispatcher->autoscale, scheduler);
    schedule_running_list_update(scheduler);

    jobq__policy_decide_actions(&scheduler->input, &actions);
    if (actions.requeue)
        jobq__assign_revoke_all(scheduler);
    jobq__scheduler_execute(scheduler, &actions, max_rescued_jobs(scheduler));
    jobq__results_release(scheduler);
    publish_state(scheduler);

    /* Without a master, the dispatcher has only a few seconds to store the last outcomes. */
    if (actions.finished || (master->died && scheduler->now_ms >= master->exit_at_ms))
        return true;
    jobq__logger_tick(scheduler->logger, scheduler->now_ms);
    /* Once the master is dead, wakeup_or_death_fd is always readable, and so cannot be used. */
    if (actions.wait_ms != 0)
        jobq__dispatcher_wait(scheduler, &actions, seen,
                              master->died ? -1 : dispatcher->wakeup_or_death_fd);
    return false;
}

static void finish(jobq__scheduler *scheduler)
{
    jobq__control_block *control_block = scheduler->control_block;

    jobq__event_queue_deliver(scheduler);
    jobq__scheduler_deregister(scheduler, /* flush_metrics */ true);
    jobq__store_disconnect(scheduler->store);
    jobq__logger_free(scheduler->logger); /* flushes the log */
    jobq__ready_set(scheduler->worker, false);
    atomic_store(&control_block->dispatcher_done, 1);
    for (size_t i = 0; i < scheduler->child_count; i++) {
        atomic_store(&scheduler->children[i].slot->exit_requested, 1);
        jobq__slot_wake(scheduler->children[i].slot);
    }
    jobq__wake_master(&scheduler->worker->shared);
}

_Noreturn void jobq__dispatcher_main(jobq_worker *worker, bool restarted,
                                     const int log_pipes[JOBQ__PIPE_ENDS])
{
    dispatcher_state dispatcher = {0};

    dispatcher.scheduler = jobq__dispatcher_set_up(worker, restarted, log_pipes);
    dispatcher.master =
        jobq__master_monitor_start(worker->master_pid, log_pipes, dispatcher.scheduler->now_ms);
    dispatcher.wakeup_or_death_fd =
        jobq__os_readable_or_exit_fd(worker->shared.dispatcher_wakeup[0], worker->master_pid);
    while (!run_iteration(&dispatcher))
        ;
    finish(dispatcher.scheduler);
    _exit(0);
}
