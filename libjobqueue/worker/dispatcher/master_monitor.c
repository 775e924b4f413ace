/* SPDX-License-Identifier: MIT
 *
 * The children die with the master. Their jobs can only be ended once their slots are marked as
 * dead, so the dispatcher takes over that task.
 */
#include "worker/dispatcher/master_monitor.h"

#include <signal.h>
#include <unistd.h>

#include "util/os/process.h"
#include "worker/scheduler/children.h"

enum {
    CHECK_INTERVAL_MS = 200,
    EXIT_TIMEOUT_MS = 5000 /* time allowed for storing outcomes after the master dies */
};

jobq__master_monitor jobq__master_monitor_start(pid_t pid, const int *log_pipes, int64_t now_ms)
{
    return (jobq__master_monitor){
        .pid = pid, .log_pipes = log_pipes, .check_at_ms = now_ms + CHECK_INTERVAL_MS};
}

static bool is_running(pid_t pid)
{
    const char state = jobq__process_state(pid);

    return state && state != 'Z' && state != 'X';
}

/* Does the dead master's work: marks the children that have exited as dead, and kills the
 * subprocesses of their unfinished jobs. Only a parent can read an exit status, so SIGKILL is
 * assumed. */
static void mark_dead_children(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__slot *slot = scheduler->children[i].slot;
        const uint32_t state = atomic_load(&slot->state);
        const pid_t pid = atomic_load(&slot->pid);

        if ((state == JOBQ__SLOT_LIVE || state == JOBQ__SLOT_STARTING) && !is_running(pid)) {
            if (pid > 1 && (atomic_load(&slot->interrupted) || jobq__slot_running(slot)))
                kill(-pid, SIGKILL);
            atomic_store(&slot->wait_status, SIGKILL);
            atomic_store(&slot->state, JOBQ__SLOT_DEAD);
        }
    }
}

static void stop_worker(jobq__scheduler *scheduler, const int *log_pipes)
{
    jobq__control_block_stop(scheduler->control_block, JOBQ__SHUTDOWN_HARD, JOBQ__STOP_SIGNAL,
                             /* number for the stop message */ 0);
    jobq__logger_unrelay(scheduler->logger, log_pipes);
    jobq__logger_error(
        scheduler->logger,
        "the worker's master process died; storing the results of finished jobs and exiting");
}

void jobq__master_monitor_check(jobq__master_monitor *master, jobq__scheduler *scheduler)
{
    if (master->died) {
        mark_dead_children(scheduler);
    } else if (getppid() == master->pid) {
        master->check_at_ms = scheduler->now_ms + CHECK_INTERVAL_MS;
    } else {
        master->died = true;
        master->exit_at_ms = scheduler->now_ms + EXIT_TIMEOUT_MS;
        stop_worker(scheduler, master->log_pipes);
    }
}
