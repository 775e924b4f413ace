/* SPDX-License-Identifier: MIT
 *
 * How a child (a process that runs handlers) sleeps, and how it wakes the other processes of its
 * pool: the dispatcher, which fetches its jobs, and the master, which supervises it.
 *
 * The other processes wake the child by incrementing slot->wakeup, a counter in shared memory. The
 * child reads that counter into `seen` before it looks for work, and sleeps only while the counter
 * still has that value. It therefore misses no wakeup.
 */
#include <unistd.h>

#include "util/clock.h"
#include "worker/child/child.h"

enum { IDLE_SLEEP_MS = 1000, BUFFER_FULL_SLEEP_MS = 20 };

void jobq__child_exit_if_master_died(const jobq_worker *worker)
{
    if (getppid() != worker->master_pid)
        _exit(1);
}

void jobq__child_wake_dispatcher(const jobq_worker *worker)
{
    if (atomic_load(&worker->shared.control_block->dispatcher_sleeping))
        jobq__wake_dispatcher(&worker->shared);
}

void jobq__child_wake_master(const jobq_worker *worker)
{
    jobq__control_block *control_block = worker->shared.control_block;

    /* The exchange lets only one child send the wakeup. The load avoids that slower operation while
     * the master is awake. */
    if (atomic_load(&control_block->master_sleeping) &&
        atomic_exchange(&control_block->master_sleeping, 0))
        jobq__wake_master(&worker->shared);
}

/* Sleeps briefly while the dispatcher makes room in a full buffer. Returns false if it has shut
 * down. */
bool jobq__child_wait_for_dispatcher(const jobq_worker *worker, uint32_t seen)
{
    if (atomic_load(&worker->shared.control_block->dispatcher_done))
        return false;
    jobq__child_wake_dispatcher(worker);
    jobq__slot_sleep(worker->child->slot, seen, BUFFER_FULL_SLEEP_MS);
    jobq__child_exit_if_master_died(worker);
    return true;
}

/* Sleeps until the child is woken or an event is due. As in Laravel, listeners get the event
 * `looping` before each job and periodically while idle. The two hooks let the language binding run
 * other threads meanwhile, for example by releasing Python's GIL. */
void jobq__child_sleep_idle(jobq_worker *worker, uint32_t seen)
{
    const jobq_worker_hooks *hooks = &worker->callbacks;

    worker->loop.looping_emitted = false; /* the `looping` event is due after a sleep */
    if (hooks->idle_enter)
        hooks->idle_enter(hooks->user_data);
    jobq__slot_sleep(worker->child->slot, seen,
                     jobq__loop_wait_ms(worker, jobq__clock_mono_ms(), IDLE_SLEEP_MS));
    /* The kernel normally kills this child when the master dies (PR_SET_PDEATHSIG), but it clears
     * that setting when a handler changes the user id. So after each sleep that timed out, check
     * that the master is still the parent. */
    if (atomic_load(&worker->child->slot->wakeup) == seen)
        jobq__child_exit_if_master_died(worker);
    if (hooks->idle_leave)
        hooks->idle_leave(hooks->user_data);
}

/* A child that runs an event loop, such as asyncio's, cannot sleep here. It asks to be woken
 * through the slot's pipe, which that loop watches. Returns true if the child may now wait. Returns
 * false if it was woken since it read `seen`, and must look for work again. */
bool jobq__child_begin_fd_wait(jobq_worker *worker, uint32_t seen)
{
    jobq__slot *slot = worker->child->slot;

    worker->loop.looping_emitted = false; /* the `looping` event is due after a wait */
    if (worker->child->running == 0)
        jobq__child_exit_if_master_died(worker);
    atomic_store(&slot->sleeping, JOBQ__ASLEEP_ON_FD);
    worker->child->waits_on_fd = true;
    if (atomic_load(&slot->wakeup) == seen)
        return true;
    atomic_store(&slot->sleeping, JOBQ__AWAKE);
    return false;
}

/* Ends that wait. The pipe is drained even if `sleeping` is already AWAKE, because the waking
 * process resets that field before it writes to the pipe. */
void jobq__child_end_fd_wait(const jobq_worker *worker)
{
    const int fd = jobq__child_fd(worker);

    atomic_store(&worker->child->slot->sleeping, JOBQ__AWAKE);
    worker->child->waits_on_fd = false;
    if (fd >= 0)
        jobq__fd_drain(fd);
}

/* Returns the read end of the slot's wakeup pipe, for an event loop to watch, or -1. */
int jobq__child_fd(const jobq_worker *worker)
{
    const jobq__shared *shared = &worker->shared;

    if (jobq__worker_is_forked(worker) || !shared->slot_wakeups)
        return -1;
    return shared->slot_wakeups[worker->slot][0];
}
