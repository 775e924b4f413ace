/* SPDX-License-Identifier: MIT
 *
 * The lock that keeps a fork from closing a store's connection while another thread is using it.
 * fork.c explains why a fork must close it.
 */
#ifndef JOBQ_DRIVER_SQLITE_FORK_H
#define JOBQ_DRIVER_SQLITE_FORK_H

#include "driver/sqlite/sqlite.h"
#include <time.h>

/* Atomic. Gives a fork priority over threads that start new calls. */
extern bool jobq__sqlite_is_forking;

/* Takes exclusive use of the store. A store serves one call at a time, so the only competitor of a
 * call is a fork in another thread, and a sleeping spin lock is enough. */
static inline void jobq__sqlite_lock_store(sqlite_store *store, bool for_fork)
{
    const struct timespec pause = {.tv_nsec = 100000};

    while ((!for_fork && __atomic_load_n(&jobq__sqlite_is_forking, __ATOMIC_RELAXED)) ||
           __atomic_exchange_n(&store->in_use, 1, __ATOMIC_ACQUIRE))
        nanosleep(&pause, NULL);
}

static inline void jobq__sqlite_unlock_store(sqlite_store *store)
{
    __atomic_store_n(&store->in_use, 0, __ATOMIC_RELEASE);
}

#endif
