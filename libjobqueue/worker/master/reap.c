/* SPDX-License-Identifier: MIT
 *
 * In the master (the supervising process): reaps the children and the dispatcher (which makes the
 * store calls), and delays restarts after repeated failures. It waits for specific pids, so that
 * the application can still reap its own subprocesses.
 *
 * A child's slot is the shared memory in which it reports its state. Two kinds of failure are
 * counted, each with its own backoff:
 *
 * - A "failed start": the fork failed, or the child died before it had completed its startup.
 * - An "early exit": the child completed its startup, but died at once and without a job.
 *
 * If either keeps happening, an "outage" can begin, in which the worker reports that it is not
 * ready.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/str.h"
#include "worker/common/readiness.h"
#include "worker/master/master.h"

enum { BACKOFF_FIRST_MS = 50, BACKOFF_MAX_MS = 5000, MAX_FAILED_STARTS = 5, EARLY_EXIT_MS = 1000 };
enum { MAX_DOUBLINGS = 6 }; /* one more would exceed BACKOFF_MAX_MS */

static void describe_status(int status, char *out, size_t size)
{
    if (WIFSIGNALED(status))
        snprintf(out, size, "killed by signal %d (%s)", WTERMSIG(status),
                 strsignal(WTERMSIG(status)));
    else
        snprintf(out, size, "exit status %d", WEXITSTATUS(status));
}

/* ---- children -------------------------------------------------------------------------------- */

static bool has_started_child(const jobq__master *master)
{
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid && atomic_load(&jobq__master_slot(master, i)->started))
            return true;
    return false;
}

static void back_off(jobq__master *master)
{
    master->fork_backoff_ms =
        master->fork_backoff_ms ? master->fork_backoff_ms * 2 : BACKOFF_FIRST_MS;
    if (master->fork_backoff_ms > BACKOFF_MAX_MS)
        master->fork_backoff_ms = BACKOFF_MAX_MS;
    master->fork_at_ms = master->now_ms + master->fork_backoff_ms;
}

/* Delays the next fork. After MAX_FAILED_STARTS in a row with no working child left, it begins an
 * outage or stops the worker. */
void jobq__master_handle_failed_start(jobq__master *master)
{
    back_off(master);
    if (master->failed_starts == 0)
        jobq__logger_error(master->logger, "a child failed at startup: %s",
                           master->last_exit_cause);
    if (++master->failed_starts < MAX_FAILED_STARTS || has_started_child(master) ||
        atomic_load(&master->control_block->stop) != JOBQ__SHUTDOWN_NONE)
        return;
    /* The application could be loaded before, so something that it needs may be down. The worker
     * keeps trying, unless it is meant to end by itself (as with --once). The dispatcher stops it
     * if the outage lasts. */
    if (master->any_child_started && !jobq__loop_is_finite(master->worker)) {
        jobq__loop_begin_outage(master->worker, "children keep failing at startup");
        return;
    }
    jobq__logger_error(master->logger, "children keep failing at startup: %s",
                       master->last_exit_cause);
    if (master->no_preload_reason[0])
        jobq__logger_error(master->logger,
                           "each child loaded the application again, because %s. If it can be "
                           "loaded only once, connect on first use, or pass --preload=true, which "
                           "allows connections other than to databases and subprocesses",
                           master->no_preload_reason);
    jobq__control_block_set_exit_code(master->control_block, 1);
    jobq__master_stop(master, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_NO_CHILD);
}

/* Kills the process group of a child that crashed or was interrupted, because its job may be
 * retried at any moment. After an orderly exit its subprocesses keep running. The child has not
 * been reaped yet, so its process group id cannot have been reused. */
static void kill_subprocesses_after_crash(const jobq__slot *slot, const siginfo_t *info)
{
    if (atomic_load(&slot->interrupted) || info->si_code != CLD_EXITED || info->si_status != 0)
        kill(-info->si_pid, SIGKILL);
}

/* Whether the child died unexpectedly before its first job. Such deaths are likely to repeat, and
 * would cause a tight fork loop without a backoff. */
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
static void handle_early_exit(jobq__master *master)
{
    const unsigned previous = master->early_exits++;
    const int64_t wait_ms =
        previous <= MAX_DOUBLINGS ? BACKOFF_FIRST_MS << previous : BACKOFF_MAX_MS;

    master->fork_at_ms = master->now_ms + wait_ms;
    if (master->early_exits >= MAX_FAILED_STARTS)
        jobq__loop_begin_outage(master->worker, "children keep dying before their first job");
    if ((master->early_exits & previous) == 0) /* early_exits is a power of two */
        jobq__logger_error(master->logger,
                           "a child died before its first job: %s; starting another in %.2g s",
                           master->last_exit_cause, (double)wait_ms / 1000);
}

/* Notes why the child exited, preferably from its own fatal error message, and backs off if that
 * was a failed start or an early exit. */
static void handle_child_exit(jobq__master *master, const jobq__child_process *process,
                              const jobq__slot *slot, int status)
{
    const size_t n = atomic_load(&slot->fatal_n);

    if (n && n <= JOBQ__FATAL_SIZE)
        jobq__str_one_line(master->last_exit_cause, sizeof(master->last_exit_cause), slot->fatal,
                           n);
    else if (atomic_load(&slot->lost_connection))
        jobq__format(master->last_exit_cause, sizeof(master->last_exit_cause),
                     "its database did not answer");
    else
        describe_status(status, master->last_exit_cause, sizeof(master->last_exit_cause));

    if (!atomic_load(&slot->started) && !process->killed &&
        !atomic_load(&master->control_block->dispatcher_done))
        jobq__master_handle_failed_start(master);
    else if (is_early_exit(master, process, slot))
        handle_early_exit(master);
    else
        master->early_exits = 0;
}

