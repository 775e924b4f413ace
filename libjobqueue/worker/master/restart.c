/* SPDX-License-Identifier: MIT
 *
 * The part of a master (the parent process of one pool) that talks to a supervisor. A supervisor
 * (pools/supervisor.h) is the process above the masters, and exists for named pools, rolling
 * restarts and --reload.
 *
 * The master reports its state whenever that changes, and once a second. A restart request leads to
 * a "handover": the pool stops taking jobs, and the master reports JOBQ__REPORT_REPLACED. The
 * supervisor can then start a master with the new code, while this pool finishes its running jobs.
 *
 * The control block is memory that all processes of the pool share.
 */
#include <unistd.h>

#include "worker/master/master.h"
#include "worker/pools/channel.h"

/* Whether a handover has begun or must begin now. */
bool jobq__master_is_restarting(const jobq__master *master)
{
    const jobq__control_block *control_block = master->control_block;

    if (atomic_load(&control_block->handover_begun))
        return true;
    /* stop_reason can be set first, for example by the process that finds a restart request in the
     * store. No handover follows if the worker was also told to stop for good, as by SIGTERM. */
    return master->supervised && atomic_load(&control_block->stop_reason) == JOBQ__STOP_RESTART &&
           !atomic_load(&control_block->stop_requested);
}

/* Begins the handover, unless it has begun already or the worker is stopping for good. */
void jobq__master_stop_for_restart(jobq__master *master)
{
    if (atomic_load(&master->control_block->stop_requested) ||
        atomic_exchange(&master->control_block->handover_begun, 1))
        return;
    jobq__master_stop(master, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_RESTART);

    /* The file for readiness probes is removed now, because later it may belong to the next worker.
     * The periodic hook of the PHP or Python binding is called early, so that it can do the same
     * with the application's files. */
    if (master->worker->ready_file)
        unlink(master->worker->ready_file);
    if (master->worker->callbacks.master_timer)
        master->worker->callbacks.master_timer(master->worker->callbacks.user_data);
}

/* Begins the handover if a restart was requested, and sends a report if one is due. */
void jobq__master_sync_with_supervisor(jobq__master *master)
{
    const jobq__control_block *control_block = master->control_block;
    int flags = 0;

    if (jobq__master_is_restarting(master)) {
        jobq__master_stop_for_restart(master);
        flags |= JOBQ__REPORT_REPLACED;
    }
    /* The pool works once it has registered itself in the store and has a child to run jobs. */
    if (atomic_load(&control_block->registered) && master->any_child_started)
        flags |= JOBQ__REPORT_WORKING;
    if (atomic_load(&control_block->stop_reason) == JOBQ__STOP_STORE_FAILURES)
        flags |= JOBQ__REPORT_NO_STORE;

    if (flags == master->reported_flags &&
        master->now_ms - master->reported_ms < JOBQ__IDLE_TICK_MS)
        return;
    /* seen_mark says which restart requests this pool has seen. The supervisor passes it to the
     * next master, so that the same request does not restart that one too. */
    if (!jobq__channel_report(master->worker, flags,
                              jobq__shared_mark_get(&control_block->seen_mark)))
        return;
    master->reported_flags = flags;
    master->reported_ms = master->now_ms;
}
