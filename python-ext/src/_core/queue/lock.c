/* SPDX-License-Identifier: MIT
 *
 * The recursive lock that lets threads share a Queue or a Job.
 *
 * After a fork, it may be held by a thread that no longer exists, so it is created again.
 */
#include "queue.h"

bool core_lock_init(core_lock *self)
{
    self->mutex = PyThread_allocate_lock();
    self->fork_generation = jobq_fork_generation();
    self->owner = 0;
    self->depth = 0;
    self->idle_worker = NULL;
    if (!self->mutex) {
        PyErr_NoMemory();
    }
    return self->mutex != NULL;
}

static void set_lock_owner(core_lock *self)
{
    self->owner = PyThread_get_thread_ident();
    self->depth = 1;
}

static bool ensure_usable(core_lock *self)
{
    return (self->mutex && self->fork_generation == jobq_fork_generation()) || core_lock_init(self);
}

bool core_lock_try_acquire(core_lock *self)
{
    if (!ensure_usable(self) || !PyThread_acquire_lock(self->mutex, NOWAIT_LOCK)) {
        return false;
    }
    set_lock_owner(self);
    return true;
}

bool core_lock_acquire(core_lock *self)
{
    if (!ensure_usable(self)) {
        return false;
    }
    if (self->owner == PyThread_get_thread_ident()) {
        self->depth++;
        return true;
    }
    if (!PyThread_acquire_lock(self->mutex, NOWAIT_LOCK)) {
        WITHOUT_GIL(PyThread_acquire_lock(self->mutex, WAIT_LOCK));
    }
    set_lock_owner(self);
    return true;
}

/* Does nothing in a child that was forked while the lock was held. */
void core_lock_release(core_lock *self)
{
    if (self->fork_generation != jobq_fork_generation() ||
        self->owner != PyThread_get_thread_ident()) {
        return;
    }
    self->depth--;
    if (self->depth > 0) {
        return;
    }
    if (self->idle_worker) {
        jobq_worker_wake(self->idle_worker);
    }
    self->owner = 0;
    PyThread_release_lock(self->mutex);
}

bool core_queue_lock(core_queue *self)
{
    self = self->parent ? self->parent : self;
    return core_queue_check_initialized(self) && core_lock_acquire(&self->lock);
}

void core_queue_unlock(core_queue *self)
{
    core_lock_release(self->parent ? &self->parent->lock : &self->lock);
}

void core_queue_unlock_idle(core_queue *self, jobq_worker *idle_worker)
{
    self->lock.idle_worker = idle_worker;
    self->lock.owner = 0;
    PyThread_release_lock(self->lock.mutex);
}

void core_queue_relock(core_queue *self)
{
    PyThread_acquire_lock(self->lock.mutex, WAIT_LOCK);
    set_lock_owner(&self->lock);
    self->lock.idle_worker = NULL;
}
