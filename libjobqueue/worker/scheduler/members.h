/* SPDX-License-Identifier: MIT
 *
 * Keeps this worker from starting members of a flow that has stopped.
 */
#ifndef JOBQ_WORKER_SCHEDULER_MEMBERS_H
#define JOBQ_WORKER_SCHEDULER_MEMBERS_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* Reads the flows of the fetched jobs from the store, and sets `flow_check` in each member. Call it
 * before jobq__accept_job, which acts on that field. */
void jobq__members_check_fetched(jobq__scheduler *scheduler, jobq__fetch_batch *fetch);
/* Ends a job that was cancelled before it started. If its whole flow has stopped and the job was
 * never attempted, it is recorded as skipped. */
void jobq__members_end_cancelled(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
