/* SPDX-License-Identifier: MIT
 *
 * Keeps jobs apart that may have killed a worker ("suspects"), so that only the guilty one reaches
 * max_crashes.
 */
#ifndef JOBQ_WORKER_SCHEDULER_CRASH_SUSPECTS_H
#define JOBQ_WORKER_SCHEDULER_CRASH_SUSPECTS_H

#include "worker/scheduler/job_table.h"

bool jobq__suspect_must_wait(const jobq__job_table *jobs, const jobq__inflight *inflight);
void jobq__suspect_postpone(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
