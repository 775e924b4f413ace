/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator for a caller that cannot wait for a worker to do so. The coordinator applies
 * a queue's limits, schedules and flows, in iterations called "rounds" (round.h). It also applies
 * the "deferred" pushes and signals, which applications have committed in their own transactions
 * but which have not taken effect yet (deferred.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_CATCH_UP_H
#define JOBQ_ORCHESTRATION_COORDINATOR_CATCH_UP_H

#include "driver/store.h"

/* For API calls whose effect should be visible when they return: runs rounds until one leaves no
 * work or the timeout expires, but at least one. Errors are ignored; workers do the same work.
 * Returns true if a locked job has kept deferred pushes or signals from being applied. */
bool jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms);
enum { JOBQ__CATCH_UP_MS = 1000 }; /* the usual timeout */
/* Catches up. If no job of the queue waits for a limit, this also deletes the counters that were
 * kept for its groups of jobs. An empty queue without workers would otherwise stay listed. */
void jobq__coordinator_drop_empty_groups(jobq__store *store, jobq_slice queue);

/* For API calls that must see or follow every committed push: applies what is deferred in `queue`,
 * or in all queues if that is absent. Returns 0, or an error code if the store cannot be read. */
int jobq__deferred_apply(jobq__store *store, jobq_slice queue);
/* Like jobq__deferred_apply, but tries again for about a second if a locked job is in the way. This
 * is for calls whose order matters, such as a push that replaces an earlier one. */
int jobq__deferred_await(jobq__store *store, jobq_slice queue);
/* Call after a successful fetch. If a deferred push may replace one of the fetched jobs, this
 * requeues them all, applies the pushes and fills `fetch` again. Returns 0 or an error code. After
 * an error, jobs that are not in `fetch` may still be reserved for the worker. */
int jobq__deferred_refetch(jobq__store *store, jobq_exchange *fetch);

#endif
