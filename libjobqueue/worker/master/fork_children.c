/* SPDX-License-Identifier: MIT
 *
 * Keeps the pool at its wanted size: reaps children, forks new ones, and backs off while they keep
 * dying.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "worker/child/child.h"
#include "worker/common/connections.h"
#include "worker/master/master.h"
#include "worker/master/safe_fork.h"

enum { RECYCLE_LEAD_MS = 1000 };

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
        jobq__master_handle_failed_start(master, cause);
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

int jobq__master_fork_children(jobq__master *master)
{
    int64_t missing = count_missing_children(master);

    for (uint32_t i = 0; i < master->control_block->slot_count && missing > 0; i++) {
        if (atomic_load(&master->control_block->stop) != JOBQ__SHUTDOWN_NONE)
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
    return JOBQ_ROLE_MASTER;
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
