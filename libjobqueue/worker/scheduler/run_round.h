/* SPDX-License-Identifier: MIT
 *
 * Runs one coordinator round for a queue.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RUN_ROUND_H
#define JOBQ_WORKER_SCHEDULER_RUN_ROUND_H

#include "worker/scheduler/state.h"

/* Returns false after an error, and then delays the queue's next round. Finding that another
 * process is running a round is not an error. */
bool jobq__run_round(jobq__scheduler *scheduler, size_t i, size_t demand);

#endif
