/* SPDX-License-Identifier: MIT
 *
 * The dispatcher's loop. If a child has just finished job A, run_iteration() does this:
 *
 * 1. It reads A's result from the slot, and assigns the prefetched job B to the child.
 * 2. It summarizes the state in engine->input: one outcome to store, and room for more jobs.
 * 3. engine/policy.c turns that input into actions: acknowledge A, and fetch.
 * 4. It executes the actions, and sleeps until it is woken or something is due.
 */
#include "worker/dispatcher/dispatcher.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/os/platform.h"
#include "util/os/process.h"
#include "worker/dispatcher/autoscale.h"
#include "worker/dispatcher/drain.h"
#include "worker/dispatcher/results.h"
#include "worker/engine/children/assign.h"
#include "worker/engine/children/children.h"
#include "worker/engine/children/demand.h"
#include "worker/engine/control/control.h"
#include "worker/engine/engine.h"
#include "worker/engine/event_queue.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/write_ahead.h"
#include "worker/engine/outage.h"
#include "worker/engine/periodic/heartbeat.h"
#include "worker/engine/state.h"
#include "worker/process/readiness.h"

typedef struct {
    pid_t pid;            /* of the master */
    const int *log_pipes; /* carry the dispatcher's log to the master */
    int64_t check_at_ms;  /* when check_master is due */
    bool died;
    int64_t exit_at_ms; /* if it has died: when the dispatcher must exit */
} master_monitor;

/* The worker's requests to stop and pause when the iteration began. */
typedef struct {
    uint32_t stop, paused;
} seen_requests;

/* A search for the lowest descriptor that is at least `from`. */
typedef struct {
    int from;
    int lowest; /* -1 until one is found */
} fd_search;

enum {
    RUNNING_LIST_INTERVAL_MS = 1000,
    DEATH_POLL_MS = 1000,
    MASTER_CHECK_INTERVAL_MS = 200,
    EXIT_TIMEOUT_MS = 5000 /* time allowed for storing outcomes after the master dies */
};

typedef struct {
    jobq__engine *engine;
    jobq__autoscale autoscale;
    jobq__drain drain;
    master_monitor master;
    /* Readable on a wakeup or when the master dies. -1 if unsupported. */
    int wakeup_or_death_fd;
} dispatcher_state;

/* ---- starting -------------------------------------------------------------------------------- */

static void add_candidate(fd_search *search, int fd)
{
    if (fd >= search->from && (search->lowest < 0 || fd < search->lowest))
        search->lowest = fd;
}

/* Returns the lowest descriptor >= `from` that the dispatcher needs, or -1. */
static int next_needed_fd(const jobq_worker *worker, const int log_pipes[JOBQ__PIPE_ENDS], int from)
{
    const jobq__shared *shared = &worker->shared;
    fd_search search = {.from = from, .lowest = -1};

    if (worker->sink.kind == JOBQ__SINK_FD)
        add_candidate(&search, worker->sink.fd);
    for (int i = 0; i < JOBQ__PIPE_ENDS; i++)
        add_candidate(&search, log_pipes[i]);

    add_candidate(&search, shared->dispatcher_wakeup[0]);
    add_candidate(&search, shared->dispatcher_wakeup[1]);
    add_candidate(&search, shared->master_wakeup[1]);
    for (uint32_t i = 0; shared->slot_wakeups && i < shared->control_block->slot_count; i++)
        add_candidate(&search, shared->slot_wakeups[i][1]);
    return search.lowest;
}

/* Closes the gaps between the needed descriptors, so that the application's sockets and files are
 * not kept open. If 5 and 9 are needed, it closes 3-4, 6-8, and everything from 10. */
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

/* Reading starts at the ring's tail, so that a restarted dispatcher sees the results that may not
 * have been stored. */
static int init_children(jobq__engine *engine)
{
    const jobq__shared *shared = &engine->worker->shared;

    engine->children = jobq__zalloc(shared->control_block->slot_count * sizeof(*engine->children));
    if (!engine->children)
        return JOBQ_ENOMEM;
    engine->child_count = shared->control_block->slot_count;
    for (size_t i = 0; i < engine->child_count; i++) {
        engine->children[i].slot = jobq__slot_at(shared, (uint32_t)i);
        engine->children[i].result_read_position =
            atomic_load(&engine->children[i].slot->results.tail);
    }
    return 0;
}

