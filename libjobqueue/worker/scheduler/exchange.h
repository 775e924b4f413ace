/* SPDX-License-Identifier: MIT
 *
 * The exchange is the scheduler's main store call. In one round trip it settles (acknowledges)
 * ended jobs, stores progress, records that a job's last allowed attempt is starting
 * (write_ahead.h), and fetches new jobs.
 */
#ifndef JOBQ_WORKER_SCHEDULER_EXCHANGE_H
#define JOBQ_WORKER_SCHEDULER_EXCHANGE_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* Fetches up to `want` jobs, of which `want_rescued` may be jobs rescued from a dead worker.
 * Returns 0 or an error code. */
int jobq__exchange_run(jobq__scheduler *scheduler, int64_t want, int64_t want_rescued);
/* In a worker without children: makes the writes that must precede the job's start
 * (jobq__write_ahead_missing_key_or_rate). Returns false if the job must not start now. In that
 * case `inflight` may no longer be valid. */
bool jobq__exchange_write_ahead(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
