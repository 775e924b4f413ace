/* SPDX-License-Identifier: MIT
 *
 * Enforces the time limits of a shutdown. It has these stages:
 *
 * - Drain: no new jobs start, and the running ones finish. The dispatcher may tell idle children
 *   to exit (dispatcher/drain.h).
 * - Hard stop, only after a second signal or the shutdown timeout (the option `drain`), which runs
 *   from a stop request: the running jobs are interrupted.
 * - The dispatcher sets `dispatcher_done` once it has stored all outcomes. The master then asks the
 *   children to exit, and kills the slow ones.
 */
#include <signal.h>

#include "config/settings.h"
#include "worker/master/master.h"

enum { MIN_EXIT_TIMEOUT_MS = 1000, DISPATCHER_EXIT_TIMEOUT_MS = 5000 };

/* Escalates to a hard stop when the shutdown timeout has expired. */
void jobq__master_enforce_drain_timeout(jobq__master *master)
{
    const int64_t drain_ms = master->worker->run_conf->s.drain_ms;
    const uint32_t stop = atomic_load(&master->control_block->stop);

    /* A restart or a limit, such as max_time, lets jobs take as long as they need. */
    if (!atomic_load(&master->control_block->stop_requested))
        return;
    if (!master->stopping_since_ms)
        master->stopping_since_ms = master->now_ms;
    if (stop == JOBQ__SHUTDOWN_HARD || !drain_ms)
        return;
    jobq__master_wake_by(master, master->stopping_since_ms + drain_ms);
    if (master->now_ms < master->stopping_since_ms + drain_ms)
        return;
    atomic_fetch_add(&master->control_block->counters[JOBQ__COUNT_DRAIN_EXPIRED],
                     jobq__master_count_running(master));
    jobq__master_stop(master, JOBQ__SHUTDOWN_HARD, /* reason */ JOBQ__STOP_NONE);
}

static int64_t exit_timeout_ms(const jobq__master *master)
{
    const int64_t grace_ms = master->worker->run_conf->s.timeout_grace_ms;
    const bool hard_stop = atomic_load(&master->control_block->stop) == JOBQ__SHUTDOWN_HARD;

    return grace_ms < MIN_EXIT_TIMEOUT_MS || hard_stop ? MIN_EXIT_TIMEOUT_MS : grace_ms;
}

static void request_exit(const jobq__master *master)
{
    for (uint32_t i = 0; i < master->control_block->slot_count; i++) {
        if (!master->children[i].pid)
            continue;
        atomic_store(&jobq__master_slot(master, i)->exit_requested, 1);
        jobq__slot_wake(jobq__master_slot(master, i));
    }
}

/* Returns the time of the earlier of two events. 0 stands for an event that has not happened. */
static int64_t earlier_event_ms(int64_t a_ms, int64_t b_ms)
{
    if (a_ms && b_ms)
        return jobq__min(a_ms, b_ms);
    return a_ms ? a_ms : b_ms;
}

/* Kills a child that takes too long to exit. The application's exit handlers and threads can block,
 * and the child's slot is needed for a replacement. The time starts again while the child may be
 * blocked by the log's reader. */
static void limit_child_exit_time(jobq__master *master, uint32_t i)
{
    const int64_t began_exit_ms = atomic_load(&jobq__master_slot(master, i)->exiting_since_ms);
    int64_t since_ms = earlier_event_ms(began_exit_ms, master->exit_requested_ms);

    if (!since_ms || !master->children[i].pid || master->children[i].killed ||
        master->worker->master_thread)
        return;
    if (atomic_load(&master->control_block->stop) != JOBQ__SHUTDOWN_HARD)
        since_ms = jobq__max(since_ms, master->log_backed_up_ms);
    jobq__master_wake_by(master, since_ms + exit_timeout_ms(master));
    if (master->now_ms < since_ms + exit_timeout_ms(master))
        return;
    if (began_exit_ms)
        jobq__logger_warning(master->logger,
                             "killing child %d: its threads or exit handlers did not finish "
                             "within %lld ms (timeout_grace)",
                             (int)master->children[i].pid, (long long)exit_timeout_ms(master));
    jobq__master_kill_child(master, i);
}

void jobq__master_supervise_exit(jobq__master *master)
{
    /* Children also exit outside a shutdown, for example when they are recycled. */
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        limit_child_exit_time(master, i);
    if (!atomic_load(&master->control_block->dispatcher_done))
        return;

    if (!master->exit_requested_ms) {
        master->exit_requested_ms = master->now_ms;
        request_exit(master);
    }
    jobq__master_wake_by(master, master->now_ms + JOBQ__TICK_MS);
    if (master->now_ms >= master->exit_requested_ms + DISPATCHER_EXIT_TIMEOUT_MS)
        jobq__dispatcher_kill(&master->dispatcher);
}
