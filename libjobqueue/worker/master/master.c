/* SPDX-License-Identifier: MIT
 *
 * The main loop of the master, the parent process of a worker pool:
 *
 *     supervisor (optional)   starts and restarts whole pools (pools/supervisor.h)
 *       master                handles signals, enforces timeouts and replaces dead processes
 *         dispatcher          makes the store calls
 *         children            run the handlers
 *
 * A pool's processes share memory: one control block, and one slot for each child. The loop returns
 * when all job outcomes are stored (`dispatcher_done`) and every process has been reaped. It sleeps
 * between iterations, until the earliest time that was passed to jobq__master_wake_by().
 *
 * `hooks` are callbacks of the PHP or Python binding.
 */
#include "worker/master/master.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fork.h"
#include "util/process.h"
#include "worker/child/child.h"
#include "worker/common/connections.h"
#include "worker/common/handlers.h"
#include "worker/common/signals.h"
#include "worker/common/spawn.h"
#include "worker/dispatcher/dispatcher.h"
#include "worker/master/preflight.h"
#include "worker/pools/channel.h"

enum {
    FIRST_WATCHDOG_MS = 10000, /* time for a new dispatcher to show that it is alive */
    SUSPENDED_MS = 3000,       /* a longer iteration means that the master was suspended */
    RESUME_GRACE_MS = 10000,   /* how long the watchdog is off after that */
    BODY_MAX = 64 << 20,
    RESULT_OVERHEAD = 8192
};

/* ---- common helpers -------------------------------------------------------------------------- */

void jobq__master_wake_dispatcher(const jobq__master *master)
{
    jobq__wake_dispatcher(master->shared);
}

void jobq__master_stop(jobq__master *master, uint32_t level, uint32_t reason)
{
    jobq__control_block_stop(master->control_block, level, reason, /* number */ 0);
    jobq__master_wake_dispatcher(master);
    jobq__master_wake_by(master, master->now_ms);
}

static bool has_children(const jobq__master *master)
{
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            return true;
    return false;
}

/* ---- forks ----------------------------------------------------------------------------------- */

/* Blocks signals across the fork, so that the master's handlers never run in the new process. That
 * process unblocks them after installing its own. */
static pid_t fork_with_signals_blocked(jobq_worker *worker)
{
    const jobq_worker_hooks *hooks = &worker->callbacks;
    sigset_t all, before;
    pid_t pid;
    int saved_errno;

    if (hooks->before_fork) {
        hooks->before_fork(hooks->user_data);
        jobq__preflight_wait_for_threads();
    }
    fflush(stdout);
    fflush(stderr);
    /* Flushing every stream would block while another thread reads from one, such as stdin. */
    worker->stdio_flushed = jobq__process_thread_count() <= 1 && fflush(NULL) == 0;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid = fork();
    saved_errno = errno;
    if (pid != 0) {
        pthread_sigmask(SIG_SETMASK, &before, NULL);
        if (hooks->after_fork_parent)
            hooks->after_fork_parent(hooks->user_data);
    }
    errno = saved_errno;
    return pid;
}

/* The dispatcher must keep extending its watchdog deadline, or the master kills it as hung. */
static int fork_dispatcher(jobq__master *master)
{
    const bool restarted = atomic_fetch_add(&master->control_block->dispatcher_starts, 1) > 0;
    jobq__pipes pipes;
    pid_t pid;
    int saved_errno;

    master->dispatcher_forked_ms = master->now_ms;
    master->first_watchdog_ms = master->now_ms + FIRST_WATCHDOG_MS;
    master->dispatcher_killed = false;
    atomic_store(&master->control_block->watchdog_deadline_ms, master->first_watchdog_ms);
    jobq__capture_open(master->capture, &pipes);
    pid = fork_with_signals_blocked(master->worker);
    if (pid == 0) {
        master->worker->fork_generation = jobq__fork_generation();
        jobq__signals_dispatcher();
        jobq__dispatcher_main(master->worker, restarted, pipes.ends);
    }
    saved_errno = errno;
    jobq__capture_register(master->capture, &pipes, pid, JOBQ__CAPTURE_DISPATCHER);
    if (pid < 0)
        return jobq__error_set(JOBQ_EIO, "cannot fork the dispatcher: %s", strerror(saved_errno));
    master->dispatcher = pid;
    return 0;
}

