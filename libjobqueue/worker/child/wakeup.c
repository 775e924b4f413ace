/* SPDX-License-Identifier: MIT
 *
 * How a child sleeps, and how it wakes the dispatcher and the master.
 */
#include <unistd.h>

#include "util/clock.h"
#include "worker/child/child.h"

enum { IDLE_SLEEP_MS = 1000, BUFFER_FULL_SLEEP_MS = 20 };

void jobq__child_exit_if_master_died(const jobq_worker *worker)
{
    if (!worker->master_thread && getppid() != worker->master_pid)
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

bool jobq__child_wait_for_dispatcher(const jobq_worker *worker, uint32_t seen)
{
    if (atomic_load(&worker->shared.control_block->dispatcher_done))
        return false;
    jobq__child_wake_dispatcher(worker);
    jobq__slot_sleep(worker->child->slot, seen, BUFFER_FULL_SLEEP_MS);
    jobq__child_exit_if_master_died(worker);
    return true;
}

/* The two hooks let the binding run other threads meanwhile, as by releasing Python's GIL. */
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

/* The pipe is drained even if `sleeping` is already AWAKE, because the waking process resets that
 * field before it writes to the pipe. */
void jobq__child_end_fd_wait(const jobq_worker *worker)
{
    const int fd = jobq__child_fd(worker);

    atomic_store(&worker->child->slot->sleeping, JOBQ__AWAKE);
    worker->child->waits_on_fd = false;
    if (fd >= 0)
        jobq__fd_drain(fd);
}

int jobq__child_fd(const jobq_worker *worker)
{
    const jobq__shared *shared = &worker->shared;

    if (jobq__worker_is_forked(worker) || !shared->slot_wakeups)
        return -1;
    return shared->slot_wakeups[worker->slot][0];
}
