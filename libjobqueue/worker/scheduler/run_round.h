/* SPDX-License-Identifier: MIT
 *
 * Runs one round for a queue. A round is one run of the coordinator, the code that applies limits,
 * fires schedules and advances chains and batches. rounds.h decides when.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RUN_ROUND_H
#define JOBQ_WORKER_SCHEDULER_RUN_ROUND_H

#include "worker/scheduler/state.h"

/* Runs a round for scheduler->queues[i]. The round makes jobs ready that a limit has held back, and
 * `demand` is how many of those this worker wants. Returns false after an error, and then delays
 * the queue's next round. Finding that another process is running a round is not an error. */
bool jobq__run_round(jobq__scheduler *scheduler, size_t i, size_t demand);

#endif