/* If child i has exited, reaps it and marks its slot DEAD. The dispatcher then deals with its
 * jobs. */
static void reap_child(jobq__master *master, uint32_t i)
{
    jobq__child_process *process = &master->children[i];
    jobq__slot *slot = jobq__master_slot(master, i);
    struct rusage usage;
    siginfo_t info = {0};
    int status = 0;

    /* WNOWAIT leaves the child unreaped until its process group has been dealt with. */
    if (waitid(P_PID, (id_t)process->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0) {
        if (info.si_pid != process->pid)
            return;
        kill_subprocesses_after_crash(slot, &info);
        if (wait4(process->pid, &status, 0, &usage) > 0)
            slot->final_usage = jobq__usage_at_exit(&slot->meter, &usage);
    } else if (errno == EINTR) {
        return;
    } /* otherwise it was reaped elsewhere and its status is unknown */

    jobq__capture_process_exited(master->capture, process->pid);
    if (atomic_load(&slot->started) && slot->retire_reason[0])
        jobq__logger_info(master->logger, "Recycling child %d: %.*s", (int)process->pid,
                          (int)sizeof(slot->retire_reason), slot->retire_reason);
    handle_child_exit(master, process, slot, status);
    *process = (jobq__child_process){0};
    atomic_store(&slot->wait_status, status);
    atomic_store(&slot->state, JOBQ__SLOT_DEAD);
    jobq__master_wake_dispatcher(master);
}

static void reset_backoff_if_started(jobq__master *master, uint32_t i)
{
    if (master->children[i].seen_started || !atomic_load(&jobq__master_slot(master, i)->started))
        return;
    master->children[i].seen_started = master->any_child_started = true;
    master->failed_starts = 0;
    master->fork_backoff_ms = 0;
}

/* ---- the dispatcher -------------------------------------------------------------------------- */

/* Stops without a dispatcher. Other workers rescue the reserved jobs when the lease expires. */
static void give_up(jobq__master *master, const char *cause)
{
    jobq__logger_error(master->logger, "the dispatcher keeps failing at startup: %s", cause);
    jobq__control_block_set_exit_code(master->control_block, 1);
    jobq__master_stop(master, JOBQ__SHUTDOWN_HARD, JOBQ__STOP_NONE);
    atomic_store(&master->control_block->dispatcher_done, 1);
}

/* Sets when a dead dispatcher is forked again, or stops the worker if it keeps dying at startup. A
 * working dispatcher keeps extending its watchdog deadline, so an unchanged deadline means that it
 * never got that far. */
static void schedule_dispatcher_restart(jobq__master *master, int status)
{
    const bool made_progress =
        atomic_load(&master->control_block->watchdog_deadline_ms) != master->first_watchdog_ms;
    const bool exited_early = master->now_ms - master->dispatcher_forked_ms < EARLY_EXIT_MS;
    char cause[128];

    describe_status(status, cause, sizeof(cause));
    master->dispatcher_failures = made_progress ? 0 : master->dispatcher_failures + 1;
    if (master->dispatcher_failures >= MAX_FAILED_STARTS) {
        give_up(master, cause);
        return;
    }
    if (!master->dispatcher_killed)
        jobq__logger_error(master->logger, "the dispatcher died (%s); restarting it", cause);
    master->dispatcher_restart_at_ms =
        master->now_ms + (exited_early ? BACKOFF_FIRST_MS << master->dispatcher_failures : 0);
}

static void reap_dispatcher(jobq__master *master)
{
    int status = 0;
    pid_t pid = master->dispatcher ? waitpid(master->dispatcher, &status, WNOHANG) : 0;

    if (!master->dispatcher || pid == 0 || (pid < 0 && errno == EINTR))
        return;
    jobq__capture_process_exited(master->capture, master->dispatcher);
    master->dispatcher = 0;
    jobq__ready_set(master->worker, false);
    atomic_store(&master->control_block->dispatcher_sleeping, 0);
    if (!atomic_load(&master->control_block->dispatcher_done))
        schedule_dispatcher_restart(master, status);
}

/* Kills a dispatcher that has hung: it did not extend its watchdog deadline in time. The check is
 * skipped after the master was suspended, as the dispatcher probably was too. */
void jobq__master_kill_hung_dispatcher(jobq__master *master)
{
    if (!master->dispatcher || master->dispatcher_killed ||
        master->now_ms < master->watchdog_resumes_ms ||
        master->now_ms <= atomic_load(&master->control_block->watchdog_deadline_ms))
        return;
    if (!atomic_load(&master->control_block->dispatcher_done))
        jobq__logger_error(master->logger, "the dispatcher is not responding; restarting it");
    master->dispatcher_killed = true;
    kill(master->dispatcher, SIGKILL);
}

/* ---- all processes --------------------------------------------------------------------------- */

/* As PID 1, for example in a container, the master inherits all orphaned processes. */
static void reap_orphans(const jobq__master *master)
{
    siginfo_t info = {0};
    bool is_ours;

    while (getpid() == 1 && waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
           info.si_pid) {
        is_ours = info.si_pid == master->dispatcher;
        for (uint32_t i = 0; i < master->control_block->slot_count; i++)
            is_ours = is_ours || info.si_pid == master->children[i].pid;
        if (is_ours)
            return; /* reaped in the next call */
        waitpid(info.si_pid, NULL, WNOHANG);
        info.si_pid = 0;
    }
}

void jobq__master_reap(jobq__master *master)
{
    reap_dispatcher(master);
    for (uint32_t i = 0; i < master->control_block->slot_count; i++) {
        if (!master->children[i].pid)
            continue;
        reset_backoff_if_started(master, i);
        reap_child(master, i);
    }
    reap_orphans(master);
}
