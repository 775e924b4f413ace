/* SPDX-License-Identifier: MIT
 *
 * Reports finished jobs in the counters, the metrics, the log and events, once the store has
 * replied to their settlement.
 */
#ifndef JOBQ_WORKER_ENGINE_SETTLE_REPORT_H
#define JOBQ_WORKER_ENGINE_SETTLE_REPORT_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

void jobq__report_settlement(jobq__engine *engine, const jobq__inflight *inflight);
/* Writes the buffered metrics to the store. A failure is at most logged. */
void jobq__report_flush_metrics(jobq__engine *engine);

#endif
