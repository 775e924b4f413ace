/* SPDX-License-Identifier: MIT
 *
 * The scheduler tracks reserved jobs and makes the store calls for them. It runs in the dispatcher
 * (the process that fetches jobs for a pool of children), or in an inline worker (one without
 * children). Both run a loop that updates the input of policy.c, lets it select the actions, and
 * executes them.
 *
 * The modules have no circular dependencies. Roughly from top to bottom:
 *
 * - store calls: exchange, heartbeat, maintenance, reconcile
 * - from a fetched job to its acknowledgement: accept, assign, progress, settlement
 * - features with their own state: backlogs, control, coordination, failure_hooks, long_wait,
 *   outage, weights, write_ahead
 * - helpers for the above: active, demand, encode, event_queue, report, resolve
 * - data: job_table, peers, inflight, children, state
 * - pure functions: policy, prefetch
 */
#ifndef JOBQ_WORKER_SCHEDULER_SCHEDULER_H
#define JOBQ_WORKER_SCHEDULER_SCHEDULER_H

#include "worker/scheduler/state.h"

/* Creates a scheduler that can hold n jobs. It borrows the n `deliveries`, in which it keeps the
 * state of each job that must survive a crash of the dispatcher. Returns 0 or an error code. */
int jobq__scheduler_new(jobq_worker *worker, jobq__delivery *deliveries, size_t n,
                        jobq__scheduler **scheduler_out);
void jobq__scheduler_free(jobq__scheduler *scheduler);
/* Updates the policy input that is common to inline and pool mode. */
void jobq__scheduler_update_input(jobq__scheduler *scheduler);
/* Executes the actions, except for waiting. The caller first revokes assigned jobs if
 * actions->requeue is set. The fetch includes at most `want_rescued` jobs that were rescued from a
 * dead worker. */
void jobq__scheduler_execute(jobq__scheduler *scheduler, const jobq__actions *actions,
                             int64_t want_rescued);
/* Waits until the store reports a job or a pause, restart or cancel request, or wake_fd is
 * readable. */
void jobq__scheduler_wait_store(jobq__scheduler *scheduler, int64_t timeout_ms, int wake_fd);
/* Whether the worker is registered and its last store call succeeded. */
bool jobq__scheduler_is_connected(const jobq__scheduler *scheduler);
/* Removes the worker's record from the store, unless there is an outage. */
void jobq__scheduler_deregister(jobq__scheduler *scheduler, bool flush_metrics);

#endif
