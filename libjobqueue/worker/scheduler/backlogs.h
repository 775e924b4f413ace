/* SPDX-License-Identifier: MIT
 *
 * Decides when the worker records the backlogs of which queues (rule N9).
 */
#ifndef JOBQ_WORKER_SCHEDULER_BACKLOGS_H
#define JOBQ_WORKER_SCHEDULER_BACKLOGS_H

#include "worker/scheduler/state.h"

/* Times are monotonic. */
typedef struct jobq__backlogs {
    jobq__buf queues; /* the selected ones, as an array of jobq_slice */
    int64_t select_at_ms, sample_at_ms;
    size_t next_in_turn;
} jobq__backlogs;

/* Call in each round. A worker that has children then takes at most one short step. */
void jobq__backlogs_tick(jobq__scheduler *scheduler);

#endif
