/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator (round.h) for a caller that cannot wait for a worker to do so. Among other
 * things, this applies the "deferred" pushes and signals, which applications have committed in
 * their own transactions (deferred.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_CATCH_UP_H
#define JOBQ_ORCHESTRATION_COORDINATOR_CATCH_UP_H

#include "driver/store.h"

/* For API calls whose effect should be visible when they return: runs rounds until one leaves no
 * work or the timeout expires, but at least one. Errors are ignored; workers do the same work.
 * Returns true if a locked job has kept deferred pushes or signals from being applied. */
bool jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms);
enum { JOBQ__CATCH_UP_MS = 1000 };
/* Catches up. If the queue has no blocked jobs, this also deletes the state of its groups, which
 * would otherwise keep a queue without workers from disappearing. */
void jobq__coordinator_drop_empty_groups(jobq__store *store, jobq_slice queue);

/* For API calls that must see or follow every committed push: applies what is deferred in `queue`,
 * or in all queues if that is absent. Returns 0, or an error code if the store cannot be read. */
int jobq__deferred_apply(jobq__store *store, jobq_slice queue);
/* The same, for a call whose effect would change if it overtook them. If a locked job keeps them
 * from being applied, this tries again for about a second. */
int jobq__deferred_await(jobq__store *store, jobq_slice queue);
/* Call after a successful exchange. If it has fetched a job that a committed push may replace, this
 * returns the fetched jobs, applies the pushes and fetches once more. Returns 0, or an error code
 * after which the worker may own jobs that it does not know. */
int jobq__deferred_refetch(jobq__store *store, jobq_exchange *fetch);

#endif
