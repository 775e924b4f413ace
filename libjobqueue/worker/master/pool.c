/* SPDX-License-Identifier: MIT
 *
 * The operations on the pool's processes that the master's other modules share.
 */
#include <signal.h>
#include <unistd.h>

#include "worker/master/master.h"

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

bool jobq__master_set_paused(jobq__master *master, uint32_t cause, bool paused)
{
    if (!jobq__control_block_set_paused(master->control_block, cause, paused))
        return false;
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            jobq__slot_wake(jobq__master_slot(master, i));
    jobq__master_wake_dispatcher(master);
    return true;
}

/* Kills the child's process group, and the child itself in case it has left the group. */
void jobq__master_kill_child(jobq__master *master, uint32_t i)
{
    jobq__child_process *process = &master->children[i];

    if (master->worker->master_thread) { /* the dispatcher remains, and settles the jobs */
        jobq__logger_error(master->logger, "exiting, because an interrupted job has not stopped");
        jobq__logger_tick(master->logger, master->now_ms);
        _exit(JOBQ_EXIT_INTERRUPTED);
    }
    process->killed = true;
    kill(-process->pid, SIGKILL);
    kill(process->pid, SIGKILL);
}

bool jobq__master_has_children(const jobq__master *master)
{
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            return true;
    return false;
}

uint32_t jobq__master_count_running(const jobq__master *master)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        n += master->children[i].pid ? jobq__slot_running(jobq__master_slot(master, i)) : 0;
    return n;
}

bool jobq__master_has_jobs(const jobq__master *master)
{
    return (jobq__master_has_children(master) &&
            atomic_load(&master->control_block->assigned_jobs)) ||
           jobq__master_count_running(master);
}
