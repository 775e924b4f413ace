/* SPDX-License-Identifier: MIT
 *
 * The dispatcher process makes the store calls for a pool of child processes, which run the
 * handlers. It runs no application code and never forks. Each iteration of its loop:
 *
 * 1. reads the children's results, assigns fetched jobs, and summarizes the state in `input`;
 * 2. lets scheduler/policy.c choose actions from that input, such as fetching or storing outcomes;
 * 3. executes them, and sleeps until it is woken or something is due.
 *
 * Most of that work is done by the scheduler (worker/scheduler/), which holds the fetched jobs and
 * the store connection. Start reading at run_iteration().
 *
 * The master process forks the dispatcher, and kills it if it misses its watchdog deadline. The
 * processes share memory (ipc/shm.h): a control block for the whole pool, and a slot per child,
 * through which the child receives jobs and returns results.
 */
#include "worker/dispatcher/dispatcher.h"

#include <fcntl.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/platform.h"
#include "worker/common/readiness.h"
#include "worker/dispatcher/autoscale.h"
#include "worker/dispatcher/results.h"
#include "worker/scheduler/assign.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/demand.h"
#include "worker/scheduler/event_queue.h"
#include "worker/scheduler/heartbeat.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/scheduler.h"
#include "worker/scheduler/write_ahead.h"

enum {
    MASTER_CHECK_MIN_MS = 200,  /* minimum interval between checks of the master */
    MASTER_CHECK_MAX_MS = 1000, /* maximum interval without wakeup_or_death_fd */
    RUNNING_LIST_INTERVAL_MS = 1000,
    ORPHAN_TIMEOUT_MS = 5000 /* time allowed for storing outcomes after the master dies */
};

typedef struct {
    jobq__scheduler *scheduler;
    jobq__autoscale autoscale;
    pid_t master_pid;
    bool master_died;
    int64_t master_checked_ms, master_died_ms;
    uint32_t stop_seen, paused_seen; /* the control block's values when this iteration began */
    /* Readable on a wakeup or when the master dies. -1 if unsupported. */
    int wakeup_or_death_fd;
    const int *log_pipes; /* carry the log to the master */
} dispatcher_state;

/* ---- startup --------------------------------------------------------------------------------- */

/* Returns the lower of `fd` and `best` (-1 for none yet), but ignores an `fd` below `from`. */
static int min_fd(int fd, int from, int best)
{
    return fd >= from && (best < 0 || fd < best) ? fd : best;
}

/* Returns the lowest descriptor >= `from` that the dispatcher needs, or -1. */
static int next_needed_fd(const jobq_worker *worker, const int log_pipes[JOBQ__PIPE_ENDS], int from)
{
    const jobq__shared *shared = &worker->shared;
    int best = min_fd(shared->dispatcher_wakeup[0], from, -1);

    best = min_fd(shared->dispatcher_wakeup[1], from, best);
    best = min_fd(shared->master_wakeup[1], from, best);
    best = min_fd(worker->sink.kind == JOBQ__SINK_FD ? worker->sink.fd : -1, from, best);
    for (int i = 0; i < JOBQ__PIPE_ENDS; i++)
        best = min_fd(log_pipes[i], from, best);
    for (uint32_t i = 0; shared->slot_wakeups && i < shared->control_block->slot_count; i++)
        best = min_fd(shared->slot_wakeups[i][1], from, best);
    return best;
}

/* Closes inherited descriptors, so that the application's sockets and files are not kept open. */
static void close_inherited_fds(const jobq_worker *worker, const int log_pipes[JOBQ__PIPE_ENDS])
{
    unsigned from = STDERR_FILENO + 1;
    int next;

    while ((next = next_needed_fd(worker, log_pipes, (int)from)) >= 0) {
        jobq__os_close_range(from, (unsigned)next - 1);
        from = (unsigned)next + 1;
    }
    jobq__os_close_range(from, ~0U);
}

