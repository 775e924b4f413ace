/* SPDX-License-Identifier: MIT
 *
 * Enters the jobs that a worker has fetched from the store ("records") into its table of jobs in
 * flight, and ends those that must not start.
 */
#ifndef JOBQ_WORKER_SCHEDULER_ACCEPT_H
#define JOBQ_WORKER_SCHEDULER_ACCEPT_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* Adds a record of `fetch` to the worker's job table, and returns its entry. Returns NULL if the
 * table is full, which the fetch size normally prevents. */
jobq__inflight *jobq__accept_job(jobq__scheduler *scheduler, const jobq_record *record,
                                 jobq__fetch_batch *fetch);
/* Call when the application has looked up the handler for a job at run time (resolve.h). Caches the
 * handler's `policy` (tries, timeout and so on), and applies it to the prefetched jobs with the
 * same name. */
void jobq__accept_resolved(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                           const jobq__policy *policy);

#endif