static void restart_dispatcher_if_due(jobq__master *master)
{
    if (master->dispatcher || atomic_load(&master->control_block->dispatcher_done))
        return;
    jobq__master_wake_by(master, master->dispatcher_restart_at_ms);
    if (master->now_ms < master->dispatcher_restart_at_ms)
        return;
    if (fork_dispatcher(master) < 0) {
        jobq__logger_error(master->logger, "%s", jobq_error_message(jobq_error_last()));
        master->dispatcher_restart_at_ms = master->now_ms + JOBQ__IDLE_TICK_MS;
    }
}

/* Runs in a newly forked child. With the option `preload`, the child keeps the application that the
 * master has loaded. Without it, the child executes the command again, and maps the shared memory
 * from the file spawn_fd. */
static void become_child(jobq__master *master, uint32_t slot_index, jobq__pipes *output_pipes)
{
    const bool preload = master->worker->run_conf->s.preload;

    if (preload) {
        if (master->spawn_fd >= 0)
            close(master->spawn_fd);
        jobq__connections_detach(master->worker);
    } else {
        jobq__connections_close_on_exec(master->worker);
    }
    jobq__capture_redirect(master->capture, output_pipes);
    jobq__child_begin(master->worker, slot_index, preload ? -1 : master->spawn_fd);
}

/* Returns JOBQ_ROLE_CHILD in the child and JOBQ_ROLE_MASTER in the parent. */
static int fork_child(jobq__master *master, uint32_t i)
{
    jobq__slot *slot = jobq__master_slot(master, i);
    jobq__pipes pipes;
    pid_t pid;
    int saved_errno;

    atomic_store(&slot->state, JOBQ__SLOT_STARTING);
    slot->has_json_output = jobq__logger_is_json(master->logger);
    jobq__capture_open(master->capture, &pipes);
    pid = fork_with_signals_blocked(master->worker);
    if (pid == 0) {
        become_child(master, i, &pipes);
        return JOBQ_ROLE_CHILD;
    }

    saved_errno = errno;
    jobq__capture_register(master->capture, &pipes, pid, i);
    if (pid < 0) {
        snprintf(master->last_exit_cause, sizeof(master->last_exit_cause), "fork: %s",
                 strerror(saved_errno));
        atomic_store(&slot->state, JOBQ__SLOT_FREE);
        jobq__master_handle_failed_start(master);
        return JOBQ_ROLE_MASTER;
    }
    setpgid(pid, pid); /* the child does this too, to avoid a race */
    master->children[i] = (jobq__child_process){.pid = pid, .forked_ms = master->now_ms};
    atomic_store(&slot->pid, pid);
    return JOBQ_ROLE_MASTER;
}

/* Whether the child was killed, exits after its current job, or is about to be recycled. */
static bool is_leaving(const jobq__child_process *child, const jobq__slot *slot)
{
    return child->killed || atomic_load(&slot->retiring) || atomic_load(&slot->recycle_due);
}

/* spare_children is 1 while all children are busy and another is needed to run event listeners. */
static int64_t wanted_pool_size(const jobq__control_block *control_block)
{
    return atomic_load(&control_block->pool_size) + atomic_load(&control_block->spare_children);
}

/* Returns how many children to fork now, which is zero or negative if there are enough. Leaving
 * children are replaced in advance, up to a total of twice the pool's size. Children that were told
 * to exit, as by autoscaling, do not count. */
