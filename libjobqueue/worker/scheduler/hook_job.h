/* SPDX-License-Identifier: MIT
 *
 * A hook is an internal job that runs the `failed` callback of a dead job, one that has failed for
 * good. These functions cover what sets a hook apart from other jobs once a worker has fetched it.
 * failure_hooks.h decides when hooks are inserted and fetched.
 */
#ifndef JOBQ_WORKER_SCHEDULER_HOOK_JOB_H
#define JOBQ_WORKER_SCHEDULER_HOOK_JOB_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

enum { JOBQ__HOOK_LAST_RETRY_MS = 2000 }; /* the delay before the third and last try */

/* Turns `policy`, the options of the dead job, into the tries, backoff and timeout of its hook. */
void jobq__hooks_set_policy(const jobq__scheduler *scheduler, jobq__policy *policy);
/* A callback receives the dead job. This reads those jobs for the fetched hooks, so that the child
 * processes that run the callbacks need no store connection for that. */
void jobq__hooks_load_dead_jobs(jobq__scheduler *scheduler);
/* Call before an outcome is stored. If the retry policy's decision (the disposition) would make a
 * hook a dead job, this changes it so that the hook is deleted. */
void jobq__hooks_adjust_disposition(jobq__inflight *inflight);

/* These log a failed hook, after its outcome has been stored. */
void jobq__hooks_log_retry(jobq__scheduler *scheduler, const jobq__inflight *inflight);
void jobq__hooks_log_discarded(jobq__scheduler *scheduler, const jobq__inflight *inflight);

#endif
