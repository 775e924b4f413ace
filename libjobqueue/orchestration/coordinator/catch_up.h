/* SPDX-License-Identifier: MIT
 *
 * Runs rounds for an API call that cannot wait for a worker to do so.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_CATCH_UP_H
#define JOBQ_ORCHESTRATION_COORDINATOR_CATCH_UP_H

#include "driver/store/store.h"

/* For API calls whose effect should be visible when they return. Runs at least one round, and more
 * until no work is left or the timeout expires. Errors are ignored, because workers will do the
 * same work later.
 *
 * The result does not mean success. It is true if deferred operations remain because another
 * transaction has locked a job that they must change. */
bool jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms);
enum { JOBQ__CATCH_UP_MS = 1000 }; /* the usual timeout */

/* Call this after moving all jobs out of a queue, which the state of its groups would otherwise
 * keep listed. Catches up, and deletes that state unless a job is still blocked. */
void jobq__coordinator_drop_empty_groups(jobq__store *store, jobq_slice queue);

/* ---- deferred operations --------------------------------------------------------------------- */

/* Applies the deferred operations of `queue`, or of all queues if queue.p is NULL. A call that
 * lists jobs, for example, would otherwise miss committed pushes. It waits for a long backlog as
 * long as that shrinks, and fails with JOBQ_EBUSY after a minute. */
int jobq__deferred_apply(jobq__store *store, jobq_slice queue);

/* Like jobq__deferred_apply, but tries again for about a second if a locked job is in the way. This
 * is for calls whose order matters. `pushes` are those that the caller is about to make, if any.
 * Fails with JOBQ_EBUSY if a deferred push remains that could later replace one of them. */
int jobq__deferred_await(jobq__store *store, jobq_slice queue, const jobq_push *pushes, size_t n);

/* Call this after fetching jobs. Suppose that the job with the unique key "report:7" was fetched,
 * although a deferred push replaces it with new arguments. The old job must not run. Whenever that
 * may be the case, this requeues all fetched jobs, applies the pushes and fills `fetch` again.
 *
 * Returns 0 or an error code. After an error, jobs that are not in `fetch` may still be reserved
 * for the worker. */
int jobq__deferred_refetch(jobq__store *store, jobq_exchange *fetch);

#endif
