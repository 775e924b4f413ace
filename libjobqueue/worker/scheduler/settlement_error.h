/* SPDX-License-Identifier: MIT
 *
 * Decides what to do when the store refuses the write of an ended job's outcome.
 */
#ifndef JOBQ_WORKER_SCHEDULER_SETTLEMENT_ERROR_H
#define JOBQ_WORKER_SCHEDULER_SETTLEMENT_ERROR_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* Handles the error in inflight->status. Returns true if the write must be sent again. Otherwise
 * the status, which this may have changed, is final. */
bool jobq__settlement_handle_error(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
