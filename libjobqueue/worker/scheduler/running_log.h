/* SPDX-License-Identifier: MIT
 *
 * Lets operators see a job's log while the job runs. The log goes into the job's history when the
 * attempt ends. Until then, it is stored inside the job's progress value, which progress.c writes
 * periodically.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RUNNING_LOG_H
#define JOBQ_WORKER_SCHEDULER_RUNNING_LOG_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

/* How often logs are read, and how long a job must have run before its log is stored. */
enum { JOBQ__RUNNING_LOG_INTERVAL_MS = 500 };

typedef struct jobq__running_log {
    /* A handler may complete its job in the application's own transaction, which can fail if a log
     * was written to the job's row meanwhile. After a suspected conflict of this kind, the worker
     * stops storing the logs of running jobs. */
    bool is_disabled;
} jobq__running_log;

/* Copies the log of a child process's i-th running job from shared memory to inflight->log. Returns
 * the job if its log has changed and should be stored, and otherwise NULL. A job that has only just
 * started is skipped, unless `child_died`. */
jobq__inflight *jobq__running_log_read(jobq__scheduler *scheduler, const jobq__child_state *child,
                                       uint32_t i, bool child_died);
/* Puts `log` into inflight->progress. Returns whether there is any progress to store. */
bool jobq__running_log_embed(jobq__scheduler *scheduler, jobq__inflight *inflight, jobq_slice log);
/* Call when an attempt with a log has ended. Removes the log from the progress, unless the job is
 * only suspended, that is, waits to be continued in a later run. */
void jobq__running_log_finish(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
