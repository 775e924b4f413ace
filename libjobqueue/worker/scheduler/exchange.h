/* SPDX-License-Identifier: MIT
 *
 * The exchange is the scheduler's main store call. In one round trip it settles ended jobs, stores
 * progress and write-ahead starts, and fetches new jobs.
 */
#ifndef JOBQ_WORKER_SCHEDULER_EXCHANGE_H
#define JOBQ_WORKER_SCHEDULER_EXCHANGE_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* Fetches up to `want` jobs, of which `want_rescued` may be rescued. Returns 0 or an error code. */
int jobq__exchange_run(jobq__scheduler *scheduler, int64_t want, int64_t want_rescued);
/* Inline: frees the job's unique key if needed. Returns false if the job must not start now. It may
 * then already have been ended or freed. */
bool jobq__exchange_free_key(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
