/* SPDX-License-Identifier: MIT
 *
 * The exchange is a worker's main call to the store. To save round trips, this one call:
 *
 * - acknowledges the jobs that have ended;
 * - stores the progress of running jobs;
 * - records that a job is about to start, for the few jobs that need it (write_ahead.h);
 * - fetches new jobs.
 */
#ifndef JOBQ_WORKER_ENGINE_EXCHANGE_H
#define JOBQ_WORKER_ENGINE_EXCHANGE_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

/* Makes one exchange, which fetches up to `want` jobs. With 0, it only writes. Returns 0 or an
 * error code.
 *
 * At most `want_rescued` of the jobs may be rescued ones. Such a job may kill this worker too, so
 * the caller takes few of them at a time. */
int jobq__exchange_run(jobq__engine *engine, int64_t want, int64_t want_rescued);

/* An inline worker calls this just before a handler. It makes the writes that cannot wait until the
 * handler returns: it releases the key of a job that is unique only until it starts, and reports
 * the start to the job's rate limit. Most jobs need neither.
 *
 * Returns true if the job may start. Returns false if a write has failed or the job was ended
 * meanwhile; `inflight` may then no longer be valid. */
bool jobq__exchange_write_ahead(jobq__engine *engine, jobq__inflight *inflight);

#endif