static int64_t count_missing_children(const jobq__master *master)
{
    int64_t active = 0, leaving = 0, size;

    for (uint32_t i = 0; i < master->control_block->slot_count; i++) {
        const jobq__slot *slot = jobq__master_slot(master, i);

        if (!master->children[i].pid || atomic_load(&slot->exit_requested))
            continue;
        if (is_leaving(&master->children[i], slot))
            leaving++;
        else
            active++;
    }
    /* To scale down, the dispatcher lowers the size and then tells a child to exit. If the size
     * were read before the loop, that child could appear to be missing. */
    size = wanted_pool_size(master->control_block);
    return jobq__min(size - active, 2 * size - (active + leaving));
}

/* Returns JOBQ_ROLE_CHILD in each new child and JOBQ_ROLE_MASTER in the parent. */
static int fork_missing_children(jobq__master *master)
{
    int64_t missing = count_missing_children(master);

    for (uint32_t i = 0; i < master->control_block->slot_count && missing > 0; i++) {
        if (atomic_load(&master->control_block->stop) != JOBQ__SHUTDOWN_NONE)
            break;
        if (master->now_ms < master->fork_at_ms) { /* backing off after failed starts */
            jobq__master_wake_by(master, master->fork_at_ms);
            break;
        }
        if (master->children[i].pid ||
            atomic_load(&jobq__master_slot(master, i)->state) != JOBQ__SLOT_FREE)
            continue;
        if (!jobq__master_recycle_before_fork(master))
            break; /* the whole pool is about to exit, for example after a deployment */
        if (fork_child(master, i) == JOBQ_ROLE_CHILD)
            return JOBQ_ROLE_CHILD;
        missing--;
    }
    return JOBQ_ROLE_MASTER;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static bool is_busy(const jobq__master *master)
{
    if (atomic_load(&master->control_block->stop) != JOBQ__SHUTDOWN_NONE ||
        atomic_load(&master->control_block->assigned_jobs))
        return true;
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid && jobq__slot_running(jobq__master_slot(master, i)))
            return true;
    return false;
}

/* Sleeps until the next iteration, and meanwhile logs the output of the other processes. While jobs
 * run, the sleep lasts at most JOBQ__TICK_MS. An idle master sleeps longer and sets
 * master_sleeping, which asks a child to wake it on starting a job that has a timeout. */
static void wait_for_events(jobq__master *master)
{
    const int fds[] = {jobq__signals_fd(), master->shared->master_wakeup[0]};
    const int64_t now_ms = jobq__clock_mono_ms();
    int64_t wait_ms = master->wake_ms - now_ms;

    /* The flag is set before is_busy(), so that a job which starts in between is not missed. */
    atomic_store(&master->control_block->master_sleeping, wait_ms > JOBQ__TICK_MS);
    if (wait_ms > JOBQ__TICK_MS && is_busy(master)) {
        atomic_store(&master->control_block->master_sleeping, 0);
        wait_ms = JOBQ__TICK_MS;
    }
    jobq__capture_wait(master->capture, fds, now_ms + wait_ms);
    atomic_store(&master->control_block->master_sleeping, 0);
    jobq__fd_drain(master->shared->master_wakeup[0]);
}

/* Reads the clock and resets the time of the next wakeup. If the master was suspended, the
 * dispatcher probably was too, so it gets time to extend its watchdog deadline. */
static void begin_iteration(jobq__master *master)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (master->now_ms && now_ms - master->now_ms > SUSPENDED_MS)
        master->watchdog_resumes_ms = now_ms + RESUME_GRACE_MS;
    master->now_ms = now_ms;
    atomic_store(&master->control_block->master_alive_ms, now_ms);
    master->wake_ms = now_ms + JOBQ__IDLE_TICK_MS;
}

/* Reports the pool's state to the supervisor if there is one, and otherwise to systemd, which
 * listens only to the process that it has started. */
static void publish_state(jobq__master *master)
{
    if (master->supervised)
        jobq__master_sync_with_supervisor(master);
    else
        jobq__master_wake_by(
            master, jobq__notify_tick(&master->notifier, master->control_block, master->now_ms));
}

