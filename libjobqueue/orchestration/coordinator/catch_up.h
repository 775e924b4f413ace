/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator for a caller that cannot wait for a worker to do so. The coordinator is the
 * background work that applies a queue's limits, fires its schedules and advances its chains and
 * batches. It works in iterations called "rounds" (round.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_CATCH_UP_H
#define JOBQ_ORCHESTRATION_COORDINATOR_CATCH_UP_H

#include "driver/store.h"

/* For API calls whose effect should be visible when they return. Runs at least one round, and more
 * until no work is left or the timeout expires. Errors are ignored, because workers will do the
 * same work later.
 *
 * The result does not mean success. It is true if deferred operations (see below) remain because
 * another transaction has locked a job that they must change. */
bool jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms);
enum { JOBQ__CATCH_UP_MS = 1000 }; /* the usual timeout */

/* Call this after moving all jobs out of a queue. Limits keep counters for each group of jobs, such
 * as a tenant's, and these would keep the empty queue listed until a worker serves it. This catches
 * up, and then deletes the counters unless a job still waits for a limit. */
void jobq__coordinator_drop_empty_groups(jobq__store *store, jobq_slice queue);

/* ---- deferred operations --------------------------------------------------------------------- */

/* Inside the application's own transaction, looking for a duplicate job or sending a signal (a
 * value for which a job can wait) would lock rows until the commit. Such a push or signal is
 * "deferred": the transaction only stores a message, and a later round applies it (deferred.h). */

/* Applies the deferred operations of `queue`, or of all queues if queue.p is NULL. A call that
 * lists jobs, for example, would otherwise miss committed pushes. Returns 0, or an error code if
 * the store cannot be read. */
int jobq__deferred_apply(jobq__store *store, jobq_slice queue);

/* Like jobq__deferred_apply, but tries again for about a second if a locked job is in the way. This
 * is for calls whose order matters, such as a push that replaces an earlier one. */
int jobq__deferred_await(jobq__store *store, jobq_slice queue);

/* Call this after fetching jobs. Suppose that the job with the unique key "report:7" was fetched,
 * although a deferred push replaces it with new arguments. The old job must not run. Whenever that
 * may be the case, this requeues all fetched jobs, applies the pushes and fills `fetch` again.
 *
 * Returns 0 or an error code. After an error, jobs that are not in `fetch` may still be reserved
 * for the worker. */
int jobq__deferred_refetch(jobq__store *store, jobq_exchange *fetch);

#endif