static int init_children(jobq__scheduler *scheduler)
{
    const jobq__shared *shared = &scheduler->worker->shared;

    scheduler->children =
        jobq__zalloc(shared->control_block->slot_count * sizeof(*scheduler->children));
    if (!scheduler->children)
        return JOBQ_ENOMEM;
    scheduler->child_count = shared->control_block->slot_count;
    for (size_t i = 0; i < scheduler->child_count; i++) {
        scheduler->children[i].slot = jobq__slot_at(shared, (uint32_t)i);
        scheduler->children[i].result_read_position =
            atomic_load(&scheduler->children[i].slot->results.tail);
    }
    return 0;
}

/* `restarted` means that this process replaces a dispatcher that died, and takes over its jobs. */
static jobq__scheduler *create_scheduler(jobq_worker *worker, bool restarted,
                                         const int log_pipes[JOBQ__PIPE_ENDS])
{
    jobq__scheduler *scheduler = NULL;

    close_inherited_fds(worker, log_pipes);
    if (jobq__scheduler_new(worker, worker->shared.deliveries, worker->shared.delivery_count,
                            &scheduler) < 0 ||
        init_children(scheduler) < 0 || jobq__logger_new(worker, &scheduler->logger) < 0)
        _exit(1); /* out of memory; the master forks a new dispatcher */
    jobq__logger_relay(scheduler->logger, log_pipes);
    scheduler->control->skip_pause_report = restarted; /* paused queues have been logged already */
    /* Make due delayed jobs ready before the first fetch. */
    scheduler->input.deadlines.maintain_at_ms = scheduler->now_ms;
    if (restarted)
        jobq__results_recover(scheduler);
    return scheduler;
}

/* ---- death of the master --------------------------------------------------------------------- */

/* Begins an immediate shutdown if the master has died. This process then writes the log itself. */
static void stop_if_master_died(dispatcher_state *dispatcher)
{
    jobq__scheduler *scheduler = dispatcher->scheduler;

    if (scheduler->now_ms - dispatcher->master_checked_ms < MASTER_CHECK_MIN_MS)
        return;
    dispatcher->master_checked_ms = scheduler->now_ms;
    if (getppid() == dispatcher->master_pid)
        return;
    dispatcher->master_died = true;
    dispatcher->master_died_ms = scheduler->now_ms;
    jobq__control_block_stop(scheduler->control_block, JOBQ__SHUTDOWN_HARD, JOBQ__STOP_SIGNAL,
                             /* number for the stop message */ 0);
    jobq__logger_unrelay(scheduler->logger, dispatcher->log_pipes);
    jobq__logger_error(
        scheduler->logger,
        "the worker's master process died; storing the results of finished jobs and exiting");
}

static bool orphan_timeout_expired(const dispatcher_state *dispatcher)
{
    return dispatcher->master_died &&
           dispatcher->scheduler->now_ms - dispatcher->master_died_ms >= ORPHAN_TIMEOUT_MS;
}

/* ---- one iteration --------------------------------------------------------------------------- */

/* Whether the worker itself is neither stopping nor paused. Its queues may still be paused.
 * input->control summarizes the requests to stop, restart and pause. */
static bool is_active(const jobq__policy_input *input)
{
    return input->control.stop == JOBQ__SHUTDOWN_NONE && !input->control.restart &&
           !input->control.paused;
}

/* Whether to give the children jobs. If all queues are paused, that is still necessary for "hooks",
 * the internal jobs that run the `failed` callbacks of dead jobs. */
static bool is_assigning(const jobq__policy_input *input)
{
    return is_active(input) && (!input->control.all_paused || input->hooks.unfinished > 0);
}

/* Brings the scheduler up to date with the clock, the other processes and operator commands. */
static void collect_changes(dispatcher_state *dispatcher)
{
    jobq__scheduler *scheduler = dispatcher->scheduler;

    scheduler->now_ms = jobq__clock_mono_ms();
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);

    if (dispatcher->master_died)
        jobq__results_mark_dead_children(scheduler); /* normally the master's task */
    else
        stop_if_master_died(dispatcher);
    jobq__results_read(scheduler);
    jobq__results_handle_deaths(scheduler);
    jobq__control_end_expired_pauses(scheduler);
    jobq__scheduler_update_input(scheduler);
    jobq__demand_refresh(scheduler); /* computes how many jobs the children can take */
}

