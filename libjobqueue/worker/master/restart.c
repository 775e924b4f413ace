/* SPDX-License-Identifier: MIT
 *
 * The part of a master (the parent process of one pool) that talks to a supervisor. A supervisor
 * (pools/supervisor.h) is the process above the masters, and exists for named pools, rolling
 * restarts and --reload.
 *
 * The master reports its state whenever that changes, and once a second. At a restart request it
 * stops taking jobs and reports that it is "replaced". The supervisor can then start a master with
 * the new code, while this one finishes its running jobs.
 */
#include <unistd.h>

#include "worker/master/master.h"
#include "worker/pools/channel.h"

/* Whether this pool is stopping to make way for a new one. is_being_replaced is not set yet if
 * another process of the pool has only just read the restart request from the store. A request to
 * stop for good (stop_requested) prevents the handover. */
bool jobq__master_is_replaced(const jobq__master *master)
{
    const jobq__control_block *control_block = master->control_block;

    if (atomic_load(&control_block->is_being_replaced))
        return true;
    return master->supervised && atomic_load(&control_block->stop_reason) == JOBQ__STOP_RESTART &&
           !atomic_load(&control_block->stop_requested);
}

/* Begins the handover, unless it has begun already or the worker is stopping for good. */
void jobq__master_stop_for_restart(jobq__master *master)
{
    if (atomic_load(&master->control_block->stop_requested) ||
        atomic_exchange(&master->control_block->is_being_replaced, 1))
        return;
    jobq__master_stop(master, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_RESTART);

    /* The file for readiness probes is removed now, because later it may belong to the next worker.
     * The periodic hook of the PHP or Python binding is called early, so that it can do the same
     * with the application's files. */
    if (master->worker->ready_file)
        unlink(master->worker->ready_file);
    if (master->worker->hooks.master_timer)
        master->worker->hooks.master_timer(master->worker->hooks.user_data);
}

/* Begins the handover if a restart was requested, and sends a report if one is due. */
void jobq__master_sync_with_supervisor(jobq__master *master)
{
    const jobq__control_block *control_block = master->control_block;
    int flags = 0;

    if (jobq__master_is_replaced(master)) {
        jobq__master_stop_for_restart(master);
        flags |= JOBQ__REPORT_REPLACED;
    }
    if (atomic_load(&control_block->registered) && master->any_child_started)
        flags |= JOBQ__REPORT_WORKING;
    if (atomic_load(&control_block->stop_reason) == JOBQ__STOP_STORE_FAILURES)
        flags |= JOBQ__REPORT_NO_STORE;

    if (flags == master->reported_flags &&
        master->now_ms - master->reported_ms < JOBQ__IDLE_TICK_MS)
        return;
    /* seen_mark identifies the restart requests so far, which the next master must not obey
     * again. */
    if (!jobq__channel_report(master->worker, flags,
                              jobq__shared_mark_get(&control_block->seen_mark)))
        return;
    master->reported_flags = flags;
    master->reported_ms = master->now_ms;
}
