/* SPDX-License-Identifier: MIT
 *
 * Enters fetched jobs in the job table, and ends those that must not start.
 */
#ifndef JOBQ_WORKER_SCHEDULER_ACCEPT_H
#define JOBQ_WORKER_SCHEDULER_ACCEPT_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* Adds a record of `fetch` to the worker's job table, and returns its entry. Returns NULL if the
 * table is full, which the fetch size normally prevents. */
jobq__inflight *jobq__accept_job(jobq__scheduler *scheduler, const jobq_record *record,
                                 jobq__fetch_batch *fetch);
/* Call when the resolver has answered. Caches the handler's `policy`, and applies it to the
 * prefetched jobs with the same name. */
void jobq__accept_resolved(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                           const jobq__policy *policy);

#endif
