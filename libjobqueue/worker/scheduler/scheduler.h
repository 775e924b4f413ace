/* SPDX-License-Identifier: MIT
 *
 * The scheduler fetches a worker's jobs, tracks them while they run, and settles them. The
 * dispatcher and the inline worker drive it with the same loop:
 *
 * 1. jobq__scheduler_update_input describes the current state in scheduler->input.
 * 2. jobq__policy_decide_actions turns that into actions, such as "fetch 5 jobs".
 * 3. jobq__scheduler_execute performs the actions.
 * 4. jobq__scheduler_wait_store sleeps if there is nothing to do.
 */
#ifndef JOBQ_WORKER_SCHEDULER_SCHEDULER_H
#define JOBQ_WORKER_SCHEDULER_SCHEDULER_H

#include "worker/scheduler/state.h"

/* ---- starting and stopping ------------------------------------------------------------------- */

/* Creates a scheduler that can hold n jobs. `deliveries` is an array of n entries, in which the
 * scheduler records the state of each job. The caller provides it, so that it can be in shared
 * memory and survive a crash of the dispatcher. Returns 0 or an error code. */
int jobq__scheduler_new(jobq_worker *worker, jobq__delivery *deliveries, size_t n,
                        jobq__scheduler **scheduler_out);
/* Whether the worker has registered itself in the store, and its last store call succeeded. */
bool jobq__scheduler_is_connected(const jobq__scheduler *scheduler);
/* Removes the worker from the store's list of live workers. With `flush_metrics`, it first stores
 * the metrics that are still in memory. Does nothing unless the scheduler is connected. */
void jobq__scheduler_deregister(jobq__scheduler *scheduler, bool flush_metrics);
void jobq__scheduler_free(jobq__scheduler *scheduler);

/* ---- the loop -------------------------------------------------------------------------------- */

/* Updates scheduler->input, except for the fields that depend on whether the worker has children.
 * The caller sets those. */
void jobq__scheduler_update_input(jobq__scheduler *scheduler);
/* Performs the actions, except for waiting. Of the jobs that it fetches, at most `want_rescued` are
 * rescued ones.
 *
 * actions->requeue returns the unstarted jobs to the store, for example at shutdown. A dispatcher
 * must take them back from its children before this call. */
void jobq__scheduler_execute(jobq__scheduler *scheduler, const jobq__actions *actions,
                             int64_t want_rescued);
/* Waits at most timeout_ms for one of these: a job is ready; a request to pause, restart or cancel
 * has been stored; or wake_fd is readable. */
void jobq__scheduler_wait_store(jobq__scheduler *scheduler, int64_t timeout_ms, int wake_fd);

#endif
