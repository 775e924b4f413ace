/* SPDX-License-Identifier: MIT
 *
 * Keeps the pool at its wanted size: reaps children, forks new ones, and backs off while they keep
 * dying.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "config/settings.h"
#include "util/os/process.h"
#include "util/str.h"
#include "worker/child/child.h"
#include "worker/master/master.h"
#include "worker/master/safe_fork.h"
#include "worker/process/connections.h"

enum {
    BACKOFF_FIRST_MS = 50,
    BACKOFF_MAX_MS = 5000,
    MAX_DOUBLINGS = 6, /* one more would exceed BACKOFF_MAX_MS */
    MAX_FAILED_STARTS = 5,
    MAX_EARLY_EXITS = 5,
    EARLY_EXIT_MS = 1000 /* an exit is early if it comes this soon after the fork */
};

enum { RECYCLE_LEAD_MS = 1000 };

/* ---- backing off ----------------------------------------------------------------------------- */

/* Two kinds of failure are counted, and each doubles its own delay before the next fork. If either
 * keeps happening, an application outage can begin.
 *
 * - A "failed start": the fork failed, or the child died before it had completed its startup.
 * - An "early exit": the child completed its startup, but died at once and without a job. */

static bool has_started_child(const jobq__master *master)
{
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid && atomic_load(&jobq__master_slot(master, i)->started))
            return true;
    return false;
}

static void back_off_after_failed_start(jobq__master *master)
{
    master->backoff.delay_ms =
        master->backoff.delay_ms ? master->backoff.delay_ms * 2 : BACKOFF_FIRST_MS;
    if (master->backoff.delay_ms > BACKOFF_MAX_MS)
        master->backoff.delay_ms = BACKOFF_MAX_MS;
    master->backoff.until_ms = master->now_ms + master->backoff.delay_ms;
}

/* Delays the next fork. After MAX_FAILED_STARTS in a row with no working child left, it begins an
 * outage or stops the worker. */
static void handle_failed_start(jobq__master *master, const char *cause)
{
    back_off_after_failed_start(master);
    master->backoff.failed_starts++;
    if (master->backoff.failed_starts == 1)
        jobq__logger_error(master->logger, "a child failed at startup: %s", cause);
    if (master->backoff.failed_starts < MAX_FAILED_STARTS || has_started_child(master) ||
        atomic_load(&master->control_block->stop) != JOBQ__SHUTDOWN_NONE)
        return;

    /* If an earlier child has started, the code works, but a service that it needs may be down. The
     * worker then keeps trying, unless it is meant to end by itself (as with --once). The
     * dispatcher stops it if the outage lasts. */
    if (master->any_child_started && !jobq__loop_is_finite(master->worker)) {
        jobq__loop_begin_outage(master->worker, "children keep failing at startup");
        return;
    }
    jobq__logger_error(master->logger, "children keep failing at startup: %s", cause);
    if (master->no_preload_reason[0])
        jobq__logger_error(master->logger,
                           "each child loaded the application again, because %s. If it can be "
                           "loaded only once, do that on first use, or pass --preload=true, which "
                           "refuses only connections to databases and subprocesses",
                           master->no_preload_reason);
    jobq__control_block_set_exit_code(master->control_block, 1);
    jobq__master_stop(master, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_NO_CHILD);
}

/* Such deaths are likely to repeat, and would cause a tight fork loop without a backoff. */
static bool is_early_exit(const jobq__master *master, const jobq__child_process *process,
                          const jobq__slot *slot)
{
    const bool was_told_to_exit = process->killed || atomic_load(&slot->exit_requested) ||
                                  atomic_load(&master->control_block->stop) != JOBQ__SHUTDOWN_NONE;
    const bool was_recycled = atomic_load(&slot->retiring) && !atomic_load(&slot->lost_connection);
    const bool had_job = atomic_load(&slot->jobs_run) || jobq__slot_running(slot);

    return master->now_ms - process->forked_ms < EARLY_EXIT_MS && !was_told_to_exit &&
           !was_recycled && !had_job;
}