/* Calls the hook master_timer when it is due. The hook returns the delay until its next call, or a
 * negative number for never (INT64_MAX). */
static void run_timer_hook(jobq__master *master)
{
    const jobq_worker_hooks *hooks = &master->worker->callbacks;

    if (!hooks->master_timer || master->timer_at_ms == INT64_MAX)
        return;
    if (master->now_ms >= master->timer_at_ms) {
        const int64_t delay_ms = hooks->master_timer(hooks->user_data);

        master->timer_at_ms = delay_ms < 0 ? INT64_MAX : jobq__clock_mono_ms() + delay_ms;
    }
    jobq__master_wake_by(master, master->timer_at_ms);
}

static int run_loop(jobq__master *master)
{
    for (;;) {
        begin_iteration(master);
        jobq__master_reap(master);
        jobq__master_handle_signals(master);
        jobq__master_enforce_limits(master);
        jobq__master_recycle_tick(master);
        jobq__master_kill_hung_dispatcher(master);
        jobq__master_supervise_exit(master);
        publish_state(master);
        restart_dispatcher_if_due(master);
        if (!master->dispatcher && atomic_load(&master->control_block->dispatcher_done) &&
            !has_children(master))
            return JOBQ_ROLE_MASTER;
        if (fork_missing_children(master) == JOBQ_ROLE_CHILD)
            return JOBQ_ROLE_CHILD;
        run_timer_hook(master);
        wait_for_events(master);
    }
}

/* ---- startup and shutdown -------------------------------------------------------------------- */

static uint32_t max_pool_size(const jobq_worker *worker)
{
    const jobq__settings *settings = &worker->run_conf->s;

    return (uint32_t)(settings->max_processes > 0 ? settings->max_processes : settings->processes);
}

/* The size of each slot's buffer for large bodies. Producers may use a higher max_payload than this
 * worker, so the buffer fits the store's largest body. An unused buffer occupies only address
 * space. If that is limited (ulimit -v), all buffers together get an eighth of the limit, but each
 * gets at least max_payload. */