/* Exits if memory runs out. */
static jobq__engine *set_up(jobq_worker *worker, bool restarted,
                            const int log_pipes[JOBQ__PIPE_ENDS])
{
    jobq__engine *engine = NULL;

    close_inherited_fds(worker, log_pipes);
    if (jobq__engine_new(worker, worker->shared.deliveries, worker->shared.delivery_count,
                         &engine) < 0 ||
        init_children(engine) < 0 || jobq__logger_new(worker, &engine->logger) < 0)
        _exit(1); /* out of memory; the master forks a new dispatcher */

    jobq__logger_relay(engine->logger, log_pipes);
    engine->control->skip_pause_report = restarted; /* paused queues have been logged already */
    /* Make due delayed jobs ready before the first fetch. */
    engine->input.deadlines.maintain_at_ms = engine->now_ms;
    if (restarted)
        jobq__results_recover(engine);
    return engine;
}

/* ---- the death of the master ----------------------------------------------------------------- */

/* The children die with the master. Their jobs can only be ended once their slots are marked as
 * dead, so the dispatcher takes over that task. */

static master_monitor start_master_monitor(pid_t pid, const int *log_pipes, int64_t now_ms)
{
    return (master_monitor){
        .pid = pid, .log_pipes = log_pipes, .check_at_ms = now_ms + MASTER_CHECK_INTERVAL_MS};
}

static bool has_process(const jobq__slot *slot)
{
    const uint32_t state = atomic_load(&slot->state);

    return state == JOBQ__SLOT_LIVE || state == JOBQ__SLOT_STARTING;
}

/* Kills the children's process groups, as the master does after a child's crash. With a master
 * thread, the group is that of the whole command, and is left alone. */
static void kill_subprocesses(const jobq__engine *engine)
{
    for (size_t i = 0; i < engine->child_count; i++) {
        const jobq__slot *slot = engine->children[i].slot;
        const pid_t pid = atomic_load(&slot->pid);

        if (has_process(slot) && pid > 1 && pid != engine->worker->master_pid)
            kill(-pid, SIGKILL);
    }
}

/* Only a parent can read an exit status, so SIGKILL is assumed. */
static void mark_dead_children(jobq__engine *engine)
{
    for (size_t i = 0; i < engine->child_count; i++) {
        jobq__slot *slot = engine->children[i].slot;

        if (has_process(slot) && !jobq__process_is_running(atomic_load(&slot->pid))) {
            atomic_store(&slot->wait_status, SIGKILL);
            atomic_store(&slot->state, JOBQ__SLOT_DEAD);
        }
    }
}

static void stop_worker(jobq__engine *engine, const int *log_pipes)
{
    jobq__control_block_stop(engine->control_block, JOBQ__SHUTDOWN_HARD, JOBQ__STOP_SIGNAL,
                             /* number for the stop message */ 0);
    jobq__logger_unrelay(engine->logger, log_pipes);
    jobq__logger_error(
        engine->logger,
        "the worker's master process died; storing the results of finished jobs and exiting");
}

/* Stops the worker if the master has died. From then on, the check is always due, and watches the
 * children in the master's place. */
static void check_master(master_monitor *master, jobq__engine *engine)
{
    if (master->died) {
        mark_dead_children(engine);
    } else if (getppid() == master->pid) {
        master->check_at_ms = engine->now_ms + MASTER_CHECK_INTERVAL_MS;
        /* Ctrl-Z does not reach this process group. The master ends the pause when it resumes. */
        if (jobq__process_state(master->pid) == 'T')
            jobq__control_block_set_paused(engine->control_block, JOBQ__PAUSED_SUSPENDED, true);
    } else {
        kill_subprocesses(engine);
        master->died = true;
        master->exit_at_ms = engine->now_ms + EXIT_TIMEOUT_MS;
        stop_worker(engine, master->log_pipes);
    }
}

/* ---- sleeping -------------------------------------------------------------------------------- */

/* To save system calls, a child writes to the wakeup pipe only while dispatcher_sleeping is set.
 * That allows a race:
 *
 * 1. The dispatcher reads child->slot, and notes what it has seen in the other fields of `child`.
 * 2. The child writes a result. The flag is not set, so it sends no wakeup.
 * 3. The dispatcher sets the flag and sleeps, with the result unread.
 *
 * After setting the flag, the dispatcher therefore compares each slot with its notes, and sleeps
 * only if nothing has changed. It likewise compares the requests to stop and pause with `seen`. */

/* A dead child needs attention twice: first to end the jobs that were assigned to it, and again to
 * free its slot once all its results are stored (`unsettled` is 0). */
static bool needs_death_handling(const jobq__child_state *child)
{
    return atomic_load(&child->slot->state) == JOBQ__SLOT_DEAD &&
           (child->assigned.count > 0 || child->unsettled == 0);
}

/* Whether the child has started, begun to exit or changed its veto since step 1. */
static bool availability_changed(const jobq__child_state *child)
{
    const bool is_live = jobq__child_is_live(child);
    /* Step 1 does not note is_live itself, but sets one of these flags for a live child. */
    const bool was_live = child->accepts_jobs || child->stuck || child->standby || child->vetoed;

    return is_live != was_live ||
           (is_live && (atomic_load(&child->slot->vetoed) != 0) != child->vetoed);
}