/* Backs off, and logs the 1st, 2nd, 4th, 8th ... consecutive occurrence. */
static void handle_early_exit(jobq__master *master, const char *cause)
{
    const unsigned previous = master->backoff.early_exits++;
    const int64_t wait_ms =
        previous <= MAX_DOUBLINGS ? BACKOFF_FIRST_MS << previous : BACKOFF_MAX_MS;

    master->backoff.until_ms = master->now_ms + wait_ms;
    if (master->backoff.early_exits >= MAX_EARLY_EXITS)
        jobq__loop_begin_outage(master->worker, "children keep dying before their first job");
    if ((master->backoff.early_exits & previous) == 0) /* early_exits is a power of two */
        jobq__logger_error(master->logger,
                           "a child died before its first job: %s; starting another in %.2g s",
                           cause, (double)wait_ms / 1000);
}

/* Delays the next fork if the child has died during or just after its startup. */
static void handle_child_exit(jobq__master *master, const jobq__child_process *process,
                              const jobq__slot *slot, const char *cause)
{
    const bool died_during_startup = !atomic_load(&slot->started) && !process->killed;
    const bool worker_is_exiting = atomic_load(&master->control_block->dispatcher_done);

    if (died_during_startup && !worker_is_exiting)
        handle_failed_start(master, cause);
    else if (is_early_exit(master, process, slot))
        handle_early_exit(master, cause);
    else
        master->backoff.early_exits = 0;
}

static void reset_backoff_if_started(jobq__master *master, uint32_t i)
{
    if (master->children[i].seen_started || !atomic_load(&jobq__master_slot(master, i)->started))
        return;
    master->children[i].seen_started = master->any_child_started = true;
    master->backoff.failed_starts = 0;
    master->backoff.delay_ms = 0;
}

/* ---- reaping --------------------------------------------------------------------------------- */

/* The master waits for specific pids, so that the application can still reap its own
 * subprocesses. */

/* Kills the process group of a child that crashed or was interrupted, because its job may be
 * retried at any moment. After an orderly exit its subprocesses keep running. The child has not
 * been reaped yet, so its process group id cannot have been reused. */
static void kill_subprocesses_after_crash(const jobq__slot *slot, const siginfo_t *info)
{
    if (atomic_load(&slot->interrupted) || info->si_code != CLD_EXITED || info->si_status != 0)
        kill(-info->si_pid, SIGKILL);
}

static void describe_exit(const jobq__slot *slot, int status, char *out, size_t size)
{
    const size_t n = atomic_load(&slot->fatal_n);

    if (n && n <= JOBQ__FATAL_SIZE)
        jobq__str_one_line(out, size, slot->fatal, n);
    else if (atomic_load(&slot->lost_connection))
        jobq__format(out, size, "its database did not answer");
    else
        jobq__wait_status_describe(status, out, size);
}

/* Returns whether the child has exited. If the application has already reaped it, the status is
 * unknown, and *status_out is left unchanged. */
static bool try_wait(pid_t pid, jobq__slot *slot, int *status_out)
{
    struct rusage usage;
    siginfo_t info = {0};

    /* WNOWAIT leaves the child unreaped until its process group has been dealt with. */
    if (waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0)
        return errno != EINTR; /* any other error means that the child no longer exists */
    if (info.si_pid != pid)
        return false;

    kill_subprocesses_after_crash(slot, &info);
    if (wait4(pid, status_out, 0, &usage) > 0)
        slot->final_usage = jobq__usage_at_exit(&slot->meter, &usage);
    return true;
}

/* If child i has exited, reaps it and marks its slot DEAD. The dispatcher then deals with its
 * jobs. */