static size_t max_body(const jobq_worker *worker)
{
    const size_t store_max = jobq__store_driver(worker->queue->store)->max_body;
    const size_t wanted = store_max && store_max < BODY_MAX ? store_max : BODY_MAX;
    const size_t minimum = (size_t)worker->queue->conf->s.max_payload;
    const size_t slots = 2 * (size_t)max_pool_size(worker); /* children and their replacements */
    struct rlimit limit;
    uint64_t share;

    if (getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
        return wanted;
    share = (uint64_t)limit.rlim_cur / 8 / slots;
    if (share < minimum)
        share = minimum;
    return share < wanted ? (size_t)share : wanted;
}

/* The largest result, plus its encoding overhead and progress fields. */
static size_t max_result(const jobq_worker *worker)
{
    return (size_t)worker->queue->conf->s.max_payload + RESULT_OVERHEAD;
}

static int create_slots(jobq__master *master)
{
    jobq_worker *worker = master->worker;
    int rc = jobq__shared_new(&worker->shared, max_pool_size(worker),
                              jobq__worker_max_concurrency(worker), max_body(worker),
                              max_result(worker));

    if (rc < 0)
        return rc;
    master->shared = &worker->shared;
    master->control_block = worker->shared.control_block;
    memcpy(master->control_block->worker_id, worker->id, sizeof(worker->id));
    atomic_store(&master->control_block->pool_size, (uint32_t)worker->run_conf->s.processes);
    master->children = jobq__zalloc(master->control_block->slot_count * sizeof(*master->children));
    return master->children ? 0 : jobq__error_nomem();
}

/* Creates the logger, and the capture, which logs the stdout and stderr of the other processes. */
static int open_log(jobq__master *master)
{
    const int rc = jobq__logger_new(master->worker, &master->logger);

    if (rc < 0)
        return rc;
    if (master->supervised)
        jobq__logger_share(master->logger);
    jobq__logger_check_queues(master->logger);
    return jobq__capture_new(master->shared, master->logger, &master->capture);
}

/* Closes the store's connection, checks that forking is safe, and creates spawn_fd if needed. */
static int prepare_to_fork(jobq__master *master)
{
    jobq_worker *worker = master->worker;
    int rc;

    jobq_queue_disconnect(worker->queue);
    jobq__master_recycle_init(master);
    rc = jobq__preflight_check(worker, master->logger, master->no_preload_reason,
                               sizeof(master->no_preload_reason));
    if (rc < 0)
        return rc;
    worker->master_pid = getpid();
    /* With preload=auto, preloading may be turned off later, when the code has changed. */
    if (!worker->run_conf->s.preload || master->recycle.may_stop_preloading) {
        master->spawn_fd = jobq__spawn_prepare(worker);
        if (master->spawn_fd < 0)
            return master->spawn_fd;
    }
    return 0;
}

/* Sets the pool up and forks the dispatcher. The loop forks the children. */
static int start_pool(jobq__master *master)
{
    const jobq_worker *worker = master->worker;
    int rc = create_slots(master);

    rc = rc < 0 ? rc : open_log(master);
    rc = rc < 0 ? rc : prepare_to_fork(master);
    if (rc < 0)
        return rc;

    begin_iteration(master);
    /* A mark is a reading of the store's counters of restart requests. The pool obeys only requests
     * after restart_mark. seen_mark is the latest reading. */
    jobq__shared_mark_set(&master->control_block->restart_mark, worker->restart_mark);
    jobq__shared_mark_set(&master->control_block->seen_mark, worker->restart_mark);
    jobq__notify_begin(&master->notifier, master->now_ms);
    jobq__logger_starting(master->logger);
    if (master->supervised)
        jobq__master_handle_signals(master); /* a pause or stop applies before the first job */
    return fork_dispatcher(master);
}

/* Forwards the remaining output, sets the exit code, and logs why the worker has stopped. */
static void finish_shutdown(jobq__master *master, int *code_out)
{
    jobq_worker *worker = master->worker;

    jobq__capture_finish(master->capture);
    *code_out = atomic_load(&master->control_block->exit_code);
    jobq__control_block_stop_message(master->control_block, worker->stop_message,
                                     sizeof(worker->stop_message));
    if (atomic_load(&master->control_block->stop_reason) == JOBQ__STOP_CANNOT_START)
        jobq__logger_error(master->logger, "giving up, because %s: %s", worker->stop_message,
                           master->control_block->app_outage.cause);
    jobq__logger_stopping(master->logger, worker->stop_message,
                          atomic_load(&master->control_block->jobs_run), *code_out);
    jobq__logger_tick(master->logger, jobq__clock_mono_ms());
}

/* Returns in the master after shutdown, and also in each newly forked child. A child does not free
 * the master's allocations: free() would write to copy-on-write pages and so increase the child's
 * memory use. It keeps the pointers, so that leak checkers do not report that memory. */
int jobq__master_run(jobq_worker *worker, int *code_out)
{
    static volatile jobq__master inherited __attribute__((unused));
    jobq__master master = {
        .worker = worker, .spawn_fd = -1, .supervised = jobq__channel_open() != NULL};
    const int rc = start_pool(&master);

    if (rc >= 0) {
        jobq__preflight_warn(worker, master.logger);
        if (run_loop(&master) == JOBQ_ROLE_CHILD) {
            inherited = master;
            return JOBQ_ROLE_CHILD;
        }
        finish_shutdown(&master, code_out);
    }
    jobq__master_recycle_free(&master);
    jobq__capture_free(master.capture);
    jobq__logger_free(master.logger);
    jobq__free(master.children);
    if (master.spawn_fd >= 0)
        close(master.spawn_fd);
    return rc < 0 ? rc : JOBQ_ROLE_MASTER;
}
