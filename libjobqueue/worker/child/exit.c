/* SPDX-License-Identifier: MIT
 *
 * Ends a child.
 */
#include <stdio.h>
#include <unistd.h>

#include "util/clock.h"
#include "worker/child/child.h"
#include "worker/common/connections.h"

static bool may_have_open_transaction(const jobq_worker *worker)
{
    return worker->interrupted || worker->abandoned_connection;
}

/* If a job may have left a transaction open, the application's connections are closed, so that an
 * exit handler cannot commit it. */
bool jobq_worker_begin_exit(jobq_worker *worker)
{
    const bool roll_back = may_have_open_transaction(worker);
    const struct jobq__child *child = worker->child;
    int64_t not_exiting = 0;

    if (worker->role != JOBQ_ROLE_CHILD || jobq__worker_is_forked(worker))
        return false;
    if (!atomic_compare_exchange_strong(&child->slot->exiting_since_ms, &not_exiting,
                                        jobq__clock_mono_ms()))
        return roll_back; /* a repeated call */
    jobq__child_wake_master(worker);
    if (roll_back)
        jobq__connections_detach(worker);
    return roll_back;
}

/* A process that a handler has forked exits at once, because it must not touch the slot. */
_Noreturn void jobq__child_finish(jobq_worker *worker)
{
    const jobq__slot *slot = worker->child->slot;

    if (jobq__worker_is_forked(worker))
        _exit(0);
    jobq_worker_begin_exit(worker);
    fflush(stdout);
    fflush(stderr);
    if (!may_have_open_transaction(worker))
        jobq__child_close_connections(worker, /* min_idle_ms */ 0);
    /* Buffered output that was inherited from the master would be written twice. There is none if
     * the master flushed before the fork, or if this child has called exec (preload=false). */
    if (worker->stdio_flushed || !worker->run_conf->s.preload)
        fflush(NULL);
    if (worker->child->running)
        _exit(255); /* ends in the middle of a job: the master records a crash */
    _exit(atomic_load(&slot->started) ? 0 : 1);
}
