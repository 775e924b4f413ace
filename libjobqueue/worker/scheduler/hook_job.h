/* SPDX-License-Identifier: MIT
 *
 * What sets a fetched hook job apart from other jobs.
 */
#ifndef JOBQ_WORKER_SCHEDULER_HOOK_JOB_H
#define JOBQ_WORKER_SCHEDULER_HOOK_JOB_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

enum { JOBQ__HOOK_LAST_RETRY_MS = 2000 }; /* the delay before the third and last try */

/* Turns `policy`, the options of the dead job, into the tries, backoff and timeout of its hook. */
void jobq__hooks_set_policy(const jobq__scheduler *scheduler, jobq__policy *policy);
/* Reads the dead jobs of the fetched hooks, so that the children need no store connection for
 * that. */
void jobq__hooks_load_dead_jobs(jobq__scheduler *scheduler);
/* Call before an outcome is stored. Has a hook deleted that would become a dead job. */
void jobq__hooks_adjust_disposition(jobq__inflight *inflight);

void jobq__hooks_log_retry(jobq__scheduler *scheduler, const jobq__inflight *inflight);
void jobq__hooks_log_discarded(jobq__scheduler *scheduler, const jobq__inflight *inflight);

#endif
