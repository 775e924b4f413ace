/* SPDX-License-Identifier: MIT
 *
 * Periodically records the backlog of the worker's queues in the metrics.
 *
 * A worker may serve thousands of mostly empty queues, and counting the jobs of all would be slow.
 * Every ten seconds, it therefore selects the queues to sample: those from which it currently
 * fetches (active.h), those that had a backlog last time, and two more in rotation.
 */
#ifndef JOBQ_WORKER_ENGINE_PERIODIC_BACKLOGS_H
#define JOBQ_WORKER_ENGINE_PERIODIC_BACKLOGS_H

#include "worker/engine/state.h"

/* Times are monotonic. */
typedef struct jobq__backlogs {
    jobq__buf queues;          /* the queues to sample, as an array of jobq_slice */
    int64_t next_selection_ms; /* when to choose `queues` again; 0 before the first time */
    int64_t sample_at_ms;      /* when the next of them is due for a sample */
    size_t rotation;           /* advances with each selection, so every queue gets a turn */
} jobq__backlogs;

/* Takes the samples that are due. Call it in each iteration of the engine's loop. */
void jobq__backlogs_tick(jobq__engine *engine);

#endif