static void reap_child(jobq__master *master, uint32_t i)
{
    jobq__child_process *process = &master->children[i];
    jobq__slot *slot = jobq__master_slot(master, i);
    char cause[512];
    int status = 0;

    if (!try_wait(process->pid, slot, &status))
        return;

    jobq__capture_process_exited(master->capture, process->pid);
    if (atomic_load(&slot->started) && slot->retire_reason[0])
        jobq__logger_info(master->logger, "Recycling child %d: %.*s", (int)process->pid,
                          (int)sizeof(slot->retire_reason), slot->retire_reason);
    describe_exit(slot, status, cause, sizeof(cause));
    handle_child_exit(master, process, slot, cause);
    *process = (jobq__child_process){0};
    atomic_store(&slot->wait_status, status);
    atomic_store(&slot->state, JOBQ__SLOT_DEAD);
    jobq__master_wake_dispatcher(master);
}

/* Stops without a dispatcher. Other workers rescue the reserved jobs when the lease expires. */
static void give_up(jobq__master *master)
{
    jobq__control_block_set_exit_code(master->control_block, 1);
    jobq__master_stop(master, JOBQ__SHUTDOWN_HARD, JOBQ__STOP_NONE);
    atomic_store(&master->control_block->dispatcher_done, 1);
}

static bool is_own_process(const jobq__master *master, pid_t pid)
{
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (pid == master->children[i].pid)
            return true;
    return pid == master->dispatcher.pid ||
           (master->successor.supervisor &&
            jobq__supervisor_has_process(master->successor.supervisor, pid));
}

/* As PID 1, for example in a container, the master inherits all orphaned processes. */
static void reap_orphans(const jobq__master *master)
{
    if (getpid() != 1)
        return;
    for (pid_t pid; (pid = jobq__process_exited_child()) > 0 && !is_own_process(master, pid);)
        waitpid(pid, NULL, WNOHANG);
}

/* With a master thread, the child is this process. It cannot be replaced, so the worker stops. */
static void watch_own_process(jobq__master *master)
{
    jobq__slot *slot = jobq__master_slot(master, 0);
    const bool has_finished = atomic_load(&master->worker->master_thread->has_child_finished);

    if (!master->children[0].pid)
        return;
    reset_backoff_if_started(master, 0);
    if ((has_finished || atomic_load(&slot->retiring)) &&
        atomic_load(&master->control_block->stop) == JOBQ__SHUTDOWN_NONE) {
        jobq__control_block_set_interrupted(master->control_block);
        jobq__master_stop(master, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_RETIRED);
    }
    if (has_finished) {
        master->children[0] = (jobq__child_process){0};
        atomic_store(&slot->state, JOBQ__SLOT_DEAD);
        jobq__master_wake_dispatcher(master);
    }
}

void jobq__master_reap(jobq__master *master)
{
    if (!jobq__dispatcher_reap(&master->dispatcher, master->now_ms))
        give_up(master);
    if (master->worker->master_thread) {
        watch_own_process(master);
        return; /* reaping orphans would take the exit statuses of the jobs' subprocesses */
    }
    for (uint32_t i = 0; i < master->control_block->slot_count; i++) {
        if (!master->children[i].pid)
            continue;
        reset_backoff_if_started(master, i);
        reap_child(master, i);
    }
    reap_orphans(master);
}

/* ---- forking --------------------------------------------------------------------------------- */

