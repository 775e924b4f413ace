/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator's rounds for this worker's queues when their status (coordination.h) calls
 * for one. A queue without limits, schedules or flows never needs any.
 */
#ifndef JOBQ_WORKER_ENGINE_PERIODIC_ROUNDS_H
#define JOBQ_WORKER_ENGINE_PERIODIC_ROUNDS_H

#include "worker/engine/state.h"

/* Tells the worker's main loop, through engine->input, when the next round is due and when the
 * statuses must be read again. */
void jobq__rounds_update_input(jobq__engine *engine);
/* Runs one round for each queue that needs it. A failure delays only that queue's next round. */
void jobq__rounds_run_due(jobq__engine *engine);
/* Whether passing the fetched jobs to child processes is more urgent than running a round. If so, a
 * queue's next round waits for twice as long as its last one took. */
bool jobq__rounds_yields_to_jobs(const jobq__engine *engine);
/* Keeps the queues that need a round active (active.h). */
void jobq__rounds_keep_active(jobq__engine *engine);

#endif
