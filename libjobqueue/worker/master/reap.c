/* SPDX-License-Identifier: MIT
 *
 * The master waits for specific pids, so that the application can still reap its own subprocesses.
 */
#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/os/process.h"
#include "util/str.h"
#include "worker/master/master.h"
#include "worker/master/wait_status.h"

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
    jobq__master_handle_child_exit(master, process, slot, cause);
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

void jobq__master_reap(jobq__master *master)
{
    if (!jobq__dispatcher_reap(&master->dispatcher, master->now_ms))
        give_up(master);
    for (uint32_t i = 0; i < master->control_block->slot_count; i++) {
        if (!master->children[i].pid)
            continue;
        jobq__master_reset_backoff_if_started(master, i);
        reap_child(master, i);
    }
    reap_orphans(master);
}
