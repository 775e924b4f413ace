/* SPDX-License-Identifier: MIT
 *
 * To save system calls, a child writes to the wakeup pipe only while dispatcher_sleeping is set.
 * That allows a race:
 *
 * 1. The dispatcher reads child->slot, and notes what it has seen in the other fields of `child`.
 * 2. The child writes a result. The flag is not set, so it sends no wakeup.
 * 3. The dispatcher sets the flag and sleeps, with the result unread.
 *
 * After setting the flag, the dispatcher therefore compares each slot with its notes, and sleeps
 * only if nothing has changed. It likewise compares the requests to stop and pause with `seen`.
 */
#include "worker/dispatcher/wait.h"

#include "worker/scheduler/demand.h"
#include "worker/scheduler/scheduler.h"

enum { DEATH_POLL_MS = 1000 };

/* A dead child needs attention twice: first to end the jobs that were assigned to it, and again to
 * free its slot once all its results are stored (`unsettled` is 0). */
static bool needs_death_handling(const jobq__child_state *child)
{
    return atomic_load(&child->slot->state) == JOBQ__SLOT_DEAD &&
           (child->assigned.count > 0 || child->unsettled == 0);
}

/* Whether the child has started, begun to exit or changed its veto since step 1. */
static bool availability_changed(const jobq__child_state *child)
{
    const bool is_live = jobq__child_is_live(child);
    /* Step 1 does not note is_live itself, but sets one of these flags for a live child. */
    const bool was_live = child->accepts_jobs || child->stuck || child->standby || child->vetoed;

    return is_live != was_live ||
           (is_live && (atomic_load(&child->slot->vetoed) != 0) != child->vetoed);
}

static bool has_pending_work(const jobq__scheduler *scheduler, jobq__seen_requests seen)
{
    if (atomic_load(&scheduler->control_block->stop) != seen.stop ||
        atomic_load(&scheduler->control_block->paused) != seen.paused)
        return true;
    for (size_t i = 0; i < scheduler->child_count; i++) {
        const jobq__child_state *child = &scheduler->children[i];

        if (atomic_load(&child->slot->results.head) != child->result_read_position ||
            availability_changed(child) || needs_death_handling(child))
            return true;
    }
    return false;
}

/* Without a descriptor that reports the death of the master, the sleep is kept short, so that the
 * loop can look for dead processes. */
static void sleep_until_woken(jobq__scheduler *scheduler, const jobq__actions *actions,
                              int wakeup_or_death_fd)
{
    int wakeup = scheduler->worker->shared.dispatcher_wakeup[0];
    int fd = wakeup_or_death_fd >= 0 ? wakeup_or_death_fd : wakeup;
    const bool must_poll_for_deaths = fd == wakeup;
    const int64_t wait_ms =
        must_poll_for_deaths ? jobq__min(actions->wait_ms, DEATH_POLL_MS) : actions->wait_ms;

    /* The master would otherwise take a long sleep for a hang, and kill this process. */
    jobq__scheduler_extend_watchdog(scheduler, wait_ms);
    if (actions->wait_store)
        jobq__scheduler_wait_store(scheduler, wait_ms, fd);
    else
        jobq__fd_wait(fd, wait_ms);
    jobq__fd_drain(wakeup);
}

void jobq__dispatcher_wait(jobq__scheduler *scheduler, const jobq__actions *actions,
                           jobq__seen_requests seen, int wakeup_or_death_fd)
{
    atomic_store(&scheduler->control_block->dispatcher_sleeping, 1);
    if (!has_pending_work(scheduler, seen))
        sleep_until_woken(scheduler, actions, wakeup_or_death_fd);
    atomic_store(&scheduler->control_block->dispatcher_sleeping, 0);
}
