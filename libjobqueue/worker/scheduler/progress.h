/* SPDX-License-Identifier: MIT
 *
 * Builds interim settlements, the store writes that update a reserved job without ending it. They
 * store its progress, release its unique key if the job is unique only until it starts, or report
 * its start to a rate limit.
 */
#ifndef JOBQ_WORKER_SCHEDULER_PROGRESS_H
#define JOBQ_WORKER_SCHEDULER_PROGRESS_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

typedef struct jobq__progress {
    int64_t stored_ms;       /* when progress was last written to the store */
    bool omits_running_logs; /* logs of running jobs are not stored; finish_log() says why */
} jobq__progress;

/* Reads the new progress reports and log lines of the child's jobs. */
void jobq__progress_poll(jobq__scheduler *scheduler, jobq__child_state *child);
/* Saves the job's encoded progress report (n bytes at p) for the next write. */
void jobq__progress_record(jobq__scheduler *scheduler, jobq__inflight *inflight, const void *p,
                           size_t n);
/* In a worker without children: stores progress, at most once a second. Returns 0 or JOBQ_ELEASE;
 * ignores other errors. */
int jobq__progress_flush(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Appends interim settlements after the first n. Returns the new count. */
size_t jobq__progress_add_settlements(jobq__scheduler *scheduler, size_t n);
bool jobq__settlement_is_interim(const jobq_settlement *settlement);
/* Handles the store's reply to an interim settlement. */
void jobq__progress_complete(jobq__scheduler *scheduler, jobq__inflight *inflight,
                             const jobq_settlement *settlement);
/* Tells the scheduling policy (scheduler->input) when progress must next be written. */
void jobq__progress_update_input(jobq__scheduler *scheduler);
/* Stores the last progress of the ended jobs that will run again, because the next run may depend
 * on it. An error is ignored, so that a full store still accepts the retries. */
void jobq__progress_store_before_retries(jobq__scheduler *scheduler);

#endif
