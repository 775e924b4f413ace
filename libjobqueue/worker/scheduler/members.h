/* SPDX-License-Identifier: MIT
 *
 * Keeps this worker from starting the members of a stopped flow
 * (orchestration/flows/start_check.h).
 */
#ifndef JOBQ_WORKER_SCHEDULER_MEMBERS_H
#define JOBQ_WORKER_SCHEDULER_MEMBERS_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* Reads the state of the flows of the fetched members. Call it before accepting them. */
void jobq__members_check(jobq__scheduler *scheduler, jobq__fetch_batch *fetch);
/* Ends a job that was cancelled before it started. A member of a stopped flow is skipped. */
void jobq__members_end_cancelled(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