/* Passes fetched jobs, and events for the application's listeners, to the children. Events go
 * first, because a job may crash its child. */
static void dispatch_to_children(jobq__scheduler *scheduler)
{
    jobq__event_queue_deliver(scheduler);

    /* Discard two outputs of the previous jobq__assign_jobs: the jobs whose start must be written
     * to the store before they run, and the time at which to check the children again. */
    jobq__write_ahead_clear_requests(scheduler);
    scheduler->input.deadlines.children_at_ms = 0;

    /* No jobs are assigned while the worker waits to retry a failed store call. */
    if (is_assigning(&scheduler->input) && !jobq__outage_is_backing_off(scheduler)) {
        jobq__assign_jobs(scheduler);
        jobq__demand_refresh(scheduler);
    }
    jobq__scheduler_update_input(scheduler);
}

/* A lease renewal (the worker's heartbeat) also stores the list of running jobs, which count as
 * crashed if this worker dies. This brings the next renewal forward:
 *
 * - at once if the stored list is "stale": it names a job that has not started after all, and that
 *   would be blamed wrongly;
 * - at most once a second for other changes to the list. */
static void schedule_running_list_update(jobq__scheduler *scheduler)
{
    if (scheduler->jobs->running_list_is_stale ||
        (scheduler->jobs->running_list_changed &&
         scheduler->now_ms - scheduler->heartbeat->sent_ms >= RUNNING_LIST_INTERVAL_MS))
        scheduler->input.deadlines.renew_at_ms = scheduler->now_ms;
}