static void become_child(jobq__master *master, uint32_t slot_index, jobq__pipes *output_pipes)
{
    const bool preload = master->worker->run_conf->s.preload;

    if (preload) {
        if (master->spawn_fd >= 0)
            close(master->spawn_fd);
        if (!master->worker->run_conf->s.inherit_connections)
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
    pid = jobq__safe_fork(master->worker);
    if (pid == 0) {
        become_child(master, i, &pipes);
        return JOBQ_ROLE_CHILD;
    }

    saved_errno = errno;
    jobq__capture_register(master->capture, &pipes, pid, i);
    if (pid < 0) {
        char cause[128];

        snprintf(cause, sizeof(cause), "fork: %s", strerror(saved_errno));
        atomic_store(&slot->state, JOBQ__SLOT_FREE);
        handle_failed_start(master, cause);
        return JOBQ_ROLE_MASTER;
    }
    setpgid(pid, pid); /* the child does this too, to avoid a race */
    master->children[i] = (jobq__child_process){.pid = pid, .forked_ms = master->now_ms};
    atomic_store(&slot->pid, pid);
    return JOBQ_ROLE_MASTER;
}

static bool is_leaving(const jobq__child_process *child, const jobq__slot *slot)
{
    return child->killed || atomic_load(&slot->retiring) || atomic_load(&slot->recycle_due);
}

static int64_t wanted_pool_size(const jobq__control_block *control_block)
{
    return atomic_load(&control_block->pool_size) + atomic_load(&control_block->spare_children);
}

/* Returns how many children to fork now, which is zero or negative if there are enough. Leaving
 * children are replaced in advance, up to a total of twice the pool's size. Children that were told
 * to exit, as by autoscaling, do not count. */
static int64_t count_missing_children(const jobq__master *master)
{
    int64_t active = 0, leaving = 0, size, max_total;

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
    max_total = 2 * size;
    return jobq__min(size - active, max_total - (active + leaving));
}

/* After a child has exited, its slot stays in use until the dispatcher has dealt with its jobs. */
static bool is_slot_free(const jobq__master *master, uint32_t i)
{
    return !master->children[i].pid &&
           atomic_load(&jobq__master_slot(master, i)->state) == JOBQ__SLOT_FREE;
}

/* A child needs this number, but has no access to the others' slots. */
static void publish_retiring_children(const jobq__master *master)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid && atomic_load(&jobq__master_slot(master, i)->retiring))
            count++;
    atomic_store(&master->control_block->retiring_children, count);
}

/* A stopping pool gets a child only if the dispatcher asks for one. */
static int fork_event_child_if_needed(jobq__master *master)
{
    jobq__control_block *control_block = master->control_block;

    if (!atomic_load(&control_block->needs_event_child) ||
        atomic_load(&control_block->dispatcher_done) || master->worker->postpones_forks)
        return JOBQ_ROLE_MASTER;
    for (uint32_t i = 0; i < control_block->slot_count; i++) {
        if (!is_slot_free(master, i))
            continue;
        if (fork_child(master, i) == JOBQ_ROLE_CHILD)
            return JOBQ_ROLE_CHILD;
        atomic_store(&control_block->needs_event_child, 0);
        break;
    }
    return JOBQ_ROLE_MASTER;
}

int jobq__master_fork_children(jobq__master *master)
{
    int64_t missing = master->worker->master_thread ? 0 : count_missing_children(master);

    publish_retiring_children(master);
    for (uint32_t i = 0; i < master->control_block->slot_count && missing > 0; i++) {
        if (atomic_load(&master->control_block->stop) != JOBQ__SHUTDOWN_NONE ||
            master->worker->postpones_forks)
            break;
        if (master->now_ms < master->backoff.until_ms) {
            jobq__master_wake_by(master, master->backoff.until_ms);
            break;
        }
        if (!is_slot_free(master, i))
            continue;
        if (!jobq__master_recycle_before_fork(master))
            break; /* the whole pool is about to exit, for example after a deployment */
        if (fork_child(master, i) == JOBQ_ROLE_CHILD)
            return JOBQ_ROLE_CHILD;
        missing--;
    }
    return fork_event_child_if_needed(master);
}

void jobq__master_replace_if_old(jobq__master *master, uint32_t i)
{
    const int64_t max_ms = master->worker->run_conf->s.recycle_time_ms;
    const int64_t lead_ms = jobq__min(max_ms / 4, RECYCLE_LEAD_MS);
    const int64_t at_ms = master->children[i].forked_ms + max_ms - lead_ms;

    if (!max_ms || master->worker->run_conf->s.recycle_scope != JOBQ__RECYCLE_CHILD ||
        atomic_load(&jobq__master_slot(master, i)->recycle_due))
        return;
    jobq__master_wake_by(master, at_ms);
    if (master->now_ms >= at_ms)
        atomic_store(&jobq__master_slot(master, i)->recycle_due, 1);
}