static bool has_pending_work(const jobq__engine *engine, seen_requests seen)
{
    if (atomic_load(&engine->control_block->stop) != seen.stop ||
        atomic_load(&engine->control_block->paused) != seen.paused)
        return true;
    for (size_t i = 0; i < engine->child_count; i++) {
        const jobq__child_state *child = &engine->children[i];

        if (atomic_load(&child->slot->results.head) != child->result_read_position ||
            availability_changed(child) || needs_death_handling(child))
            return true;
    }
    return false;
}

/* Without a descriptor that reports the death of the master, the sleep is kept short, so that the
 * loop can look for dead processes. */
static void sleep_until_woken(jobq__engine *engine, const jobq__actions *actions,
                              int wakeup_or_death_fd)
{
    int wakeup = engine->worker->shared.dispatcher_wakeup[0];
    int fd = wakeup_or_death_fd >= 0 ? wakeup_or_death_fd : wakeup;
    const bool must_poll_for_deaths = fd == wakeup;
    const int64_t wait_ms =
        must_poll_for_deaths ? jobq__min(actions->wait_ms, DEATH_POLL_MS) : actions->wait_ms;

    /* The master would otherwise take a long sleep for a hang, and kill this process. */
    jobq__engine_extend_watchdog(engine, wait_ms);
    if (actions->wait_store)
        jobq__engine_wait_store(engine, wait_ms, fd);
    else
        jobq__fd_wait(fd, wait_ms);
    jobq__fd_drain(wakeup);
}

/* Sleeps until there is work, but for at most actions->wait_ms. `wakeup_or_death_fd` must become
 * readable on a wakeup or when the master process dies. If it is -1, the sleep lasts at most a
 * second. */
static void wait_for_work(jobq__engine *engine, const jobq__actions *actions, seen_requests seen,
                          int wakeup_or_death_fd)
{
    atomic_store(&engine->control_block->dispatcher_sleeping, 1);
    if (!has_pending_work(engine, seen))
        sleep_until_woken(engine, actions, wakeup_or_death_fd);
    atomic_store(&engine->control_block->dispatcher_sleeping, 0);
}

/* ---- the loop -------------------------------------------------------------------------------- */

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
    jobq__engine *engine = dispatcher->engine;

    engine->now_ms = jobq__clock_mono_ms();
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);

    if (engine->now_ms >= dispatcher->master.check_at_ms)
        check_master(&dispatcher->master, engine);
    jobq__results_read(engine);
    jobq__results_handle_deaths(engine);
    jobq__control_end_expired_pauses(engine);
    jobq__engine_update_input(engine);
    jobq__demand_refresh(engine);
}

/* Events go first, because a job may crash its child. */
static void dispatch_to_children(jobq__engine *engine)
{
    jobq__event_queue_deliver(engine);

    /* jobq__assign_jobs can request a wakeup, or that a job's start be stored before the job runs.
     * Such requests hold for one iteration, so clear them even if it is not called below. */
    jobq__write_ahead_clear_requests(engine);
    engine->input.deadlines.children_at_ms = 0;

    if (is_assigning(&engine->input) && !jobq__outage_is_backing_off(engine) &&
        !jobq__logger_is_backed_up(engine->logger, engine->now_ms)) {
        jobq__assign_jobs(engine);
        jobq__demand_refresh(engine);
    }
    jobq__engine_update_input(engine);
}

/* Brings the next lease renewal forward, because it stores the running list and the state of a pool
 * that waits for its jobs. A stale list cannot wait: it names a job that has not started after all,
 * and that a crash would blame wrongly. */
static void schedule_early_heartbeat(jobq__engine *engine)
{
    const bool has_news = engine->jobs->running_list_changed ||
                          (engine->input.jobs.assigned > 0 && jobq__heartbeat_is_outdated(engine));

    if (engine->jobs->running_list_is_stale ||
        (has_news && engine->now_ms - engine->heartbeat->sent_ms >= RUNNING_LIST_INTERVAL_MS))
        engine->input.deadlines.renew_at_ms = engine->now_ms;
}

static void publish_state(jobq__engine *engine)
{
    const bool connected = jobq__engine_is_connected(engine);
    const bool has_app_outage = jobq__outage_check_application(engine);
    const bool can_run_jobs = !has_app_outage && atomic_load(&engine->control_block->child_started);
    const bool wants_jobs = is_active(&engine->input) && !engine->input.control.all_paused;
    const bool ready = connected && can_run_jobs && wants_jobs;
    const bool newly_registered = connected && !atomic_load(&engine->control_block->registered);
    bool ready_changed;

    if (newly_registered)
        atomic_store(&engine->control_block->registered, 1);
    ready_changed = jobq__ready_set(engine->worker, ready);
    if ((ready_changed && ready) || newly_registered)
        jobq__wake_master(&engine->worker->shared); /* the master notifies systemd */
    atomic_store_explicit(&engine->control_block->assigned_jobs,
                          (uint32_t)engine->jobs->assigned_count, memory_order_relaxed);
}

