/* SPDX-License-Identifier: MIT
 *
 * Stops fetched jobs that are cancelled, or whose flow has stopped.
 */
#ifndef JOBQ_WORKER_ENGINE_CONTROL_CANCELLATION_H
#define JOBQ_WORKER_ENGINE_CONTROL_CANCELLATION_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

/* Ends cancelled jobs that have not started, and notifies the handlers of running ones. `reserved`
 * is the store's list of this worker's jobs, which includes their cancel requests. */
void jobq__cancellation_apply(jobq__engine *engine, const jobq_batch *reserved);

/* Reads the flows of the fetched jobs from the store, and sets `flow_check` in each member. Call it
 * before jobq__accept_job, which acts on that field. */
void jobq__cancellation_check_flows(jobq__engine *engine, jobq__fetch_batch *fetch);

#endif
