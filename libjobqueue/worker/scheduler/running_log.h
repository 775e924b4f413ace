/* SPDX-License-Identifier: MIT
 *
 * Lets operators see a job's log while the job runs.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RUNNING_LOG_H
#define JOBQ_WORKER_SCHEDULER_RUNNING_LOG_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

/* How often logs are read, and how long a job must have run before its log is stored. */
enum { JOBQ__RUNNING_LOG_INTERVAL_MS = 500 };

typedef struct jobq__running_log {
    /* After a suspected conflict with a done statement, no logs of running jobs are stored. */
    bool is_disabled;
} jobq__running_log;

jobq__inflight *jobq__running_log_read(jobq__scheduler *scheduler, const jobq__child_state *child,
                                       uint32_t i, bool child_died);
bool jobq__running_log_embed(jobq__scheduler *scheduler, jobq__inflight *inflight, jobq_slice log);
void jobq__running_log_finish(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
