/* SPDX-License-Identifier: MIT
 *
 * Decides when this worker runs a round for each of its queues. A round is one run of the
 * coordinator, the code that applies limits, fires schedules and advances chains and batches
 * (doc/internals/coordination.md).
 *
 * Each fetch reports the status of its queues, which says whether they need a round
 * (coordination.h). A queue that uses none of these features never needs one.
 */
#ifndef JOBQ_WORKER_SCHEDULER_ROUNDS_H
#define JOBQ_WORKER_SCHEDULER_ROUNDS_H

#include "worker/scheduler/state.h"

/* Tells the worker's main loop, through scheduler->input, when the next round is due and when the
 * statuses must be read again. */
void jobq__rounds_update_input(jobq__scheduler *scheduler);
/* Runs one round for each queue that needs it. A failure delays only that queue's next round. */
void jobq__rounds_run_due(jobq__scheduler *scheduler);
/* Whether passing the fetched jobs to child processes is more urgent than running a round. If so, a
 * queue's next round waits for twice as long as its last one took. */
bool jobq__rounds_yields_to_jobs(const jobq__scheduler *scheduler);
/* A worker with very many queues ignores the idle ones (active.h). This keeps it from ignoring
 * those that need a round. */
void jobq__rounds_keep_active(jobq__scheduler *scheduler);

#endif
