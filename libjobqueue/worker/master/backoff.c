/* SPDX-License-Identifier: MIT
 *
 * Two kinds of failure are counted, and each doubles its own delay before the next fork. If either
 * keeps happening, an application outage can begin.
 *
 * - A "failed start": the fork failed, or the child died before it had completed its startup.
 * - An "early exit": the child completed its startup, but died at once and without a job.
 */
#include "worker/master/master.h"

enum {
    BACKOFF_FIRST_MS = 50,
    BACKOFF_MAX_MS = 5000,
    MAX_DOUBLINGS = 6, /* one more would exceed BACKOFF_MAX_MS */
    MAX_FAILED_STARTS = 5,
    MAX_EARLY_EXITS = 5,
    EARLY_EXIT_MS = 1000 /* an exit is early if it comes this soon after the fork */
};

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
void jobq__master_handle_failed_start(jobq__master *master, const char *cause)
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
                           "loaded only once, connect on first use, or pass --preload=true, which "
                           "allows connections other than to databases and subprocesses",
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

void jobq__master_handle_child_exit(jobq__master *master, const jobq__child_process *process,
                                    const jobq__slot *slot, const char *cause)
{
    const bool died_during_startup = !atomic_load(&slot->started) && !process->killed;
    const bool worker_is_exiting = atomic_load(&master->control_block->dispatcher_done);

    if (died_during_startup && !worker_is_exiting)
        jobq__master_handle_failed_start(master, cause);
    else if (is_early_exit(master, process, slot))
        handle_early_exit(master, cause);
    else
        master->backoff.early_exits = 0;
}

void jobq__master_reset_backoff_if_started(jobq__master *master, uint32_t i)
{
    if (master->children[i].seen_started || !atomic_load(&jobq__master_slot(master, i)->started))
        return;
    master->children[i].seen_started = master->any_child_started = true;
    master->backoff.failed_starts = 0;
    master->backoff.delay_ms = 0;
}
