/* SPDX-License-Identifier: MIT
 *
 * Runs rounds for callers of jobq_queue_reserve, which may be the only consumers of their queues.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_ON_RESERVE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_ON_RESERVE_H

#include "core/queue.h"

/* Call after a successful fetch of at most one job. Runs the rounds that it has reported as due.
 * Returns 1 if the caller should fetch again, because a job may now be ready that goes before the
 * fetched one (if any). Otherwise returns 0 or JOBQ_ENOMEM. A round that fails is not an error. */
int jobq__coordinate_after_fetch(jobq_queue *queue, const jobq_exchange *fetch);
/* Runs one round for the queue `name`. Call it after settling a job that belongs to a flow or
 * counts towards a limit. Errors are ignored, because the next round by any process does the same
 * work. */
void jobq__coordinate_after_settlement(jobq_queue *queue, jobq_slice name);

#endif
