/* SPDX-License-Identifier: MIT
 *
 * The engine fetches a worker's jobs, tracks them while they run, and settles them. The
 * dispatcher and the inline worker drive it with the same loop:
 *
 * 1. jobq__engine_update_input describes the current state in engine->input.
 * 2. jobq__policy_decide_actions turns that into actions, such as "fetch 5 jobs".
 * 3. jobq__engine_execute performs the actions.
 * 4. jobq__engine_wait_store sleeps if there is nothing to do.
 */
#ifndef JOBQ_WORKER_ENGINE_ENGINE_H
#define JOBQ_WORKER_ENGINE_ENGINE_H

#include "worker/engine/state.h"

/* ---- starting and stopping ------------------------------------------------------------------- */

/* Creates an engine that can hold n jobs. `deliveries` is an array of n entries, in which the
 * engine records the state of each job. The caller provides it, so that it can be in shared
 * memory and survive a crash of the dispatcher. Returns 0 or an error code. */
int jobq__engine_new(jobq_worker *worker, jobq__delivery *deliveries, size_t n,
                     jobq__engine **engine_out);
/* Whether the worker has registered itself in the store, and its last store call succeeded. */
bool jobq__engine_is_connected(const jobq__engine *engine);
/* Removes the worker from the store's list of live workers. With `flush_metrics`, it first stores
 * the metrics that are still in memory. Does nothing unless the engine is connected. */
void jobq__engine_deregister(jobq__engine *engine, bool flush_metrics);
void jobq__engine_free(jobq__engine *engine);

/* ---- the loop -------------------------------------------------------------------------------- */

/* Updates engine->input, except for the fields that depend on whether the worker has children.
 * The caller sets those. */
void jobq__engine_update_input(jobq__engine *engine);
/* Performs the actions, except for waiting. Of the jobs that it fetches, at most `want_rescued` are
 * rescued ones.
 *
 * actions->requeue returns the unstarted jobs to the store, for example at shutdown. A dispatcher
 * must take them back from its children before this call. */
void jobq__engine_execute(jobq__engine *engine, const jobq__actions *actions, int64_t want_rescued);
/* Waits at most timeout_ms for one of these: a job is ready; a request to pause, restart or cancel
 * has been stored; or wake_fd is readable. */
void jobq__engine_wait_store(jobq__engine *engine, int64_t timeout_ms, int wake_fd);

#endif