/* Writes the worker's readiness and its number of assigned jobs to the control block. */
static void publish_state(jobq__scheduler *scheduler)
{
    const bool connected = jobq__scheduler_is_connected(scheduler);
    /* The application has an outage while its listeners fail, so that no job can start. */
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

/* Returns how many rescued jobs (jobs requeued because their worker died) the next fetch may
 * include. Such a job may be what killed that worker, and may kill this one too. The worker
 * therefore holds at most one unstarted rescued job per idle child, or one if no child is idle, so
 * that other rescued jobs are not caught in a second crash while they wait here. */
static int64_t max_rescued_jobs(const jobq__scheduler *scheduler)
{
    int64_t count = jobq__max(scheduler->input.fetch.children_with_room, 1);

    for (const jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        count -= inflight->record && inflight->record->was_rescued;
    return count > 0 ? count : 0;
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* A dead child needs attention twice: first to end the jobs that were assigned to it, and again to
 * free its slot once all its results are stored (`unsettled` is 0). */
static bool needs_death_handling(const jobq__child_state *child)
{
    return atomic_load(&child->slot->state) == JOBQ__SLOT_DEAD &&
           (child->assigned.count > 0 || child->unsettled == 0);
}

/* Whether the child's slot differs from what this iteration has copied into `child`. The child may
 * have started or begun to exit. Or an event listener of the application may have begun or ceased
 * to refuse new jobs (`vetoed`). */
static bool availability_changed(const jobq__child_state *child)
{
    const bool is_live = jobq__child_is_live(child);
    /* A live child accepts jobs unless it has stopped reading them (`stuck`), waits to replace
     * another child (`standby`), or is vetoed. */
    const bool was_live = child->accepts_jobs || child->stuck || child->standby || child->vetoed;

    return is_live != was_live ||
           (is_live && (atomic_load(&child->slot->vetoed) != 0) != child->vetoed);
}

/* Other processes wake the dispatcher only while dispatcher_sleeping is set. This check runs after
 * setting that flag, and finds the changes that were made just before. */
static bool has_pending_work(const dispatcher_state *dispatcher)
{
    const jobq__scheduler *scheduler = dispatcher->scheduler;

    if (atomic_load(&scheduler->control_block->stop) != dispatcher->stop_seen ||
        atomic_load(&scheduler->control_block->paused) != dispatcher->paused_seen)
        return true;
    for (size_t i = 0; i < scheduler->child_count; i++) {
        const jobq__child_state *child = &scheduler->children[i];

        if (atomic_load(&child->slot->results.head) != child->result_read_position ||
            availability_changed(child) || needs_death_handling(child))
            return true;
    }
    return false;
}

/* Sleeps for at most actions->wait_ms. Once the master is dead, wakeup_or_death_fd is always
 * readable, so the plain wakeup descriptor is used instead. */
static void sleep_until_woken(dispatcher_state *dispatcher, const jobq__actions *actions)
{
    jobq__scheduler *scheduler = dispatcher->scheduler;
    int wakeup = scheduler->worker->shared.dispatcher_wakeup[0];
    int fd = dispatcher->wakeup_or_death_fd >= 0 && !dispatcher->master_died
                 ? dispatcher->wakeup_or_death_fd
                 : wakeup;
    const bool must_poll_for_deaths = fd == wakeup;
    const int64_t wait_ms =
        must_poll_for_deaths ? jobq__min(actions->wait_ms, MASTER_CHECK_MAX_MS) : actions->wait_ms;

    jobq__scheduler_extend_watchdog(scheduler, wait_ms);
    if (actions->wait_store) /* also wake up when the store reports a job */
        jobq__scheduler_wait_store(scheduler, wait_ms, fd);
    else
        jobq__fd_wait(fd, wait_ms);
    jobq__fd_drain(wakeup);
}

static void wait_for_work(dispatcher_state *dispatcher, const jobq__actions *actions)
{
    jobq__scheduler *scheduler = dispatcher->scheduler;

    jobq__logger_tick(scheduler->logger, scheduler->now_ms);
    if (actions->wait_ms == 0)
        return;
    atomic_store(&scheduler->control_block->dispatcher_sleeping, 1);
    if (!has_pending_work(dispatcher))
        sleep_until_woken(dispatcher, actions);
    atomic_store(&scheduler->control_block->dispatcher_sleeping, 0);
}

/* Returns true when the dispatcher should exit. */
static bool run_iteration(dispatcher_state *dispatcher)
{
    jobq__scheduler *scheduler = dispatcher->scheduler;
    jobq__actions actions;

    dispatcher->stop_seen = atomic_load(&scheduler->control_block->stop);
    dispatcher->paused_seen = atomic_load(&scheduler->control_block->paused);
    collect_changes(dispatcher);
    dispatch_to_children(scheduler);
    jobq__autoscale_tick(&dispatcher->autoscale, scheduler);
    schedule_running_list_update(scheduler);

    jobq__policy_decide_actions(&scheduler->input, &actions);
    if (actions.requeue)
        jobq__assign_revoke_all(scheduler); /* takes unstarted jobs back from the children */
    jobq__scheduler_execute(scheduler, &actions, max_rescued_jobs(scheduler));
    jobq__results_release(scheduler); /* frees the shared memory of the stored results */
    publish_state(scheduler);

    if (actions.finished || orphan_timeout_expired(dispatcher))
        return true;
    wait_for_work(dispatcher, &actions);
    return false;
}

/* ---- shutdown -------------------------------------------------------------------------------- */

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
    dispatcher_state dispatcher = {.master_pid = worker->master_pid, .log_pipes = log_pipes};

    dispatcher.scheduler = create_scheduler(worker, restarted, log_pipes);
    dispatcher.master_checked_ms = dispatcher.scheduler->now_ms;
    dispatcher.wakeup_or_death_fd =
        jobq__os_readable_or_exit_fd(worker->shared.dispatcher_wakeup[0], dispatcher.master_pid);
    while (!run_iteration(&dispatcher))
        ;
    finish(dispatcher.scheduler);
    _exit(0);
}
