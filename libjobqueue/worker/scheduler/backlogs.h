/* SPDX-License-Identifier: MIT
 *
 * Periodically records the backlog (the number of unfinished jobs) of the worker's queues in the
 * metrics.
 */
#ifndef JOBQ_WORKER_SCHEDULER_BACKLOGS_H
#define JOBQ_WORKER_SCHEDULER_BACKLOGS_H

#include "worker/scheduler/state.h"

/* Times are monotonic. */
typedef struct jobq__backlogs {
    jobq__buf queues;          /* the queues to sample, as an array of jobq_slice */
    int64_t next_selection_ms; /* when to choose `queues` again; 0 before the first time */
    int64_t sample_at_ms;      /* when the next of them is due for a sample */
    size_t rotation;           /* round-robin offset, which selects among the inactive queues */
} jobq__backlogs;

/* Call in each iteration of the scheduler's loop. A worker with child processes samples at most one
 * queue per call, so that they do not have to wait for jobs. */
void jobq__backlogs_tick(jobq__scheduler *scheduler);

#endif