/* Returns how many rescued jobs the next fetch may include. Suppose that a worker died with 20
 * jobs, one of which killed it. If this worker prefetched all 20, the other 19 could be caught in a
 * second crash. It therefore holds at most one unstarted rescued job per idle child, or one if no
 * child is idle. */
static int64_t max_rescued_jobs(const jobq__engine *engine)
{
    int64_t count = jobq__max(engine->input.fetch.children_with_room, 1);

    for (const jobq__inflight *inflight = engine->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        count -= inflight->record && inflight->record->was_rescued;
    return count > 0 ? count : 0;
}

/* Returns true when the dispatcher should exit. */
static bool run_iteration(dispatcher_state *dispatcher)
{
    jobq__engine *engine = dispatcher->engine;
    const master_monitor *master = &dispatcher->master;
    seen_requests seen;
    jobq__actions actions;

    /* If a request to stop or pause arrives after this point, the wait below returns at once. */
    seen.stop = atomic_load(&engine->control_block->stop);
    seen.paused = atomic_load(&engine->control_block->paused);

    collect_changes(dispatcher);
    dispatch_to_children(engine);
    jobq__autoscale_tick(&dispatcher->autoscale, engine);
    jobq__drain_tick(&dispatcher->drain, engine);
    schedule_early_heartbeat(engine);

    jobq__policy_decide_actions(&engine->input, &actions);
    if (actions.requeue)
        jobq__assign_revoke_all(engine);
    jobq__engine_execute(engine, &actions, max_rescued_jobs(engine));
    jobq__results_release(engine);
    publish_state(engine);

    /* Without a master, the dispatcher has only a few seconds to store the last outcomes. */
    if (actions.finished || (master->died && engine->now_ms >= master->exit_at_ms))
        return true;
    jobq__logger_tick(engine->logger, engine->now_ms);
    if (jobq__logger_awaits_reader(engine->logger, engine->now_ms))
        actions.wait_ms = jobq__min(actions.wait_ms, JOBQ__LOG_RETRY_MS);
    /* Once the master is dead, wakeup_or_death_fd is always readable, and so cannot be used. */
    if (actions.wait_ms != 0)
        wait_for_work(engine, &actions, seen, master->died ? -1 : dispatcher->wakeup_or_death_fd);
    return false;
}

static void finish_log(dispatcher_state *dispatcher)
{
    jobq__engine *engine = dispatcher->engine;

    while (!jobq__logger_finish(engine->logger)) {
        poll(NULL, 0, JOBQ__LOG_RETRY_MS);
        engine->now_ms = jobq__clock_mono_ms();
        jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
        check_master(&dispatcher->master, engine);
    }
    jobq__logger_free(engine->logger);
}

static void finish(dispatcher_state *dispatcher)
{
    jobq__engine *engine = dispatcher->engine;
    jobq__control_block *control_block = engine->control_block;

    jobq__event_queue_deliver(engine);
    jobq__engine_deregister(engine, /* flush_metrics */ true);
    jobq__store_disconnect(engine->store);
    jobq__ready_set(engine->worker, false);
    finish_log(dispatcher);
    atomic_store(&control_block->dispatcher_done, 1);
    for (size_t i = 0; i < engine->child_count; i++) {
        atomic_store(&engine->children[i].slot->exit_requested, 1);
        jobq__slot_wake(engine->children[i].slot);
    }
    jobq__wake_master(&engine->worker->shared);
}

_Noreturn void jobq__dispatcher_main(jobq_worker *worker, bool restarted,
                                     const int log_pipes[JOBQ__PIPE_ENDS])
{
    dispatcher_state dispatcher = {0};

    /* A process manager may kill the master's whole group, and this process must then clean up.
     * On other systems, each child kills its own group. */
    if (JOBQ__LINUX)
        setpgid(0, 0);
    dispatcher.engine = set_up(worker, restarted, log_pipes);
    dispatcher.master =
        start_master_monitor(worker->master_pid, log_pipes, dispatcher.engine->now_ms);
    dispatcher.wakeup_or_death_fd =
        jobq__os_readable_or_exit_fd(worker->shared.dispatcher_wakeup[0], worker->master_pid);
    while (!run_iteration(&dispatcher))
        ;
    finish(&dispatcher);
    _exit(0);
}
