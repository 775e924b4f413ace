/* SPDX-License-Identifier: MIT
 *
 * Handles a job that has been running for JOBQ__LONG_RUNNING_MS.
 */
#ifndef JOBQ_WORKER_SCHEDULER_LONG_RUNNING_H
#define JOBQ_WORKER_SCHEDULER_LONG_RUNNING_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

enum { JOBQ__LONG_RUNNING_MS = 1000 };

/* Adds the job to the worker's heartbeats, and copies it out of the memory that it shares with the
 * other jobs of its fetch. It may be called repeatedly. */
void jobq__mark_long_running(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
