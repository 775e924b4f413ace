/* SPDX-License-Identifier: MIT
 *
 * Handles a job that has been running for JOBQ__LONG_RUNNING_MS.
 */
#ifndef JOBQ_WORKER_SCHEDULER_LONG_RUNNING_H
#define JOBQ_WORKER_SCHEDULER_LONG_RUNNING_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

enum { JOBQ__LONG_RUNNING_MS = 1000 };

/* Call, perhaps repeatedly, for a job that has run for JOBQ__LONG_RUNNING_MS. Adds it to the
 * heartbeats and copies it out of its fetch batch, both of which would be wasted on short jobs. */
void jobq__mark_long_running(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
